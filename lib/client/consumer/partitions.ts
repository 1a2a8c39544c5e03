/** Functions for sets of partitions. A set maps each topic to a list of partition numbers. */
import type { TopicPartition } from "../types.ts";
import { compare, type PartitionsByTopic } from "./assignors/types.ts";

/** Returns the partitions in `all` that are not in `removed`. Topics without partitions are omitted. */
export function without(all: PartitionsByTopic, removed: PartitionsByTopic): PartitionsByTopic {
  const left = new Map<string, readonly number[]>();
  for (const [topic, partitions] of all) {
    const removedPartitions = new Set(removed.get(topic));
    const rest = partitions.filter((partition) => !removedPartitions.has(partition));
    if (rest.length > 0) left.set(topic, rest);
  }
  return left;
}

/** Returns the partitions that are in at least one of the sets. */
export function union(a: PartitionsByTopic, b: PartitionsByTopic): PartitionsByTopic {
  const all = new Map(a);
  for (const [topic, partitions] of without(b, a)) all.set(topic, [...a.get(topic) ?? [], ...partitions]);
  return all;
}

/** Returns a list sorted by topic and partition. */
export function listOf(partitions: PartitionsByTopic): readonly TopicPartition[] {
  return [...partitions].sort(([a], [b]) => compare(a, b)).flatMap(([topic, list]) =>
    list.toSorted((a, b) => a - b).map((partition) => ({ topic, partition }))
  );
}
