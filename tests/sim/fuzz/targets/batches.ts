/**
 * Fuzzes record batches from producers: the broker's validation, and all readers of accepted batches. An accepted batch must be complete
 * and readable. Exception: for compressed batches that need no recompression, only the header is validated (HAZARDS N5).
 */
import { INT64_MAX } from "../../../../lib/protocol/mod.ts";
import {
  type BatchRules,
  compressionOf,
  CorruptRecords,
  decodeBatch,
  DecompressionLimitExceeded,
  forEachBatch,
  hasValidCrc,
  readBatchHeader,
  validateProduceBatch,
  wholeBatchAt,
} from "../../../../lib/protocol/records/mod.ts";
import { NOW_MS, someBatches } from "../batches.ts";
import { must, type Target } from "../target.ts";

const PLAIN: BatchRules = {
  maxMessageBytes: 1_048_588,
  timestampType: "CreateTime",
  timestampBeforeMaxMs: INT64_MAX,
  timestampAfterMaxMs: 3_600_000,
  compression: "producer",
  compacted: false,
};
/** Topic settings that affect validation. */
const RULES: Readonly<Record<string, BatchRules>> = {
  plain: PLAIN,
  compacted: { ...PLAIN, compacted: true },
  stamped: { ...PLAIN, timestampType: "LogAppendTime" },
  narrow: { ...PLAIN, timestampBeforeMaxMs: 3_600_000 },
  small: { ...PLAIN, maxMessageBytes: 200 },
  uncompressed: { ...PLAIN, compression: "none" },
  gzip: { ...PLAIN, compression: "gzip" },
  snappy: { ...PLAIN, compression: "snappy" },
  lz4: { ...PLAIN, compression: "lz4", compacted: true },
  zstd: { ...PLAIN, compression: "zstd", timestampType: "LogAppendTime" },
};
const NAMES = Object.keys(RULES);
const PAYLOAD_BYTES_MAX = 8 * 1024 * 1024;

export const batches: Target = {
  name: "batches",
  inputsInTest: 3_000,
  generate: (draws) => ({
    about: { topic: draws.pick(NAMES) },
    bytes: someBatches(draws),
  }),
  check({ about, bytes }) {
    readAll(bytes);
    const rules = RULES[String(about["topic"])]!;
    const result = validateProduceBatch(bytes.slice(), rules, { nowMs: NOW_MS, internal: false });
    if (!result.ok) {
      must(result.message.length > 10 && result.recordErrors.length <= 1_000, "Rejected without a reason");
      if (/^Cannot read/.test(result.message)) must(!isReadable(bytes), () => `Rejected, but readers can read it: ${result.message}`);
      return;
    }
    const { records } = result;
    must(wholeBatchAt(records, 0) === records.length, "The accepted batch is incomplete");
    must(hasValidCrc(records), "The accepted batch has a wrong checksum");
    must(records.length <= rules.maxMessageBytes, "The accepted batch exceeds the topic's limit");
    const header = readBatchHeader(records);
    must(header.recordCount > 0 && header.lastOffsetDelta === header.recordCount - 1, "The accepted batch has a wrong record count");
    const codec = compressionOf(header);
    if (codec !== "none" && codec === compressionOf(readBatchHeader(bytes)) && !rules.compacted) return;
    const read = decodeBatch(records, 0, PAYLOAD_BYTES_MAX);
    must(read.length === header.recordCount, () => `The accepted batch claims ${header.recordCount} records and has ${read.length}`);
    must(read.every(({ offset }, i) => offset === header.baseOffset + i), "The accepted batch has a gap in its offsets");
  },
};

function isReadable(bytes: Uint8Array): boolean {
  try {
    return decodeBatch(bytes, 0, PAYLOAD_BYTES_MAX).every(({ offset }, i) => offset === readBatchHeader(bytes).baseOffset + i);
  } catch (error) {
    if (error instanceof CorruptRecords || error instanceof DecompressionLimitExceeded) return false;
    throw error;
  }
}

/** Readers must either return records or throw one of two errors. */
function readAll(bytes: Uint8Array): void {
  const end = forEachBatch(bytes, (at) => {
    try {
      decodeBatch(bytes, at, PAYLOAD_BYTES_MAX);
    } catch (error) {
      if (!(error instanceof CorruptRecords || error instanceof DecompressionLimitExceeded)) throw error;
    }
  });
  must(end <= bytes.length, "Batches go past the end");
}
