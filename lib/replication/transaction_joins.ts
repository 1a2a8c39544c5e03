/**
 * Prevents hanging transactions in one partition (KIP-890). Before the leader appends the first batch of a transaction, it asks the
 * coordinator to add the partition to the transaction. This step is called a join. If the transaction ends during the join, the leader
 * rejects the batch. Appending it would open a transaction that no coordinator ever ends.
 */
import type { KafkaErrorName } from "../protocol/errors.ts";
import { type BatchHeader, isTransactional, readBatchHeader, type TransactionMarker } from "../protocol/records/mod.ts";
import type { PartitionLog } from "../storage/types.ts";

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

type Batch = Pick<BatchHeader, "producerId" | "producerEpoch" | "baseSequence">;

/** Maximum number of producers in `#postponed`, which tracks rejected batches that must be retried. The oldest is evicted first. */
const POSTPONED_MAX = 1_000;

export class TransactionJoins {
  readonly #joins = new Map<number, Set<Join>>();
  /** By producer id: the batch that was rejected because the partition was not in the transaction yet. The producer must retry it first. */
  readonly #postponed = new Map<number, Batch>();

  /** Call this before you ask the coordinator to add the partition to the transaction, and call `end` after the append. */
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
   * Remembers a batch that was rejected because the coordinator could not add the partition to the transaction yet. To preserve the order,
   * the producer's later batches are rejected too, until it retries this one.
   */
  postpone({ producerId, producerEpoch, baseSequence }: Batch): void {
    const first = this.#postponed.get(producerId);
    if (first?.producerEpoch === producerEpoch && first.baseSequence <= baseSequence) return;
    this.#postponed.set(producerId, { producerId, producerEpoch, baseSequence });
    if (this.#postponed.size > POSTPONED_MAX) this.#postponed.delete(this.#postponed.keys().next().value!);
  }

  /**
   * Returns why the batch must be rejected, or null if it may be appended.
   * Checks only batches that would open a transaction in this partition, and returns null for all others.
   */
  refusalOf(batch: Uint8Array, log: PartitionLog, join: TransactionJoin | null = null): { error: KafkaErrorName; why: string } | null {
    const header = readBatchHeader(batch);
    const { producerId, producerEpoch, baseSequence } = header;
    if (!isTransactional(header) || log.isInTransaction(producerId, producerEpoch)) return null;
    if (join?.isValid !== true) {
      return { error: "INVALID_TXN_STATE", why: `producer ${producerId} has no open transaction in this partition` };
    }
    const first = this.#postponed.get(producerId);
    if (first?.producerEpoch === producerEpoch && first.baseSequence < baseSequence) {
      return { error: "OUT_OF_ORDER_SEQUENCE_NUMBER", why: `producer ${producerId} must first send sequence ${first.baseSequence} again` };
    }
    this.#postponed.delete(producerId);
    return null;
  }

  /**
   * Call this when a transaction marker is appended. Revokes the producer's pending permissions to write a first batch (`TransactionJoin`),
   * so that late batches of the ended transaction are rejected.
   * If the marker bumps the producer epoch, permissions for the new epoch stay valid: they belong to the next transaction.
   */
  ended({ producerId, producerEpoch, isNewEpoch }: Pick<TransactionMarker, "producerId" | "producerEpoch" | "isNewEpoch">): void {
    this.#postponed.delete(producerId);
    const lastEpoch = isNewEpoch ? producerEpoch - 1 : producerEpoch;
    for (const join of this.#joins.get(producerId) ?? []) if (join.producerEpoch <= lastEpoch) join.isValid = false;
  }
}
