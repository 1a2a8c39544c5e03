/**
 * Takes the bucket back from a restored cluster, or from a copy of the disks (decision 96). The catalog gets the chunks of this cluster
 * again. The records of the other one count as lost, so they stay until a confirmation.
 */
import { isEqual } from "../catalog/metadata.ts";
import type { Catalog, Draft } from "../catalog/catalog.ts";
import { endOf, keyOf, type PartitionCopy, type PartitionKey, type TopicCopy } from "../catalog/types.ts";
import type { Context } from "../context.ts";
import { StepFailed } from "../errors.ts";
import { type Logs, surveyLogs } from "../logs.ts";
import { latestHeader, loadCatalog } from "../objects/load.ts";
import { addExisting, keptEndOf, restartCopy } from "../upload/plan.ts";
import { fenceReasonOf, type Reader } from "./standing.ts";

/** What this cluster knows of its copy: the catalog after its last manifest, or only its logs if that manifest has expired. */
export interface OwnState {
  readonly catalog: Catalog | null;
  readonly logs: Logs;
}

/** @throws {IoFailed} @throws {DeadlineExceeded} */
export async function readOwnState(context: Context, reader: Reader): Promise<OwnState> {
  const { store } = context;
  const lastNumber = reader.bucket!.announcedManifest || Infinity;
  for (const number of (await store.listManifests()).filter((number) => number <= lastNumber).reverse()) {
    const header = await latestHeader(store, [number]);
    if (header === null || fenceReasonOf(header, reader) !== null) continue;
    const { catalog, damaged } = await loadCatalog(store, number);
    const isComplete = damaged === null && number >= reader.bucket!.neededManifest;
    return { catalog: isComplete ? catalog : null, logs: await surveyLogs(context, null) };
  }
  return { catalog: null, logs: await surveyLogs(context, null) };
}

/** @param draft begins with the catalog of the other cluster. @throws {StepFailed} */
export function reclaim({ services: { controller } }: Context, draft: Draft, { catalog, logs }: OwnState): void {
  const own = catalog !== null && catalog.header!.number >= draft.catalog.snapshots[0]!.number ? catalog : null;
  for (const topic of own?.topics.values() ?? []) putBack(draft, topic, own!);
  for (const { topicId, name, partitions } of controller.image.topics.values()) {
    for (const { partition } of partitions) {
      const key = { topicId, partition };
      if (own?.copyOf(key) !== undefined || !draft.catalog.copyOf(key)?.chunks.length) continue;
      const log = logs.byKey.get(keyOf(key));
      if (log === undefined) throw new StepFailed(`"${name}-${partition}" has no working leader. "barnabas doctor" shows why`);
      // Both clusters agree on the records that have left these disks. All later ones are uploaded again.
      restartCopy(draft, key, keptEndOf(log));
    }
  }
}

function putBack(draft: Draft, { metadata, partitions }: TopicCopy, own: Catalog): void {
  const { topicId } = metadata;
  const before = draft.catalog.topics.get(topicId);
  // The next round removes the partitions that this cluster lacks, and notes their loss.
  const partitionCount = Math.max(metadata.partitionCount, before?.metadata.partitionCount ?? 0);
  draft.add({ type: "topic", metadata: { ...metadata, partitionCount } });
  for (const [partition, copy] of partitions.entries()) {
    const key = { topicId, partition };
    const other = draft.catalog.copyOf(key)!;
    const hasOtherRecords = endOf(other) > endOf(copy) || other.history > copy.history;
    if (hasOtherRecords) draft.noteDeletion(metadata, "lost");
    // A new history keeps an undo from mixing the records of both clusters.
    const history = Math.max(copy.history, other.history) + Number(hasOtherRecords || before === undefined);
    if (!isEqual({ ...other, anchor: null }, { ...copy, anchor: null, history })) replaceCopy(draft, key, { ...copy, history }, own);
    draft.add({ type: "anchor", ...key, anchor: copy.anchor });
  }
}

function replaceCopy(draft: Draft, key: PartitionKey, { startOffset, history, chunks }: PartitionCopy, own: Catalog): void {
  draft.add({ type: "reset", ...key, startOffset, history });
  for (const chunk of chunks) {
    // The other cluster may have left out a damaged manifest.
    if (!draft.catalog.packs.has(chunk.pack)) draft.add({ type: "pack", pack: own.packs.get(chunk.pack)! });
    addExisting(draft, key, chunk);
  }
}
