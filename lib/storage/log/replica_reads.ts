/** The reads that a log offers to the other replicas of its partition: copies for their repair, and checksums for a comparison. */
import type { Deadline } from "../../io/mod.ts";
import { crc32c, lastOffsetOf } from "../../protocol/records/mod.ts";
import { CorruptLog, OffsetOutOfRange, RecordsUnavailable } from "../errors.ts";
import type { LogDigest, ReplicaCopy } from "../types.ts";
import type { LogReads } from "./log_reads.ts";
import type { StoredLog } from "./partition_log.ts";

/** Size of a copy, unless its first batch is larger. */
const COPY_BYTES = 1024 * 1024;
/** A digest ends with the batch that reaches this size. */
const DIGEST_BYTES = 16 * 1024 * 1024;

const isDamage = (error: unknown): boolean => error instanceof CorruptLog || error instanceof RecordsUnavailable;

export async function readCopy(
  log: StoredLog,
  reads: LogReads,
  from: number,
  end: number,
  deadline: Deadline,
): Promise<ReplicaCopy | null> {
  // Compaction may run during the read. So take `cleanedTo` before the read, and `purgeOffset` after it.
  const { highWatermark, uncleanEpoch, truncations } = log;
  const cleanedTo = Math.max(log.cleanedTo, log.purgeOffset);
  try {
    const { chunks, lease } = await reads.read(from, end, COPY_BYTES, true, deadline, false);
    const records = Buffer.concat(chunks);
    lease.release();
    if (log.truncations !== truncations) throw new RecordsUnavailable("Cannot copy records: the log has changed during the read");
    return { records, highWatermark, uncleanEpoch, isCompacted: log.isCompacted, cleanedTo, purgeOffset: log.purgeOffset };
  } catch (error) {
    if (error instanceof OffsetOutOfRange || isDamage(error) && log.damage.holeAt(from) !== undefined) return null;
    throw error;
  }
}

export async function digestOf(log: StoredLog, from: number, end: number, deadline: Deadline): Promise<LogDigest> {
  const { repairedCount } = log.damage;
  let nextOffset = from, checksum = 0, byteLength = 0;
  let damage: string | null = null;
  try {
    while (nextOffset < end && byteLength < DIGEST_BYTES) {
      const first = nextOffset;
      const segment = log.segments.findLast(({ base }) => base <= first);
      const segmentEnd = segment === undefined ? end : log.boundsOf(segment).end;
      if (segment !== undefined && (first === segment.base || first === log.logStartOffset)) await log.checkFiles(segment);
      await log.scan(first, end, deadline, (bytes, at, size) => {
        checksum = crc32c(bytes, at, at + size, checksum);
        byteLength += size;
        nextOffset = lastOffsetOf(bytes, at) + 1;
        return byteLength < DIGEST_BYTES && nextOffset < segmentEnd;
      });
      if (nextOffset === first) nextOffset = end; // Compaction has removed the remaining records.
    }
  } catch (error) {
    const hole = isDamage(error) ? log.damage.holeAt(nextOffset) : undefined;
    if (error instanceof OffsetOutOfRange && log.logStartOffset > nextOffset) nextOffset = log.logStartOffset;
    else if (hole === undefined) throw error;
    else {
      damage = `it cannot read the offsets ${hole.offset} to ${hole.nextOffset - 1}: ${hole.cause}`;
      nextOffset = hole.nextOffset;
    }
  }
  const { logStartOffset, highWatermark, isCompacted } = log;
  return { logStartOffset, highWatermark, isCompacted, nextOffset, checksum, repaired: log.damage.repairedCount - repairedCount, damage };
}
