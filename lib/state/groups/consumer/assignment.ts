/**
 * The current assignment of a member, and its steps towards the target assignment. A partition goes to a new member only after its previous
 * owner has given it up. All other partitions stay assigned meanwhile. Source: KIP-848 (reconciliation), KIP-1251 (assignment epochs).
 */
import type { Uuid } from "../../../protocol/ids.ts";
import { includesAny, NO_PARTITIONS, type OwnedPartitions, type PartitionList, type Partitions, samePartitions } from "./partitions.ts";

/**
 * States of a member, with their codes in Kafka's records.
 * - `unrevoked`: the member must give up partitions before it gets its next assignment.
 * - `unreleased`: the member waits for partitions that other members still own.
 */
export const MEMBER_STATES = { stable: 1, unrevoked: 2, unreleased: 3 } as const;
export type MemberState = keyof typeof MEMBER_STATES;

export interface MemberAssignment {
  readonly epoch: number;
  /** Previous member epoch. The member still sends this epoch if it did not receive the last reply. */
  readonly previousEpoch: number;
  readonly state: MemberState;
  readonly assigned: OwnedPartitions;
  /** Partitions that the member must give up, and still owns. */
  readonly revoking: OwnedPartitions;
}

export const NOT_JOINED: MemberAssignment = {
  epoch: 0,
  previousEpoch: 0,
  state: "stable",
  assigned: NO_PARTITIONS,
  revoking: NO_PARTITIONS,
};

export interface ReconcileInput {
  readonly targetEpoch: number;
  readonly target: Partitions;
  /** Ids of the topics to which the member subscribes. */
  readonly subscribed: ReadonlySet<Uuid>;
  readonly hasSubscriptionChanged: boolean;
  /** Partitions that the member reports as its own, or null if the request does not contain them. */
  readonly reported: PartitionList | null;
  /** Returns whether another member owns the partition. */
  isTaken(topicId: Uuid, partition: number): boolean;
}

/** Returns the next assignment of a member. Returns the same object if nothing changes. */
export function reconcile(current: MemberAssignment, input: ReconcileInput): MemberAssignment {
  const mustRevoke = current.state === "unrevoked" && stillOwns(current.revoking, input);
  if (mustRevoke || (current.state === "stable" && current.epoch === input.targetEpoch)) {
    return input.hasSubscriptionChanged ? withoutUnsubscribed(current, input) : current;
  }
  return approachTarget(current, input);
}

/** Returns whether the member still owns any partition in `revoking`. If `reported` is null, assumes that it still owns all of them. */
function stillOwns(revoking: OwnedPartitions, { reported }: ReconcileInput): boolean {
  return revoking.size > 0 && (reported === null || includesAny(revoking, reported));
}

/** Removes the partitions of topics to which the member no longer subscribes. This does not wait for the next target assignment. */
function withoutUnsubscribed(current: MemberAssignment, input: ReconcileInput): MemberAssignment {
  const dropped = [...current.assigned].filter(([topicId]) => !input.subscribed.has(topicId));
  if (dropped.length === 0) return current;
  const assigned = new Map([...current.assigned].filter(([topicId]) => input.subscribed.has(topicId)));
  const revoking = new Map(current.revoking);
  for (const [topicId, partitions] of dropped) revoking.set(topicId, new Map([...revoking.get(topicId) ?? [], ...partitions]));
  if (!stillOwns(revoking, input)) return { ...current, previousEpoch: current.epoch, assigned };
  return { epoch: current.epoch, previousEpoch: current.epoch, state: "unrevoked", assigned, revoking };
}

function approachTarget(current: MemberAssignment, input: ReconcileInput): MemberAssignment {
  const { target, subscribed, targetEpoch } = input;
  const kept = new Map<Uuid, Map<number, number>>();
  const revoking = new Map<Uuid, Map<number, number>>();
  for (const [topicId, partitions] of current.assigned) {
    const wanted = subscribed.has(topicId) ? target.get(topicId) : undefined;
    for (const [partition, epoch] of partitions) put(wanted?.has(partition) ? kept : revoking, topicId, partition, epoch);
  }
  if (stillOwns(revoking, input)) {
    return { epoch: current.epoch, previousEpoch: current.epoch, state: "unrevoked", assigned: kept, revoking };
  }

  let isWaiting = false;
  for (const [topicId, partitions] of target) {
    if (!subscribed.has(topicId)) continue;
    for (const partition of partitions) {
      if (kept.get(topicId)?.has(partition)) continue;
      if (input.isTaken(topicId, partition)) isWaiting = true;
      else put(kept, topicId, partition, targetEpoch);
    }
  }
  const state = isWaiting ? "unreleased" : "stable";
  const isSame = current.epoch === targetEpoch && current.state === state && samePartitions(current.assigned, kept);
  return isSame ? current : { epoch: targetEpoch, previousEpoch: current.epoch, state, assigned: kept, revoking: NO_PARTITIONS };
}

function put(partitions: Map<Uuid, Map<number, number>>, topicId: Uuid, partition: number, epoch: number): void {
  const known = partitions.get(topicId);
  if (known === undefined) partitions.set(topicId, new Map([[partition, epoch]]));
  else known.set(partition, epoch);
}
