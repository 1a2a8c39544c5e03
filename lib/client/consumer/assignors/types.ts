/**
 * The interface of partition assignors, which the group leader uses to distribute partitions among the members.
 *
 * A group can include Java clients, so each assignor must use the same wire format as its Java counterpart.
 *
 * Source: KIP-54 (sticky), KIP-429 (cooperative), KIP-345 (order of static members).
 */
import type { Assignor } from "../../types.ts";

export type PartitionsByTopic = ReadonlyMap<string, readonly number[]>;

/** Partitions that a member claims to own, and the generation of that assignment (-1 if unknown). */
export interface Claims {
  readonly owned: PartitionsByTopic;
  readonly generation: number;
}

export interface Subscription extends Claims {
  readonly topics: readonly string[];
  readonly userData: Uint8Array | null;
  readonly rackId: string | null;
}

export interface AssignorMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly subscription: Subscription;
}

/** Partitions by member. Contains every member, also those without partitions. Lists are sorted. */
export type GroupAssignment = ReadonlyMap<string, PartitionsByTopic>;

export interface PartitionAssignor {
  readonly name: Assignor;
  /**
   * Whether members keep their partitions during a rebalance. Partitions that must move are then assigned to their new owners in a second
   * rebalance.
   */
  readonly cooperative: boolean;
  /** Returns the user data that a member sends with its subscription. */
  userData(claims: Claims): Uint8Array | null;
  /**
   * Distributes the partitions of the subscribed topics among the members.
   * @param partitionCounts number of partitions of each existing topic. Subscriptions to other topics are ignored.
   */
  assign(members: readonly AssignorMember[], partitionCounts: ReadonlyMap<string, number>): GroupAssignment;
}

/** Sorts members like the Java client: static members by instance id, then the others by member id. */
export function inOrder(members: readonly AssignorMember[]): readonly AssignorMember[] {
  return members.toSorted((a, b) => {
    if (a.instanceId !== null && b.instanceId !== null) return compare(a.instanceId, b.instanceId);
    if (a.instanceId !== null) return -1;
    return b.instanceId !== null ? 1 : compare(a.memberId, b.memberId);
  });
}

/** Compares by UTF-16 code units, like Java. */
export const compare = (a: string, b: string): number => a < b ? -1 : a > b ? 1 : 0;

/** Returns the subscribers of each existing topic. Topics are sorted; members keep their order. */
export function subscribers(
  members: readonly AssignorMember[],
  partitionCounts: ReadonlyMap<string, number>,
): ReadonlyMap<string, readonly AssignorMember[]> {
  const wanted = new Map<string, AssignorMember[]>();
  for (const member of members) {
    for (const topic of new Set(member.subscription.topics)) {
      if (!partitionCounts.has(topic)) continue;
      const list = wanted.get(topic);
      if (list) list.push(member);
      else wanted.set(topic, [member]);
    }
  }
  return new Map([...wanted].sort(([a], [b]) => compare(a, b)));
}

/** An assignment under construction. */
export class Draft {
  readonly #lists = new Map<string, Map<string, number[]>>();

  constructor(members: readonly AssignorMember[]) {
    for (const { memberId } of members) this.#lists.set(memberId, new Map());
  }

  give(memberId: string, topic: string, partition: number): void {
    const topics = this.#lists.get(memberId)!;
    const list = topics.get(topic);
    if (list) list.push(partition);
    else topics.set(topic, [partition]);
  }

  finish(): GroupAssignment {
    return this.#lists;
  }
}
