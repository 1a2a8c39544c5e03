/** Types and helpers for the partition sets of consumer groups, keyed by topic id. */
import type { Uuid } from "../../../protocol/ids.ts";

export type Partitions = ReadonlyMap<Uuid, ReadonlySet<number>>;
/** Partitions of a member, each with the member epoch in which the member received it (KIP-1251). */
export type OwnedPartitions = ReadonlyMap<Uuid, ReadonlyMap<number, number>>;

export const NO_PARTITIONS: ReadonlyMap<Uuid, never> = new Map<Uuid, never>();

/** Partitions grouped by topic id, in the array form that requests and records use. */
export type PartitionList = readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[];

export function partitionsOf(list: PartitionList): Partitions {
  const partitions = new Map<Uuid, Set<number>>();
  for (const { topicId, partitions: ids } of list) {
    const known = partitions.get(topicId);
    if (known === undefined) partitions.set(topicId, new Set(ids));
    else for (const id of ids) known.add(id);
  }
  return partitions;
}

/** Returns the partitions in ascending order. */
export function listOf(partitions: Partitions | OwnedPartitions): PartitionList {
  return [...partitions].map(([topicId, ids]) => ({ topicId, partitions: [...ids.keys()].sort((a, b) => a - b) }));
}

/** Returns whether all partitions in the list are in `partitions`. */
export function includesAll(partitions: Partitions | OwnedPartitions, list: PartitionList): boolean {
  return list.every(({ topicId, partitions: ids }) => ids.every((id) => partitions.get(topicId)?.has(id) ?? false));
}

/** Returns whether at least one partition in the list is in `partitions`. */
export function includesAny(partitions: Partitions | OwnedPartitions, list: PartitionList): boolean {
  return list.some(({ topicId, partitions: ids }) => ids.some((id) => partitions.get(topicId)?.has(id) ?? false));
}

export function samePartitions(a: Partitions | OwnedPartitions, b: Partitions | OwnedPartitions): boolean {
  if (a === b) return true;
  if (a.size !== b.size) return false;
  for (const [topicId, ids] of a) {
    const others = b.get(topicId);
    if (others === undefined || others.size !== ids.size) return false;
    for (const id of ids.keys()) if (!others.has(id)) return false;
  }
  return true;
}

export function countPartitions(partitions: Partitions | OwnedPartitions): number {
  let count = 0;
  for (const ids of partitions.values()) count += ids.size;
  return count;
}
