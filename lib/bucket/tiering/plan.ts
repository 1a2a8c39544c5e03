/** Decides when the tiering of a partition begins and ends, which records have expired, and which may leave the disks. Pure. */
import { forEachBatch, int64FromJson, lastOffsetOf } from "../../protocol/mod.ts";
import type { UploadedLog } from "../../replication/types.ts";
import { isTiered, type MetadataImage, type PartitionTier, type TierChange } from "../../state/mod.ts";
import { type Catalog, indexAt } from "../catalog/catalog.ts";
import { type Chunk, endOf, type IndexedChunk, isIndexed, type PartitionCopy, type PartitionKey } from "../catalog/types.ts";
import { LOST_ADVICE, StepFailed } from "../errors.ts";
import type { ChunkQuery, LogState, TieringRules } from "../messages.ts";
import { timeOfBatch } from "../objects/chunk.ts";
import { isFinal } from "../upload/plan.ts";

/** Number of chunks in one answer to a reader. */
const LOCATED_MAX = 64;

export const tierOf = (image: MetadataImage, { topicId, partition }: PartitionKey): PartitionTier | undefined =>
  image.topicById(topicId)?.tiers?.get(partition);

export function tierChange(action: TierChange["action"], { topicId, partition, leaderEpoch }: LogState, startOffset: number): TierChange {
  return { topicId, partition, leaderEpoch, action, startOffset };
}

/** Returns whether the bucket may be ahead of the log, because of an unclean election. Clients cannot use the partition meanwhile. */
export function isUnchecked(image: MetadataImage, key: PartitionKey): boolean {
  const tier = tierOf(image, key);
  return isTiered(tier) && tier!.checkedEpoch < image.topicById(key.topicId)!.partitions[key.partition]!.uncleanEpoch;
}

/** Returns whether the disks no longer need the records of a chunk. */
function isSafe({ packs }: Catalog, chunk: Chunk, log: LogState): boolean {
  const { isChecked = false, isDamaged = false } = packs.get(chunk.pack)!;
  return isChecked && !isDamaged && isFinal(chunk, log);
}

const localChunks = ({ chunks }: PartitionCopy, log: LogState): readonly Chunk[] => chunks.slice(indexAt(chunks, log.localStartOffset));

/** Until the copy has caught up, the retention of a follower may have deleted records that the bucket lacks. */
export function mayBegin(catalog: Catalog, copy: PartitionCopy, log: LogState): boolean {
  const { isEnabled, isDeleting } = log.tiering!;
  if (!isEnabled || isDeleting) return false;
  const hasCaughtUp = endOf(copy) >= log.stableOffset;
  return hasCaughtUp && localChunks(copy, log).every((chunk) => isSafe(catalog, chunk, log));
}

/** A cut chunk counts as empty, because another one may have a part of its records (KAFKA-20732). */
const recordBytes = ({ bytes, trailerBytes = 0, isCut }: Chunk): number => isCut ? 0 : bytes - trailerBytes;

export interface Expiry {
  readonly startOffset: number;
  /** The first remaining chunk, if it has had expired records for too long. */
  readonly partlyExpired: Chunk | null;
}

/** Counts only the bytes in the bucket, so a partition keeps at least `retentionBytes`. */
export function expiryOf(
  { chunks, startOffset }: PartitionCopy,
  { retentionMs, retentionBytes, delayMs, noticeMs = 0 }: TieringRules,
  nowMs: number,
): Expiry {
  if (noticeMs > 0) return { startOffset, partlyExpired: null };
  const oldestMs = retentionMs < 0 ? -Infinity : nowMs - retentionMs;
  let excess = retentionBytes < 0 ? -1 : chunks.reduce((sum, chunk) => sum + recordBytes(chunk), -retentionBytes);
  for (const chunk of chunks) {
    const { firstMs = Infinity, newestMs = Infinity, untimedMs = -1, isCut } = chunk;
    excess -= recordBytes(chunk);
    const isKept = excess < 0 && (Number(newestMs) >= oldestMs || untimedMs >= oldestMs);
    if (isKept) return { startOffset, partlyExpired: !isCut && firstMs < oldestMs - delayMs ? chunk : null };
    startOffset = chunk.endOffset;
  }
  return { startOffset, partlyExpired: null };
}

/** Returns the highest number of offsets that expire when the notice of a leader's start has ended. */
export function expiringCount(copy: PartitionCopy, { tiering, startOffset }: LogState, nowMs: number): number {
  const expiry = expiryOf(copy, { ...tiering!, noticeMs: 0 }, nowMs + tiering!.noticeMs!);
  return Math.max(0, (expiry.partlyExpired?.endOffset ?? expiry.startOffset) - startOffset);
}

/** Returns the end of the first batches of a chunk that have only records from before `oldestMs`. */
export function expiredEnd({ baseOffset, endOffset }: Chunk, batches: Uint8Array, oldestMs: number): number {
  let [end, hasEnded] = [baseOffset, false];
  forEachBatch(batches, (at) => {
    hasEnded ||= timeOfBatch(batches, at, Infinity) >= oldestMs;
    if (!hasEnded) end = Math.max(end, lastOffsetOf(batches, at) + 1);
  });
  return Math.min(end, endOffset);
}

/** The records of a pack stay on the disks until it was read back, and those of a damaged one until they are uploaded again. */
export function uploadedLog(catalog: Catalog, copy: PartitionCopy, log: LogState): UploadedLog {
  const unsafe = localChunks(copy, log).find((chunk) => !isSafe(catalog, chunk, log));
  const covered = unsafe === undefined ? copy.chunks : copy.chunks.slice(0, copy.chunks.indexOf(unsafe));
  return { leaderEpoch: log.leaderEpoch, endOffset: unsafe?.baseOffset ?? endOf(copy), bytes: batchBytes(covered) };
}

/** Like `uploadedLog`, for the copy of another cluster. It gives the size of the history, and lets no more records leave the disks. */
export function evictedLog({ chunks }: PartitionCopy, { leaderEpoch, localStartOffset: endOffset }: LogState): UploadedLog {
  return { leaderEpoch, endOffset, bytes: batchBytes(chunks.filter(({ baseOffset }) => baseOffset < endOffset)) };
}

const batchBytes = (chunks: readonly Chunk[]): number => chunks.reduce((sum, { bytes, trailerBytes = 0 }) => sum + bytes - trailerBytes, 0);

/** Returns the end of the records that a fenced cluster has uploaded. Those of the new owner have much higher leader epochs. */
export function endBeforeTakeover(copy: PartitionCopy, { leaderEpoch }: LogState): number {
  const [, end = endOf(copy)] = epochsOf(copy).find(([epoch]) => epoch > leaderEpoch) ?? [];
  // If the new owner has deleted them all, its start says nothing about this log.
  return end > copy.startOffset ? end : 0;
}

/** @throws {StepFailed} if a search by time would skip records that the catalog lacks. */
export function locate(copy: PartitionCopy | undefined, { from, end, sinceMs, isLargest }: ChunkQuery): readonly IndexedChunk[] {
  const chunks = copy?.chunks ?? [];
  const found: IndexedChunk[] = [];
  for (let at = indexAt(chunks, from); at < chunks.length && (isLargest || found.length < LOCATED_MAX); at++) {
    const chunk = chunks[at]!;
    if (chunk.baseOffset >= end) break;
    if (isIndexed(chunk) && Number(chunk.newestMs) >= sinceMs) found.push(chunk);
  }
  const searchesToEnd = isLargest || sinceMs >= 0 && found.length === 0;
  const storedEnd = Math.max(from, copy === undefined ? 0 : endOf(copy));
  if (searchesToEnd && storedEnd < end) {
    throw new StepFailed(`The bucket lacks the offsets ${storedEnd} to ${end - 1}, which have left the disks. ${LOST_ADVICE}`);
  }
  if (!isLargest) return found;
  // The latest time of the other chunks may be that of a record outside the range.
  const isWhole = (chunk: Chunk) => !chunk.isCut && chunk.baseOffset >= from && chunk.endOffset <= end;
  const whole = found.filter(isWhole);
  const latest = whole.reduce((best, chunk) => int64FromJson(chunk.newestMs) > int64FromJson(best!.newestMs) ? chunk : best, whole[0]);
  return found.filter((chunk) => chunk === latest || !isWhole(chunk));
}

export function epochsOf(copy: PartitionCopy | undefined): IndexedChunk["epochs"] {
  const all: (readonly [number, number])[] = [];
  for (const { epochs = [], baseOffset, endOffset } of copy?.chunks ?? []) {
    for (const [epoch, offset] of epochs) {
      if (epoch > (all.at(-1)?.[0] ?? -1) && offset < endOffset) all.push([epoch, Math.max(offset, baseOffset)]);
    }
  }
  return all;
}
