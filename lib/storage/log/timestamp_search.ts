/**
 * Finds records by timestamp. Decodes only batches whose header shows that they can contain the record. Independent of segments and
 * indexes. Sources: KIP-79, KIP-734.
 */
import type { Deadline } from "../../io/mod.ts";
import type { Int64 } from "../../protocol/mod.ts";
import {
  baseOffsetOf,
  CorruptRecords,
  decodeBatch,
  DecompressionLimitExceeded,
  leaderEpochOf,
  maxTimestampOf,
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
  await source.scan(range.from, range.end, range.deadline, (bytes, at) => {
    if (maxTimestampOf(bytes, at) < target) return true;
    for (const record of recordsOf(bytes, at, range)) {
      if (record.offset < range.least || record.timestamp < target) continue;
      found = record;
      return false;
    }
    return true;
  });
  return found;
}

/** Returns the first record with the largest timestamp. Returns `best` if no timestamp is larger than that of `best`. */
export async function largestTimestamp(
  source: BatchSource,
  best: TimestampOffset | null,
  range: SearchRange,
): Promise<TimestampOffset | null> {
  let largest = best;
  await source.scan(range.from, range.end, range.deadline, (bytes, at) => {
    if (maxTimestampOf(bytes, at) <= (largest?.timestamp ?? -1)) return;
    for (const record of recordsOf(bytes, at, range)) {
      if (record.offset >= range.least && record.timestamp > (largest?.timestamp ?? -1)) largest = record;
    }
  });
  return largest;
}

/**
 * Returns the timestamp and offset of each record in a batch.
 * An undecodable batch is treated as one record with the batch's base offset and largest timestamp, so that searches still find it.
 */
function recordsOf(bytes: Uint8Array, at: number, { decompressedBytesMax }: SearchRange): readonly TimestampOffset[] {
  const leaderEpoch = leaderEpochOf(bytes, at);
  try {
    return decodeBatch(bytes, at, decompressedBytesMax).map(({ timestamp, offset }) => ({ timestamp, offset, leaderEpoch }));
  } catch (error) {
    if (!(error instanceof CorruptRecords || error instanceof DecompressionLimitExceeded)) throw error;
    return [{ timestamp: maxTimestampOf(bytes, at), offset: baseOffsetOf(bytes, at), leaderEpoch }];
  }
}
