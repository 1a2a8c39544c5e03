/** Limits the bytes that the loading shards of a coordinator replay in one event-loop turn, so that the node keeps responding. */
import type { Io } from "../io/mod.ts";

/** About 5,000 committed offsets. A turn exceeds this limit by at most one batch. */
const BYTES_PER_TURN = 256 * 1024;

export class ReplayBudget {
  readonly #io: Io;
  /** Bytes replayed since the last pause. */
  #bytes = 0;
  #nextTurn: Promise<void> | null = null;

  constructor(io: Io) {
    this.#io = io;
  }

  get isSpent(): boolean {
    return this.#bytes >= BYTES_PER_TURN;
  }

  spend(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Renews the budget in a later turn. Another shard may spend the new budget first, so the caller must check `isSpent` again. */
  nextTurn(): Promise<void> {
    return this.#nextTurn ??= new Promise((resolve) =>
      this.#io.timers.soon(() => {
        this.#bytes = 0;
        this.#nextTurn = null;
        resolve();
      })
    );
  }
}
