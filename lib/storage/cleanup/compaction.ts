/**
 * Log compaction (`cleanup.policy=compact`): keeps only the latest record of each key. The first pass finds the latest offset of each key.
 * The second pass copies the records that remain to a new file, the swap file, which then replaces the old segments. Records keep their
 * offsets. Compaction never changes the active segment, or records at or above the last stable offset.
 *
 * Sources: KIP-58 (lag), KIP-354 (max lag), KIP-534 (delete horizon).
 */
import { invariant } from "../../base/mod.ts";
import { type Io, IoFailed } from "../../io/mod.ts";
import { type Int64, INT64_MAX, minInt64, subtractInt64 } from "../../protocol/mod.ts";
import { BATCH_HEADER_BYTES, type BatchHeader, hasValidCrc, isControl, lastOffsetOf, readBatchHeader } from "../../protocol/records/mod.ts";
import { fillerFor } from "./compacted_batch.ts";
import { CompactionDecoder, TooLarge } from "./compaction_decoder.ts";
import { AbortedBatches, CompactionFilter, textOf } from "./compaction_filter.ts";
import { misplaced } from "../log/segments/batch_place.ts";
import { CorruptLog, isFileDamage, RecordsUnavailable } from "../errors.ts";
import { RELATIVE_OFFSET_MAX } from "../log/segments/index_entries.ts";
import type { StoredLog } from "../log/partition_log.ts";
import type { Segment } from "../log/segments/segment.ts";
import type { StorageSettings } from "../settings.ts";
import { SwapWriter } from "./swap_writer.ts";

export interface CompactionPlan {
  readonly log: StoredLog;
  /** Segments to compact, oldest first: closed segments whose records are older than `min.compaction.lag.ms`. */
  readonly segments: readonly Segment[];
  /** Offset after the last record in `segments`. */
  readonly endOffset: number;
  /** Value of `log.truncations` when the plan was made. If the log was truncated since, the plan is invalid. */
  readonly truncations: number;
}

/** Estimated memory of a key in the map of latest offsets, in addition to the key's own bytes. */
const ENTRY_BYTES = 64;
const WRITE_BYTES = 1024 * 1024;

/**
 * Selects the segments to compact, and advances the log's purge offset. Returns null if no compaction is due, for example because too few
 * records are new.
 */
export function planCompaction(log: StoredLog, nowMs: number): CompactionPlan | null {
  const { cleanupPolicy, minCompactionLagMs, maxCompactionLagMs, minCleanableDirtyRatio } = log.settings;
  if (!cleanupPolicy.compact || log.settings.keepsDuplicates || log.offlineReason !== null || log.isClosed) return null;
  if (log.damage.isRepairable && log.damage.range !== null) return null;
  const limit = Math.min(log.firstUnstableOffset, log.highWatermark, log.producerStates.committedOffset);
  const active = log.segments.at(-1);
  if (active !== undefined && subtractInt64(nowMs, active.firstTimestamp) > Math.min(maxCompactionLagMs, log.settings.segmentMs)) {
    log.roll();
  }
  const segments: Segment[] = [];
  let endOffset = 0, dirtyBytes = 0, bytes = 0, oldestDirty: Int64 = INT64_MAX;
  for (const [index, segment] of log.segments.entries()) {
    const next = log.segments[index + 1];
    if (next === undefined || next.base > limit || minCompactionLagMs > 0 && segment.newestMs(next) > nowMs - minCompactionLagMs) break;
    segments.push(segment);
    bytes += segment.size;
    endOffset = next.base;
    if (next.base <= log.cleanedTo) continue;
    dirtyBytes += segment.size;
    oldestDirty = minInt64(oldestDirty, segment.firstTimestamp);
  }
  const isDue = dirtyBytes > 0 && (dirtyBytes / bytes >= minCleanableDirtyRatio || subtractInt64(nowMs, oldestDirty) > maxCompactionLagMs);
  if (!isDue) return null;
  // The checkpoint before the compaction makes the new offset durable before any tombstone below it is removed.
  if (!log.settings.keepsTombstones) log.purgeOffset = Math.max(log.purgeOffset, log.cleanedTo);
  log.compactingTo = Math.max(log.compactingTo, endOffset);
  return { log, segments, endOffset, truncations: log.truncations };
}

/** Rewrites the planned segments. Leaves a missing or damaged segment unchanged, and starts its repair or takes the log offline. */
export async function compact(io: Io, settings: StorageSettings, plan: CompactionPlan, nowMs: number): Promise<void> {
  const { log, segments, endOffset, truncations } = plan;
  if (log.truncations !== truncations) return;
  invariant(endOffset <= log.highWatermark, "only committed records make older ones obsolete");
  const decoder = new CompactionDecoder(io, settings.decompressedBytesMax);
  await log.flush();
  try {
    const { latest, coveredTo } = await latestOffsets(settings, decoder, log, segments, endOffset);
    const kept = new CompactionFilter(decoder, log, latest, coveredTo, nowMs, io.clock.wall());
    const groups = groupsOf(log, segments.filter(({ base }) => base < coveredTo));
    for (const group of groups) {
      // Advance `cleanedTo` only when the last group of segments is rewritten. Otherwise a tombstone could be removed before the older
      // records of its key, and the deleted key would reappear.
      const cleanedTo = group === groups.at(-1) ? coveredTo : log.cleanedTo;
      if (log.isClosed || !await rewrite(plan, decoder, group, kept, cleanedTo)) return;
    }
  } catch (error) {
    const isMissing = error instanceof IoFailed && error.code === "ENOENT";
    // The log was truncated during the read, so the incomplete or missing segment is not a sign of damage.
    const isTruncated = (isMissing || error instanceof CorruptLog) && log.truncations !== truncations;
    // Retention or DeleteRecords has removed some of the segments. The next run compacts the others.
    const isTrimmed = isMissing && log.segments[0]?.base !== segments[0]!.base;
    if (isTruncated || isTrimmed) return;
    if (log.damage.isRepairable && log.offlineReason === null && isReadDamage(error)) log.damage.suspect([segments[0]!.base, endOffset]);
    else if (isMissing || error instanceof CorruptLog) log.takeOffline(error.message);
    else if (error instanceof TooLarge) {
      settings.log("warn", TOO_LARGE, { log: log.store.directory, offset: error.offset, cause: error.message });
    } else throw error;
  }
}

const isReadDamage = (error: unknown): boolean =>
  error instanceof RecordsUnavailable || isFileDamage(error) && !(error instanceof IoFailed && error.op.startsWith("sync"));

const TOO_LARGE = "Cannot compact a log: one of its batches is too large after decompression";

/**
 * Finds the latest offset of each key in the records that have not been compacted yet. Stops when the map reaches its memory limit.
 * `coveredTo` is the offset where the search ended.
 */
async function latestOffsets(
  settings: StorageSettings,
  decoder: CompactionDecoder,
  log: StoredLog,
  segments: readonly Segment[],
  endOffset: number,
): Promise<{ readonly latest: Map<string, number>; readonly coveredTo: number }> {
  const latest = new Map<string, number>();
  let bytes = 0;
  let coveredTo = endOffset;
  for (const [index, segment] of segments.entries()) {
    const end = segments[index + 1]?.base ?? endOffset;
    if (end <= log.cleanedTo) continue;
    const aborted = await AbortedBatches.of(log, segment);
    await scanChecked(decoder, log, segment, (batch, at, header) => {
      if (isControl(header) || aborted.has(header) || header.baseOffset + header.lastOffsetDelta < log.cleanedTo) return true;
      if (bytes > settings.compactionBufferBytes) {
        coveredTo = header.baseOffset;
        return false;
      }
      for (const { key, offset } of decoder.recordsOf(batch, at) ?? []) {
        if (key === null) continue;
        const text = textOf(key);
        if (!latest.has(text)) bytes += text.length + ENTRY_BYTES;
        latest.set(text, offset);
      }
      return true;
    });
    if (coveredTo < endOffset) break;
  }
  return { latest, coveredTo };
}

/** Divides the segments into groups of adjacent segments, up to `segment.bytes` per group. Each group will become one new segment. */
function groupsOf(log: StoredLog, segments: readonly Segment[]): Segment[][] {
  const groups: Segment[][] = [];
  let bytes = Infinity;
  for (const segment of segments) {
    bytes += segment.size;
    const group = groups.at(-1);
    const lastOffset = log.boundsOf(segment).end - 1;
    // Retention would delete records without timestamps too early if they shared a segment with older records that have some.
    const losesAge = log.settings.cleanupPolicy.delete && group?.[0]?.hasTimestamps !== segment.hasTimestamps;
    if (group === undefined || losesAge || bytes > log.settings.segmentBytes || lastOffset - group[0]!.base > RELATIVE_OFFSET_MAX) {
      groups.push([segment]);
      bytes = segment.size;
    } else group.push(segment);
  }
  return groups;
}

/** Rewrites a group of segments as one segment. Returns false if the log changed meanwhile and the result was discarded. */
async function rewrite(
  { log, truncations }: CompactionPlan,
  decoder: CompactionDecoder,
  group: readonly Segment[],
  kept: CompactionFilter,
  cleanedTo: number,
): Promise<boolean> {
  const writer = new SwapWriter(log, group);
  const { segment } = writer;
  try {
    await writeSwap(log, decoder, group, kept, writer);
  } catch (error) {
    // The incomplete file may be what has filled the disk.
    await log.store.dropSwap(segment);
    throw error;
  }
  const swapped = await log.swap(group, segment, cleanedTo, truncations);
  if (!swapped) await log.store.dropSwap(segment);
  return swapped;
}

/** Copies the surviving records of `group` to the swap file, and syncs that file. */
async function writeSwap(
  log: StoredLog,
  decoder: CompactionDecoder,
  group: readonly Segment[],
  kept: CompactionFilter,
  writer: SwapWriter,
): Promise<void> {
  /** The last batch that was removed. Null if none was. */
  let last = null as { readonly bytes: Uint8Array; readonly header: BatchHeader } | null;
  for (const old of group) {
    await kept.begin(old);
    let from = { position: 0, offset: old.base };
    while (from.position < old.written) {
      from = await scanChecked(decoder, log, old, (bytes, at, header) => {
        const batch = kept.of(bytes, at, header);
        if (batch !== null) writer.add(batch);
        else last = { bytes: bytes.slice(at, at + BATCH_HEADER_BYTES), header };
        return writer.waitingBytes < WRITE_BYTES;
      }, from);
      await writer.write();
    }
  }
  // A segment must not be empty, so add a batch that has only the offsets of the last removed batch.
  if (writer.segment.size === 0 && last !== null) writer.add(fillerFor(last.bytes, 0, last.header));
  await writer.finish();
}

/**
 * Visits the batches of a segment until `visit` returns false. Returns the position and offset after the last visited batch.
 * @throws {CorruptLog} at the first incomplete, misplaced or damaged batch. Without this check, compaction would give damaged records a
 * new, valid checksum.
 */
async function scanChecked(
  decoder: CompactionDecoder,
  log: StoredLog,
  segment: Segment,
  visit: (bytes: Uint8Array, at: number, header: BatchHeader) => boolean,
  from = { position: 0, offset: segment.base },
): Promise<{ readonly position: number; readonly offset: number }> {
  const bounds = log.boundsOf(segment);
  let stopped = false;
  let damagedAt = -1;
  let { position: next, offset } = from;
  await log.store.scan(segment, next, segment.written, (bytes, at, size, position) => {
    if (!hasValidCrc(bytes, at) || misplaced(bounds, bytes, at, segment.written - position, offset) !== null) {
      damagedAt = position;
      return false;
    }
    next = position + size;
    offset = lastOffsetOf(bytes, at) + 1;
    stopped = !visit(bytes, at, readBatchHeader(bytes, at));
    return !stopped;
  }, () => decoder.pause());
  if (damagedAt >= 0 || !stopped && next < segment.written) {
    throw new CorruptLog(`segment ${segment.base} is damaged at byte ${damagedAt >= 0 ? damagedAt : next}`);
  }
  return { position: next, offset };
}
