/** Prepares the catalog for a restored cluster, so that it can continue the copy of the old one. Does no I/O. */
import { OFFSETS_TOPIC } from "../../protocol/mod.ts";
import type { MetadataImage } from "../../state/mod.ts";
import type { Catalog, Draft } from "../catalog/catalog.ts";
import { endOf, manifestOfPack, type RestoredEnds } from "../catalog/types.ts";
import { restartCopy } from "../upload/plan.ts";

/** Returns the changes with which a restored cluster continues the copy. */
export function takeOver(draft: Draft): Draft {
  const { topics, packs } = draft.catalog;
  const entry = endsOf(draft.catalog);
  draft.add({ type: "entry", key: JSON.stringify([entry.type, entry.manifestNumber]), entry });
  for (const [topicId, { metadata, partitions }] of topics) {
    for (const [partition, { anchor, chunks }] of partitions.entries()) {
      // The restored batches differ from the uploaded ones.
      if (anchor !== null) draft.add({ type: "anchor", topicId, partition, anchor: null });
      // The entry above is needed until the group offsets are uploaded again.
      for (const { pack: name } of metadata.name === OFFSETS_TOPIC ? chunks : []) {
        if (packs.get(name)!.wastefulSinceMs !== 0) draft.add({ type: "pack", pack: { ...packs.get(name)!, wastefulSinceMs: 0 } });
      }
    }
  }
  return draft;
}

/**
 * Notes a loss in the restored partitions that have chunks in these damaged packs. The restore may have skipped them, and the next uploads
 * then replace them by gaps. The packs may still return, for example when a copy of the bucket has finished.
 */
export function noteSkipped(draft: Draft, { bucket, topics }: MetadataImage, damagedPacks: readonly string[]): void {
  const restored = new Set(damagedPacks.filter((name) => manifestOfPack(name) <= bucket!.restoredManifest));
  for (const { topicId, restore } of restored.size === 0 ? [] : topics.values()) {
    const stored = draft.catalog.topics.get(topicId);
    if (!restore?.isUnconfirmed || stored === undefined || stored.metadata.isTiered) continue;
    for (const [partition, { chunks }] of stored.partitions.entries()) {
      if (chunks.some(({ pack }) => restored.has(pack))) restartCopy(draft, { topicId, partition }, Infinity);
    }
  }
}

function endsOf({ header, topics: all }: Catalog): RestoredEnds {
  const topics = Array.from(
    all.values(),
    ({ metadata: { name, topicId }, partitions }) => ({ name, topicId, ends: partitions.map(endOf) }),
  );
  return { type: "restoredEnds", manifestNumber: header!.number + 1, topics };
}

/** Returns the ends of earlier restores, and of this one. */
export const allEnds = (catalog: Catalog): readonly RestoredEnds[] => [
  ...[...catalog.entries.values()].filter((entry) => entry.type === "restoredEnds"),
  endsOf(catalog),
];
