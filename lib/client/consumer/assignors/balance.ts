/**
 * The balancing algorithm of both sticky assignors:
 * 1. Members keep the partitions that they already own.
 * 2. Unowned partitions are distributed.
 * 3. As few partitions as possible are moved to even out the load.
 *
 * If several members claim a partition, the member with the highest generation keeps it. After a tie, it is unowned (KIP-792).
 */
import { type AssignorMember, type Claims, inOrder, type PartitionsByTopic, subscribers } from "./types.ts";

const NO_OWNER = -1;

interface Slot {
  readonly topic: string;
  readonly partition: number;
  /** Indexes of members that subscribe to the topic. */
  readonly subscribers: readonly number[];
  /** Indexes of the members that report owning the partition. If their generations differ, only members of the highest one are listed. */
  claimants: readonly number[];
  claimGeneration: number;
  owner: number;
}

export interface Balanced {
  readonly topic: string;
  readonly partition: number;
  readonly memberId: string;
  /** Members that claim to have owned the partition before. */
  readonly claimants: readonly string[];
}

/** Assigns every subscribed partition to one member. The result is sorted by topic and partition. */
export function balance(
  members: readonly AssignorMember[],
  partitionCounts: ReadonlyMap<string, number>,
  claimsOf: (member: AssignorMember) => Claims,
): readonly Balanced[] {
  const order = inOrder(members);
  const slots = slotsOf(order, partitionCounts);
  honourClaims(order.map(claimsOf), slots);
  const all = [...slots.values()].flat();
  const loads = order.map(() => 0);
  for (const { owner } of all) if (owner !== NO_OWNER) loads[owner]!++;
  // Start with the partitions that few members can own. The others can still go to many members at the end.
  for (const slot of all.toSorted((a, b) => a.subscribers.length - b.subscribers.length)) {
    if (slot.owner === NO_OWNER) take(slot, leastLoaded(slot.subscribers, loads), loads);
  }
  level(all, loads);
  return all.map(({ topic, partition, owner, claimants }) => ({
    topic,
    partition,
    memberId: order[owner]!.memberId,
    claimants: claimants.map((index) => order[index]!.memberId),
  }));
}

function slotsOf(order: readonly AssignorMember[], partitionCounts: ReadonlyMap<string, number>): ReadonlyMap<string, Slot[]> {
  const indexes = new Map(order.map((member, index) => [member, index]));
  const slots = new Map<string, Slot[]>();
  for (const [topic, members] of subscribers(order, partitionCounts)) {
    const subscriberIndexes = members.map((member) => indexes.get(member)!);
    slots.set(
      topic,
      Array.from({ length: partitionCounts.get(topic)! }, (_, partition) => ({
        ...{ topic, partition, subscribers: subscriberIndexes, claimants: [], claimGeneration: -Infinity, owner: NO_OWNER },
      })),
    );
  }
  return slots;
}

function honourClaims(claims: readonly Claims[], slots: ReadonlyMap<string, readonly Slot[]>): void {
  claims.forEach(({ owned, generation }, member) => {
    for (const [topic, partitions] of owned) {
      for (const partition of new Set(partitions)) {
        const slot = slots.get(topic)?.[partition];
        if (slot === undefined || generation < slot.claimGeneration) continue;
        slot.claimants = generation > slot.claimGeneration ? [member] : [...slot.claimants, member];
        slot.claimGeneration = generation;
      }
    }
  });
  for (const slot of [...slots.values()].flat()) {
    const [only, second] = slot.claimants;
    if (only !== undefined && second === undefined && slot.subscribers.includes(only)) slot.owner = only;
  }
}

function leastLoaded(candidates: readonly number[], loads: readonly number[]): number {
  let least = candidates[0]!;
  for (const candidate of candidates) if (loads[candidate]! < loads[least]!) least = candidate;
  return least;
}

function take(slot: Slot, member: number, loads: number[]): void {
  if (slot.owner !== NO_OWNER) loads[slot.owner]!--;
  slot.owner = member;
  loads[member]!++;
}

/**
 * Moves partitions from the most loaded members to the least loaded ones. Stops when their partition counts differ by at most one, or when
 * the subscriptions allow no further move.
 */
function level(all: readonly Slot[], loads: number[]): void {
  // Move partitions without a previous owner first.
  const movable = all.toSorted((a, b) => a.claimants.length - b.claimants.length);
  for (let moved = true; moved;) {
    moved = false;
    const order = loads.map((_, member) => member).sort((a, b) => loads[b]! - loads[a]!);
    for (let place = 0; place < order.length && !moved; place++) {
      const most = order[place]!;
      if (loads[most]! - Math.min(...loads) <= 1) return;
      const nextLoad = loads[order[place + 1] ?? most]!;
      for (const slot of movable) {
        if (moved && loads[most]! < nextLoad) break;
        if (slot.owner !== most) continue;
        const least = leastLoaded(slot.subscribers, loads);
        if (loads[most]! - loads[least]! <= 1) continue;
        take(slot, least, loads);
        moved = true;
      }
    }
  }
}

/** Groups partitions by topic. */
export function partitionsByTopic(partitions: Iterable<{ readonly topic: string; readonly partition: number }>): PartitionsByTopic {
  const lists = new Map<string, number[]>();
  for (const { topic, partition } of partitions) {
    const list = lists.get(topic);
    if (list) list.push(partition);
    else lists.set(topic, [partition]);
  }
  return lists;
}
