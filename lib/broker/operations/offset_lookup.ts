/** Finds the offset for a timestamp, or for one of the special timestamps of ListOffsets. Source: KIP-734, KIP-1005, KIP-1023. */
import { type Deadline, DeadlineExceeded } from "../../io/mod.ts";
import type { Int64 } from "../../protocol/mod.ts";
import type { InTurn, Partition } from "../../replication/types.ts";
import { RecordsUnavailable } from "../../storage/mod.ts";
import type { TimestampOffset } from "../../storage/types.ts";

export const LATEST = -1;
export const EARLIEST = -2;
export const MAX_TIMESTAMP = -3;
export const EARLIEST_LOCAL = -4;
export const LATEST_TIERED = -5;
export const EARLIEST_PENDING_UPLOAD = -6;

/**
 * Returns the offset for a timestamp, or null if no record matches.
 * @param end first offset that the client may not read. Records from this offset on never match.
 */
export async function offsetAt(
  partition: Partition,
  timestamp: Int64,
  end: number,
  deadline: Deadline,
  inTurn?: InTurn,
): Promise<TimestampOffset | null> {
  const { logStartOffset, uploadedEnd } = partition;
  const at = async (offset: number) => ({ timestamp: -1, offset, leaderEpoch: await epochIfKnown(partition, offset, deadline) });
  switch (timestamp) {
    case LATEST:
      return { timestamp: -1, offset: end, leaderEpoch: partition.leaderEpoch };
    case EARLIEST:
      return await at(logStartOffset);
    case EARLIEST_LOCAL:
      return await at(Math.max(logStartOffset, partition.localStartOffset));
    case LATEST_TIERED:
      return uploadedEnd > logStartOffset ? await at(uploadedEnd - 1) : null;
    case EARLIEST_PENDING_UPLOAD:
      return uploadedEnd >= 0 ? await at(Math.max(uploadedEnd, logStartOffset)) : null;
  }
  const found =
    await (timestamp === MAX_TIMESTAMP ? partition.maxTimestamp(deadline, inTurn) : partition.findTimestamp(timestamp, deadline, inTurn));
  return found !== null && found.offset < end ? found : null;
}

/** Returns -1 if the bucket fails. Clients need no epoch, and tools that show the lag must work meanwhile. */
function epochIfKnown(partition: Partition, offset: number, deadline: Deadline): Promise<number> {
  return partition.findEpochAt(offset, deadline).catch((error: unknown) => {
    if (error instanceof RecordsUnavailable || error instanceof DeadlineExceeded) return -1;
    throw error;
  });
}
