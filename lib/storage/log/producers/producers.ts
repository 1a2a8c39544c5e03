/**
 * State of the idempotent producers of one log: epoch, last five batches and open transaction of each producer. The state depends only on
 * the batches in the log, so it is the same on all replicas and after a restart. Pure. Sources: KIP-98, KIP-360; HAZARDS E1.
 */
import type { Int64 } from "../../../protocol/mod.ts";
import { type BatchHeader, type EndTransactionMarker, isControl, isTransactional } from "../../../protocol/records/mod.ts";
import type { ActiveProducer, MarkerCheck, SequenceCheck, TransactionMarker } from "../../types.ts";
import { checkBatch, checkMarker } from "./producer_checks.ts";
import { ProducerRowCache } from "./producer_row_cache.ts";
import {
  type CommittedProducers,
  forgetOld,
  isProducer,
  type Producer,
  producerAt,
  producerOf,
  type ProducerRow,
  type ProducerSnapshot,
  rowOf,
  startEpoch,
  withUnknownProducers,
} from "./producer_rows.ts";
import { addToSequence } from "./sequences.ts";
import { type EndedTransaction, UndecidedTransactions } from "./undecided_transactions.ts";

/** An ended transaction in the checkpoint: producer id, first offset of the transaction, offset of its marker. */
export type EndedRow = readonly [number, number, number];
export interface LatestBatch {
  /** Last offset of the producer's latest batch. -1 if the producer's current epoch has only a transaction marker and no records. */
  readonly lastOffset: number;
  /** Timestamp of the latest batch or marker. */
  readonly timestamp: Int64;
}

/** The producer states as they will be after a truncation. Computed from memory without reading the log, so they may be incomplete. */
export interface StatesAt {
  /** First offsets of the open transactions, by producer id. */
  readonly open: ReadonlyMap<number, number>;
  readonly ended: readonly EndedTransaction<Producer>[];
  readonly producers: readonly (readonly [id: number, Producer])[];
}

export class ProducerStates {
  readonly #countMax: number;
  /** Producers by id. The one that has been inactive longest comes first. */
  readonly #producers = new Map<number, Producer>();
  readonly #transactions = new UndecidedTransactions<Producer>();
  /**
   * Snapshot of the producer states at a committed offset. A truncation rolls back to a snapshot instead of rereading the whole log.
   * The newer snapshot in `#next` replaces this one when the high watermark reaches its offset.
   */
  #committed: ProducerSnapshot = { offset: 0, producers: [] };
  #next: ProducerSnapshot = { offset: 0, producers: [] };
  #rowCache: ProducerRowCache | null = null;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get size(): number {
    return this.#producers.size;
  }

  /** Checks the producer epoch and sequence number of a batch: see `checkBatch`. */
  check(batch: BatchHeader, isNewEpoch = false): SequenceCheck {
    return checkBatch(this.#producers.get(batch.producerId), batch, isNewEpoch);
  }

  /** Checks the epochs of a transaction marker, and returns whether it can be appended. */
  checkMarker(marker: TransactionMarker): MarkerCheck {
    return checkMarker(this.#producers.get(marker.producerId), marker, this.#transactions);
  }

  /** Returns whether the producer has an open transaction with this epoch. */
  isInTransaction(producerId: number, producerEpoch: number): boolean {
    const producer = this.#producers.get(producerId);
    return producer !== undefined && producer.transactionStart >= 0 && producer.epoch === producerEpoch;
  }

  /**
   * Updates the state of a producer with a batch that was added to the log.
   * @param marker content of a transaction marker. Null for records, or if compaction has removed the content.
   * @param durableEnd offset up to which batches are durable, so that a crash cannot remove them.
   */
  apply(batch: BatchHeader, marker: Pick<EndTransactionMarker, "coordinatorEpoch"> | null = null, durableEnd = 0): void {
    const { producerId, baseOffset } = batch;
    if (producerId < 0) return;
    let producer = this.#producers.get(producerId);
    this.#remember(producerId, producer);
    if (producer === undefined) {
      const epochStart = baseOffset;
      producer = { epoch: batch.producerEpoch, epochStart, batches: [], lastTimestamp: -1, coordinatorEpoch: -1, transactionStart: -1 };
      this.#evictIfFull();
    } else this.#producers.delete(producerId);
    this.#producers.set(producerId, producer);
    producer.isCached = false;
    if (isControl(batch)) this.#endTransaction(producerId, producer, baseOffset, marker, baseOffset < durableEnd);
    if (batch.producerEpoch !== producer.epoch) startEpoch(producer, batch.producerEpoch, baseOffset);
    producer.lastTimestamp = batch.maxTimestamp;
    if (!isControl(batch)) this.#addRecords(producer, batch);
    forgetOld(producer, durableEnd);
  }

  #addRecords(producer: Producer, batch: BatchHeader): void {
    const { producerId, baseOffset, baseSequence } = batch;
    if (isTransactional(batch) && producer.transactionStart < 0) {
      producer.transactionStart = baseOffset;
      this.#transactions.begin(producerId, baseOffset);
    }
    if (baseSequence < 0) return;
    producer.firstSequence ??= producer.batches[0]?.baseSequence ?? baseSequence;
    producer.batches.push({
      baseSequence,
      lastSequence: addToSequence(baseSequence, batch.lastOffsetDelta),
      baseOffset,
      lastOffset: baseOffset + batch.lastOffsetDelta,
      timestamp: batch.maxTimestamp,
    });
  }

  /** First offset of the oldest transaction that is open or whose marker is not committed. Infinity if there is none. */
  get firstUndecidedOffset(): number {
    return this.#transactions.first;
  }

  /** Removes producers without an open transaction whose last batch is older than `oldestMs`. Returns their number. */
  expire(oldestMs: number): number {
    let count = 0;
    for (const [id, producer] of this.#producers) {
      if (producer.lastTimestamp >= oldestMs || producer.transactionStart >= 0) continue;
      this.#producers.delete(id);
      count++;
    }
    return count;
  }

  list(): ActiveProducer[] {
    return Array.from(this.#producers, ([producerId, producer]) => ({
      producerId,
      producerEpoch: producer.epoch,
      lastSequence: producer.batches.at(-1)?.lastSequence ?? -1,
      lastTimestamp: producer.lastTimestamp,
      coordinatorEpoch: producer.coordinatorEpoch,
      currentTxnStartOffset: producer.transactionStart,
    }));
  }

  /**
   * Returns the latest batch of each producer. Compaction keeps the headers of these batches, because they contain the producer's epoch and
   * last sequence number.
   */
  latestBatches(): ReadonlyMap<number, LatestBatch> {
    const latest = new Map<number, LatestBatch>();
    for (const [id, { batches, lastTimestamp }] of this.#producers) {
      latest.set(id, { lastOffset: batches.at(-1)?.lastOffset ?? -1, timestamp: lastTimestamp });
    }
    return latest;
  }

  clear(): void {
    this.#producers.clear();
    this.#transactions.clear();
    this.#startAgain(0);
  }

  /**
   * Offset of the oldest snapshot of the producer states.
   * A truncation rebuilds the states from this snapshot and the batches after it, so compaction must keep those batches.
   */
  get committedOffset(): number {
    return this.#committed.offset;
  }

  /**
   * Drops the rollback state for offsets below the high watermark. Those records are committed, so they are never truncated.
   * Call this whenever the high watermark or the log end changes.
   */
  committed(highWatermark: number, logEnd: number): void {
    this.#transactions.committed(highWatermark);
    if (highWatermark >= logEnd) return this.#startAgain(logEnd);
    if (highWatermark < this.#next.offset) return;
    [this.#committed, this.#next] = [this.#next, this.#committed];
    this.#next.offset = logEnd;
    this.#next.producers.length = 0;
  }

  /**
   * Rolls the producer states back to a saved point at or before `end`, and returns the offset of that point. The caller must then replay
   * the batches from there to `end`.
   */
  truncate(end: number): number {
    this.#return(this.#next);
    if (end < this.#next.offset) {
      this.#return(this.#committed);
      const { offset } = this.#committed;
      if (end < offset) this.clear();
      else this.#startAgain(offset);
    }
    const { offset } = this.#next;
    this.#transactions.truncate(offset);
    return offset;
  }

  /**
   * Returns the producer states as of offset `end`, without reading the log. Call this before truncating to `end`, and pass the result to
   * `correct` afterwards. The truncation must not remove a committed transaction marker.
   */
  statesAt(end: number): StatesAt {
    const ended = this.#transactions.ended.filter(({ lastOffset }) => lastOffset < end);
    return { open: this.#transactions.openAt(end), ended, producers: this.#producersAt(end) };
  }

  /**
   * Repairs the producer states after a truncation. The truncation rebuilds them by replaying the log, so it misses any batches in segments
   * that were already deleted. Pass the value that `statesAt` returned before the truncation.
   */
  correct({ open, ended, producers }: StatesAt): void {
    this.#transactions.correctEnded(ended);
    for (const [id, state] of withUnknownProducers(producers, open.keys())) {
      const producer = this.#producers.get(id);
      const isNewer = lastOffsetOf(state) > lastOffsetOf(producer);
      const transactionStart = open.get(id) ?? -1;
      if (!isNewer && (producer?.transactionStart ?? -1) === transactionStart) continue;
      this.#remember(id, producer);
      this.#set(id, { ...isNewer ? state : producer ?? state, transactionStart, rememberedAt: this.#next.offset });
    }
  }

  /** Returns the producer states for the checkpoint, derived only from batches below `end`. */
  serialize(end: number): ProducerRow[] {
    return this.#producersAt(end).map(([id, producer]) => rowOf(id, producer));
  }

  /** Returns the result of `serialize` as JSON text. Reuses the text of unchanged producers. */
  toJson(end: number): string {
    return (this.#rowCache ??= new ProducerRowCache()).toJson(end, this.#producers, this.#transactions.statesBeforeMarkers(end));
  }

  /** Returns the producer states as if the log ended at `end`. A transaction counts as open if its marker is at or after `end`. */
  #producersAt(end: number): (readonly [number, Producer])[] {
    const beforeMarkers = this.#transactions.statesBeforeMarkers(end);
    const states: (readonly [number, Producer])[] = [];
    for (const [id, latest] of beforeMarkers.size === 0 ? this.#producers : new Map([...this.#producers, ...beforeMarkers])) {
      const producer = producerAt(end, latest);
      if (producer !== null) states.push([id, producer]);
    }
    return states;
  }

  serializeCommitted(): CommittedProducers {
    const producers = new Map([...this.#next.producers.toReversed(), ...this.#committed.producers.toReversed()]);
    return [this.#committed.offset, ...Array.from(producers, ([id, producer]) => producer === null ? [id] as const : rowOf(id, producer))];
  }

  /** Returns the ended transactions to save in the checkpoint: those whose marker is below `end` and not yet below the high watermark. */
  serializeEnded(end: number): EndedRow[] {
    return this.#transactions.ended.flatMap(({ producerId, firstOffset, lastOffset }) =>
      lastOffset < end ? [[producerId, firstOffset, lastOffset]] : []
    );
  }

  /**
   * Restores the producer states from a checkpoint. `end` is the log end offset in the checkpoint.
   * `committed` and `ended` are optional, because older Barnabas versions did not save them.
   */
  restore(rows: readonly ProducerRow[], end = 0, committed: CommittedProducers = [end], ended: readonly EndedRow[] = []): void {
    this.clear();
    for (const [producerId, firstOffset, lastOffset] of ended) {
      this.#transactions.end({ producerId, firstOffset, lastOffset, before: null });
    }
    for (const row of rows) this.#set(row[0], producerOf(row));
    this.#startAgain(end);
    const [offset, ...earlier] = committed;
    this.#committed.offset = offset;
    for (const row of earlier) this.#committed.producers.push([row[0], isProducer(row) ? producerOf(row) : null]);
  }

  #set(id: number, producer: Producer | null): void {
    this.#transactions.forget(id);
    this.#producers.delete(id);
    if (producer === null) return;
    this.#producers.set(id, producer);
    producer.isCached = false;
    if (producer.transactionStart >= 0) this.#transactions.begin(id, producer.transactionStart);
  }

  /**
   * Saves a producer's state in the newest snapshot, so that a truncation can restore it. Call this before every change to the producer.
   */
  #remember(id: number, producer: Producer | undefined): void {
    const { offset, producers } = this.#next;
    if (producer === undefined) return void producers.push([id, null]);
    if (producer.rememberedAt === offset) return;
    producers.push([id, { ...producer, batches: producer.batches.slice() }]);
    producer.rememberedAt = offset;
  }

  #return({ producers }: ProducerSnapshot): void {
    for (let state; (state = producers.pop()) !== undefined;) this.#set(...state);
  }

  #startAgain(offset: number): void {
    for (const states of [this.#committed, this.#next]) {
      states.offset = offset;
      states.producers.length = 0;
    }
  }

  #endTransaction(
    producerId: number,
    producer: Producer,
    lastOffset: number,
    marker: Pick<EndTransactionMarker, "coordinatorEpoch"> | null,
    isDurable: boolean,
  ): void {
    const { transactionStart: firstOffset } = producer;
    if (firstOffset >= 0) {
      const before = isDurable ? null : { ...producer, batches: producer.batches.slice() };
      this.#transactions.end({ producerId, firstOffset, lastOffset, before });
      producer.transactionStart = -1;
    }
    if (marker !== null) producer.coordinatorEpoch = marker.coordinatorEpoch;
  }

  /** If the limit is reached, removes the producer that has been inactive longest. Keeps producers with an open transaction. */
  #evictIfFull(): void {
    if (this.#producers.size < this.#countMax) return;
    for (const [id, { transactionStart }] of this.#producers) {
      if (transactionStart >= 0) continue;
      this.#remember(id, this.#producers.get(id));
      this.#producers.delete(id);
      return;
    }
  }
}

const lastOffsetOf = (producer: Producer | undefined): number => producer?.batches.at(-1)?.lastOffset ?? -1;
