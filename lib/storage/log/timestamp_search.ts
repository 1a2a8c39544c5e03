/**
 * Finds records by timestamp. Decodes only batches whose header shows that they can contain the record. Independent of segments and
 * indexes. Sources: KIP-79, KIP-734.
 */
import type { Deadline } from "../../io/mod.ts";
import { addInt64, type Int64 } from "../../protocol/mod.ts";
import {
  compressionOf,
  CorruptRecords,
  DecompressionLimitExceeded,
  forEachRecord,
  hasLogAppendTime,
  leaderEpochOf,
  maxTimestampOf,
  readBatchHeader,
  recordsPayload,
} from "../../protocol/records/mod.ts";
import type { TimestampOffset } from "../types.ts";

/** A source of batches. `scan` visits them in offset order until `visit` returns false. */
export interface BatchSource {
  scan(
    from: number,
    end: number,
    deadline: Deadline,
    visit: (bytes: Uint8Array, at: number, size: number) => boolean | void,
  ): Promise<void>;
}

export interface SearchRange {
  /** First offset to scan. */
  readonly from: number;
  /** Lowest offset that the search may return. Earlier records in the first scanned batch are skipped. */
  readonly least: number;
  /** End of the range, exclusive. */
  readonly end: number;
  /** Limit on the size of a decompressed batch. */
  readonly decompressedBytesMax: number;
  readonly deadline: Deadline;
}

/** Returns the first record with `timestamp >= target`, or null if there is none. */
export async function firstAtOrAfter(source: BatchSource, target: Int64, range: SearchRange): Promise<TimestampOffset | null> {
  let found: TimestampOffset | null = null;
  // All batches share the limit, because their headers may announce timestamps that their records do not have.
  const budget = budgetOf(range);
  await source.scan(range.from, range.end, range.deadline, (bytes, at) => {
    if (maxTimestampOf(bytes, at) < target) return true;
    found = reduceRecords(bytes, at, budget, null, (first, record) => {
      return first ?? (record.offset >= range.least && record.timestamp >= target ? record : null);
    });
    return found === null;
  });
  return found;
}

/** Returns the first record with the largest timestamp. Returns `best` if no timestamp is larger than that of `best`. */
export async function largestTimestamp(
  source: BatchSource,
  best: TimestampOffset | null,
  range: SearchRange,
): Promise<TimestampOffset | null> {
  await source.scan(range.from, range.end, range.deadline, (bytes, at) => {
    if (maxTimestampOf(bytes, at) <= (best?.timestamp ?? -1)) return;
    best = reduceRecords(bytes, at, budgetOf(range), best, (largest, record) => {
      return record.offset >= range.least && record.timestamp > (largest?.timestamp ?? -1) ? record : largest;
    });
  });
  return best;
}

const budgetOf = (range: SearchRange) => ({ bytesLeft: range.decompressedBytesMax });

/**
 * Chooses one record of a batch, and keeps no other one in memory. A batch that is corrupt or exceeds the budget is treated as one record
 * with the batch's base offset and largest timestamp, so that searches still find it.
 */
function reduceRecords(
  bytes: Uint8Array,
  at: number,
  budget: { bytesLeft: number },
  initial: TimestampOffset | null,
  choose: (chosen: TimestampOffset | null, record: TimestampOffset) => TimestampOffset | null,
): TimestampOffset | null {
  const header = readBatchHeader(bytes, at);
  const { baseOffset, baseTimestamp, maxTimestamp } = header;
  const leaderEpoch = leaderEpochOf(bytes, at);
  const isCompressed = compressionOf(header) !== "none";
  try {
    const payload = recordsPayload(bytes, at, header, isCompressed ? Math.max(1, budget.bytesLeft) : Infinity);
    if (isCompressed) budget.bytesLeft -= payload.length;
    let chosen = initial;
    forEachRecord(payload, 0, payload.length, header.recordCount, ({ offsetDelta, timestampDelta }) => {
      const timestamp = hasLogAppendTime(header) ? maxTimestamp : addInt64(baseTimestamp, timestampDelta);
      chosen = choose(chosen, { timestamp, offset: baseOffset + offsetDelta, leaderEpoch });
    });
    return chosen;
  } catch (error) {
    if (!(error instanceof CorruptRecords || error instanceof DecompressionLimitExceeded)) throw error;
    return choose(initial, { timestamp: maxTimestamp, offset: baseOffset, leaderEpoch });
  }
}
