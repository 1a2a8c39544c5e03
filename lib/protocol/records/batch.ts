/**
 * Reads and changes the header fields of record batches v2. Does not read the records.
 * The layout is from KIP-98 and from "Record Batch" in Kafka's documentation. The checksum (crc) covers all bytes from 21 on.
 *
 *   0 baseOffset int64 · 8 batchLength int32 · 12 partitionLeaderEpoch int32 · 16 magic int8 · 17 crc uint32
 *   21 attributes int16 · 23 lastOffsetDelta int32 · 27 baseTimestamp int64 · 35 maxTimestamp int64 · 43 producerId int64
 *   51 producerEpoch int16 · 53 baseSequence int32 · 57 recordCount int32 · 61 records
 */
import { type Int64, toNumberOrInfinity } from "../int64.ts";
import { crc32c } from "./crc32c.ts";

/** Size of the fields `baseOffset` and `batchLength`. The value of `batchLength` does not include these bytes. */
export const LOG_OVERHEAD_BYTES = 12;
export const BATCH_HEADER_BYTES = 61;
export const MAGIC_V2 = 2;
const MAGIC_AT = 16;
const CRC_AT = 17;
/**
 * Position of the first byte that the checksum covers. The base offset and leader epoch come before it, so brokers can change them without
 * a new checksum.
 */
const CHECKED_FROM = 21;

export type CompressionType = "none" | "gzip" | "snappy" | "lz4" | "zstd";
/** Compression types. The index of each is its code in the batch attributes. */
export const COMPRESSION_TYPES: readonly CompressionType[] = ["none", "gzip", "snappy", "lz4", "zstd"];

const COMPRESSION_MASK = 0x07;
const LOG_APPEND_TIME = 0x08;
const TRANSACTIONAL = 0x10;
const CONTROL = 0x20;
const DELETE_HORIZON = 0x40;

export interface BatchHeader {
  readonly baseOffset: number;
  /** Size of the batch in bytes, without `baseOffset` and `batchLength` itself (12 bytes). */
  readonly batchLength: number;
  readonly partitionLeaderEpoch: number;
  readonly magic: number;
  readonly crc: number;
  readonly attributes: number;
  readonly lastOffsetDelta: number;
  readonly baseTimestamp: Int64;
  readonly maxTimestamp: Int64;
  /** -1 if the producer is not idempotent. */
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly recordCount: number;
}

export function readInt16(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24 >> 16) | bytes[at + 1]!;
}

export function readInt32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
}

export function readInt64(bytes: Uint8Array, at: number): Int64 {
  const value = readInt32(bytes, at) * 4294967296 + (readInt32(bytes, at + 4) >>> 0);
  if (value <= Number.MAX_SAFE_INTEGER && value >= Number.MIN_SAFE_INTEGER) return value;
  return (BigInt(readInt32(bytes, at)) << 32n) | BigInt(readInt32(bytes, at + 4) >>> 0);
}

/** Reads a 64-bit offset, id or file position. Values beyond ±2^53 are never valid for these, and are returned as ±Infinity. */
export const readOffset = (bytes: Uint8Array, at: number): number => toNumberOrInfinity(readInt64(bytes, at));

export function writeInt16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >> 8;
  bytes[at + 1] = value;
}

export function writeInt32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >> 24;
  bytes[at + 1] = value >> 16;
  bytes[at + 2] = value >> 8;
  bytes[at + 3] = value;
}

/**
 * Writes a 64-bit integer.
 * @throws {RangeError} if `value` is a `number` with a fraction or beyond 2^53. Pass larger values as a `bigint`.
 */
export function writeInt64(bytes: Uint8Array, at: number, value: Int64): void {
  if (typeof value === "bigint") {
    writeInt32(bytes, at, Number(BigInt.asIntN(32, value >> 32n)));
    writeInt32(bytes, at + 4, Number(BigInt.asIntN(32, value)));
    return;
  }
  if (!Number.isSafeInteger(value)) throw new RangeError(`Cannot write ${value} as an int64: it is not an exact integer`);
  writeInt32(bytes, at, Math.floor(value / 4294967296));
  writeInt32(bytes, at + 4, value >>> 0);
}

/** Reads the header of the batch at `at`. `bytes` must contain the whole header. */
export function readBatchHeader(bytes: Uint8Array, at = 0): BatchHeader {
  return {
    baseOffset: readOffset(bytes, at),
    batchLength: readInt32(bytes, at + 8),
    partitionLeaderEpoch: readInt32(bytes, at + 12),
    magic: readMagic(bytes, at),
    crc: readInt32(bytes, at + CRC_AT) >>> 0,
    attributes: readInt16(bytes, at + 21),
    lastOffsetDelta: readInt32(bytes, at + 23),
    baseTimestamp: readInt64(bytes, at + 27),
    maxTimestamp: readInt64(bytes, at + 35),
    producerId: readOffset(bytes, at + 43),
    producerEpoch: readInt16(bytes, at + 51),
    baseSequence: readInt32(bytes, at + 53),
    recordCount: readInt32(bytes, at + 57),
  };
}

/** Returns the version of the record format. It is at the same position in all versions. */
export const readMagic = (bytes: Uint8Array, at = 0): number => (bytes[at + MAGIC_AT]! << 24) >> 24;

/** Returns the size of the batch at `at` according to its header. The value can be wrong if a client sent the batch. */
export const batchSize = (bytes: Uint8Array, at = 0): number => LOG_OVERHEAD_BYTES + readInt32(bytes, at + 8);

export const baseOffsetOf = (bytes: Uint8Array, at = 0): number => readOffset(bytes, at);
export const lastOffsetOf = (bytes: Uint8Array, at = 0): number => readOffset(bytes, at) + readInt32(bytes, at + 23);
export const leaderEpochOf = (bytes: Uint8Array, at = 0): number => readInt32(bytes, at + 12);
export const maxTimestampOf = (bytes: Uint8Array, at = 0): Int64 => readInt64(bytes, at + 35);
export const producerIdOf = (bytes: Uint8Array, at = 0): number => readOffset(bytes, at + 43);

/** Returns null if the compression type is unknown. */
export const compressionOf = (header: BatchHeader): CompressionType | null =>
  COMPRESSION_TYPES[header.attributes & COMPRESSION_MASK] ?? null;
export const hasLogAppendTime = (header: BatchHeader): boolean => (header.attributes & LOG_APPEND_TIME) !== 0;
export const isTransactional = (header: BatchHeader): boolean => (header.attributes & TRANSACTIONAL) !== 0;
export const isControl = (header: BatchHeader): boolean => (header.attributes & CONTROL) !== 0;
/** Returns whether `baseTimestamp` is the time from which compaction may remove the batch's tombstones (KIP-534). */
export const hasDeleteHorizon = (header: BatchHeader): boolean => (header.attributes & DELETE_HORIZON) !== 0;

export interface AttributeFlags {
  readonly compression?: CompressionType;
  readonly logAppendTime?: boolean;
  readonly transactional?: boolean;
  readonly control?: boolean;
  readonly deleteHorizon?: boolean;
}

export function attributesOf(flags: AttributeFlags): number {
  return COMPRESSION_TYPES.indexOf(flags.compression ?? "none") |
    (flags.logAppendTime ? LOG_APPEND_TIME : 0) |
    (flags.transactional ? TRANSACTIONAL : 0) |
    (flags.control ? CONTROL : 0) |
    (flags.deleteHorizon ? DELETE_HORIZON : 0);
}

/** Sets the base offset. The checksum stays valid. */
export const patchBaseOffset = (bytes: Uint8Array, at: number, baseOffset: number): void => writeInt64(bytes, at, baseOffset);
/** Sets the leader epoch. The checksum stays valid. */
export const patchLeaderEpoch = (bytes: Uint8Array, at: number, leaderEpoch: number): void => writeInt32(bytes, at + 12, leaderEpoch);

/** Sets `nowMs` as the timestamp of all records (LogAppendTime) and updates the checksum. */
export function patchLogAppendTime(bytes: Uint8Array, at: number, nowMs: number): void {
  writeInt16(bytes, at + 21, readInt16(bytes, at + 21) | LOG_APPEND_TIME);
  writeInt64(bytes, at + 35, nowMs);
  patchCrc(bytes, at);
}

/** Sets the batch's timestamp type to CreateTime, sets its `maxTimestamp`, and updates the checksum. */
export function patchCreateTime(bytes: Uint8Array, at: number, maxTimestamp: Int64): void {
  writeInt16(bytes, at + 21, readInt16(bytes, at + 21) & ~LOG_APPEND_TIME);
  writeInt64(bytes, at + 35, maxTimestamp);
  patchCrc(bytes, at);
}

/** Computes the checksum and stores it in the header. The rest of the batch must be complete. */
export function patchCrc(bytes: Uint8Array, at: number): void {
  writeInt32(bytes, at + CRC_AT, crc32c(bytes, at + CHECKED_FROM, at + batchSize(bytes, at)));
}

/** Returns whether the checksum is right. `bytes` must contain the whole batch. */
export function hasValidCrc(bytes: Uint8Array, at = 0): boolean {
  return (readInt32(bytes, at + CRC_AT) >>> 0) === crc32c(bytes, at + CHECKED_FROM, at + batchSize(bytes, at));
}

/**
 * Returns the size of the batch at `at`, or 0 if `bytes[at, end)` does not start with a complete batch v2. Does not verify the checksum.
 */
export function wholeBatchAt(bytes: Uint8Array, at: number, end = bytes.length): number {
  if (end - at < BATCH_HEADER_BYTES) return 0;
  const size = batchSize(bytes, at);
  return size >= BATCH_HEADER_BYTES && size <= end - at && readMagic(bytes, at) === MAGIC_V2 ? size : 0;
}

/** Calls `visit` for each complete batch in order. Returns the position after the last one. */
export function forEachBatch(bytes: Uint8Array, visit: (at: number, size: number) => void, start = 0, end = bytes.length): number {
  let at = start;
  for (let size; (size = wholeBatchAt(bytes, at, end)) > 0; at += size) visit(at, size);
  return at;
}
