/** Keeps the positions of groups out of the target until it has the records that were committed before them (decision 97). Pure. */
import type { TopicView } from "../../client/mod.ts";
import { partitionIdKey } from "../../protocol/mod.ts";
import type { GroupCopy } from "../copy/groups.ts";
import type { ShareGroupState } from "../copy/share_groups.ts";
import { nameOf } from "../copy/types.ts";
import type { Copy } from "./round.ts";

/** The groups of the source in one round. */
export interface Positions {
  readonly groups: readonly GroupCopy[];
  readonly shareGroups: readonly ShareGroupState[];
  /** The chosen topics, listed after the groups were read. */
  readonly topics: readonly TopicView[];
}

export interface Cut extends Positions {
  /** The high watermark of each partition after that, or Infinity if it is not known. */
  readonly ends: ReadonlyMap<string, number>;
}

const byKey = (copies: readonly Copy[]) => new Map(copies.map((copy) => [partitionIdKey(copy), copy]));
const placesOf = (topics: readonly TopicView[]) =>
  topics.flatMap(({ name: topic, topicId, partitions }) => partitions.map(({ partition }) => ({ topic, topicId, partition })));

/** @param located the copies whose ends were read after the positions. */
export function cutOf(positions: Positions, located: readonly Copy[]): Cut {
  const copies = byKey(located);
  return {
    ...positions,
    ends: new Map(placesOf(positions.topics).map((one) => [partitionIdKey(one), copies.get(partitionIdKey(one))?.end ?? Infinity])),
  };
}

/** Names the partitions for which a cut must wait. Only the current `topics` count, up to their current ends. */
export function awaitedBy({ ends }: Cut, topics: readonly TopicView[], located: readonly Copy[]): readonly string[] {
  const copies = byKey(located);
  return placesOf(topics).filter((place) => {
    const { start = 0, position = null, end = Infinity } = copies.get(partitionIdKey(place)) ?? {};
    return Math.max(start, position ?? 0) < Math.min(ends.get(partitionIdKey(place)) ?? 0, end);
  }).map(nameOf);
}

export const hasAllEnds = ({ ends }: Cut): boolean => ends.values().every(Number.isFinite);
