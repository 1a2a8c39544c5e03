/**
 * The members, target assignment and partitions of a consumer group. `heartbeat.ts` has the rules that change it. Source: KIP-848.
 */
import { invariant } from "../../../base/mod.ts";
import type { Uuid } from "../../../protocol/ids.ts";
import type { Int64 } from "../../../protocol/int64.ts";
import type { GroupRecord } from "../types.ts";
import { type MemberAssignment, NOT_JOINED } from "./assignment.ts";
import { type Change, Changes, inLoadOrder } from "./changes.ts";
import { NO_PARTITIONS, type OwnedPartitions, type Partitions } from "./partitions.ts";
import { DEFAULT_DETAILS, memberBytes, type MemberDetails, restoredDetails, storedMember } from "./member_details.ts";
import { type Subscription, subscriptionBytes, Subscriptions } from "./subscription.ts";
import type { ConsumerGroupRecord, ConsumerGroupStateName, StoredRegex } from "./types.ts";
import { hasRoom } from "../member_bytes.ts";
import { type Expiry, expiry } from "../expiry_queue.ts";

/** Identifies the member whose session timeout or rebalance timeout expires. */
export interface ConsumerTimerTarget {
  readonly kind: "consumerMember";
  readonly group: ConsumerGroup;
  readonly memberId: string;
}

export interface ConsumerMember {
  readonly memberId: string;
  /**
   * The member's subscription and client details. Set this field and `assignment` only through `ConsumerGroup`, to keep its indexes valid.
   */
  details: MemberDetails;
  assignment: MemberAssignment;
  readonly session: Expiry<ConsumerTimerTarget>;
  readonly rebalance: Expiry<ConsumerTimerTarget>;
}

export function newMember(group: ConsumerGroup, memberId: string, details: MemberDetails): ConsumerMember {
  return {
    memberId,
    details,
    assignment: NOT_JOINED,
    session: expiry<ConsumerTimerTarget>({ kind: "consumerMember", group, memberId }),
    rebalance: expiry<ConsumerTimerTarget>({ kind: "consumerMember", group, memberId }),
  };
}

export class ConsumerGroup {
  readonly groupId: string;
  readonly changes: Changes;
  /** For each regular expression to which a member subscribes: the topics that match it. */
  readonly regexes = new Map<string, StoredRegex>();
  /** Group epoch. Increases when a new target assignment is needed. */
  epoch = 0;
  /** Hash of the subscribed topics and their partitions. */
  metadataHash: Int64 = 0;
  /** Group epoch for which the target assignment was computed. Smaller than `epoch` while a new target assignment is needed. */
  targetEpoch = 0;
  targetTimestampMs = 0;
  /** Value of `Topics.version` when the group last checked its subscribed topics for changes. -1 forces a new check. */
  topicsVersion = -1;
  /** Time of that check, in monotonic milliseconds. */
  topicsCheckedAtMs = -Infinity;
  /** Time at which the target assignment was last computed, in monotonic milliseconds. -Infinity if not computed since log replay. */
  assignedAtMs = -Infinity;
  /** Whether the tombstones of the group are being written. */
  isDeleting = false;
  readonly #members = new Map<string, ConsumerMember>();
  /** Sum of `memberBytes` over all members. */
  #memberBytes = 0;
  readonly #static = new Map<string, string>();
  readonly #targets = new Map<string, Partitions>();
  readonly #subscriptions = new Subscriptions();
  /** Owner of each partition, by topic id and partition index. A member remains the owner until it has given the partition up. */
  readonly #owners = new Map<Uuid, Map<number, string>>();

  /** @param changes records of an earlier consumer group with this id that are still to be replaced or deleted. */
  constructor(groupId: string, changes: Changes | null = null) {
    this.groupId = groupId;
    this.changes = changes ?? new Changes();
  }

  get size(): number {
    return this.#members.size;
  }

  get members(): Iterable<ConsumerMember> {
    return this.#members.values();
  }

  get subscriptions(): readonly Subscription[] {
    return this.#subscriptions.distinct;
  }

  get state(): ConsumerGroupStateName {
    if (this.isDeleting) return "Dead";
    if (this.#members.size === 0) return "Empty";
    if (this.epoch > this.targetEpoch) return "Assigning";
    for (const { assignment } of this.#members.values()) {
      if (assignment.state !== "stable" || assignment.epoch !== this.targetEpoch) return "Reconciling";
    }
    return "Stable";
  }

  member(memberId: string): ConsumerMember | null {
    return this.#members.get(memberId) ?? null;
  }

  staticMember(instanceId: string): ConsumerMember | null {
    const memberId = this.#static.get(instanceId);
    return memberId === undefined ? null : this.member(memberId);
  }

  target(memberId: string): Partitions {
    return this.#targets.get(memberId) ?? NO_PARTITIONS;
  }

  /** Returns the names of all topics of a subscription, including those that match its regular expression. */
  topicsOf({ topics, regex }: Subscription): Iterable<string> {
    const matching = this.regexes.get(regex)?.topics ?? [];
    return matching.length === 0 ? topics : new Set([...topics, ...matching]);
  }

  isSubscribedTo(topic: string): boolean {
    return this.subscriptions.some(({ topics, regex }) => topics.includes(topic) || this.regexes.get(regex)?.topics.includes(topic));
  }

  /** Returns whether a member other than `memberId` owns the partition. */
  isTaken(topicId: Uuid, partition: number, memberId: string): boolean {
    const owner = this.#owners.get(topicId)?.get(partition);
    return owner !== undefined && owner !== memberId;
  }

  /** Returns whether the group stays within `bytesMax` if a member gets these details. @param known null for a new member. */
  hasRoomFor(known: ConsumerMember | null, memberId: string, details: MemberDetails, bytesMax: number): boolean {
    if (known?.details === details && known.memberId === memberId) return true;
    const grownBytes = memberBytes(memberId, details) - (known === null ? 0 : memberBytes(known.memberId, known.details));
    // The old subscription makes no room, because other members may keep it.
    const newBytes = this.#subscriptions.has(details.subscription) ? 0 : subscriptionBytes(details.subscription);
    return hasRoom(this.#memberBytes + this.#subscriptions.bytes, grownBytes + newBytes, bytesMax);
  }

  add(memberId: string, details: MemberDetails): ConsumerMember {
    invariant(!this.#members.has(memberId), "each member of a group has its own id");
    const member = newMember(this, memberId, details);
    this.#members.set(memberId, member);
    this.#count(member, details);
    this.changes.add("consumerMember", memberId);
    return member;
  }

  update(member: ConsumerMember, details: MemberDetails): void {
    const { subscription } = member.details;
    this.#uncount(member);
    this.#count(member, details);
    // Remove the old subscription after adding the new one. If both are equal, the members then keep the same shared object.
    this.#subscriptions.remove(subscription);
    this.changes.add("consumerMember", member.memberId);
  }

  remove(member: ConsumerMember): void {
    const { memberId } = member;
    this.#uncount(member);
    this.#subscriptions.remove(member.details.subscription);
    this.#release(member);
    this.#members.delete(memberId);
    this.#targets.delete(memberId);
    for (const kind of ["consumerAssignment", "consumerTargetMember", "consumerMember"] as const) this.changes.add(kind, memberId);
  }

  assign(member: ConsumerMember, assignment: MemberAssignment): void {
    this.#release(member);
    member.assignment = assignment;
    this.#own(member.memberId, assignment.assigned);
    this.#own(member.memberId, assignment.revoking);
    this.changes.add("consumerAssignment", member.memberId);
  }

  setTarget(memberId: string, partitions: Partitions): void {
    this.#targets.set(memberId, partitions);
    this.changes.add("consumerTargetMember", memberId);
  }

  setRegex(regex: string, value: StoredRegex | null): void {
    if (value === null) this.regexes.delete(regex);
    else this.regexes.set(regex, value);
    this.changes.add("consumerRegex", regex);
  }

  /** Requests a new target assignment by bumping the group epoch. Does nothing if one is already pending. */
  requestTarget(): void {
    if (this.epoch > this.targetEpoch) return;
    this.epoch++;
    this.changes.add("consumerGroup");
  }

  /** Marks all of the group's records as dirty, so that the next append writes the whole group. */
  changeAll(): void {
    this.changes.add("consumerGroup");
    this.changes.add("consumerTarget");
    for (const regex of this.regexes.keys()) this.changes.add("consumerRegex", regex);
    for (const memberId of this.#members.keys()) {
      for (const kind of ["consumerAssignment", "consumerTargetMember", "consumerMember"] as const) this.changes.add(kind, memberId);
    }
  }

  /** Builds a log record for each change, from the group's current state. */
  records(changes: readonly Change[]): readonly GroupRecord[] {
    return inLoadOrder(changes.map((change) => this.#record(change)));
  }

  #record({ kind, id }: Change): GroupRecord {
    const { groupId } = this;
    const member = this.#members.get(id);
    switch (kind) {
      case "group":
        return { kind, groupId, value: null };
      case "consumerGroup":
        return { kind, groupId, value: { epoch: this.epoch, metadataHash: this.metadataHash } };
      case "consumerTarget":
        return { kind, groupId, value: { epoch: this.targetEpoch, timestampMs: this.targetTimestampMs } };
      case "consumerRegex":
        return { kind, groupId, regex: id, value: this.regexes.get(id) ?? null };
      case "consumerTargetMember":
        return { kind, groupId, memberId: id, value: member === undefined ? null : this.target(id) };
      case "consumerAssignment":
        return { kind, groupId, memberId: id, value: member?.assignment ?? null };
      case "consumerMember":
        return { kind, groupId, memberId: id, value: member === undefined ? null : storedMember(member.details) };
    }
  }

  /**
   * Applies a record during log replay. Earlier records may be missing because of compaction: for example, a member's assignment may appear
   * before the member itself.
   */
  replay(record: ConsumerGroupRecord): void {
    switch (record.kind) {
      case "consumerGroup":
        this.epoch = record.value?.epoch ?? 0;
        this.metadataHash = record.value?.metadataHash ?? 0;
        break;
      case "consumerTarget":
        this.targetEpoch = record.value?.epoch ?? 0;
        this.targetTimestampMs = record.value?.timestampMs ?? 0;
        break;
      case "consumerRegex":
        this.setRegex(record.regex, record.value);
        break;
      case "consumerTargetMember":
        if (record.value === null) this.#targets.delete(record.memberId);
        else this.#targets.set(record.memberId, record.value);
        break;
      case "consumerMember":
      case "consumerAssignment":
        this.#replayMember(record);
        break;
    }
    this.changes.take();
  }

  #replayMember(record: Extract<ConsumerGroupRecord, { kind: "consumerMember" | "consumerAssignment" }>): void {
    const known = this.member(record.memberId);
    if (record.kind === "consumerMember" && record.value === null) {
      if (known !== null) this.remove(known);
    } else if (record.kind === "consumerMember") {
      const details = restoredDetails(record.value!);
      if (known === null) this.add(record.memberId, details);
      else this.update(known, details);
    } else if (record.value !== null || known !== null) {
      this.assign(known ?? this.add(record.memberId, DEFAULT_DETAILS), record.value ?? NOT_JOINED);
    }
  }

  #count(member: ConsumerMember, details: MemberDetails): void {
    const { topics, regex } = details.subscription;
    member.details = { ...details, subscription: this.#subscriptions.add(topics, regex) };
    this.#memberBytes += memberBytes(member.memberId, details);
    if (details.instanceId !== null) this.#static.set(details.instanceId, member.memberId);
  }

  #uncount({ memberId, details }: ConsumerMember): void {
    const { instanceId } = details;
    this.#memberBytes -= memberBytes(memberId, details);
    if (instanceId !== null && this.#static.get(instanceId) === memberId) this.#static.delete(instanceId);
  }

  #own(memberId: string, owned: OwnedPartitions): void {
    for (const [topicId, partitions] of owned) {
      let owners = this.#owners.get(topicId);
      if (owners === undefined) this.#owners.set(topicId, owners = new Map());
      for (const partition of partitions.keys()) owners.set(partition, memberId);
    }
  }

  #release({ memberId, assignment }: ConsumerMember): void {
    for (const owned of [assignment.assigned, assignment.revoking]) {
      for (const [topicId, partitions] of owned) {
        const owners = this.#owners.get(topicId);
        for (const partition of partitions.keys()) if (owners?.get(partition) === memberId) owners.delete(partition);
        if (owners?.size === 0) this.#owners.delete(topicId);
      }
    }
  }
}
