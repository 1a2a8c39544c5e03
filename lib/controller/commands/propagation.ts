/**
 * Waits until all active brokers have applied an entry of the metadata. Clients can then use a new topic at once, whichever broker they
 * ask. Used on the Raft leader.
 */
import { type Deadline, type Io, narrow } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import type { Raft } from "../../raft/mod.ts";

/** Maximum time to wait. A broker that takes longer is overloaded, or has failed and is not fenced yet. */
const PROPAGATION_MS = 2_000;

export class Propagation {
  readonly #io: Io;
  readonly #raft: Raft;
  readonly #isActive: (id: NodeId) => boolean;
  /** Pending `applied()` calls. The key is the callback that resolves the call, and the value is the awaited Raft index. */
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

  /** Resolves each pending `applied()` call whose index all active brokers have reached. Call this after Raft processes an input. */
  check(): void {
    if (this.#waiting.size === 0) return;
    const applied = this.#appliedByAll;
    for (const [end, index] of this.#waiting) if (index <= applied) end();
  }

  /** Highest Raft index that all active followers have applied. Infinity if no follower is active or this node is no longer the leader. */
  get #appliedByAll(): number {
    return Math.min(...this.#raft.status.followers.filter(({ id }) => this.#isActive(id)).map(({ applied }) => applied));
  }
}
