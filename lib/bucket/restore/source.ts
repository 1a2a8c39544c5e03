/** Finds the chunks from which a topic is restored. Older manifests still list the records that were deleted since. */
import type { Uuid } from "../../protocol/mod.ts";
import type { TopicRestore } from "../../state/mod.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { Change, Chunk, Pack, PartitionCopy } from "../catalog/types.ts";
import { BucketUnusable } from "../errors.ts";
import { damagedManifest } from "../objects/inspect.ts";
import { loadCatalog, numbersFrom, readManifests } from "../objects/load.ts";
import { forEachChange } from "../objects/manifest.ts";
import type { Store } from "../objects/store.ts";

/** The chunks are in order, but there may be gaps between them. */
export type PartitionSource = Pick<PartitionCopy, "startOffset" | "chunks">;

/** Returns the catalog after a manifest, or after the latest one. @throws {BucketUnusable} @throws {IoFailed} @throws {DeadlineExceeded} */
export async function intactCatalog(store: Store, skipsDamaged: boolean, manifestNumber?: number) {
  const loaded = await loadCatalog(store, manifestNumber);
  if (loaded.damaged !== null && (!skipsDamaged || loaded.catalog.header === null)) {
    throw new BucketUnusable(damagedManifest(store.url, loaded.damaged));
  }
  return loaded;
}

/** @param catalog the state after the manifest of `source`. @throws {BucketUnusable} @throws {IoFailed} @throws {DeadlineExceeded} */
export async function sourceOf(
  store: Store,
  catalog: Catalog,
  { topicId, withDeletedRecords }: NonNullable<TopicRestore["source"]>,
): Promise<readonly PartitionSource[]> {
  const found = withDeletedRecords ? await allRecords(store, catalog, topicId) : catalog.topics.get(topicId)?.partitions;
  if (found === undefined) throw new BucketUnusable("The bucket no longer has its records. Delete the topic");
  return found;
}

/**
 * Collects the chunks of all manifests that have not expired. Where a log has lost records, keeps those from before the loss until it is
 * confirmed, and then those from after it.
 */
async function allRecords(store: Store, catalog: Catalog, topicId: Uuid): Promise<readonly PartitionSource[] | undefined> {
  const { header, packs, deletions } = catalog;
  const hasLoss = deletions.some(({ kind, metadata }) => kind === "lost" && metadata.topicId === topicId);
  const partitions = new Map<number, { history: number; readonly chunks: Map<string, Chunk> }>();
  /** The current history of each partition. */
  const histories = new Map<number, number>();
  let [partitionCount, isInChain] = [0, false];
  const visit = (change: Change): void => {
    if (change.type === "topic" && change.metadata.topicId === topicId) {
      partitionCount = Math.max(partitionCount, change.metadata.partitionCount);
    }
    if (change.type !== "reset" && change.type !== "chunk" || change.topicId !== topicId) return;
    if (change.type === "reset") return void histories.set(change.partition, change.history);
    const [{ chunk, partition }, history] = [change, histories.get(change.partition) ?? 0];
    const known = partitions.get(partition);
    if (known === undefined || known.history !== history && !hasLoss) partitions.set(partition, { history, chunks: new Map() });
    const [found, key] = [partitions.get(partition)!, `${chunk.pack} ${chunk.position}`];
    if (found.history === history && !found.chunks.has(key) && packs.has(chunk.pack)) found.chunks.set(key, chunk);
  };
  const [first = 0] = await store.listManifests();
  for await (const [number, manifest] of readManifests(store, numbersFrom(first, header!.number))) {
    // After a damaged manifest, the next snapshot has all records that were not deleted meanwhile.
    isInChain = manifest !== null && (isInChain || manifest.header.snapshotNumber === number);
    if (isInChain) await forEachChange(store.io, manifest!, visit);
  }
  if (partitionCount === 0) return undefined;
  return Array.from({ length: partitionCount }, (_, partition) => {
    const chunks = cover([...partitions.get(partition)?.chunks.values() ?? []], packs);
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
    chosen.push({ ...best.chunk, baseOffset: offset });
    offset = best.chunk.endOffset;
  }
  return chosen;
}
