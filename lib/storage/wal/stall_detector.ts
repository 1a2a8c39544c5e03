/**
 * Detects that the disk of the write-ahead log does not respond: a group commit takes longer than `wal.sync.stall.ms`.
 *
 * While the WAL waits for segment writes or a checkpoint, no commits run, so a hung disk would go unnoticed. During such waits, the
 * detector requests empty commits (probes).
 */
import type { Io, TimerHandle } from "../../io/mod.ts";

export interface StallEvents {
  /** Called when `isStalled` has changed. */
  changed(): void;
  /** Asks the WAL to test the disk by starting a commit, even if the commit is empty. */
  probe(): void;
}

/** Fraction of `wal.sync.stall.ms` that the second of two consecutive timers waits. `#watch` explains why there are two. */
const SECOND_WAIT_SHARE = 0.2;

export class StallDetector {
  readonly #io: Pick<Io, "clock" | "deadlines" | "coveragePoint">;
  readonly #stalledMs: number;
  readonly #events: StallEvents;
  /** Start of the running commit, in monotonic milliseconds. Null between commits. */
  #startedAt: number | null = null;
  #stallTimer: TimerHandle | null = null;
  #probeTimer: TimerHandle | null = null;
  #isStalled = false;

  constructor(io: Pick<Io, "clock" | "deadlines" | "coveragePoint">, stalledMs: number, events: StallEvents) {
    this.#io = io;
    this.#stalledMs = stalledMs;
    this.#events = events;
  }

  get isStalled(): boolean {
    return this.#isStalled;
  }
  /** Milliseconds since the running commit began, or 0 if there is none. */
  get runningMs(): number {
    return this.#startedAt === null ? 0 : this.#io.clock.mono() - this.#startedAt;
  }

  commitStarted(now: number): void {
    this.#startedAt = now;
    this.#probeTimer?.cancel();
    this.#probeTimer = null;
    // Many commits share one timer. When it fires, it checks the commit that runs at that time.
    if (this.#stallTimer === null) this.#watch(now);
  }

  commitEnded(): void {
    this.#startedAt = null;
  }

  /** Ends a stall. Call this after a successful commit. */
  diskResponded(): void {
    this.#set(false);
  }

  /** Schedules a probe: an empty commit that tests whether the disk still responds. Call this when backpressure holds up queued commits. */
  commitsBlocked(): void {
    this.#probeTimer ??= this.#io.deadlines.wake(this.#io.deadlines.in("wal.probe", this.#stalledMs / 2), () => {
      this.#probeTimer = null;
      this.#events.probe();
    });
  }

  close(): void {
    this.#stallTimer?.cancel();
    this.#probeTimer?.cancel();
  }

  /**
   * Reports a stall if the commit that began at `startedAt` does not finish in time.
   * Uses two consecutive timers to avoid false alarms. If the event loop was blocked, the first timer can fire before a finished write is
   * noticed. The second timer gives the event loop time to catch up.
   */
  #watch(startedAt: number): void {
    const { deadlines } = this.#io;
    const ifRunning = (next: () => void) => (): void => {
      this.#stallTimer = null;
      if (this.#startedAt === startedAt) next();
      else if (this.#startedAt !== null) this.#watch(this.#startedAt);
    };
    const secondMs = this.#stalledMs * SECOND_WAIT_SHARE;
    const waitAgain = () => this.#stallTimer = deadlines.wake(deadlines.in("wal.stall", secondMs), ifRunning(() => this.#set(true)));
    this.#stallTimer = deadlines.wake({ op: "wal.stall", at: startedAt + this.#stalledMs - secondMs }, ifRunning(waitAgain));
  }

  #set(isStalled: boolean): void {
    if (this.#isStalled === isStalled) return;
    this.#isStalled = isStalled;
    if (isStalled) this.#io.coveragePoint("storage.wal.stalled");
    this.#events.changed();
  }
}
