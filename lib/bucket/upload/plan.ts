/**
 * Decides which offsets of a partition to upload, and which of the uploaded chunks to accept. Pure.
 *
 * Repairing a pack, merging small chunks, and removing deleted or compacted records are one operation: the leader uploads offsets again.
 */
import { invariant } from "../../base/mod.ts";
import { type Catalog, type Draft, fits, indexAt, overwrite } from "../catalog/catalog.ts";
import { sizeOf } from "../catalog/contents.ts";
import { type Chunk, endOf, isIndexed, type PartitionCopy, type PartitionKey } from "../catalog/types.ts";
import type { LogState, OffsetRange, UploadResult } from "../messages.ts";

/** A merge can leave two small chunks, because it may fill the rest of one pack and begin another. */
const STRANDED_MIN = 4;
/** From this age on, or from this part of the size of a full chunk on, an object of its own costs less than repeated uploads. */
const SETTLED_MS = 6 * 3_600_000;
const SETTLED_FRACTION = 1 / 4;

export interface MergeRules {
  /** Chunks from this size on are not merged. */
  readonly smallChunkBytes: number;
  /** Number of chunks that make a merge worth its cost. */
  readonly mergeCount: number;
}

/** Applies what a leader reports about its log: deleted, compacted and lost records. */
export function followLog(draft: Draft, log: LogState): void {
  const { catalog } = draft;
  if (log.highWatermark < endOf(catalog.copyOf(log)!)) restartCopy(draft, log, keptEndOf(log));
  moveStart(draft, log, log.startOffset);
  if (log.cleanedTo === 0) return;
  for (const { pack: name, baseOffset, cleanedTo } of catalog.copyOf(log)!.chunks) {
    if (baseOffset >= log.cleanedTo) break;
    const pack = catalog.packs.get(name)!;
    if (cleanedTo >= log.cleanedTo || pack.wastefulSinceMs !== undefined) continue;
    draft.noteDeletion(catalog.topics.get(log.topicId)!.metadata, "records");
    draft.add({ type: "pack", pack: { ...pack, wastefulSinceMs: draft.nowMs } });
  }
}

/** Returns the end of the records that only the bucket has, or 0. */
export const keptEndOf = ({ startOffset, localStartOffset }: LogState): number => localStartOffset > startOffset ? localStartOffset : 0;

/** The log has lost records. Older manifests keep them until an operator has confirmed the loss. The copy keeps those below `keptEnd`. */
export function restartCopy(draft: Draft, { topicId, partition }: PartitionKey, keptEnd: number): void {
  const { metadata, partitions } = draft.catalog.topics.get(topicId)!;
  const { chunks, history, startOffset } = partitions[partition]!;
  const kept = chunks.filter(({ baseOffset }) => baseOffset < keptEnd);
  if (chunks.length > 0) draft.noteDeletion(metadata, "lost");
  draft.add({ type: "reset", topicId, partition, startOffset: Math.min(startOffset, keptEnd), history: history + 1 });
  for (const chunk of kept) {
    addExisting(draft, { topicId, partition }, chunk.endOffset <= keptEnd ? chunk : { ...chunk, endOffset: keptEnd, isCut: true });
  }
}

/**
 * Appends a gap to the copy if an unclean leader must skip more offsets than it has:
 * - The leader may have records that a later leader has replaced. They must not follow those of the later epoch.
 * - It needs an offset for the marker of each open transaction whose records it skips.
 */
export function extendForSkip(draft: Draft, log: LogState): void {
  const { chunks } = draft.catalog.copyOf(log)!;
  const last = chunks.at(-1);
  // If the log starts after the copy, the bucket lacks records. A gap would hide that.
  if (last === undefined || log.localStartOffset > last.endOffset) return;
  const isReplaced = chunks.some(({ epochs = [] }) => epochs.some(([epoch]) => epoch > log.lastEpoch));
  const skipsAll = isReplaced || log.endOffset <= last.endOffset;
  const endOffset = log.endOffset + (log.openTransactionCount ?? 0);
  if (skipsAll && endOffset > last.endOffset) addExisting(draft, log, { ...last, endOffset });
}

/** Appends a chunk whose pack is in the catalog already, and may be retired. */
export function addExisting(draft: Draft, { topicId, partition }: PartitionKey, chunk: Chunk): void {
  const { retiredIn, ...pack } = draft.catalog.packs.get(chunk.pack)!;
  if (retiredIn !== undefined || chunk.isCut) {
    draft.add({ type: "pack", pack: chunk.isCut ? { wastefulSinceMs: draft.nowMs, ...pack } : pack });
  }
  draft.add({ type: "chunk", topicId, partition, chunk });
}

/** Returns whether the chunk can stand in for the log: it has an index, and compaction has removed nothing more since its upload. */
export const isFinal = (chunk: Chunk, { cleanedTo }: LogState): boolean =>
  isIndexed(chunk) && (chunk.baseOffset >= cleanedTo || chunk.cleanedTo >= cleanedTo);

function moveStart(draft: Draft, { topicId, partition }: PartitionKey, startOffset: number): void {
  const { metadata, partitions } = draft.catalog.topics.get(topicId)!;
  const copy = partitions[partition]!;
  if (startOffset <= copy.startOffset) return;
  if (copy.chunks.length > 0) draft.noteDeletion(metadata, "records");
  draft.add({ type: "start", topicId, partition, startOffset });
}

/** Returns the ranges that bring a copy up to the last stable offset. */
export function newRanges(copy: PartitionCopy, log: LogState): readonly OffsetRange[] {
  const from = endOf(copy);
  if (log.stableOffset <= from) return [];
  // The log may lack tombstones that were never uploaded. The bucket must then lose their keys in another way.
  const outdated = log.purgeOffset > from ? copy.chunks.filter((chunk) => differsInCompaction(chunk, log)) : [];
  return joined([...outdated.map(rangeOf), { from, end: log.stableOffset }]);
}

/** Returns whether an upload brings a copy up to the last stable offset, and leaves its chunks as they are. */
export function onlyExtends({ continuesCopy, chunks }: UploadResult, copy: PartitionCopy, { stableOffset }: LogState): boolean {
  const [from, end] = [chunks[0]?.chunk.baseOffset ?? endOf(copy), chunks.at(-1)?.chunk.endOffset ?? endOf(copy)];
  return continuesCopy === true && from === endOf(copy) && end >= stableOffset;
}

/**
 * Returns the ranges to upload again.
 * @param isDue returns whether a pack must be replaced. Null if none must.
 * @param copiedTo where the copy will end when the new chunks are added.
 */
export function oldRanges(
  { chunks }: PartitionCopy,
  log: LogState,
  isDue: ((pack: string) => boolean) | null,
  rules: MergeRules,
  copiedTo = chunks.at(-1)?.endOffset ?? 0,
): readonly OffsetRange[] {
  const smallChunkBytes = log.tiering?.chunkBytes ?? rules.smallChunkBytes;
  const mergedFrom = firstToMerge(chunks, { ...rules, smallChunkBytes });
  const stranded = log.tiering && strandedChunks(chunks, smallChunkBytes);
  const isWanted = (chunk: Chunk, at: number) => {
    if (at >= mergedFrom || isDue?.(chunk.pack)) return true;
    if (stranded === undefined) return false;
    return stranded.has(chunk) || !isFinal(chunk, log);
  };
  const wanted = isDue === null && stranded === undefined ? chunks.slice(mergedFrom) : chunks.filter(isWanted);
  // Compaction may have removed records because of any later one. `cleanedTo` does not show that after a crash, or on a new replica.
  if (wanted.length === 0 || Math.max(log.stableOffset, log.cleanedTo) > copiedTo) return [];
  const purgedTo = chunks.reduce((max, { purgeOffset }) => Math.max(max, purgeOffset), log.purgeOffset);
  if (wanted[0]!.baseOffset >= purgedTo) return joined(wanted.map(rangeOf));
  const chosen = new Set(wanted);
  const needed = chunks.filter((chunk) => chosen.has(chunk) || differsInCompaction(chunk, log));
  return joined(needed.slice(firstOfRound(needed, log, rules)).map(rangeOf));
}

/**
 * Returns whether ranges that are uploaded again should share no pack with other partitions. Each merge or deletion in a shared pack
 * uploads all its other chunks again, and for the history of tiered topics that would never end.
 */
export function needsOwnPacks({ chunks }: PartitionCopy, { tiering }: LogState, ranges: readonly OffsetRange[], nowMs: number): boolean {
  return tiering !== undefined && ranges.some(({ from, end }) => {
    const replaced = chunks.slice(indexAt(chunks, from), indexAt(chunks, end));
    const isOld = Math.abs(nowMs - (replaced[0]!.firstMs ?? nowMs)) >= SETTLED_MS;
    return isOld || sizeOf(replaced) >= tiering.chunkBytes * SETTLED_FRACTION;
  });
}

/**
 * The chunks of a less compacted log, such as a restored one, are accepted only when they have replaced all later purged ones. So these are
 * replaced from the end, in parts that one round can upload.
 */
function firstOfRound(chunks: readonly Chunk[], log: LogState, { smallChunkBytes, mergeCount }: MergeRules): number {
  let [first, bytes] = [chunks.findLastIndex((chunk) => purgedIn(chunk) > log.cleanedTo), 0];
  while (first > 0 && (bytes += chunks[first]!.bytes) < smallChunkBytes * mergeCount) first--;
  return Math.max(0, first);
}

/** Finds the small chunks at the end of which none has more than a quarter of their size. So each record is merged only a few times. */
function firstToMerge(chunks: readonly Chunk[], { smallChunkBytes, mergeCount }: MergeRules): number {
  let [first, total, largest] = [chunks.length, 0, 0];
  for (let at = chunks.length - 1; at >= 0 && chunks[at]!.bytes < smallChunkBytes; at--) {
    total += chunks[at]!.bytes;
    largest = Math.max(largest, chunks[at]!.bytes);
    if (chunks.length - at >= mergeCount && largest <= total / 4) first = at;
  }
  return first;
}

/** Finds the runs of small chunks before a large one. A tiered topic may keep them for years. */
function strandedChunks(chunks: readonly Chunk[], smallChunkBytes: number): ReadonlySet<Chunk> {
  const stranded = new Set<Chunk>();
  let first = 0;
  for (const [at, { bytes }] of chunks.entries()) {
    if (bytes < smallChunkBytes) continue;
    if (at - first >= STRANDED_MIN) { for (const chunk of chunks.slice(first, at)) stranded.add(chunk); }
    first = at + 1;
  }
  return stranded;
}

const rangeOf = ({ baseOffset, endOffset }: Chunk): OffsetRange => ({ from: baseOffset, end: endOffset });

function joined(ranges: readonly OffsetRange[]): readonly OffsetRange[] {
  const all: OffsetRange[] = [];
  for (const range of ranges) all.push(all.at(-1)?.end === range.from ? { from: all.pop()!.from, end: range.end } : range);
  return all;
}

/** Returns the offset below which a chunk may lack tombstones, or 0. */
const purgedIn = ({ baseOffset, endOffset, purgeOffset }: Chunk): number => purgeOffset > baseOffset ? Math.min(endOffset, purgeOffset) : 0;

/** Returns whether one of the two may have records whose tombstones the other lacks. */
function differsInCompaction(chunk: Chunk, log: LogState): boolean {
  return chunk.baseOffset < log.purgeOffset && chunk.cleanedTo < log.purgeOffset || purgedIn(chunk) > log.cleanedTo;
}

/** Counts the chunks before the first with which a deleted key could return, because it may lack the tombstone of an earlier record. */
export function safeChunkCount(chunks: readonly Chunk[]): number {
  let cleanedTo = Infinity;
  const unsafe = chunks.findIndex((chunk) => purgedIn(chunk) > (cleanedTo = Math.min(cleanedTo, chunk.cleanedTo)));
  return unsafe < 0 ? chunks.length : unsafe;
}

/**
 * Adds as many of the uploaded chunks as keep the copy correct. Their packs must be in the catalog.
 * @param mayLoseKeys lets chunks replace others although compaction has removed a record from them, and the copy lacks the newer record
 * of that key. A log that takes several rounds to upload cannot be copied otherwise.
 * @param keptEnd see `keptEndOf`.
 */
export function accept(draft: Draft, result: UploadResult, mayLoseKeys: boolean, keptEnd = 0): void {
  const { topicId, partition } = result;
  if (result.continuesCopy === false) return restartCopy(draft, result, keptEnd);
  moveStart(draft, result, result.startOffset);
  const copy = draft.catalog.copyOf(result)!;
  const uploaded = result.chunks.filter(({ chunk }) => chunk.endOffset > copy.startOffset);
  const neededEnd = mayLoseKeys ? 0 : result.compactingTo;
  for (const { chunk, anchor } of uploaded.slice(0, acceptedCount(copy, uploaded.map(({ chunk }) => chunk), neededEnd))) {
    const isAtEnd = chunk.endOffset >= endOf(copy);
    draft.add({ type: "chunk", topicId, partition, chunk });
    if (isAtEnd) draft.add({ type: "anchor", topicId, partition, anchor });
  }
}

/** @param neededEnd where the copy must end before chunks may replace others. */
function acceptedCount(copy: PartitionCopy, uploaded: readonly Chunk[], neededEnd: number): number {
  const isCompacted = neededEnd > 0 || uploaded.some(({ cleanedTo }) => cleanedTo > 0) ||
    copy.chunks.some(({ purgeOffset }) => purgeOffset > 0);
  if (!isCompacted) return uploaded.length;
  const trial = { ...copy, chunks: [...copy.chunks] };
  const onlyAppends = uploaded[0]?.baseOffset === endOf(copy);
  let count = 0;
  for (const [at, chunk] of uploaded.entries()) {
    invariant(fits(trial, chunk), "a leader uploads the ranges that it was asked for");
    overwrite(trial.chunks, chunk.baseOffset, chunk.endOffset, chunk);
    if (safeChunkCount(trial.chunks) === trial.chunks.length && (onlyAppends || neededEnd <= endOf(trial))) count = at + 1;
  }
  return count;
}

/** Returns the packs that are damaged, or have been wasteful for `delayMs`. */
export function duePacks({ packs }: Catalog, nowMs: number, delayMs: number): ReadonlySet<string> {
  const inUse = [...packs.values()].filter(({ retiredIn }) => retiredIn === undefined);
  // A time in the future comes from a wrong clock, and must not keep deleted records.
  const hasWaited = (sinceMs: number | undefined) => sinceMs !== undefined && Math.abs(nowMs - sinceMs) >= delayMs;
  const due = inUse.filter(({ isDamaged, wastefulSinceMs }) => isDamaged || hasWaited(wastefulSinceMs));
  return new Set(due.map(({ name }) => name));
}
