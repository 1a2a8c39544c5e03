/** Restores tiered topics without a download: their logs begin empty at the end of the copy, and the records stay in the bucket. Pure. */
import type { TopicImage } from "../../state/mod.ts";
import type { Draft } from "../catalog/catalog.ts";
import { metadataOf } from "../catalog/metadata.ts";
import { isIndexed } from "../catalog/types.ts";
import type { PartitionSource } from "../restore/source.ts";
import { addExisting } from "../upload/plan.ts";

/** Returns whether a partition of a tiered topic can stay in the bucket. Otherwise its tiering had not begun. */
export const mayStay = ({ chunks }: PartitionSource): boolean => chunks.every(isIndexed);

/** Adds a topic that undoes a deletion. It shares the chunks of the old topic. */
export function adopt(draft: Draft, topic: TopicImage | null, sources: readonly PartitionSource[]): void {
  if (topic === null || draft.catalog.topics.has(topic.topicId)) return;
  const { topicId } = topic;
  draft.add({ type: "topic", metadata: { ...metadataOf(topic), isTiered: true } });
  for (const [partition, source] of sources.entries()) {
    if (!mayStay(source)) continue;
    // The oldest packs may have expired just before the restore began.
    const firstKept = source.chunks.findLastIndex(({ pack }) => !draft.catalog.packs.has(pack)) + 1;
    let offset = source.chunks[firstKept - 1]?.endOffset ?? source.startOffset;
    draft.add({ type: "reset", topicId, partition, startOffset: offset, history: 0 });
    for (const chunk of source.chunks.slice(firstKept)) {
      addExisting(draft, { topicId, partition }, { ...chunk, baseOffset: offset });
      offset = chunk.endOffset;
    }
  }
}
