/** Encodes, decodes and recompresses whole record batches v2 (KIP-98). */
import { addInt64, type Int64, maxInt64 } from "../int64.ts";
import {
  attributesOf,
  baseOffsetOf,
  BATCH_HEADER_BYTES,
  type BatchHeader,
  compressionOf,
  type CompressionType,
  LOG_OVERHEAD_BYTES,
  MAGIC_V2,
  patchCrc,
  readBatchHeader,
  writeInt16,
  writeInt32,
  writeInt64,
} from "./batch.ts";
import { compress, decompress } from "./compression/mod.ts";
import { CorruptRecords } from "./errors.ts";
import { encodeRecords, forEachRecord, type NewRecord, readHeaders, type RecordHeader } from "./record.ts";
import { type Cursor, readVarint, readVarlong } from "./varint.ts";

export interface NewBatch {
  /** Must contain at least one record. */
  readonly records: readonly NewRecord[];
  readonly compression?: CompressionType;
  readonly baseOffset?: number;
  readonly leaderEpoch?: number;
  readonly producerId?: number;
  readonly producerEpoch?: number;
  readonly baseSequence?: number;
  readonly transactional?: boolean;
  readonly control?: boolean;
}

/** Encodes a batch with its checksum. @throws {CorruptRecords} if it has no records. */
export function encodeBatch(batch: NewBatch): Uint8Array {
  const first = batch.records[0];
  if (!first) throw new CorruptRecords("Cannot encode a batch without records");
  const last = batch.records.at(-1)!;
  const payload = compress(batch.compression ?? "none", encodeRecords(batch.records, first.timestamp));
  const bytes = new Uint8Array(BATCH_HEADER_BYTES + payload.length);
  writeInt64(bytes, 0, batch.baseOffset ?? 0);
  writeInt32(bytes, 12, batch.leaderEpoch ?? -1);
  writeInt16(bytes, 21, attributesOf(batch));
  writeInt32(bytes, 23, last.offsetDelta ?? batch.records.length - 1);
  writeInt64(bytes, 27, first.timestamp);
  writeInt64(bytes, 35, batch.records.reduce((latest: Int64, record) => maxInt64(latest, record.timestamp), -1));
  writeInt64(bytes, 43, batch.producerId ?? -1);
  writeInt16(bytes, 51, batch.producerEpoch ?? -1);
  writeInt32(bytes, 53, batch.baseSequence ?? -1);
  writeInt32(bytes, 57, batch.records.length);
  return sealed(bytes, payload);
}

/** Completes a batch: adds its records, size, format version and checksum. The caller has set the other header fields. */
function sealed(bytes: Uint8Array, payload: Uint8Array): Uint8Array {
  writeInt32(bytes, 8, bytes.length - LOG_OVERHEAD_BYTES);
  bytes[16] = MAGIC_V2;
  bytes.set(payload, BATCH_HEADER_BYTES);
  patchCrc(bytes, 0);
  return bytes;
}

/**
 * Returns the records of a batch as decompressed bytes.
 * @param strict see `decompress`.
 * @throws {CorruptRecords} @throws {DecompressionLimitExceeded}
 */
export function recordsPayload(bytes: Uint8Array, at: number, header: BatchHeader, maxOutputBytes: number, strict = false): Uint8Array {
  const codec = compressionOf(header);
  if (codec === null) throw new CorruptRecords(`Cannot decompress batch: its codec ${header.attributes & 7} is unknown`);
  return decompress(codec, bytes.subarray(at + BATCH_HEADER_BYTES, at + LOG_OVERHEAD_BYTES + header.batchLength), maxOutputBytes, strict);
}

export interface DecodedRecord {
  readonly offset: number;
  readonly timestamp: Int64;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

/**
 * Decodes all records of the batch at `at`. Keys and values of an uncompressed batch are views into `bytes`.
 * @throws {CorruptRecords} @throws {DecompressionLimitExceeded}
 */
export function decodeBatch(bytes: Uint8Array, at: number, maxOutputBytes: number): DecodedRecord[] {
  const header = readBatchHeader(bytes, at);
  const payload = recordsPayload(bytes, at, header, maxOutputBytes);
  const stamped = (header.attributes & 0x08) !== 0;
  const records: DecodedRecord[] = [];
  forEachRecord(payload, 0, payload.length, header.recordCount, (record) => {
    records.push({
      offset: header.baseOffset + record.offsetDelta,
      timestamp: stamped ? header.maxTimestamp : addInt64(header.baseTimestamp, record.timestampDelta),
      key: record.key,
      value: record.value,
      headers: readHeaders(payload, record),
    });
  });
  return records;
}

/**
 * Returns a copy of an uncompressed batch with only the records from offset `first` to `last`. As after compaction, it keeps its range.
 * @throws {CorruptRecords}
 */
export function withRecordsBetween(batch: Uint8Array, first: number, last: number): Uint8Array {
  const baseOffset = baseOffsetOf(batch);
  const cursor: Cursor = { bytes: batch, at: BATCH_HEADER_BYTES, end: batch.length };
  let [start, end, count] = [cursor.at, cursor.at, 0];
  while (end < batch.length) {
    const length = readVarint(cursor);
    const next = cursor.at++ + length;
    readVarlong(cursor); // timestamp
    const offset = baseOffset + readVarint(cursor);
    if (next < cursor.at || next > batch.length) throw new CorruptRecords(`Cannot read a record: it has the length ${length}`);
    if (offset > last) break;
    cursor.at = end = next;
    if (offset < first) start = next;
    else count++;
  }
  const bytes = new Uint8Array(BATCH_HEADER_BYTES + end - start);
  bytes.set(batch.subarray(0, BATCH_HEADER_BYTES));
  writeInt32(bytes, 57, count);
  return sealed(bytes, batch.subarray(start, end));
}

/** Returns a copy of the batch with another compression type. `payload` contains its decompressed records. */
export function recompressed(bytes: Uint8Array, at: number, payload: Uint8Array, compression: CompressionType): Uint8Array {
  const packed = compress(compression, payload);
  const rewritten = new Uint8Array(BATCH_HEADER_BYTES + packed.length);
  rewritten.set(bytes.subarray(at, at + BATCH_HEADER_BYTES));
  const header = readBatchHeader(bytes, at);
  writeInt16(rewritten, 21, (header.attributes & ~7) | attributesOf({ compression }));
  return sealed(rewritten, packed);
}
