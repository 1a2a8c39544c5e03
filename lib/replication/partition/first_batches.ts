/**
 * Keeps the first batches of an idempotent producer in order, in one partition.
 *
 * The log accepts any sequence from a producer that it does not know. If such a producer's second batch were appended before its first, the
 * first one could never be appended.
 */
import type { Clock } from "../../io/mod.ts";
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { BatchHeader } from "../../protocol/records/mod.ts";
import { isSequenceBefore } from "../../storage/mod.ts";

type Batch = Pick<BatchHeader, "producerId" | "producerEpoch" | "baseSequence">;

/** Maximum number of producers for which a rejected batch is remembered. The oldest entry is evicted first. */
const AWAITING_RETRY_MAX = 1_000;
/** How long a rejected batch is remembered. The retry may go to another leader, in which case this node never sees it. */
const AWAITING_RETRY_MS = 60_000;

export class FirstBatches {
  /** The rejected batch that each producer must retry before its later batches are accepted, by producer id. */
  readonly #awaitingRetry = new Map<number, Batch & { readonly expiresAt: number }>();
  readonly #clock: Pick<Clock, "mono">;

  constructor(clock: Pick<Clock, "mono">) {
    this.#clock = clock;
  }

  /**
   * Remembers a batch that was rejected with a retriable error, for example because its partition could not be added to the transaction yet.
   * Until the producer retries this batch, its later batches are rejected too, which keeps them in order.
   */
  requireRetry(batch: Batch): void {
    if (this.#awaitedBefore(batch) !== null) return;
    const { producerId, producerEpoch, baseSequence } = batch;
    this.#awaitingRetry.set(producerId, { producerId, producerEpoch, baseSequence, expiresAt: this.#clock.mono() + AWAITING_RETRY_MS });
    if (this.#awaitingRetry.size > AWAITING_RETRY_MAX) this.#awaitingRetry.delete(this.#awaitingRetry.keys().next().value!);
  }

  /** Call this when a batch or a transaction marker of the producer is accepted. */
  forget(producerId: number): void {
    this.#awaitingRetry.delete(producerId);
  }

  /**
   * Checks a batch that is the first of its producer in the log, but does not have sequence 0. Returns null if it may be appended.
   * @param mayHaveOtherLeader true if the producer's earlier batches may be on their way to a former leader.
   */
  refusalOf(batch: Batch, mayHaveOtherLeader: boolean): { readonly error: KafkaErrorName; readonly why: string } | null {
    const { producerId, baseSequence } = batch;
    if (mayHaveOtherLeader && this.#mustRetryOnce(batch)) {
      this.requireRetry(batch);
      const why = `producer ${producerId} is unknown and begins with sequence ${baseSequence}: it must retry its oldest batch`;
      // Later batches get this error, too. After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would start a new epoch in all partitions.
      return { error: "NOT_ENOUGH_REPLICAS", why };
    }
    const first = this.#awaitedBefore(batch);
    if (first === null) return null;
    return { error: "OUT_OF_ORDER_SEQUENCE_NUMBER", why: `producer ${producerId} must first send sequence ${first.baseSequence} again` };
  }

  /** Returns the earlier batch that the producer of `batch` must retry, or null if there is none. */
  #awaitedBefore({ producerId, producerEpoch, baseSequence }: Batch): Batch | null {
    const first = this.#awaitingRetry.get(producerId);
    if (first?.producerEpoch !== producerEpoch || this.#clock.mono() >= first.expiresAt) return null;
    return isSequenceBefore(first.baseSequence, baseSequence) ? first : null;
  }

  /**
   * Returns true unless the batch was already rejected. The Java producer repeats a batch only after all earlier ones have succeeded. So if
   * the batch comes again, the log has merely forgotten the producer.
   */
  #mustRetryOnce({ producerId, producerEpoch, baseSequence }: Batch): boolean {
    const first = this.#awaitingRetry.get(producerId);
    if (first !== undefined) return first.producerEpoch !== producerEpoch || first.baseSequence !== baseSequence;
    // Accept the batch if there is no room to remember it. Evicting other entries could make their producers retry without end.
    return this.#awaitingRetry.size < AWAITING_RETRY_MAX || this.#clock.mono() >= this.#awaitingRetry.values().next().value!.expiresAt;
  }
}
