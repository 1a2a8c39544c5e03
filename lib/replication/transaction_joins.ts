/**
 * Prevents hanging transactions in one partition (KIP-890), and keeps the first batches of a producer in order.
 *
 * Before appending the first batch of a transaction, the leader asks the coordinator to add the partition to the transaction (a "join"). If
 * the transaction ends in the meantime, the batch must be rejected. Otherwise it would open a transaction that never ends.
 */
import type { Clock } from "../io/mod.ts";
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

interface Refusal {
  readonly error: KafkaErrorName;
  readonly why: string;
}

type Batch = Pick<BatchHeader, "producerId" | "producerEpoch" | "baseSequence">;

/** Maximum number of producers for which a rejected batch is remembered (`#awaitingRetry`). The oldest entry is evicted first. */
const AWAITING_RETRY_MAX = 1_000;
/** How long a rejected batch is remembered. The retry may go to another leader, in which case this node never sees it. */
const AWAITING_RETRY_MS = 60_000;

/** Compares two sequence numbers of a producer. They continue at 0 after 2^31 - 1. */
const isBefore = (first: number, second: number): boolean => first !== second && ((second - first) & 0x7fffffff) < 2 ** 30;

export class TransactionJoins {
  readonly #joins = new Map<number, Set<Join>>();
  /** The rejected batch that each producer must retry before its later batches are accepted, by producer id. See `requireRetry`. */
  readonly #awaitingRetry = new Map<number, Batch & { readonly expiresAt: number }>();
  readonly #clock: Pick<Clock, "mono">;

  constructor(clock: Pick<Clock, "mono">) {
    this.#clock = clock;
  }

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
   * Remembers a batch that was rejected with a retriable error, for example because its partition could not be added to the transaction yet.
   * Until the producer retries this batch, its later batches are rejected too, which keeps them in order.
   */
  requireRetry({ producerId, producerEpoch, baseSequence }: Batch): void {
    const first = this.#awaitingRetry.get(producerId);
    const now = this.#clock.mono();
    if (first?.producerEpoch === producerEpoch && isBefore(first.baseSequence, baseSequence) && now < first.expiresAt) return;
    this.#awaitingRetry.set(producerId, { producerId, producerEpoch, baseSequence, expiresAt: now + AWAITING_RETRY_MS });
    if (this.#awaitingRetry.size > AWAITING_RETRY_MAX) this.#awaitingRetry.delete(this.#awaitingRetry.keys().next().value!);
  }

  /**
   * Returns why the batch must be rejected, or null if it may be appended.
   * Checks only batches that would open a transaction in this partition, or be the first of their producer. Returns null for all others.
   * @param checksFirstSequence true for a batch with acks=all on a replicated partition: see `#refusalOfUnknown`.
   */
  refusalOf(batch: Uint8Array, log: PartitionLog, join: TransactionJoin | null = null, checksFirstSequence = false): Refusal | null {
    const header = readBatchHeader(batch);
    const { producerId, producerEpoch, baseSequence } = header;
    if (isTransactional(header)) {
      if (log.isInTransaction(producerId, producerEpoch)) return null;
      if (join?.isValid !== true) {
        return { error: "INVALID_TXN_STATE", why: `producer ${producerId} has no open transaction in this partition` };
      }
    }
    const unknown = checksFirstSequence && log.checkSequence(batch, true).kind !== "append" ? this.#refusalOfUnknown(header) : null;
    const first = this.#awaitingRetry.get(producerId);
    if (unknown !== null || first === undefined) return unknown;
    const isLater = first.producerEpoch === producerEpoch && isBefore(first.baseSequence, baseSequence) &&
      this.#clock.mono() < first.expiresAt;
    // The strict check passes if the log has the producer's previous batch, for example from another leader.
    if (isLater && log.checkSequence(batch, true).kind !== "append") {
      return { error: "OUT_OF_ORDER_SEQUENCE_NUMBER", why: `producer ${producerId} must first send sequence ${first.baseSequence} again` };
    }
    this.#awaitingRetry.delete(producerId);
    return null;
  }

  /**
   * Rejects once a batch that is the first of its producer in this log, but does not have sequence 0. The earlier batches may be on their
   * way to a former leader, and could never be written after this one.
   *
   * The Java producer repeats a batch only after all earlier ones have succeeded. So if this batch comes again, the log has merely
   * forgotten the producer.
   */
  #refusalOfUnknown(header: Batch): Refusal | null {
    const now = this.#clock.mono();
    const first = this.#awaitingRetry.get(header.producerId);
    if (first?.producerEpoch === header.producerEpoch && first.baseSequence === header.baseSequence) return null;
    // Accept the batch if there is no room to remember it. Evicting other entries could make their producers retry without end.
    const isFull = this.#awaitingRetry.size >= AWAITING_RETRY_MAX && now < this.#awaitingRetry.values().next().value!.expiresAt;
    if (isFull && first === undefined) return null;
    this.requireRetry(header);
    const why = `producer ${header.producerId} is unknown and begins with sequence ${header.baseSequence}: it must retry its oldest batch`;
    // Later batches get this error, too. After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would start a new epoch in all partitions.
    return { error: "NOT_ENOUGH_REPLICAS", why };
  }

  /**
   * Call this when a commit or abort marker is appended. Invalidates the producer's pending `TransactionJoin`s, so that a late batch cannot
   * reopen the transaction.
   * If the marker bumps the producer epoch, joins with the new epoch stay valid, because they belong to the next transaction.
   */
  ended({ producerId, producerEpoch, isNewEpoch }: Pick<TransactionMarker, "producerId" | "producerEpoch" | "isNewEpoch">): void {
    this.#awaitingRetry.delete(producerId);
    const lastEpoch = isNewEpoch ? producerEpoch - 1 : producerEpoch;
    for (const join of this.#joins.get(producerId) ?? []) if (join.producerEpoch <= lastEpoch) join.isValid = false;
  }
}
