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
  /** Pending `applied()` calls. The key is the callback that resolves the call, and the value tells whether the wait is over. */
  readonly #waiting = new Map<() => void, () => boolean>();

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
    const isOver = this.#appliedByAll(index);
    if (isOver()) return Promise.resolve();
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
      this.#waiting.set(end, isOver);
    });
  }

  /** Resolves each pending `applied()` call whose index all active brokers have reached. Call this after Raft processes an input. */
  check(): void {
    for (const [end, isOver] of this.#waiting) if (isOver()) end();
  }

  /**
   * Returns a test of whether all active followers have applied the entry. The test also passes when this node is no longer the leader.
   * It runs after each reply, so it continues with the follower at which it has last failed.
   */
  #appliedByAll(index: number): () => boolean {
    const { followers } = this.#raft.status;
    const isBehind = (id: NodeId): boolean => this.#isActive(id) && (this.#raft.follower(id)?.applied ?? Infinity) < index;
    let at = 0;
    return () => {
      while (at < followers.length && !isBehind(followers[at]!.id)) at++;
      return at === followers.length;
    };
  }
}
