/**
 * Validates the records of an uncompressed batch: their count, offsets, timestamps and keys. Most produced batches pass through this code,
 * so it allocates no object per record. Source: KIP-98, "Record" in Kafka's documentation.
 */
import { addInt64, type Int64, maxInt64 } from "../int64.ts";
import type { BatchHeader } from "./batch.ts";
import { CorruptRecords } from "./errors.ts";
import { forEachRecord, readHeaders } from "./record.ts";
import { type Cursor, readVarint, readVarlong } from "./varint.ts";

export interface BadRecord {
  readonly batchIndex: number;
  readonly message: string | null;
}

export interface RecordRules {
  /** Whether every record must have a key. */
  readonly keys: boolean;
  /** Earliest accepted timestamp, or -Infinity. Records without a timestamp (-1) are always accepted. */
  readonly oldestMs: Int64;
  /** Latest accepted timestamp, or Infinity. */
  readonly newestMs: Int64;
}

export interface Inspection {
  /** Largest timestamp, or -1 if no record has one. */
  readonly maxTimestamp: Int64;
  /** Number of records that lack a required key. */
  readonly keyless: number;
  /** Number of records whose timestamp is not accepted. */
  readonly badTimestamps: number;
  /** The first 1,000 invalid records. The limit keeps the response to the producer small. */
  readonly badRecords: readonly BadRecord[];
}

/** Minimum size of a record, excluding its length prefix. Each of the six mandatory fields takes at least one byte. */
const RECORD_BYTES_MIN = 6;
const BAD_RECORDS_LISTED_MAX = 1_000;
const NO_BAD_RECORDS: readonly BadRecord[] = [];

/** Validates the records from position `start` on. @throws {CorruptRecords} if they are malformed or do not match `header`. */
export function inspectRecords(bytes: Uint8Array, start: number, header: BatchHeader, rules: RecordRules): Inspection {
  const { recordCount, baseTimestamp } = header;
  const found = inspectNear(bytes, start, recordCount, {
    keys: rules.keys,
    baseTimestamp,
    oldest: distance(baseTimestamp, rules.oldestMs),
    newest: distance(baseTimestamp, rules.newestMs),
    none: distance(baseTimestamp, -1),
  });
  if (found === null) return inspectExactly(bytes, start, header, rules);
  return { ...found, maxTimestamp: maxInt64(-1, addInt64(baseTimestamp, found.maxDelta)) };
}

/** Returns the size of the largest record, without its length prefix. The records must have passed `inspectRecords`. */
export function largestRecordBytes(bytes: Uint8Array): number {
  const cursor: Cursor = { bytes, at: 0, end: bytes.length };
  let largest = 0;
  while (cursor.at < cursor.end) {
    const length = readVarint(cursor);
    largest = Math.max(largest, length);
    cursor.at += length;
  }
  return largest;
}

/** A form of `RecordRules` whose timestamp limits are relative to the batch's base timestamp. This avoids bigint arithmetic. */
interface DeltaRules {
  readonly keys: boolean;
  readonly baseTimestamp: Int64;
  readonly oldest: number;
  readonly newest: number;
  /** The timestamp delta that means "no timestamp". Adding it to the batch's base timestamp gives -1. */
  readonly none: number;
}

/**
 * Validates records without bigint arithmetic, which saves 20 ns per record. Returns null if two timestamps are more than 2^53 apart. In
 * that case the caller must use the slower `inspectExactly`.
 */
function inspectNear(bytes: Uint8Array, start: number, recordCount: number, rules: DeltaRules) {
  const { keys, oldest, newest, none } = rules;
  const end = bytes.length;
  const cursor: Cursor = { bytes, at: start, end };
  let at = start;
  let maxDelta = -Infinity;
  let keyless = 0;
  let badTimestamps = 0;
  let badRecords: BadRecord[] | null = null;
  for (let i = 0; i < recordCount; i++) {
    // Varints of one or two bytes are decoded inline, longer ones by `readVarint`. This takes 9 ns per record instead of 30 ns. The 20 ns
    // saved are 4 % of the total time that a broker spends on a record of 100 bytes.
    let length = bytes[at]!;
    if (length < 0x80) {
      length = (length >>> 1) ^ -(length & 1);
      at++;
    } else if (bytes[at + 1]! < 0x80) {
      length = (length & 0x7f) | (bytes[at + 1]! << 7);
      length = (length >>> 1) ^ -(length & 1);
      at += 2;
    } else {
      cursor.at = at;
      length = readVarint(cursor);
      at = cursor.at;
    }
    const recordEnd = at + length;
    if (!(length >= RECORD_BYTES_MIN && recordEnd <= end)) throw new CorruptRecords(`Cannot read record ${i}: it has the length ${length}`);
    at++; // attributes, unused

    let timestampDelta = bytes[at]!;
    if (timestampDelta < 0x80) {
      timestampDelta = (timestampDelta >>> 1) ^ -(timestampDelta & 1);
      at++;
    } else {
      cursor.at = at;
      const delta = readVarlong(cursor);
      if (typeof delta === "bigint") return null;
      timestampDelta = delta;
      at = cursor.at;
    }

    let offsetDelta = bytes[at]!;
    if (offsetDelta < 0x80) {
      offsetDelta = (offsetDelta >>> 1) ^ -(offsetDelta & 1);
      at++;
    } else if (bytes[at + 1]! < 0x80) {
      offsetDelta = (offsetDelta & 0x7f) | (bytes[at + 1]! << 7);
      offsetDelta = (offsetDelta >>> 1) ^ -(offsetDelta & 1);
      at += 2;
    } else {
      cursor.at = at;
      offsetDelta = readVarint(cursor);
      at = cursor.at;
    }
    if (offsetDelta !== i) throw new CorruptRecords(`Cannot accept record ${i}: it has the offset delta ${offsetDelta}`);

    let keyBytes = bytes[at]!;
    if (keyBytes < 0x80) {
      keyBytes = (keyBytes >>> 1) ^ -(keyBytes & 1);
      at++;
    } else {
      cursor.at = at;
      keyBytes = readVarint(cursor);
      at = cursor.at;
    }
    if (keyBytes > 0) at += keyBytes;
    if (at >= recordEnd) throw new CorruptRecords(`Cannot read record ${i}: its key does not fit`);

    let valueBytes = bytes[at]!;
    if (valueBytes < 0x80) {
      valueBytes = (valueBytes >>> 1) ^ -(valueBytes & 1);
      at++;
    } else if (bytes[at + 1]! < 0x80) {
      valueBytes = (valueBytes & 0x7f) | (bytes[at + 1]! << 7);
      valueBytes = (valueBytes >>> 1) ^ -(valueBytes & 1);
      at += 2;
    } else {
      cursor.at = at;
      valueBytes = readVarint(cursor);
      at = cursor.at;
    }
    if (valueBytes > 0) at += valueBytes;
    if (at >= recordEnd) throw new CorruptRecords(`Cannot read record ${i}: its value does not fit`);

    // The header count is usually 0, encoded in one byte.
    if (bytes[at] === 0) at++;
    else {
      cursor.at = at;
      skipHeaders(cursor, recordEnd, i);
      at = cursor.at;
    }
    if (at !== recordEnd) {
      throw new CorruptRecords(`Cannot read record ${i}: it ends at byte ${at}, but its length requires byte ${recordEnd}`);
    }

    if (timestampDelta > maxDelta) maxDelta = timestampDelta;
    const outOfTime = (timestampDelta < oldest || timestampDelta > newest) && timestampDelta !== none;
    if (outOfTime) badTimestamps++;
    else if (keys && keyBytes < 0) keyless++;
    else continue;
    badRecords ??= [];
    if (badRecords.length < BAD_RECORDS_LISTED_MAX) {
      badRecords.push({
        batchIndex: i,
        message: outOfTime ? deltaOutOfRange(rules.baseTimestamp, timestampDelta) : NO_KEY,
      });
    }
  }
  if (at !== end) {
    throw new CorruptRecords(`Cannot read records: ${end - at} bytes remain after the last of ${recordCount} records`);
  }
  return { maxDelta, keyless, badTimestamps, badRecords: badRecords ?? NO_BAD_RECORDS };
}

/** Returns `to - from` as a number. Results beyond 2^53 are rounded, but still compare correctly with any safe integer. */
const distance = (from: Int64, to: Int64): number =>
  typeof to === "number" && (typeof from === "number" || !Number.isFinite(to)) ? to - Number(from) : Number(BigInt(to) - BigInt(from));

/** Validates records with exact 64-bit arithmetic. This is the slow path, for batches whose timestamps are more than 2^53 apart. */
function inspectExactly(bytes: Uint8Array, start: number, header: BatchHeader, { keys, oldestMs, newestMs }: RecordRules): Inspection {
  let maxTimestamp: Int64 = -1;
  let keyless = 0;
  let badTimestamps = 0;
  let batchIndex = 0;
  const badRecords: BadRecord[] = [];
  forEachRecord(bytes, start, bytes.length, header.recordCount, (record) => {
    if (record.offsetDelta !== batchIndex) {
      throw new CorruptRecords(`Cannot accept record ${batchIndex}: it has the offset delta ${record.offsetDelta}`);
    }
    readHeaders(bytes, record);
    const timestamp = addInt64(header.baseTimestamp, record.timestampDelta);
    maxTimestamp = maxInt64(maxTimestamp, timestamp);
    const outOfTime = timestamp !== -1 && (timestamp < oldestMs || timestamp > newestMs);
    if (outOfTime) badTimestamps++;
    else if (keys && record.key === null) keyless++;
    const isBad = outOfTime || keys && record.key === null;
    if (isBad && badRecords.length < BAD_RECORDS_LISTED_MAX) {
      badRecords.push({ batchIndex, message: outOfTime ? outOfRange(timestamp) : NO_KEY });
    }
    batchIndex++;
  });
  return { maxTimestamp, keyless, badTimestamps, badRecords };
}

const deltaOutOfRange = (base: Int64, delta: number): string => outOfRange(addInt64(base, delta));
const NO_KEY = "A compacted topic requires a key for every record";
const outOfRange = (timestamp: Int64): string => `Timestamp ${timestamp} is out of the range that the topic accepts`;

/** Moves the cursor past the headers of a record. @throws {CorruptRecords} if the headers are malformed or exceed the record. */
function skipHeaders(cursor: Cursor, recordEnd: number, record: number): void {
  const count = readVarint(cursor);
  if (count < 0) throw new CorruptRecords(`Cannot read record ${record}: it has ${count} headers`);
  for (let left = count; left > 0; left--) {
    const keyBytes = readVarint(cursor);
    if (keyBytes < 0) throw new CorruptRecords(`Cannot read record ${record}: a header has no key`);
    cursor.at += keyBytes;
    const valueBytes = cursor.at < recordEnd ? readVarint(cursor) : Infinity;
    if (valueBytes > 0) cursor.at += valueBytes;
    if (cursor.at > recordEnd) throw new CorruptRecords(`Cannot read record ${record}: its headers do not fit`);
  }
}
