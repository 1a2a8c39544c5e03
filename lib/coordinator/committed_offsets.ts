/** Reads the committed offsets of a group from its loaded shard. Changes nothing and never waits. */
import { ZERO_UUID } from "../protocol/mod.ts";
import type { CommittedOffset, GroupsMachine } from "../state/groups/mod.ts";
import type { MetadataImage } from "../state/metadata/image.ts";
import type { FetchedOffset, FetchedOffsets } from "./types.ts";

/**
 * Returns the committed offsets of a group, except those of deleted topics.
 * @param topics null for all partitions that have an offset.
 * @param requireStable true to also report partitions whose offset is part of an open transaction.
 */
export function fetchOffsets(
  groups: GroupsMachine,
  image: MetadataImage,
  groupId: string,
  topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null,
  requireStable: boolean,
): FetchedOffsets {
  const fetched = (topic: string, partition: number): FetchedOffset => {
    const committed = groups.committed(groupId, topic, partition);
    return {
      partition,
      committed: committed !== null && isCurrent(image, topic, committed) ? committed : null,
      isUndecided: requireStable && groups.isUndecided(groupId, topic, partition),
    };
  };
  if (topics !== null) {
    return {
      error: "NONE",
      topics: topics.map(({ topic, partitions }) => ({ topic, partitions: partitions.map((partition) => fetched(topic, partition)) })),
    };
  }
  const all = new Map(
    groups.allCommitted(groupId).map(({ topic, partitions }) => [topic, new Set(partitions.map(({ partition }) => partition))]),
  );
  for (const { topic, partition } of requireStable ? groups.undecided(groupId) : []) {
    all.set(topic, (all.get(topic) ?? new Set()).add(partition));
  }
  const rows = Array.from(
    all,
    ([topic, partitions]) => ({ topic, partitions: Array.from(partitions, (partition) => fetched(topic, partition)) }),
  );
  return {
    error: "NONE",
    topics: rows.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.filter(({ committed, isUndecided }) => committed !== null || isUndecided),
    })).filter(({ partitions }) => partitions.length > 0),
  };
}

/**
 * Returns false if the offset belongs to a deleted topic. Such an offset stays in the shard until its tombstone is durable, which can take
 * seconds if a replica is down.
 */
function isCurrent(image: MetadataImage, topic: string, committed: CommittedOffset): boolean {
  return committed.topicId === ZERO_UUID || committed.topicId === image.topics.get(topic)?.topicId;
}
