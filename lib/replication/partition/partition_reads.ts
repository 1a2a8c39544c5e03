/** Reads the records of a partition for a fetch request, and finds the aborted transactions among them (KIP-98). */
import type { Deadline } from "../../io/deadline.ts";
import { unpooled } from "../../io/mod.ts";
import { forEachBatch, lastOffsetOf } from "../../protocol/records/mod.ts";
import { OffsetOutOfRange } from "../../storage/mod.ts";
import type { AbortedRange, LogRead, PartitionLog } from "../../storage/types.ts";
import type { Partition, PartitionRead, Reader, ReadRequest } from "../types.ts";

const NOTHING: LogRead = { chunks: [], byteLength: 0, bufferRef: unpooled };
const NO_ABORTED: readonly never[] = [];

type Offsets = Pick<Partition, "highWatermark" | "lastStableOffset" | "logStartOffset">;

/** Returns the offset at which the reads of `reader` stop. */
export function readableEnd(log: PartitionLog, partition: Offsets, reader: Reader): number {
  // Followers may read records that are not committed yet, but only if they are durable on this node.
  if (reader === "replica") return log.durableEndOffset;
  return reader === "committed" ? partition.lastStableOffset : partition.highWatermark;
}

/** Reads records from `fetchOffset` up to `readableEnd`. @throws {OffsetOutOfRange} @throws {CorruptLog} */
export async function readRecords(
  log: PartitionLog,
  partition: Offsets,
  { fetchOffset, maxBytes, atLeastOne, reader }: ReadRequest,
  deadline: Deadline,
): Promise<PartitionRead> {
  // Read these offsets before the records, so that they are valid for all returned records.
  const { highWatermark, lastStableOffset, logStartOffset } = partition;
  const end = readableEnd(log, partition, reader);
  if (fetchOffset < logStartOffset || fetchOffset > log.logEndOffset) {
    throw new OffsetOutOfRange(fetchOffset, logStartOffset, log.logEndOffset);
  }
  const records = fetchOffset >= end ? NOTHING : await log.read(fetchOffset, end, maxBytes, atLeastOne, deadline);
  try {
    const abortedTransactions = reader === "committed" ? await abortedAmong(records, fetchOffset, log) : null;
    // If segments were deleted meanwhile, the list may lack their aborted transactions.
    if (reader === "committed" && fetchOffset < log.logStartOffset) {
      throw new OffsetOutOfRange(fetchOffset, log.logStartOffset, log.logEndOffset);
    }
    return { records, highWatermark, lastStableOffset, logStartOffset, abortedTransactions };
  } catch (error) {
    records.bufferRef.release();
    throw error;
  }
}

async function abortedAmong({ chunks }: LogRead, fetchOffset: number, log: PartitionLog): Promise<readonly AbortedRange[]> {
  const last = chunks.at(-1);
  if (last === undefined) return NO_ABORTED;
  let end = fetchOffset;
  forEachBatch(last, (at) => void (end = lastOffsetOf(last, at) + 1));
  return await log.abortedTransactions(fetchOffset, end);
}
