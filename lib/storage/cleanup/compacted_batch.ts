/** Creates the batches that compaction writes. Their offsets, sequence numbers and compression type stay the same. */
import { type Int64, maxInt64 } from "../../protocol/mod.ts";
import {
  BATCH_HEADER_BYTES,
  type BatchHeader,
  compress,
  compressionOf,
  type DecodedRecord,
  encodeRecords,
  hasLogAppendTime,
  MAGIC_V2,
  patchBaseOffset,
  patchCrc,
  patchLeaderEpoch,
  readBatchHeader,
  readInt16,
  writeInt16,
  writeInt32,
  writeInt64,
} from "../../protocol/records/mod.ts";

const MAGIC_AT = 16;
const ATTRIBUTES_AT = 21;
const COMPRESSION_MASK = 0x07;
const TRANSACTIONAL = 0x10;
const CONTROL = 0x20;
const DELETE_HORIZON = 0x40;

/**
 * Returns a copy of the batch that contains only the given records.
 * @param horizonMs delete horizon (KIP-534) to store in the batch's base timestamp field. Null leaves the field unchanged.
 */
export function withRecords(
  bytes: Uint8Array,
  at: number,
  header: BatchHeader,
  records: readonly DecodedRecord[],
  horizonMs: number | null = null,
): Uint8Array {
  const baseTimestamp = horizonMs ?? header.baseTimestamp;
  const plain = encodeRecords(
    records.map(({ key, value, headers, timestamp, offset }) => ({
      key,
      value,
      headers,
      // With LogAppendTime, the batch's time applies to all records.
      timestamp: hasLogAppendTime(header) ? baseTimestamp : timestamp,
      offsetDelta: offset - header.baseOffset,
    })),
    baseTimestamp,
  );
  const payload = records.length === 0 ? new Uint8Array(0) : compress(compressionOf(header) ?? "none", plain);
  const batch = new Uint8Array(BATCH_HEADER_BYTES + payload.length);
  batch.set(bytes.subarray(at, at + BATCH_HEADER_BYTES));
  batch.set(payload, BATCH_HEADER_BYTES);
  writeInt32(batch, 8, batch.length - 12);
  if (horizonMs !== null) setAttributes(batch, DELETE_HORIZON, 0);
  // An empty batch has no compressed data, so clear its compression type.
  if (records.length === 0) setAttributes(batch, 0, COMPRESSION_MASK);
  writeInt64(batch, 27, baseTimestamp);
  if (!hasLogAppendTime(header)) {
    writeInt64(
      batch,
      35,
      records.reduce((latest: Int64, { timestamp }) => maxInt64(latest, timestamp), records.length === 0 ? header.maxTimestamp : -1),
    );
  }
  writeInt32(batch, 57, records.length);
  patchCrc(batch, 0);
  return batch;
}

/** Returns an empty placeholder batch that covers the same offsets as the batch at `at`. The placeholder has no producer id. */
export function fillerFor(bytes: Uint8Array, at: number, header: BatchHeader): Uint8Array {
  const batch = withRecords(bytes, at, header, []);
  setAttributes(batch, 0, TRANSACTIONAL | CONTROL | DELETE_HORIZON);
  writeInt64(batch, 43, -1);
  writeInt16(batch, 51, -1);
  writeInt32(batch, 53, -1);
  patchCrc(batch, 0);
  return batch;
}

/** Returns an empty placeholder batch for the offsets from `from` to `end`. */
export function emptyBatch(from: number, end: number, leaderEpoch: number): Uint8Array {
  const header = new Uint8Array(BATCH_HEADER_BYTES);
  patchBaseOffset(header, 0, from);
  patchLeaderEpoch(header, 0, leaderEpoch);
  header[MAGIC_AT] = MAGIC_V2;
  writeInt32(header, 23, end - from - 1);
  writeInt64(header, 27, -1);
  writeInt64(header, 35, -1);
  return fillerFor(header, 0, readBatchHeader(header));
}

function setAttributes(batch: Uint8Array, set: number, clear: number): void {
  writeInt16(batch, ATTRIBUTES_AT, readInt16(batch, ATTRIBUTES_AT) & ~clear | set);
}
