/** The interface of the assignors that distribute partitions in consumer groups. Source: KIP-848. */
import type { Uuid } from "../../../protocol/ids.ts";
import type { Partitions } from "./partitions.ts";

export interface AssignorMember {
  /** Sort key for new members in the range assignor: the instance id of a static member, otherwise the member id. */
  readonly name: string;
  /** Ids of the subscribed topics that exist. */
  readonly topics: ReadonlySet<Uuid>;
  /** The member's previous target assignment. May contain topics to which the member no longer subscribes. */
  readonly previous: Partitions;
}

export interface AssignorInput {
  /** Members by id. */
  readonly members: ReadonlyMap<string, AssignorMember>;
  /** Number of partitions of each subscribed topic. */
  readonly partitionCounts: ReadonlyMap<Uuid, number>;
}

/** Returns the partitions of each member. Each partition of a subscribed topic goes to exactly one subscriber. */
export type Assignor = (input: AssignorInput) => Map<string, Partitions>;

/** For each topic, returns its subscribers as indexes in `members`. */
export function subscribersByTopic(members: readonly AssignorMember[]): Map<Uuid, number[]> {
  const subscribers = new Map<Uuid, number[]>();
  for (const [index, { topics }] of members.entries()) {
    for (const topicId of topics) {
      const known = subscribers.get(topicId);
      if (known === undefined) subscribers.set(topicId, [index]);
      else known.push(index);
    }
  }
  return subscribers;
}
