/**
 * Gives each subscriber of a topic a contiguous range of partitions. Topics with the same partition count and subscribers are split
 * identically, which stream joins require. Existing members keep their order, so that ranges move as little as possible. Source: KIP-848.
 */
import type { Uuid } from "../../../protocol/ids.ts";
import { type AssignorInput, type AssignorMember, subscribersByTopic } from "./assignor.ts";
import type { Partitions } from "./partitions.ts";

export function rangeAssignor({ members, partitionCounts }: AssignorInput): Map<string, Partitions> {
  const list = [...members.values()];
  const assigned = list.map(() => new Map<Uuid, Set<number>>());
  const withSameSubscribers = Map.groupBy(subscribersByTopic(list), ([, subscribers]) => subscribers.join());
  for (const group of withSameSubscribers.values()) {
    const counts = group.map(([topicId]) => ({ topicId, count: partitionCounts.get(topicId) ?? 0 }));
    const order = inPreviousOrder(group[0]![1], list, counts);
    for (const { topicId, count } of counts) {
      for (const [place, member] of order.entries()) {
        const partitions = rangeOf(place, order.length, count);
        if (partitions.size > 0) assigned[member]!.set(topicId, partitions);
      }
    }
  }
  return new Map([...members.keys()].map((memberId, index) => [memberId, assigned[index]!]));
}

/**
 * Splits `count` partitions into one range per subscriber, and returns the range with index `place`. The first ranges take the remainder: 7
 * partitions for 3 subscribers give 0-2, 3-4 and 5-6.
 */
function rangeOf(place: number, subscribers: number, count: number): Set<number> {
  const size = Math.floor(count / subscribers);
  const larger = count % subscribers;
  const first = place * size + Math.min(place, larger);
  return new Set(Array.from({ length: size + (place < larger ? 1 : 0) }, (_, i) => first + i));
}

interface TopicSize {
  readonly topicId: Uuid;
  readonly count: number;
}

/** Sorts subscribers by where their previous partition ranges began. New members come last, sorted by name. */
function inPreviousOrder(subscribers: readonly number[], members: readonly AssignorMember[], topics: readonly TopicSize[]): number[] {
  const positions = new Map(subscribers.map((member) => [member, previousPosition(members[member]!, topics)]));
  const compareNames = (a: string, b: string) => a < b ? -1 : a > b ? 1 : 0;
  return [...subscribers].sort((a, b) => positions.get(a)! - positions.get(b)! || compareNames(members[a]!.name, members[b]!.name));
}

/**
 * Returns where the member's previous range began, as a fraction of the topic's partition count: partition 2 of 8 gives 0.25. With several
 * topics, returns the smallest fraction. Returns 1 if the member had no partitions.
 */
function previousPosition({ previous }: AssignorMember, topics: readonly TopicSize[]): number {
  let position = 1;
  for (const { topicId, count } of topics) {
    for (const partition of previous.get(topicId) ?? []) position = Math.min(position, partition / count);
  }
  return position;
}
