/**
 * Creates the record batches that the clients append. Each record contains a unique id, to find the record on disk and in reads.
 */
import { encodeBatch } from "../../protocol/records/mod.ts";
import { formatRecordId } from "../disk/types.ts";
import type { Draws } from "../random.ts";
import type { NewBatch, TransactionPart } from "./stored_batch.ts";
import type { Knobs } from "./settings.ts";

export interface ProducerState {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly transactional?: boolean;
}

const PADDING = "x".repeat(16 * 1024);
const LARGE_CHANCE = 0.1;
const encoder = new TextEncoder();

/**
 * Returns a random batch.
 * @param knobs settings that shape the batch:
 * - `recordBytes`: usual maximum size of a record.
 * - `batchRecords`: maximum number of records.
 * - `keys`: number of distinct keys, or 0 for records without keys.
 * - `timestampSpreadMs`: the timestamp lies up to this long in the past, so that timestamps are out of order.
 * - `noTimestamps`: 1 for records with the timestamp -1.
 */
export function makeBatch(draws: Draws, knobs: Knobs, nowMs: number, nextRecordId: () => number, producer: ProducerState | null): NewBatch {
  const count = 1 + draws.below(knobs["batchRecords"] ?? 3);
  const most = (knobs["recordBytes"] ?? 100) * (draws.chance(LARGE_CHANCE) ? 8 : 1);
  const keyCount = knobs["keys"] ?? 0;
  const isTombstone = keyCount > 0 && draws.chance(0.1);
  const spreadMs = knobs["timestampSpreadMs"] ?? 0;
  const timestamp = knobs["noTimestamps"] === 1 ? -1 : spreadMs > 0 ? nowMs - draws.below(spreadMs) : nowMs;
  const agesFromMs = timestamp < 0 ? nowMs : timestamp;
  const recordIds: number[] = [];
  const keys: string[] = [];
  const records = Array.from({ length: count }, () => {
    const recordId = nextRecordId();
    recordIds.push(recordId);
    const key = keyCount > 0 ? `key${draws.below(keyCount)}` : null;
    keys.push(key ?? "");
    const value = isTombstone ? null : encoder.encode(formatRecordId(recordId) + PADDING.slice(0, draws.below(most)));
    return { timestamp, key: key === null ? null : encoder.encode(key), value };
  });
  const batch = { bytes: encodeBatch({ records, ...producer }), recordIds, keys, timestamp, agesFromMs, isTombstone };
  return producer?.transactional === true ? { ...batch, transaction: { producerId: producer.producerId, end: null } } : batch;
}

/** Wraps an encoded commit or abort marker as a `NewBatch`. The model treats the marker as a tombstone with an empty key. */
export function markerBatch(bytes: Uint8Array, recordId: number, nowMs: number, transaction: TransactionPart): NewBatch {
  return { bytes, recordIds: [recordId], keys: [""], timestamp: nowMs, agesFromMs: nowMs, isTombstone: true, transaction };
}
