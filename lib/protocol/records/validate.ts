/**
 * Validates a produced batch before it is appended to a log. Returns the same errors as Apache Kafka, with a list of the invalid records
 * (KIP-467).
 *
 * Unlike Kafka, the broker trusts the header of a compressed batch, and decompresses the records only if the topic's settings require it
 * or their number is implausible (HAZARDS N5).
 * `tests/unit/protocol/records/produce_checks_test.ts` lists all differences from Kafka 4.4.0.
 */
import type { KafkaErrorName } from "../errors.ts";
import { addInt64, type Int64, INT64_MAX, subtractInt64 } from "../int64.ts";
import {
  BATCH_HEADER_BYTES,
  type BatchHeader,
  batchSize,
  compressionOf,
  type CompressionType,
  hasDeleteHorizon,
  hasLogAppendTime,
  hasValidCrc,
  isControl,
  isTransactional,
  LOG_OVERHEAD_BYTES,
  MAGIC_V2,
  patchCreateTime,
  patchLogAppendTime,
  readBatchHeader,
  readMagic,
} from "./batch.ts";
import { recompressed, recordsPayload } from "./build.ts";
import { CompressionUnavailable, CorruptRecords, DecompressionLimitExceeded } from "./errors.ts";
import { type BadRecord, inspectRecords, largestRecordBytes, type RecordRules } from "./inspect.ts";

/** The largest value of `max.decompressed.message.bytes`, which means no limit. */
export const RECORD_BYTES_MAX = 2_147_483_639;

/** Topic settings that a produced batch must satisfy. */
export interface BatchRules {
  /** `max.message.bytes`: maximum size of a batch as it is stored, after compression. */
  readonly maxMessageBytes: number;
  /** `max.decompressed.message.bytes`: maximum size of each record in a compressed batch. Default: `RECORD_BYTES_MAX`. */
  readonly maxDecompressedBytes?: number;
  readonly timestampType: "CreateTime" | "LogAppendTime";
  /** `message.timestamp.before.max.ms`. `INT64_MAX` means no limit. */
  readonly timestampBeforeMaxMs: Int64;
  /** `message.timestamp.after.max.ms`. `INT64_MAX` means no limit. */
  readonly timestampAfterMaxMs: Int64;
  /** `compression.type`. `producer` keeps the compression type of the batch. */
  readonly compression: CompressionType | "producer";
  /** Whether `cleanup.policy` includes `compact`. Every record then needs a key. */
  readonly compacted: boolean;
}

export interface BatchContext {
  /** Current time in milliseconds since 1970. */
  readonly nowMs: number;
  /** Whether the broker created the batch itself. Only such batches may contain control records. */
  readonly internal: boolean;
  /** Version of the Produce request. Defaults to the newest. Versions before 7 do not support zstd (KIP-110). */
  readonly produceVersion?: number;
  /** Limit shared by all batches of a request. Default: no limit. */
  readonly budget?: ValidationBudget;
}

/**
 * Limits the work for one Produce request that does not depend on its size: decompressing batches and listing invalid records. All batches
 * of a request are validated in one turn of the event loop.
 */
export class ValidationBudget {
  bytesLeft = 32 * 1024 * 1024;
}

export type BatchCheck =
  | {
    readonly ok: true;
    /** Batch to append: the original bytes, or a new batch if the compression type had to change. */
    readonly records: Uint8Array;
    /** -1 if the producer is not idempotent. */
    readonly producerId: number;
    /** Time that the broker set as the timestamp of all records. -1 if the records keep their own timestamps. */
    readonly logAppendTimeMs: number;
  }
  | BatchRefusal;

export interface BatchRefusal {
  readonly ok: false;
  readonly error: KafkaErrorName;
  readonly message: string;
  readonly recordErrors: readonly BadRecord[];
}

/** Upper bound on the decompressed size of a batch, regardless of `max.message.bytes` (HAZARDS N5). */
const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;
const DECOMPRESSED_BYTES_MIN = 1024 * 1024;
const DECOMPRESSED_FACTOR = 4;
/** Cost of starting a decoder, in bytes of a `ValidationBudget`. */
const DECODER_COST_BYTES = 4 * 1024;
/** Cost of listing an invalid record, in bytes of a `ValidationBudget`. */
const BAD_RECORD_COST_BYTES = 1024;
/**
 * The records of a compressed batch are counted if its header claims more than this. A segment holds 2^31 offsets, so a false count could
 * make each batch of 80 bytes start another segment.
 */
const TRUSTED_RECORDS_PER_BYTE = 4;
/** Largest size of the length that precedes a record. */
const LENGTH_BYTES_MAX = 5;
const SMALLER_BATCHES = 'Send smaller batches, or raise "max.message.bytes". No batch may decompress to more than 64 MiB';
const ZSTD_PRODUCE_VERSION_MIN = 7;

const refuse = (error: KafkaErrorName, message: string, recordErrors: readonly BadRecord[] = []): BatchRefusal => ({
  ok: false,
  error,
  message,
  recordErrors,
});

/** Producers retry this error on the same leader, as they do if the disk is overloaded. */
const OVER_BUDGET = refuse("NOT_ENOUGH_REPLICAS", "The earlier batches of the request took too long to validate");

/**
 * Validates the batch of one partition in a produce request. Like Kafka, also updates `maxTimestamp` in the batch header: to the current
 * time if the topic uses LogAppendTime, otherwise to the largest record timestamp.
 */
export function validateProduceBatch(bytes: Uint8Array, rules: BatchRules, context: BatchContext): BatchCheck {
  const malformed = checkEnvelope(bytes);
  if (malformed) return malformed;
  const header = readBatchHeader(bytes);
  const refused = checkHeader(bytes, header, rules, context);
  if (refused) return refused;
  const codec = compressionOf(header)!;
  const control = isControl(header);
  const target = rules.compression === "producer" || control ? codec : rules.compression;
  let records = bytes;
  let { maxTimestamp } = header;
  const isTrusted = codec !== "none" && codec === target && header.recordCount <= bytes.length * TRUSTED_RECORDS_PER_BYTE;
  if (!control && (!isTrusted || rules.compacted || limitsRecords(rules) || wantsTimestampsRead(header, rules, context.nowMs))) {
    const asks = recordRules(rules, context.nowMs);
    const { budget = new ValidationBudget() } = context;
    if (budget.bytesLeft <= 0) return OVER_BUDGET;
    try {
      const payload = codec === "none" ? bytes : decompressed(bytes, header, decompressedBytesMax(rules), budget, codec === target);
      const found = inspectRecords(payload, codec === "none" ? BATCH_HEADER_BYTES : 0, header, asks);
      if (codec !== "none" && limitsRecords(rules) && largestRecordBytes(payload) > rules.maxDecompressedBytes) {
        return recordTooLarge(rules);
      }
      budget.bytesLeft -= found.badRecords.length * BAD_RECORD_COST_BYTES;
      if (found.badTimestamps) return refuse("INVALID_TIMESTAMP", timestampRefusal(asks), found.badRecords);
      if (found.keyless) {
        return refuse("INVALID_RECORD", "One or more records have no key, but the topic is compacted and requires one", found.badRecords);
      }
      maxTimestamp = found.maxTimestamp;
      if (codec !== target) {
        records = recompressed(bytes, 0, codec === "none" ? payload.subarray(BATCH_HEADER_BYTES) : payload, target);
        if (records.length > rules.maxMessageBytes) return tooLarge(records.length, rules);
      }
    } catch (error) {
      return unreadable(error, header, rules);
    }
  }
  const stamps = rules.timestampType === "LogAppendTime";
  if (stamps) patchLogAppendTime(records, 0, context.nowMs);
  else if (maxTimestamp !== header.maxTimestamp || hasLogAppendTime(header)) patchCreateTime(records, 0, maxTimestamp);
  return {
    ok: true,
    records,
    producerId: header.producerId,
    logAppendTimeMs: stamps ? context.nowMs : -1,
  };
}

/**
 * Runs a further check on the uncompressed records of a batch. Accepts a damaged batch, which `validateProduceBatch` refuses afterward.
 * @param check returns the invalid records.
 */
export function checkRecords(
  bytes: Uint8Array,
  rules: () => BatchRules,
  budget: ValidationBudget,
  check: (payload: Uint8Array, recordCount: number) => readonly BadRecord[],
): BatchRefusal | null {
  if (!isOneBatch(bytes)) return null;
  if (budget.bytesLeft <= 0) return OVER_BUDGET;
  const header = readBatchHeader(bytes);
  let refusal: BatchRefusal;
  try {
    const isPlain = compressionOf(header) === "none";
    const bad = check(
      isPlain ? bytes.subarray(BATCH_HEADER_BYTES) : decompressed(bytes, header, decompressedBytesMax(rules()), budget, true),
      header.recordCount,
    );
    if (bad.length === 0) return null;
    budget.bytesLeft -= bad.length * BAD_RECORD_COST_BYTES;
    refusal = refuse("INVALID_RECORD", bad[0]!.message ?? "", bad);
  } catch (error) {
    refusal = unreadable(error, header, rules());
  }
  return hasValidCrc(bytes) ? refusal : null;
}

function unreadable(error: unknown, { recordCount }: BatchHeader, rules: BatchRules): BatchRefusal {
  if (error instanceof CorruptRecords) return refuse("INVALID_RECORD", error.message);
  if (error instanceof DecompressionLimitExceeded) {
    // If the records may all be small enough, MESSAGE_TOO_LARGE lets the producer split the batch.
    const hasLargeRecord = limitsRecords(rules) &&
      recordCount * (rules.maxDecompressedBytes + LENGTH_BYTES_MAX) <= decompressedBytesMax(rules);
    return hasLargeRecord ? recordTooLarge(rules) : refuse("MESSAGE_TOO_LARGE", `${error.message}. ${SMALLER_BATCHES}`);
  }
  if (error instanceof CompressionUnavailable) return refuse("UNSUPPORTED_COMPRESSION_TYPE", error.message);
  throw error;
}

/** Decompresses the records of a batch and subtracts the cost from `budget`. A failure costs as much as the largest output. */
function decompressed(bytes: Uint8Array, header: BatchHeader, bytesMax: number, budget: ValidationBudget, strict: boolean): Uint8Array {
  budget.bytesLeft -= DECODER_COST_BYTES + bytesMax;
  const payload = recordsPayload(bytes, 0, header, bytesMax, strict);
  budget.bytesLeft += bytesMax - payload.length;
  return payload;
}

/** Returns whether `bytes` are exactly one complete batch v2. Does not validate its content. */
export const isOneBatch = (bytes: Uint8Array): boolean => checkEnvelope(bytes) === null;

/** Returns an error unless `bytes` are exactly one complete batch v2. Kafka 4.0 removed the older formats v0 and v1 (KIP-724). */
function checkEnvelope(bytes: Uint8Array): BatchCheck | null {
  if (bytes.length <= LOG_OVERHEAD_BYTES + 4) {
    return refuse("INVALID_RECORD", `The record data has only ${bytes.length} bytes, too few for a batch`);
  }
  const size = batchSize(bytes);
  if (size <= LOG_OVERHEAD_BYTES + 4) return refuse("CORRUPT_MESSAGE", `The batch declares a size of ${size} bytes, too few for a batch`);
  const magic = readMagic(bytes);
  if (magic < 0 || magic > MAGIC_V2) return refuse("CORRUPT_MESSAGE", `The batch has the unknown format version ${magic}, expected 2`);
  if (magic < MAGIC_V2) return refuse("INVALID_RECORD", `Message format v${magic} is not supported, only v2`);
  if (size < BATCH_HEADER_BYTES) return refuse("CORRUPT_MESSAGE", `The batch declares a size of ${size} bytes, less than its header needs`);
  if (size > bytes.length) {
    return refuse("INVALID_RECORD", `The batch declares a size of ${size} bytes, but only ${bytes.length} were received`);
  }
  if (size < bytes.length) {
    return refuse("INVALID_RECORD", `Only one batch per partition is allowed, but ${bytes.length - size} bytes follow it`);
  }
  return null;
}

function checkHeader(bytes: Uint8Array, header: BatchHeader, rules: BatchRules, context: BatchContext): BatchCheck | null {
  const codec = compressionOf(header);
  if (codec === null) return refuse("INVALID_RECORD", `The batch has the unknown compression type ${header.attributes & 7}`);
  if (codec === "zstd" && (context.produceVersion ?? ZSTD_PRODUCE_VERSION_MIN) < ZSTD_PRODUCE_VERSION_MIN) {
    return refuse("UNSUPPORTED_COMPRESSION_TYPE", "zstd requires version 7 or newer of the Produce request");
  }
  if (!context.internal && header.baseOffset !== 0) {
    return refuse("INVALID_RECORD", `The batch has the base offset ${header.baseOffset}, but producers must send 0`);
  }
  if (bytes.length > rules.maxMessageBytes) return tooLarge(bytes.length, rules);
  if (!hasValidCrc(bytes)) return refuse("CORRUPT_MESSAGE", "The batch's checksum (CRC-32C) is wrong");
  const { recordCount, lastOffsetDelta, producerId, producerEpoch, baseSequence } = header;
  if (recordCount <= 0 || lastOffsetDelta !== recordCount - 1) {
    return refuse("INVALID_RECORD", `The batch has ${recordCount} records, but its last offset delta is ${lastOffsetDelta}`);
  }
  if (hasDeleteHorizon(header)) return refuse("INVALID_RECORD", "The batch has a delete horizon, which only brokers may set");
  if (context.internal) return null;
  if (!Number.isSafeInteger(producerId)) {
    return refuse("INVALID_RECORD", "The batch has a producer id beyond 2^53, which no broker assigns");
  }
  if (isControl(header)) return refuse("INVALID_RECORD", "Only brokers may write control batches");
  if (producerId >= 0 && (producerEpoch < 0 || baseSequence < 0)) {
    return refuse("INVALID_RECORD", `The batch of producer ${producerId} has the epoch ${producerEpoch} and the sequence ${baseSequence}`);
  }
  if (producerId < 0 && isTransactional(header)) return refuse("INVALID_RECORD", "A transactional batch needs a producer id");
  if (hasLogAppendTime(header) && rules.timestampType === "LogAppendTime") {
    return refuse("INVALID_TIMESTAMP", "Producers must not set the timestamp type LogAppendTime");
  }
  return null;
}

function recordRules(rules: BatchRules, nowMs: number): RecordRules {
  const checked = rules.timestampType === "CreateTime";
  return {
    keys: rules.compacted,
    oldestMs: checked && rules.timestampBeforeMaxMs !== INT64_MAX ? subtractInt64(nowMs, rules.timestampBeforeMaxMs) : -Infinity,
    newestMs: checked ? newestTimestamp(rules, nowMs) : Infinity,
  };
}

/**
 * Returns whether the batch header is not enough to validate timestamps, so that each record must be read. There are two cases:
 * - The topic rejects old timestamps. The header has only the newest timestamp.
 * - The newest timestamp is too far in the future. The error must list the invalid records.
 */
function wantsTimestampsRead({ maxTimestamp }: BatchHeader, rules: BatchRules, nowMs: number): boolean {
  return rules.timestampType === "CreateTime" &&
    (rules.timestampBeforeMaxMs !== INT64_MAX || maxTimestamp > newestTimestamp(rules, nowMs));
}

function newestTimestamp({ timestampAfterMaxMs }: BatchRules, nowMs: number): Int64 {
  const newest = addInt64(nowMs, timestampAfterMaxMs);
  // If the sum wraps around at 64 bits, the limit is later than any timestamp.
  return newest < nowMs ? Infinity : newest;
}

const limitsRecords = (rules: BatchRules): rules is Required<BatchRules> =>
  (rules.maxDecompressedBytes ?? RECORD_BYTES_MAX) < RECORD_BYTES_MAX;

/** Returns the size up to which a batch is decompressed. It has room for the largest record that the topic allows explicitly. */
function decompressedBytesMax(rules: BatchRules): number {
  const usual = Math.max(DECOMPRESSED_BYTES_MIN, DECOMPRESSED_FACTOR * rules.maxMessageBytes);
  return Math.min(DECOMPRESSED_BYTES_MAX, usual + (limitsRecords(rules) ? rules.maxDecompressedBytes : 0));
}

const recordTooLarge = ({ maxDecompressedBytes }: BatchRules): BatchRefusal =>
  refuse("INVALID_RECORD", `A record is too large after decompression: "max.decompressed.message.bytes" allows ${maxDecompressedBytes}`);

const timestampRefusal = ({ oldestMs, newestMs }: RecordRules): string =>
  `One or more timestamps are out of the range from ${oldestMs} to ${newestMs} that the topic accepts`;

const tooLarge = (size: number, rules: BatchRules): BatchCheck =>
  refuse("MESSAGE_TOO_LARGE", `The batch has ${size} bytes: "max.message.bytes" allows ${rules.maxMessageBytes}`);
