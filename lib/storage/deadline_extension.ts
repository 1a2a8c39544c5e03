/**
 * Extends the deadlines of disk operations while the disks of a whole cluster are stalled. Most of these deadlines stop the node, which
 * helps only if other nodes can take over. The operation is never repeated: the node waits for its result, and still stops if it fails.
 */
import type { Deadline, Deadlines, Io } from "../io/mod.ts";

export interface DeadlineExtensionOptions {
  /** Tests the disk with an empty commit, unless its state is already known to be bad. Returns whether it has started the test. */
  readonly probe: () => boolean;
  /** Time in which the WAL reports a stall if the test hangs. */
  readonly probeMs: number;
}

export class DeadlineExtension {
  /** An `Io` whose new deadlines can be extended. */
  readonly io: Io;
  readonly #options: DeadlineExtensionOptions;
  /** End of the latest period without deadlines. Infinity during such a period. */
  #endedAt = -Infinity;

  constructor(io: Io, options: DeadlineExtensionOptions) {
    this.#options = options;
    const { deadlines } = io;
    const extensible: Deadlines = {
      in: (op, budgetMs) => this.#extensible(deadlines.in(op, budgetMs), budgetMs),
      guard: deadlines.guard.bind(deadlines),
      call: deadlines.call.bind(deadlines),
      wake: deadlines.wake.bind(deadlines),
      stats: deadlines.stats.bind(deadlines),
      releaseTimerWhenIdle: deadlines.releaseTimerWhenIdle.bind(deadlines),
    };
    this.io = { ...io, deadlines: extensible };
  }

  /** Starts or ends a period in which no deadline passes. After its end, each pending operation gets its whole time limit again. */
  set(isExtended: boolean): void {
    if (isExtended) this.#endedAt = Infinity;
    else if (this.#endedAt === Infinity) this.#endedAt = this.io.clock.mono();
  }

  #extensible({ op, at }: Deadline, budgetMs: number): Deadline {
    let isProbed = false;
    const renew = (): number | null => {
      const now = this.io.clock.mono();
      const extended = Math.min(now, this.#endedAt) + budgetMs;
      if (extended > now) return extended;
      // Only the WAL detects stalls. If it is idle, a hanging checkpoint is the first sign of one.
      if (isProbed || !this.#options.probe()) return null;
      isProbed = true;
      return now + this.#options.probeMs;
    };
    return { op, at, renew };
  }
}
