/**
 * Decides which segments of tiered logs leave the disk: by `local.retention.ms` and `local.retention.bytes`, and the oldest ones when space
 * is short. Only committed records that are in the bucket do so. Deletes nothing. Source: KIP-405, decision 87.
 */
import { toNumberOrInfinity } from "../../protocol/mod.ts";
import type { StoredLog } from "../log/partition_log.ts";
import type { Segment } from "../log/segments/segment.ts";

/** A smaller active segment frees too little space for the cost of a new one. */
const ROLLED_BYTES_MIN = 64 * 1024;

interface UploadedSegment {
  readonly log: StoredLog;
  readonly endOffset: number;
  readonly bytes: number;
  /** The latest time in this segment and all earlier ones. */
  readonly newestMs: number;
  readonly isDue: boolean;
}

/**
 * Returns the new start of each log. Rolls the logs whose active segment should leave, now or after its upload.
 * @param missingBytes the space that the disk should get back.
 */
export function planEviction(logs: readonly StoredLog[], nowMs: number, missingBytes: number): ReadonlyMap<StoredLog, number> {
  const isShort = missingBytes > 0;
  const starts = new Map(logs.map((log) => [log, committedTierStart(log)]));
  const evict = ({ log, endOffset, bytes }: UploadedSegment) => {
    starts.set(log, Math.max(endOffset, starts.get(log)!));
    missingBytes -= bytes;
  };
  const uploaded = logs.flatMap((log) => uploadedSegments(log, nowMs));
  const spare = isShort ? uploaded.filter(({ isDue, log }) => !isDue && log.settings.localRetention!.yieldsSpace) : [];
  uploaded.filter(({ isDue }) => isDue).forEach(evict);
  for (const segment of spare.sort(byAge)) {
    if (missingBytes <= 0) break;
    const isActive = segment.endOffset === segment.log.logEndOffset;
    if (!isActive || segment.bytes >= ROLLED_BYTES_MIN) evict(segment);
  }
  for (const [log, start] of starts) if (shouldRoll(log, Math.max(start, log.logStartOffset), nowMs, missingBytes > 0)) log.roll();
  return starts;
}

/** Returns the size of the records that can make room, now or after their upload. */
export const evictableBytes = (logs: readonly StoredLog[]): number =>
  logs.reduce((sum, log) => sum + (log.settings.localRetention!.yieldsSpace ? log.sizeBytes : 0), 0);

/** Returns the size of the records that can make room only after their upload. */
export const unuploadedBytes = (logs: readonly StoredLog[]): number =>
  logs.reduce((sum, log) => sum + (log.settings.localRetention!.yieldsSpace ? log.bytesFrom(log.tier.uploadedEnd) : 0), 0);

/** Returns the start of the whole log, or 0 while this replica does not know that the records before it are committed. */
const committedTierStart = ({ tier, highWatermark }: StoredLog): number => tier.startOffset <= highWatermark ? tier.startOffset : 0;

const byAge = (a: UploadedSegment, b: UploadedSegment): number => a.newestMs - b.newestMs;

function uploadedSegments(log: StoredLog, nowMs: number): readonly UploadedSegment[] {
  const { segments, settings: { localRetention } } = log;
  const { ms, bytes } = localRetention!;
  const uploadedEnd = Math.min(log.tier.uploadedEnd, log.highWatermark);
  const found: UploadedSegment[] = [];
  let [sizeBytes, newestMs] = [log.sizeBytes, -Infinity];
  for (const [at, segment] of segments.entries()) {
    const endOffset = segments[at + 1]?.base ?? log.logEndOffset;
    if (endOffset > uploadedEnd) break;
    if (segment.size === 0) continue;
    const ownMs = agesFromMs(segment, segments[at + 1]);
    const isTooOld = ms >= 0 && nowMs - ownMs > ms;
    const isTooLarge = bytes >= 0 && sizeBytes > bytes;
    const areEarlierDue = found.at(-1)?.isDue ?? true;
    newestMs = Math.max(newestMs, ownMs);
    found.push({ log, endOffset, bytes: segment.size, newestMs, isDue: areEarlierDue && (isTooOld || isTooLarge) });
    sizeBytes -= segment.size;
  }
  return found;
}

/** Ignores a timestamp from the future, which would keep all later records on the disk. The bucket still keeps them by their timestamps. */
function agesFromMs(segment: Segment, next: Segment | undefined): number {
  const newestMs = toNumberOrInfinity(segment.newestMs(next));
  if (newestMs <= segment.lastWriteMs) return newestMs;
  // A restart forgets the time of the last write, but not the timestamps of the next segment.
  return Math.min(segment.lastWriteMs, next?.hasTimestamps ? toNumberOrInfinity(next.maxTimestamp) : Infinity);
}

/** Rolls only the last remaining segment, so that a log gets no more of them while the bucket is down. */
function shouldRoll(log: StoredLog, start: number, nowMs: number, isShort: boolean): boolean {
  const { ms, bytes, yieldsSpace } = log.settings.localRetention!;
  const active = log.segments.at(-1);
  if (active === undefined || active.size === 0 || active.base > start) return false;
  // A first timestamp from the future says nothing about the age.
  const isOld = ms >= 0 && Math.abs(nowMs - toNumberOrInfinity(active.firstTimestamp)) > ms;
  const isLarge = bytes >= 0 && active.size > bytes;
  const makesRoom = isShort && yieldsSpace && active.size >= ROLLED_BYTES_MIN;
  return start === log.logEndOffset || isOld || isLarge || makesRoom;
}
