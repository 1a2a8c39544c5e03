/** The state of one idempotent producer, and its form in the checkpoint. Pure. */
import { type Int64, int64FromJson, int64ToJson, type JsonInt64 } from "../../../protocol/mod.ts";

/** Number of recent batches remembered per producer to detect retries. Kafka clients have at most five requests in flight per broker. */
const BATCHES_KEPT = 5;

interface KeptBatch {
  readonly baseSequence: number;
  readonly lastSequence: number;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly timestamp: Int64;
}

export interface Producer {
  /** Offset of the latest snapshot (`ProducerSnapshot`) that contains this producer. Prevents adding the producer to a snapshot twice. */
  rememberedAt?: number;
  epoch: number;
  /** Offset at which this producer epoch first appears in the log. Not stored in checkpoints: after a restart, this is -1. */
  epochStart: number;
  /** The producer's state in its previous epoch. Checkpoints save this older state until the new epoch has a durable batch. */
  previous?: Producer | undefined;
  /** The latest batches of `epoch`, oldest first: the last `BATCHES_KEPT` durable ones, and all that are not durable yet. */
  batches: KeptBatch[];
  lastTimestamp: Int64;
  coordinatorEpoch: number;
  /** First offset of the open transaction, or -1. */
  transactionStart: number;
  /**
   * Oldest known sequence number in this epoch. Used to recognize duplicates that are too old to be in `batches`.
   * Not saved in checkpoints: a restart resets it to the first sequence number in `batches`.
   */
  firstSequence?: number | undefined;
  /** Whether `ProducerRowCache` has the producer's current row. Must be reset whenever the producer changes. */
  isCached?: boolean;
}

/**
 * A snapshot of the producer states at `offset`, to which a log truncation can roll back. Contains only the producers that have changed
 * since that offset.
 */
export interface ProducerSnapshot {
  offset: number;
  /**
   * Each producer's id and its state at `offset`, or null if the producer did not exist yet.
   * If an id appears more than once, its first entry applies.
   */
  readonly producers: (readonly [id: number, Producer | null])[];
}

/** A producer in the checkpoint: id, epoch, last timestamp, coordinator epoch, transaction start, then its latest batches, flattened. */
export type ProducerRow = readonly [number, number, JsonInt64, number, number, ...JsonInt64[]];
/**
 * A snapshot of the producer states (`ProducerSnapshot`) as stored in the checkpoint: the snapshot's offset, then one array per producer.
 * A producer that did not exist at that offset is stored as just `[id]`.
 */
export type CommittedProducers = readonly [offset: number, ...(ProducerRow | readonly [number])[]];
type BatchRow = readonly [number, number, number, number, JsonInt64];

/** Begins a new epoch with the batch or marker at `epochStart`. */
export function startEpoch(producer: Producer, epoch: number, epochStart: number): void {
  producer.previous = { ...producer };
  producer.epoch = epoch;
  producer.epochStart = epochStart;
  producer.batches = [];
  producer.firstSequence = undefined;
}

/** Trims a producer's history. Keeps the last `BATCHES_KEPT` durable batches, the latest durable epoch, and everything newer. */
export function forgetOld(producer: Producer, durableEnd: number): void {
  const { batches } = producer;
  while (batches.length > BATCHES_KEPT && batches[BATCHES_KEPT]!.lastOffset < durableEnd) batches.shift();
  let state: Producer | undefined = producer;
  while (state !== undefined && state.epochStart >= durableEnd) state = state.previous;
  if (state !== undefined) state.previous = undefined;
}

/** Returns the state that a producer had when the log ended at `end`, or null if it had none. */
export function producerAt(end: number, producer: Producer): Producer | null {
  if (producer.epochStart >= end) return producer.previous === undefined ? null : producerAt(end, producer.previous);
  const batches = producer.batches.filter(({ lastOffset }) => lastOffset < end);
  return { ...producer, batches, transactionStart: producer.transactionStart < end ? producer.transactionStart : -1 };
}

/** Returns whether the producer's state is the same for a log that ends at `end` and for any longer one. */
export const isBelow = (end: number, { epochStart, transactionStart, batches }: Producer): boolean =>
  epochStart < end && transactionStart < end && (batches.at(-1)?.lastOffset ?? -1) < end;

export const isProducer = (row: ProducerRow | readonly [number]): row is ProducerRow => row.length > 1;

export function rowOf(id: number, { epoch, batches, lastTimestamp, coordinatorEpoch, transactionStart }: Producer): ProducerRow {
  const row: [number, number, JsonInt64, number, number, ...JsonInt64[]] = [
    id,
    epoch,
    int64ToJson(lastTimestamp),
    coordinatorEpoch,
    transactionStart,
  ];
  for (let at = Math.max(0, batches.length - BATCHES_KEPT); at < batches.length; at++) {
    const { baseSequence, lastSequence, baseOffset, lastOffset, timestamp } = batches[at]!;
    row.push(baseSequence, lastSequence, baseOffset, lastOffset, int64ToJson(timestamp));
  }
  return row;
}

export function producerOf([, epoch, lastTimestamp, coordinatorEpoch, transactionStart, ...fields]: ProducerRow): Producer {
  const batches: KeptBatch[] = [];
  for (let at = 0; at < fields.length; at += 5) {
    const [baseSequence, lastSequence, baseOffset, lastOffset, timestamp] = fields.slice(at, at + 5) as unknown as BatchRow;
    batches.push({ baseSequence, lastSequence, baseOffset, lastOffset, timestamp: int64FromJson(timestamp) });
  }
  return { epoch, epochStart: -1, batches, lastTimestamp: int64FromJson(lastTimestamp), coordinatorEpoch, transactionStart };
}

/**
 * Returns `known`, plus an empty state for each other id in `ids`. The empty state has epoch 0, so that it accepts the marker of any epoch.
 * Used for a producer whose transaction is still open although all its batches were deleted.
 */
export function withUnknownProducers(known: readonly (readonly [number, Producer])[], ids: Iterable<number>): Map<number, Producer> {
  const states = new Map(known);
  for (const id of ids) {
    if (states.has(id)) continue;
    states.set(id, { epoch: 0, epochStart: -1, batches: [], lastTimestamp: -1, coordinatorEpoch: -1, transactionStart: -1 });
  }
  return states;
}
