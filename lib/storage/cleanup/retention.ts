/**
 * Decides which segments of a log have expired by size or age (`retention.bytes`, `retention.ms`). Segments with records above the high
 * watermark never expire. Open transactions do not delay retention, as in Apache Kafka: otherwise, a hanging transaction would fill the
 * disk. Deletes nothing.
 */
import { subtractInt64 } from "../../protocol/mod.ts";
import type { StoredLog } from "../log/partition_log.ts";

/**
 * Returns the offset to which retention should advance the log start. At most `countMax` expired segments lie below that offset.
 * If the active segment has expired too, rolls the log so that this segment can be deleted.
 */
export function retentionStart(log: StoredLog, nowMs: number, countMax: number): number {
  const { retentionBytes, retentionMs, cleanupPolicy } = log.settings;
  if (!cleanupPolicy.delete) return log.logStartOffset;
  const { segments } = log;
  let excess = retentionBytes < 0 ? 0 : log.sizeBytes - retentionBytes;
  let count = 0;
  for (const [index, segment] of segments.entries()) {
    const isActive = index === segments.length - 1;
    const newest = segment.newestMs(segments[index + 1]);
    const isOld = retentionMs >= 0 && segment.size > 0 && subtractInt64(nowMs, newest) > retentionMs;
    const isExcess = !isActive && excess >= segment.size && segment.size > 0;
    const end = segments[index + 1]?.base ?? log.logEndOffset;
    if (count >= countMax || end > log.highWatermark || !isOld && !isExcess) return count === 0 ? log.logStartOffset : segment.base;
    if (isActive) {
      log.roll();
      return log.logEndOffset;
    }
    excess -= segment.size;
    count++;
  }
  return log.logStartOffset;
}
