/** Decides whether the records of another replica may fill a hole in the local log (decision 37). Pure. */
import { baseOffsetOf, hasValidCrc, lastOffsetOf, leaderEpochOf, wholeBatchAt } from "../../protocol/records/mod.ts";
import type { PartitionLog, ReplicaCopy } from "../types.ts";

export type LocalLog = Pick<PartitionLog, "logStartOffset" | "uncleanEpoch" | "epochAt">;

/** Batches for the offsets from the requested one up to `nextOffset`. */
export interface Accepted {
  readonly batches: readonly Uint8Array[];
  readonly nextOffset: number;
}

/**
 * Returns the longest beginning of `copy` that certainly equals the local log from `from` to `end`. Returns null if there is none.
 *
 * Two batches with the same offset and leader epoch are the same batch, even if they are not committed. Offsets without a batch are
 * acceptable only if compaction has removed committed records of the same history.
 */
export function acceptCopy(log: LocalLog, copy: ReplicaCopy, from: number, end: number): Accepted | null {
  const { records } = copy;
  const gapsEnd = copy.isCompacted && copy.uncleanEpoch === log.uncleanEpoch ? Math.min(copy.highWatermark, end) : from;
  const batches: Uint8Array[] = [];
  let nextOffset = from;
  let at = 0;
  for (let size; (size = wholeBatchAt(records, at)) > 0 && hasValidCrc(records, at); at += size) {
    const baseOffset = baseOffsetOf(records, at), lastOffset = lastOffsetOf(records, at);
    // The log start may lie inside a batch.
    const isInOrder = lastOffset >= nextOffset && (baseOffset >= nextOffset || at === 0 && from === log.logStartOffset);
    if (!isInOrder || lastOffset >= end || baseOffset > Math.max(nextOffset, gapsEnd)) break;
    if (log.epochAt(Math.max(baseOffset, from)) === leaderEpochOf(records, at)) batches.push(records.subarray(at, at + size));
    // The local log never had this committed batch: it was copied from a log that had already removed the batch.
    else if (lastOffset >= gapsEnd) break;
    nextOffset = lastOffset + 1;
  }
  if (records.length === 0) nextOffset = Math.max(from, gapsEnd);
  return nextOffset > from ? { batches, nextOffset } : null;
}

/** How far compaction has processed some records (decision 32). */
export interface CompactionProgress {
  /** No record is left that a record or marker below this offset cancels. */
  readonly cleanedTo: number;
  /** Tombstones and markers below this offset may be missing. */
  readonly purgeOffset: number;
}

/** Returns the progress of a log, as far as it concerns the records from `offset` on. */
export function progressFrom({ cleanedTo, purgeOffset }: CompactionProgress, offset: number): CompactionProgress {
  return { cleanedTo: Math.max(cleanedTo, purgeOffset, offset), purgeOffset: purgeOffset > offset ? purgeOffset : 0 };
}

/**
 * Returns the progress of a log that has records from both sources. Returns null if they must not be combined: one may still have a value
 * or an aborted record, while the other has already removed its tombstone or marker.
 */
export function combineProgress(a: CompactionProgress, b: CompactionProgress): CompactionProgress | null {
  const combined = { cleanedTo: Math.min(a.cleanedTo, b.cleanedTo), purgeOffset: Math.max(a.purgeOffset, b.purgeOffset) };
  return combined.cleanedTo >= combined.purgeOffset ? combined : null;
}
