/** Finds the chunks from which a topic is restored. Older manifests still list the records that were deleted since. */
import type { Uuid } from "../../protocol/mod.ts";
import type { TopicRestore } from "../../state/mod.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { Change, Chunk, Pack, PartitionCopy } from "../catalog/types.ts";
import { log } from "../context.ts";
import { BucketUnusable } from "../errors.ts";
import { damagedManifest } from "../objects/inspect.ts";
import { loadCatalog, readManifests } from "../objects/load.ts";
import { forEachChange } from "../objects/manifest.ts";
import type { Store } from "../objects/store.ts";
import { Recovery, withMissingEnd } from "../recovery/recovery.ts";

/** The chunks are in order, but there may be gaps between them. */
export type PartitionSource = Pick<PartitionCopy, "startOffset" | "chunks">;

/** Returns the catalog after a manifest, or after the latest one. @throws {BucketUnusable} @throws {IoFailed} @throws {DeadlineExceeded} */
export async function intactCatalog(store: Store, skipsDamaged: boolean, manifestNumber?: number) {
  const listed = await loadCatalog(store, manifestNumber);
  const loaded = manifestNumber === undefined ? await withMissingEnd(store, listed, skipsDamaged) : listed;
  if (loaded.damaged !== null && !skipsDamaged) throw new BucketUnusable(damagedManifest(store.url, loaded.damaged));
  const recovered = await new Recovery(store).recover(loaded);
  for (const note of recovered.notes) log("error", "The restore uses packs without their manifests", { note });
  // The old cluster may be about to write the manifest of the last packs. A restore must take that number to fence it.
  return { ...recovered, lastNumber: Math.max(listed.lastNumber, loaded.lastNumber - 1) };
}

/** @param catalog the state after the manifest of `source`. @throws {BucketUnusable} @throws {IoFailed} @throws {DeadlineExceeded} */
export async function sourceOf(
  store: Store,
  catalog: Catalog,
  { topicId, withDeletedRecords }: NonNullable<TopicRestore["source"]>,
): Promise<readonly PartitionSource[]> {
  // A deletion that was noted while its own manifest was missing names a later one, which lacks the topic when that manifest is back.
  const found = (withDeletedRecords ? undefined : catalog.topics.get(topicId)?.partitions) ?? await allRecords(store, catalog, topicId);
  if (found === undefined) throw new BucketUnusable("The bucket no longer has its records. Delete the topic");
  return found;
}

/**
 * Collects the chunks of all manifests that have not expired. Where a log has lost records, keeps those from before its first loss that is
 * not confirmed, or else those from after all losses.
 */
async function allRecords(store: Store, catalog: Catalog, topicId: Uuid): Promise<readonly PartitionSource[] | undefined> {
  const { header, packs, deletions } = catalog;
  const hasLoss = deletions.some(({ kind, metadata }) => kind === "lost" && metadata.topicId === topicId);
  /** The chunks of each partition by its history, the oldest first. */
  const partitions = new Map<number, Map<number, Map<string, Chunk>>>();
  /** The current history of each partition, and the one at the latest confirmation. */
  const histories = new Map<number, number>();
  let confirmed: ReadonlyMap<number, number> = new Map();
  let [partitionCount, visited] = [0, -1];
  const visit = (change: Change): void => {
    if (change.type === "topic" && change.metadata.topicId === topicId) {
      partitionCount = Math.max(partitionCount, change.metadata.partitionCount);
    }
    if (change.type === "lossConfirmed" && change.topicId === topicId) confirmed = new Map(histories);
    if (change.type !== "reset" && change.type !== "chunk" || change.topicId !== topicId) return;
    if (change.type === "reset") return void histories.set(change.partition, change.history);
    const [{ chunk, partition }, history] = [change, histories.get(change.partition) ?? 0];
    const byHistory = partitions.get(partition) ?? new Map<number, Map<string, Chunk>>();
    const [chunks, key] = [byHistory.get(history) ?? new Map<string, Chunk>(), `${chunk.pack} ${chunk.position}`];
    partitions.set(partition, byHistory.set(history, chunks));
    if (!chunks.has(key) && packs.has(chunk.pack)) chunks.set(key, chunk);
  };
  const numbers = (await store.listManifests()).filter((number) => number <= header!.number);
  for await (const [number, manifest] of readManifests(store, numbers)) {
    // After a damaged or missing manifest, the next snapshot has all records that were not deleted meanwhile.
    if (manifest === null || number !== visited + 1 && manifest.header.snapshotNumber !== number) continue;
    await forEachChange(store.io, manifest, visit);
    visited = number;
  }
  // The catalog was recovered.
  if (visited !== header!.number) { for (const change of catalog.contents()) visit(change); }
  if (partitionCount === 0) return undefined;
  return Array.from({ length: partitionCount }, (_, partition) => {
    const histories = [...partitions.get(partition) ?? []];
    const firstUnconfirmed = histories.find(([history]) => history >= (confirmed.get(partition) ?? 0));
    const [, found] = (hasLoss ? firstUnconfirmed : histories.at(-1)) ?? [];
    const chunks = cover([...found?.values() ?? []], packs);
    return { startOffset: chunks[0]?.baseOffset ?? catalog.copyOf({ topicId, partition })?.startOffset ?? 0, chunks };
  });
}

/** Chooses a chunk for each offset that has one. Prefers an intact one, and then the oldest, because compaction has removed least from it. */
function cover(oldestFirst: readonly Chunk[], packs: ReadonlyMap<string, Pack>): readonly Chunk[] {
  const ranked = oldestFirst.map((chunk, age) => ({ chunk, rank: age + (packs.get(chunk.pack)!.isDamaged ? oldestFirst.length : 0) }));
  const ahead = ranked.sort((a, b) => b.chunk.baseOffset - a.chunk.baseOffset);
  const chosen: Chunk[] = [];
  let open: typeof ranked = [];
  for (let offset = 0; ahead.length + open.length > 0; open = open.filter(({ chunk }) => chunk.endOffset > offset)) {
    if (open.length === 0) offset = Math.max(offset, ahead.at(-1)!.chunk.baseOffset);
    while (ahead.length > 0 && ahead.at(-1)!.chunk.baseOffset <= offset) open.push(ahead.pop()!);
    const [best] = open.filter(({ chunk }) => chunk.endOffset > offset).sort((a, b) => a.rank - b.rank);
    if (best === undefined) continue;
    chosen.push(offset === best.chunk.baseOffset ? best.chunk : { ...best.chunk, baseOffset: offset, isCut: true });
    offset = best.chunk.endOffset;
  }
  return chosen;
}
