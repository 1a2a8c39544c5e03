/**
 * Takes the bucket back from a restored cluster, or from a copy of the disks (decision 96). The catalog gets the chunks of this cluster
 * again. The records of the other one count as lost, so they stay until a confirmation.
 */
import { isEqual } from "../catalog/metadata.ts";
import type { Catalog, Draft } from "../catalog/catalog.ts";
import { partitionIdKey } from "../../protocol/mod.ts";
import { endOf, manifestOfPack, type PartitionCopy, type PartitionKey, type TopicCopy } from "../catalog/types.ts";
import type { Context } from "../context.ts";
import { StepFailed } from "../errors.ts";
import type { Logs } from "../logs.ts";
import { addExisting, keptEndOf, restartCopy } from "../upload/plan.ts";
import { unlessExpired } from "./own_catalog.ts";
import { isAbandoned } from "./standing.ts";

/** The logs of this cluster, and the catalog after its last manifest. The catalog is null if that manifest is gone. */
export interface OwnState {
  readonly catalog: Catalog | null;
  readonly logs: Logs;
}

/** @param draft begins with the catalog of the other cluster. @throws {StepFailed} */
export function reclaim({ services: { controller } }: Context, draft: Draft, { catalog, logs }: OwnState): void {
  const own = unlessExpired(catalog, draft.catalog);
  const isDisplaced = isAbandoned(controller.image.bucket!, draft.catalog.header);
  if (own !== null && isDisplaced) withdrawLosses(draft, own);
  for (const pack of draft.catalog.packs.values()) {
    // This cluster has uploaded such packs before it has noticed the fence, and still has their records.
    const isOwnLeftover = pack.unknown === "stray" && manifestOfPack(pack.name) === (own?.header?.number ?? -Infinity) + 1;
    if (isOwnLeftover) draft.add({ type: "pack", pack: { ...pack, unknown: "leftover" } });
  }
  for (const topic of own?.topics.values() ?? []) putBack(draft, topic, own!);
  for (const { topicId, name, partitions } of controller.image.topics.values()) {
    for (const { partition } of partitions) {
      const key = { topicId, partition };
      if (own?.copyOf(key) !== undefined || !draft.catalog.copyOf(key)?.chunks.length) continue;
      const log = logs.byKey.get(partitionIdKey(key));
      if (log === undefined) throw new StepFailed(`"${name}-${partition}" has no working leader. "barnabas doctor" shows why`);
      // Both clusters agree on the records that have left these disks, unless the other one has replaced them. The rest is uploaded again.
      restartCopy(draft, key, isDisplaced ? 0 : keptEndOf(log));
    }
  }
}

/** The other cluster has listed records of this one as lost. They return now, and an undo must find the other's records instead. */
function withdrawLosses(draft: Draft, own: Catalog): void {
  const lostIn = ({ deletions }: Catalog) => new Set(deletions.flatMap(({ kind, metadata }) => kind === "lost" ? [metadata.topicId] : []));
  for (const topicId of lostIn(draft.catalog).difference(lostIn(own))) {
    if (own.topics.has(topicId)) draft.add({ type: "lossConfirmed", topicId });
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
    const hasBegunAnew = other.history > copy.history && other.chunks.some(({ pack }) => !own.packs.has(pack));
    const hasOtherRecords = endOf(other) > endOf(copy) || hasBegunAnew;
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
