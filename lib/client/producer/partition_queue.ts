/**
 * Queues the batches of one partition and assigns their sequence numbers (KIP-98, KIP-360). Batches keep their order across retries. A
 * batch that may already be in the log never gets new sequence numbers. Does no I/O.
 *
 * Each queue has its own producer epoch, because brokers track epochs per partition. A queue bumps its epoch whenever it restarts its
 * sequence numbers, so that the broker rejects delayed older batches.
 */
import type { Batch } from "./batch.ts";

const SEQUENCE_COUNT = 2 ** 31;
const EPOCH_MAX = 32_767;

export interface Identity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/**
 * How to repair the sequence numbers after a failure:
 * - `renumber`: a failed batch is certainly not in the log, so later batches reuse its sequence numbers.
 * - `epoch`: a failed batch may be in the log, so the queue bumps the epoch and restarts at sequence 0.
 * - `identity`: the broker rejected the producer id, so the queue restarts with a new id.
 */
type Reset = "none" | "renumber" | "epoch" | "identity";
const STRENGTH: Readonly<Record<Reset, number>> = { none: 0, renumber: 1, epoch: 2, identity: 3 };

export class PartitionQueue {
  readonly topic: string;
  readonly partition: number;
  /** The batch that accepts new records, or null. It is sent after all other batches. */
  open: Batch | null = null;
  /** Whether the open batch is ready to send. Even when it is ready, it keeps accepting records until it is actually sent. */
  isDue = false;
  /** Sealed batches that are not in flight. Batches to retry come first, in their original order. */
  readonly waiting: Batch[] = [];
  /** Batches that wait for a response, in the order of sending. */
  readonly inFlight: Batch[] = [];
  /** Monotonic time at which sending resumes after a failure. */
  pausedUntil = 0;
  readonly #inFlightMax: number;
  #identity: Identity | null = null;
  #nextSequence = 0;
  #lastAcknowledged = -1;
  #reset: Reset = "none";
  #nextOrdinal = 0;

  constructor(topic: string, partition: number, inFlightMax: number) {
    this.topic = topic;
    this.partition = partition;
    this.#inFlightMax = inFlightMax;
  }

  get isEmpty(): boolean {
    return this.open === null && this.waiting.length === 0 && this.inFlight.length === 0;
  }

  /** Returns whether a batch can be sent now. */
  isSendable(now: number): boolean {
    const first = this.waiting[0] ?? (this.isDue ? this.open : null);
    if (first === null || now < this.pausedUntil || this.inFlight.length >= this.#inFlightMax) return false;
    if (this.inFlight.length === 0) return true;
    // A retried batch must be sent alone, to keep the order. The first batch of a new epoch must also be sent alone, because the broker
    // accepts any sequence number as the first.
    const isEpochKnown = this.#identity === null || this.#lastAcknowledged >= 0;
    // Count acknowledged batches after the oldest unfinished one, too. Apache Kafka recognizes a retry only among the last five batches.
    const ahead = (first === this.open ? this.#nextOrdinal : first.ordinal) - Math.floor(this.inFlight[0]!.ordinal);
    return first.tries === 0 && this.#reset === "none" && isEpochKnown && ahead < this.#inFlightMax;
  }

  /** Moves the open batch to `waiting`. The batch must be sealed. */
  close(batch: Batch): void {
    this.open = null;
    this.isDue = false;
    batch.ordinal = this.#nextOrdinal++;
    this.waiting.push(batch);
  }

  /**
   * Returns the next sealed batch and marks it as in flight. Call it only if there is such a batch and `isSendable` is true.
   * @param current the current producer id and epoch, or null if idempotence is off.
   */
  take(current: Identity | null): Batch {
    if (current !== null) this.#applyReset(current);
    const batch = this.waiting.shift()!;
    if (this.#identity !== null && batch.sequence < 0) {
      batch.identify(this.#identity.producerId, this.#identity.producerEpoch, this.#nextSequence);
      this.#nextSequence = (this.#nextSequence + batch.count) % SEQUENCE_COUNT;
    }
    batch.tries++;
    this.inFlight.push(batch);
    return batch;
  }

  /**
   * Switches to the producer id and epoch of the current transaction. If they are new, sequence numbers restart at 0.
   * Call it only after all batches of the previous transaction have completed.
   */
  adopt(identity: Identity): void {
    if (this.#identity === identity) return;
    this.#identity = identity;
    this.#nextSequence = 0;
    this.#lastAcknowledged = -1;
    this.#reset = "none";
  }

  /** Returns whether the partition needs a new producer id: the broker has rejected the current one, or the epoch is at its maximum. */
  needsIdentity(current: Identity): boolean {
    if (this.#identity?.producerId !== current.producerId || !this.#canReset) return false;
    return this.#reset === "identity" || (this.#reset === "epoch" && this.#identity.producerEpoch >= EPOCH_MAX);
  }

  /** Handles a successful response: the batch is in the log. */
  acknowledge(batch: Batch): void {
    this.#removeInFlight(batch);
    if (!this.#hasCurrentIdentity(batch)) return;
    const last = (batch.sequence + batch.count - 1) % SEQUENCE_COUNT;
    // A retried batch may be acknowledged after a later one. That must not lower the last acknowledged sequence.
    const isNewer = this.#lastAcknowledged < 0 || (last - this.#lastAcknowledged + SEQUENCE_COUNT) % SEQUENCE_COUNT < SEQUENCE_COUNT / 2;
    if (isNewer) this.#lastAcknowledged = last;
  }

  /** Queues a failed batch for a retry, at its original position. @param reset how the sequence numbers must be repaired. */
  requeue(batch: Batch, reset: Reset = "none"): void {
    this.#removeInFlight(batch);
    this.#insert(batch);
    this.#requestReset(reset);
  }

  /** Drops a batch whose records have failed. */
  abandon(batch: Batch): void {
    this.#removeInFlight(batch);
    const at = this.waiting.indexOf(batch);
    if (at >= 0) this.waiting.splice(at, 1);
    if (this.open === batch) {
      this.open = null;
      this.isDue = false;
    }
    if (this.#hasCurrentIdentity(batch)) this.#requestReset(batch.mayBeWritten ? "epoch" : "renumber");
  }

  /** Replaces a rejected batch by its two halves, which take over its sequence numbers. The batch must not be in the log. */
  splitInto(batch: Batch, halves: readonly Batch[]): void {
    this.#removeInFlight(batch);
    let { sequence } = batch;
    for (const half of halves) {
      if (sequence >= 0) {
        half.identify(batch.producerId, batch.producerEpoch, sequence);
        sequence = (sequence + half.count) % SEQUENCE_COUNT;
      }
      this.#insert(half);
    }
  }

  /** Returns whether `batch` is the oldest unfinished batch. Always false while a reset of the sequence numbers is pending. */
  isFirst(batch: Batch): boolean {
    const isLater = ({ ordinal }: Batch) => ordinal >= batch.ordinal;
    return this.#reset === "none" && this.waiting.every(isLater) && this.inFlight.every(isLater);
  }

  /** Whether the sequence numbers can be reset. False while any batch is in flight, or while a waiting batch may already be in the log. */
  get #canReset(): boolean {
    // Checking the first waiting batch is enough, because the broker cannot have appended a later batch without it.
    return this.inFlight.length === 0 && this.waiting[0]?.mayBeWritten !== true;
  }

  #hasCurrentIdentity({ producerId, producerEpoch }: Batch): boolean {
    return producerId >= 0 && producerId === this.#identity?.producerId && producerEpoch === this.#identity.producerEpoch;
  }

  #requestReset(reset: Reset): void {
    if (STRENGTH[reset] > STRENGTH[this.#reset]) this.#reset = reset;
  }

  #applyReset(current: Identity): void {
    if (this.#identity === null) this.#identity = current;
    if (this.#reset === "none" || !this.#canReset) return;
    if (this.#reset === "renumber") this.#nextSequence = (this.#lastAcknowledged + 1) % SEQUENCE_COUNT;
    else {
      const { producerId, producerEpoch } = this.#identity;
      this.#identity = current.producerId === producerId ? { producerId, producerEpoch: producerEpoch + 1 } : current;
      this.#nextSequence = 0;
      this.#lastAcknowledged = -1;
    }
    this.#reset = "none";
    for (const batch of this.waiting) {
      batch.mayBeWritten = false;
      if (batch.sequence >= 0) batch.identify(-1, -1, -1);
    }
  }

  #removeInFlight(batch: Batch): void {
    const at = this.inFlight.indexOf(batch);
    if (at >= 0) this.inFlight.splice(at, 1);
  }

  #insert(batch: Batch): void {
    const at = this.waiting.findIndex(({ ordinal }) => ordinal > batch.ordinal);
    this.waiting.splice(at < 0 ? this.waiting.length : at, 0, batch);
  }
}
