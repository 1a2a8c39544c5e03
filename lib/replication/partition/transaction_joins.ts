/**
 * Prevents hanging transactions in one partition (KIP-890).
 *
 * Before appending the first batch of a transaction, the leader asks the coordinator to add the partition to the transaction (a "join"). If
 * the transaction ends in the meantime, the batch must be rejected. Otherwise it would open a transaction that never ends.
 */
import type { TransactionMarker } from "../../protocol/records/mod.ts";

/** Permission of a producer to write the first batch of a transaction to a partition. */
export interface TransactionJoin {
  readonly producerId: number;
  readonly producerEpoch: number;
  /** Whether the producer may still write the batch. Becomes false when the transaction ends. */
  readonly isValid: boolean;
}

interface Join extends TransactionJoin {
  isValid: boolean;
}

export class TransactionJoins {
  readonly #joins = new Map<number, Set<Join>>();

  /** Starts a join. Call this before asking the coordinator to add the partition to the transaction. Call `end` after the append. */
  begin(producerId: number, producerEpoch: number): TransactionJoin {
    const join: Join = { producerId, producerEpoch, isValid: true };
    const others = this.#joins.get(producerId);
    if (others === undefined) this.#joins.set(producerId, new Set([join]));
    else others.add(join);
    return join;
  }

  end(join: TransactionJoin): void {
    const joins = this.#joins.get(join.producerId);
    if (joins?.delete(join as Join) === true && joins.size === 0) this.#joins.delete(join.producerId);
  }

  /**
   * Call this when a commit or abort marker is appended. Invalidates the producer's pending `TransactionJoin`s, so that a late batch cannot
   * reopen the transaction.
   * If the marker bumps the producer epoch, joins with the new epoch stay valid, because they belong to the next transaction.
   */
  ended({ producerId, producerEpoch, isNewEpoch }: Pick<TransactionMarker, "producerId" | "producerEpoch" | "isNewEpoch">): void {
    const lastEpoch = isNewEpoch ? producerEpoch - 1 : producerEpoch;
    for (const join of this.#joins.get(producerId) ?? []) if (join.producerEpoch <= lastEpoch) join.isValid = false;
  }
}
