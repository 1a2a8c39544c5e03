/**
 * Answers "does this log continue that copy?" for a further backup, a restore into an existing topic, and a mirror that starts again
 * (decision 72). Records are only added to a copy after this check.
 */
import { type AdminContext, murmur2 } from "../../client/mod.ts";
import {
  baseOffsetOf,
  crc32c,
  type DecodedRecord,
  isControl,
  lastOffsetOf,
  originOf,
  readBatchHeader,
  recordsOfCopy,
  wholeBatchAt,
} from "../../protocol/mod.ts";
import { batchAt } from "./export.ts";
import type { Log, Place } from "./types.ts";

/** Maximum number of keys in memory. With more, `differingKeyIn` reads the logs several times. */
const KEYS_MAX = 1_000_000;

/** The end of a copy. An import appends only at the expected offset, so a foreign record is always the last one. */
export interface Tail {
  readonly startOffset: number;
  readonly endOffset: number;
  /** Bytes that begin with the last batch that is not a gap. Null if the copy has no records. */
  readonly lastBatch: Uint8Array | null;
}

/** The log that a copy may come from. */
export interface Original {
  readonly log: Log;
  readonly topicId: string;
  /** Whether compaction may have removed records on either side. */
  readonly isCompacted: boolean;
}

/** `unknown`: the original has deleted the copy's last records, so that they cannot be compared. */
export type Continuation = "continues" | "differs" | "unknown";

/** Compares the copy, from its last records to its end, with the same offsets of the original. @throws {KafkaError} */
export async function continuationOf(copy: Tail, { log, topicId, isCompacted }: Original): Promise<Continuation> {
  const { lastBatch, endOffset } = copy;
  if (endOffset > log.endOffset || lastBatch !== null && isForeign(lastBatch, topicId)) return "differs";
  const from = Math.max(copy.startOffset, log.startOffset, lastBatch === null ? 0 : baseOffsetOf(lastBatch));
  const ofCopy = lastBatch === null ? [] : recordsOfCopy(lastBatch).filter(({ offset }) => offset >= from);
  const byOffset = new Map(ofCopy.map((record) => [record.offset, record]));
  let matches = 0;
  for await (const record of recordsOf(log, from, endOffset)) {
    const copied = byOffset.get(record.offset);
    if (copied === undefined && isCompacted) continue;
    if (copied === undefined || !areSame(copied, record)) return "differs";
    matches++;
  }
  if (matches < ofCopy.length && !isCompacted) return "differs";
  return matches > 0 || lastBatch === null ? "continues" : "unknown";
}

/** Returns whether a producer with an id has written the batch, or it was copied from another topic. */
function isForeign(batch: Uint8Array, topicId: string): boolean {
  const { producerId, baseSequence } = readBatchHeader(batch);
  return producerId >= 0 || baseSequence > 0 && baseSequence !== originOf(topicId);
}

/** Returns whether the last records of a copy prove that they were copied from this topic. */
export function isCopyOf({ lastBatch }: Tail, topicId: string): boolean {
  const origin = originOf(topicId);
  return lastBatch !== null && origin > 0 && readBatchHeader(lastBatch).baseSequence === origin;
}

/** Reads the end of a partition of a cluster. @throws {KafkaError} */
export async function tailOf(requests: AdminContext, place: Place, startOffset: number, endOffset: number): Promise<Tail> {
  for (let offset = endOffset - 1; offset >= startOffset;) {
    const batch = await batchAt(requests, place, offset);
    // Retention or compaction has removed this offset.
    if (batch === null || baseOffsetOf(batch) > offset) return { startOffset: offset + 1, endOffset, lastBatch: null };
    const header = readBatchHeader(batch);
    const isGap = header.producerId < 0 && (isControl(header) || header.recordCount === 0);
    if (!isGap) return { startOffset, endOffset, lastBatch: batch };
    offset = header.baseOffset - 1;
  }
  return { startOffset, endOffset, lastBatch: null };
}

/**
 * Compares the latest value of each key in a compacted topic and in its copy. They differ if a tombstone has expired before it was copied,
 * or if compaction hides that the original has lost records. Reads both logs. Returns the offset of a differing record, or null.
 */
export async function differingKeyIn(copy: Log, original: Log, keysMax = KEYS_MAX): Promise<number | null> {
  /** The parts of the keys that are yet to be compared. A part with too many keys is split in two. */
  const parts = [{ modulus: 1, remainder: 0 }];
  for (let part; (part = parts.pop()) !== undefined;) {
    const { modulus, remainder } = part;
    const offsets = await differingKeys(copy, original, (hash) => hash % modulus === remainder, keysMax);
    if (offsets === null) parts.push({ modulus: 2 * modulus, remainder }, { modulus: 2 * modulus, remainder: remainder + modulus });
    else for (const offset of offsets.values()) return offset;
  }
  return null;
}

/** Returns the offset of each chosen key that differs, by its hash. Returns null if there are too many keys. */
async function differingKeys(copy: Log, original: Log, isChosen: (hash: number) => boolean, keysMax: number) {
  const from = Math.max(copy.startOffset, original.startOffset);
  const values = new Map<number, { readonly offset: number; readonly crc: number }>();
  for await (const { key, value, offset } of recordsOf(copy, from, copy.endOffset)) {
    const hash = key && hashOf(key);
    if (hash === null || !isChosen(hash)) continue;
    if (value === null) values.delete(hash);
    else if (values.set(hash, { offset, crc: crc32c(value) }).size > keysMax) return null;
  }
  // The last record of a key in the original decides.
  const differing = new Map(Array.from(values, ([hash, { offset }]) => [hash, offset]));
  for await (const { key, value, offset } of recordsOf(original, from, Infinity)) {
    const hash = key && hashOf(key);
    if (hash === null || !isChosen(hash)) continue;
    const copied = values.get(hash);
    const isSame = value === null ? copied === undefined : copied?.offset === offset && copied.crc === crc32c(value);
    if (isSame || offset >= copy.endOffset) differing.delete(hash);
    else if (differing.set(hash, offset).size > keysMax) return null;
  }
  return differing;
}

/** Returns a hash of 53 bits. */
const hashOf = (key: Uint8Array): number => crc32c(key) * 2 ** 21 + (murmur2(key) >>> 11);

export async function* recordsOf(log: Log, from: number, end: number): AsyncIterable<DecodedRecord> {
  if (from >= Math.min(end, log.endOffset)) return;
  for await (const chunk of log.chunksFrom(from)) {
    for (let at = 0, size; (size = wholeBatchAt(chunk, at)) > 0; at += size) {
      const lastOffset = lastOffsetOf(chunk, at);
      if (lastOffset >= from) yield* recordsOfCopy(chunk, at).filter(({ offset }) => offset >= from && offset < end);
      if (lastOffset + 1 >= end) return;
    }
  }
}

const areSame = (left: DecodedRecord, right: DecodedRecord): boolean =>
  left.timestamp === right.timestamp && areEqual(left.key, right.key) && areEqual(left.value, right.value);

const areEqual = (left: Uint8Array | null, right: Uint8Array | null): boolean =>
  left === null || right === null ? left === right : left.length === right.length && left.every((byte, at) => byte === right[at]);
