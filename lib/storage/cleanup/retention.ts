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
  const count = expiredSegmentCount(log, nowMs, countMax, log.highWatermark);
  const start = startWithout(log, count);
  if (count > 0 && count === log.segments.length) log.roll();
  return start;
}

/** Returns the number of offsets that retention deletes at a future time. Assumes that all records are committed by then. */
export function expiringOffsetCount(log: StoredLog, atMs: number): number {
  return Math.max(0, startWithout(log, expiredSegmentCount(log, atMs, Infinity, log.logEndOffset)) - log.logStartOffset);
}

const startWithout = (log: StoredLog, segmentCount: number): number =>
  segmentCount === 0 ? log.logStartOffset : log.segments[segmentCount]?.base ?? log.logEndOffset;

function expiredSegmentCount(log: StoredLog, nowMs: number, countMax: number, highWatermark: number): number {
  const { retentionBytes, retentionMs, cleanupPolicy } = log.settings;
  if (!cleanupPolicy.delete || log.settings.localRetention !== undefined) return 0;
  const { segments } = log;
  let excess = retentionBytes < 0 ? 0 : log.sizeBytes - retentionBytes;
  for (const [index, segment] of segments.entries()) {
    const isActive = index === segments.length - 1;
    const newest = segment.newestMs(segments[index + 1]);
    const isOld = retentionMs >= 0 && segment.size > 0 && subtractInt64(nowMs, newest) > retentionMs;
    const isExcess = !isActive && excess >= segment.size && segment.size > 0;
    const end = segments[index + 1]?.base ?? log.logEndOffset;
    if (index >= countMax || end > highWatermark || !isOld && !isExcess) return index;
    excess -= segment.size;
  }
  return segments.length;
}
