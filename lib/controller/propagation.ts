/**
 * Waits until all active brokers have applied an entry of the metadata. Clients can then use a new topic at once, whichever broker they
 * ask. Used on the Raft leader.
 */
import { type Deadline, type Io, narrow } from "../io/mod.ts";
import type { NodeId } from "../protocol/ids.ts";
import type { Raft } from "../raft/mod.ts";

/** Maximum time to wait. A broker that takes longer is overloaded, or has failed and is not fenced yet. */
const PROPAGATION_MS = 2_000;

export class Propagation {
  readonly #io: Io;
  readonly #raft: Raft;
  readonly #isActive: (id: NodeId) => boolean;
  /** Pending `applied` calls: maps the callback that resolves each call to the Raft index that it waits for. */
  readonly #waiting = new Map<() => void, number>();

  constructor(io: Io, raft: Raft, isActive: (id: NodeId) => boolean) {
    this.#io = io;
    this.#raft = raft;
    this.#isActive = isActive;
  }

  /**
   * Resolves when all active brokers have applied the entry. Stops waiting after two seconds or halfway to the deadline, whichever comes
   * first.
   */
  applied(index: number, deadline: Deadline): Promise<void> {
    if (this.#appliedByAll >= index) return Promise.resolve();
    const { deadlines, clock } = this.#io;
    const now = clock.mono();
    const ends = narrow(deadline, "propagate metadata", now, Math.min(PROPAGATION_MS, (deadline.at - now) / 2));
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#waiting.delete(end);
        resolve();
      };
      const timer = deadlines.wake(ends, end);
      this.#waiting.set(end, index);
    });
  }

  /** Wakes the callers whose entry has now been applied by all active brokers. Call this each time Raft has processed an input. */
  check(): void {
    if (this.#waiting.size === 0) return;
    const applied = this.#appliedByAll;
    for (const [end, index] of this.#waiting) if (index <= applied) end();
  }

  /** Last entry that all active brokers have applied. Infinity if there are no others, or if this node no longer leads. */
  get #appliedByAll(): number {
    return Math.min(...this.#raft.status.followers.filter(({ id }) => this.#isActive(id)).map(({ applied }) => applied));
  }
}
