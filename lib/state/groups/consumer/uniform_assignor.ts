/**
 * Distributes partitions evenly, and moves as few as possible. If all members subscribe to the same topics, their partition counts differ
 * by at most 1. With different subscriptions, partitions are moved until no single move improves the balance.
 * Source: KIP-848, KIP-54 (sticky assignments).
 */
import type { Uuid } from "../../../protocol/ids.ts";
import { type AssignorInput, type AssignorMember, subscribersByTopic } from "./assignor.ts";
import type { Partitions } from "./partitions.ts";

export function uniformAssignor({ members, partitionCounts }: AssignorInput): Map<string, Partitions> {
  const subscribers = subscribersByTopic([...members.values()]);
  const distribution = new Distribution([...members.values()].map(({ previous }) => previous));
  const topics = [...partitionCounts].flatMap(([topicId, count]) => {
    const of = subscribers.get(topicId);
    return of === undefined ? [] : [{ topicId, count, subscribers: of }];
  });
  if (haveSameTopics([...members.values()])) distribution.quota = quotaOf(topics.reduce((sum, { count }) => sum + count, 0), members.size);
  const free = topics.map(({ topicId, count, subscribers }) => distribution.keepPrevious(topicId, count, subscribers));
  for (const [i, { topicId, subscribers }] of topics.entries()) distribution.assign(topicId, free[i]!, subscribers);
  // Each move makes the distribution more even, so the loop ends.
  for (let hasMoved = true; hasMoved && !distribution.isEven;) {
    hasMoved = false;
    // Continue with the next topic after a move. Starting again with the first topic would take quadratic time.
    for (const { topicId, subscribers } of topics) if (distribution.balance(topicId, subscribers)) hasMoved = true;
  }
  return new Map([...members.keys()].map((memberId, index) => [memberId, distribution.partitionsOf(index)]));
}

function haveSameTopics(members: readonly AssignorMember[]): boolean {
  const first = members[0]?.topics;
  return members.every(({ topics }) =>
    topics === first || (topics.size === first!.size && [...topics].every((topicId) => first!.has(topicId)))
  );
}

/** Returns the quota for an even distribution: `size` partitions per member, plus one extra partition for `larger` of the members. */
function quotaOf(partitions: number, members: number): Quota {
  return { size: Math.floor(partitions / members), larger: partitions % members };
}

interface Quota {
  readonly size: number;
  larger: number;
}

/** The partitions of each member. Members are identified by their index. */
export class Distribution {
  readonly #previous: readonly Partitions[];
  readonly #assigned: Map<Uuid, Set<number>>[];
  /** Number of partitions of each member. */
  readonly #loads: number[];
  /** Limits how many previously assigned partitions each member may keep. Null (no limit) if the members subscribe to different topics. */
  quota: Quota | null = null;

  constructor(previous: readonly Partitions[]) {
    this.#previous = previous;
    this.#assigned = previous.map(() => new Map());
    this.#loads = previous.map(() => 0);
  }

  /** Whether the members' partition counts differ by at most 1, so that no move can improve the balance. */
  get isEven(): boolean {
    let least = Infinity;
    let most = 0;
    for (const load of this.#loads) {
      least = Math.min(least, load);
      most = Math.max(most, load);
    }
    return most - least <= 1;
  }

  partitionsOf(member: number): Partitions {
    return this.#assigned[member]!;
  }

  /** Assigns a topic's partitions to their previous owners, as far as `quota` allows. Returns the partitions that remain unassigned. */
  keepPrevious(topicId: Uuid, count: number, subscribers: readonly number[]): number[] {
    const isTaken = new Uint8Array(count);
    for (const member of subscribers) {
      for (const partition of this.#previous[member]!.get(topicId) ?? []) {
        // The leader of an upgraded classic group may have assigned any number.
        if (partition < 0 || partition >= count || isTaken[partition] === 1 || !this.#mayKeep(member)) continue;
        isTaken[partition] = 1;
        this.#add(member, topicId, partition);
      }
    }
    const free: number[] = [];
    for (let partition = 0; partition < count; partition++) if (isTaken[partition] === 0) free.push(partition);
    return free;
  }

  /** Assigns each partition to the subscriber with the fewest partitions at that moment. */
  assign(topicId: Uuid, free: readonly number[], subscribers: readonly number[]): void {
    if (free.length === 0) return;
    const order = [...subscribers].sort((a, b) => this.#loads[a]! - this.#loads[b]!);
    // All members before `next` have one partition more than `least`. All others have at least `least`.
    let least = this.#loads[order[0]!]!;
    let next = 0;
    for (const partition of free) {
      if (next === order.length || this.#loads[order[next]!]! > least) {
        next = 0;
        least = this.#loads[order[0]!]!;
      }
      this.#add(order[next++]!, topicId, partition);
    }
  }

  /** Moves partitions of one topic from the members with the most partitions to those with the fewest. Returns whether any was moved. */
  balance(topicId: Uuid, subscribers: readonly number[]): boolean {
    let hasMoved = false;
    for (;;) {
      let from = -1;
      let to = subscribers[0]!;
      for (const member of subscribers) {
        if (this.#loads[member]! < this.#loads[to]!) to = member;
        const owns = this.#assigned[member]!.has(topicId);
        if (owns && (from === -1 || this.#loads[member]! > this.#loads[from]!)) from = member;
      }
      if (from === -1 || this.#loads[from]! - this.#loads[to]! < 2) return hasMoved;
      this.#add(to, topicId, this.#removeLast(from, topicId));
      hasMoved = true;
    }
  }

  #mayKeep(member: number): boolean {
    if (this.quota === null || this.#loads[member]! < this.quota.size) return true;
    if (this.#loads[member]! > this.quota.size || this.quota.larger === 0) return false;
    this.quota.larger--;
    return true;
  }

  #add(member: number, topicId: Uuid, partition: number): void {
    const assigned = this.#assigned[member]!;
    const partitions = assigned.get(topicId);
    if (partitions === undefined) assigned.set(topicId, new Set([partition]));
    else partitions.add(partition);
    this.#loads[member]!++;
  }

  #removeLast(member: number, topicId: Uuid): number {
    const partitions = this.#assigned[member]!.get(topicId)!;
    let last = -1;
    for (const partition of partitions) last = Math.max(last, partition);
    partitions.delete(last);
    if (partitions.size === 0) this.#assigned[member]!.delete(topicId);
    this.#loads[member]!--;
    return last;
  }
}
