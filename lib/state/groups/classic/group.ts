/** The members and state of a classic consumer group. `rebalance.ts` runs the rebalances. Source: KIP-62, KIP-345, KIP-394. */
import { broken, invariant } from "../../../base/mod.ts";
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import type { Changes } from "../consumer/changes.ts";
import { type Expiry, expiry } from "../expiry_queue.ts";
import { classicMemberBytes } from "../member_bytes.ts";
import { subscribedTopics } from "./subscription.ts";
import type { GroupStateName, MemberProtocol, RequestId, StoredGroup } from "../types.ts";

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** Purpose of a timer of a classic group: the timeout that expires, and its group or member. */
export type ClassicTimerTarget =
  | { readonly kind: "session" | "pendingMember"; readonly group: ClassicGroup; readonly memberId: string }
  | { readonly kind: "join" | "sync"; readonly group: ClassicGroup };

/** A member of a classic group, with its pending requests and its session timer. */
export interface Member {
  readonly memberId: string;
  /** Instance id of a static member (KIP-345), otherwise null. */
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  rebalanceTimeoutMs: number;
  sessionTimeoutMs: number;
  /** Supported protocols in the member's order of preference. Never empty. */
  protocols: readonly MemberProtocol[];
  assignment: Uint8Array;
  /** Pending JoinGroup request, or null. The reply is sent when the rebalance ends. */
  awaitingJoin: RequestId | null;
  /** Pending SyncGroup request, or null. The reply is sent when the assignment is durable. */
  awaitingSync: RequestId | null;
  /** True until the first JoinGroup is answered. Unlike other members, a new member can time out while its JoinGroup is pending. */
  isNew: boolean;
  readonly session: Expiry<ClassicTimerTarget>;
}

/** Returns the member's metadata for `protocol`, or null if the member does not support it. */
export function metadataFor(member: Member, protocol: string): Uint8Array | null {
  return member.protocols.find((candidate) => candidate.name === protocol)?.metadata ?? null;
}

/** Returns whether both lists have the same protocols and metadata in the same order. */
export function sameProtocols(a: readonly MemberProtocol[], b: readonly MemberProtocol[]): boolean {
  return a.length === b.length && a.every((protocol, i) => protocol.name === b[i]!.name && sameBytes(protocol.metadata, b[i]!.metadata));
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

/** Protocol type of consumers. The broker can decode the metadata in their JoinGroup requests. */
const CONSUMER = "consumer";

/** A group is `Dead` while it is deleted, and after a consumer group has replaced it. A failed deletion makes it `Empty` again. */
const NEXT_STATES: Readonly<Record<GroupStateName, readonly GroupStateName[]>> = {
  Empty: ["PreparingRebalance", "Dead"],
  // A group that is loaded in this state starts its rebalance again.
  PreparingRebalance: ["PreparingRebalance", "CompletingRebalance", "Empty", "Dead"],
  CompletingRebalance: ["Stable", "PreparingRebalance", "Dead"],
  Stable: ["PreparingRebalance", "Dead"],
  Dead: ["Empty"],
};

export class ClassicGroup {
  readonly groupId: string;
  /** Timer that ends a rebalance even if some members have not joined. */
  readonly joinTimer: Expiry<ClassicTimerTarget>;
  /** Timer for the SyncGroup phase of a rebalance. On expiry, members that have not sent SyncGroup are removed. */
  readonly syncTimer: Expiry<ClassicTimerTarget>;
  /** Member ids that the broker returned with MEMBER_ID_REQUIRED, and that no client has used yet (KIP-394). */
  readonly pendingJoin = new Map<string, Expiry<ClassicTimerTarget>>();
  /** Members of this generation that have not sent SyncGroup yet. */
  readonly pendingSync = new Set<string>();
  /** Former ids of static members that the log may still contain, each with the state of the write that removes it. */
  readonly formerIds = new Map<string, "writing" | "failed">();
  /** Whether the rebalance would be complete if `formerIds` were empty. */
  waitsForFormerIds = false;
  generation = 0;
  /** Generation whose assignment is being written to `__consumer_offsets`, or -1. */
  assigning = -1;
  /** Protocol type, or null for a group that only stores offsets. */
  protocolType: string | null = null;
  protocolName: string | null = null;
  leader: string | null = null;
  /**
   * The running initial rebalance delay (`group.initial.rebalance.delay.ms`), or null if there is none.
   * - `delayMs`: length of the current delay.
   * - `remainingMs`: total time by which the delay can still be extended.
   * - `memberAdded`: whether a member joined during the current delay, which extends it.
   */
  initialDelay: { readonly delayMs: number; readonly remainingMs: number; memberAdded: boolean } | null = null;
  /** Records that still need a tombstone because this group has replaced a consumer group. Null if it has replaced none. */
  obsoleteRecords: Changes | null = null;
  readonly #members = new Map<string, Member>();
  readonly #static = new Map<string, string>();
  /** Number of members that support each protocol. */
  readonly #support = new Map<string, number>();
  #state: GroupStateName = "Empty";
  /** Wall clock ms of the last state change, or -1 if an old record does not contain it. */
  #stateTimestampMs: number;
  #awaitingJoinCount = 0;
  #bytes = 0;
  /** Topics that the members subscribe to. Null if the metadata of a member has an unknown format. */
  #subscribed: ReadonlySet<string> | null = null;

  constructor(groupId: string, nowWallMs: number) {
    this.groupId = groupId;
    this.#stateTimestampMs = nowWallMs;
    this.joinTimer = expiry<ClassicTimerTarget>({ kind: "join", group: this });
    this.syncTimer = expiry<ClassicTimerTarget>({ kind: "sync", group: this });
  }

  /** Restores a group from its record. The group is stable if it has members. */
  static restore(groupId: string, stored: StoredGroup): ClassicGroup {
    const group = new ClassicGroup(groupId, stored.stateTimestampMs);
    group.generation = stored.generation;
    group.protocolType = stored.protocolType === "" ? null : stored.protocolType;
    group.protocolName = stored.protocolName;
    group.leader = stored.leader;
    for (const member of stored.members) {
      group.add({
        memberId: member.memberId,
        instanceId: member.instanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        rebalanceTimeoutMs: member.rebalanceTimeoutMs === -1 ? member.sessionTimeoutMs : member.rebalanceTimeoutMs,
        sessionTimeoutMs: member.sessionTimeoutMs,
        protocols: [{ name: stored.protocolName ?? "", metadata: member.subscription }],
        assignment: member.assignment,
        awaitingJoin: null,
        awaitingSync: null,
        isNew: false,
        session: expiry<ClassicTimerTarget>({ kind: "session", group, memberId: member.memberId }),
      }, stored.protocolType);
    }
    if (stored.members.length > 0) group.#state = "Stable";
    group.#learnSubscriptions();
    return group;
  }

  /** Applies a member's tombstone during log replay. Removes the member, and makes the group rebalance once loading is complete. */
  replayRemoval(memberId: string): void {
    if (!this.#members.has(memberId)) return;
    this.remove(memberId);
    this.#state = "PreparingRebalance";
  }

  get state(): GroupStateName {
    return this.#state;
  }

  get stateTimestampMs(): number {
    return this.#stateTimestampMs;
  }

  get size(): number {
    return this.#members.size;
  }

  /** Estimated memory of what the members have sent. */
  get bytes(): number {
    return this.#bytes;
  }

  get members(): Iterable<Member> {
    return this.#members.values();
  }

  get awaitingJoinCount(): number {
    return this.#awaitingJoinCount;
  }

  /** Returns whether all known members have joined the rebalance. True for a group without members. */
  get allJoined(): boolean {
    return this.#awaitingJoinCount === this.#members.size && this.pendingJoin.size === 0;
  }

  /** Returns the longest rebalance timeout of all members, or 0 if there are none. */
  get rebalanceTimeoutMs(): number {
    let longest = 0;
    for (const member of this.#members.values()) longest = Math.max(longest, member.rebalanceTimeoutMs);
    return longest;
  }

  get canRebalance(): boolean {
    return this.#state === "Stable" || this.#state === "CompletingRebalance" || this.#state === "Empty";
  }

  get isConsumerGroup(): boolean {
    return this.protocolType === CONSUMER;
  }

  /**
   * Whether the group has consumers, but none of them has an assignment, not even one without partitions. A group is stored like this when
   * it changes back to the classic protocol, until its first rebalance is complete.
   */
  get isUnassigned(): boolean {
    return this.isConsumerGroup && this.size > 0 && [...this.members].every(({ assignment }) => assignment.length === 0);
  }

  /** Whether the subscribed topics are known. If they are, offsets of all other topics can expire while the group is active. */
  get knowsSubscriptions(): boolean {
    return this.#subscribed !== null;
  }

  /** Returns whether a member subscribes to the topic. A consumer with an unknown subscription counts as subscribed to all topics. */
  isSubscribedTo(topic: string): boolean {
    return this.#subscribed === null ? this.isConsumerGroup : this.#subscribed.has(topic);
  }

  moveTo(state: GroupStateName, nowWallMs: number): void {
    if (!NEXT_STATES[this.#state].includes(state)) broken(`a group cannot change from ${this.#state} to ${state}`);
    invariant(state !== "Empty" || this.size === 0, "an empty group has no members");
    const hasGeneration = state === "CompletingRebalance" || state === "Stable";
    invariant(!hasGeneration || this.leader !== null && this.#members.has(this.leader), "the leader of a generation is one of its members");
    this.#state = state;
    this.#stateTimestampMs = nowWallMs;
  }

  member(memberId: string): Member | null {
    return this.#members.get(memberId) ?? null;
  }

  staticMemberId(instanceId: string): string | null {
    return this.#static.get(instanceId) ?? null;
  }

  /** Checks the member id and instance id of a request (KIP-345). Returns null if they are valid. */
  fence(memberId: string, instanceId: string | null): KafkaErrorName | null {
    if (instanceId !== null) {
      const current = this.#static.get(instanceId);
      if (current === undefined) return "UNKNOWN_MEMBER_ID";
      if (current !== memberId) return "FENCED_INSTANCE_ID";
    }
    return this.#members.has(memberId) ? null : "UNKNOWN_MEMBER_ID";
  }

  /** Adds a member. The first one becomes the leader and determines the protocol type. */
  add(member: Member, protocolType: string): void {
    if (this.#members.size === 0) this.protocolType = protocolType;
    if (member.instanceId !== null) this.#static.set(member.instanceId, member.memberId);
    this.leader ??= member.memberId;
    this.#members.set(member.memberId, member);
    this.#count(member, 1);
    if (member.awaitingJoin !== null) this.#awaitingJoinCount++;
  }

  /**
   * Removes a member. The oldest remaining member replaces a removed leader. The caller cancels timers and answers pending requests of the
   * member.
   */
  remove(memberId: string): void {
    const member = this.#members.get(memberId);
    if (member === undefined) return;
    this.#members.delete(memberId);
    this.#count(member, -1);
    if (member.awaitingJoin !== null) this.#awaitingJoinCount--;
    if (member.instanceId !== null) this.#static.delete(member.instanceId);
    this.pendingSync.delete(memberId);
    if (this.leader === memberId) this.leader = this.#members.keys().next().value ?? null;
  }

  /** Gives a static member a new id. The member keeps its state except pending requests. */
  replaceStatic(old: Member, newMemberId: string): Member {
    const wasLeader = this.leader === old.memberId;
    const wasPendingSync = this.pendingSync.has(old.memberId);
    const replacement: Member = {
      ...old,
      memberId: newMemberId,
      awaitingJoin: null,
      awaitingSync: null,
      isNew: false,
      session: expiry<ClassicTimerTarget>({ kind: "session", group: this, memberId: newMemberId }),
    };
    this.remove(old.memberId);
    this.add(replacement, this.protocolType ?? "");
    if (wasLeader) this.leader = newMemberId;
    if (wasPendingSync) this.pendingSync.add(newMemberId);
    return replacement;
  }

  /** Updates a member that joins again. @param requestId The JoinGroup request to answer after the rebalance, or null. */
  update(
    member: Member,
    joined: { readonly protocols: readonly MemberProtocol[]; readonly rebalanceTimeoutMs: number; readonly sessionTimeoutMs: number },
    requestId: RequestId | null,
  ): void {
    this.#count(member, -1);
    member.protocols = joined.protocols;
    this.#count(member, 1);
    member.rebalanceTimeoutMs = joined.rebalanceTimeoutMs;
    member.sessionTimeoutMs = joined.sessionTimeoutMs;
    this.awaitJoin(member, requestId);
  }

  /** Sets or clears the pending JoinGroup request of a member. */
  awaitJoin(member: Member, requestId: RequestId | null): void {
    if (member.awaitingJoin !== null) this.#awaitingJoinCount--;
    member.awaitingJoin = requestId;
    if (requestId !== null) this.#awaitingJoinCount++;
  }

  /** Returns whether a member can join: it needs the group's protocol type, and a protocol that all current members support. */
  supports(protocolType: string, protocols: readonly MemberProtocol[]): boolean {
    if (this.#state === "Empty") return protocolType !== "" && protocols.length > 0;
    return this.protocolType === protocolType && protocols.some(({ name }) => this.#isCommon(name));
  }

  /**
   * Returns the protocol with the most votes. Each member votes for its preferred protocol among those that all members support. In a tie,
   * the protocol that was voted for first wins. Returns null without members.
   */
  electProtocol(): string | null {
    const votes = new Map<string, number>();
    for (const member of this.#members.values()) {
      const vote = member.protocols.find(({ name }) => this.#isCommon(name));
      if (vote !== undefined) votes.set(vote.name, (votes.get(vote.name) ?? 0) + 1);
    }
    let elected: string | null = null;
    for (const [name, count] of votes) {
      if (elected === null || count > votes.get(elected)!) elected = name;
    }
    return elected;
  }

  /** Chooses another leader if the current leader has not joined this rebalance. Returns false if no member has joined. */
  ensureLeaderJoined(): boolean {
    const leader = this.leader === null ? null : this.member(this.leader);
    if (leader === null) return false;
    if (leader.awaitingJoin !== null) return true;
    for (const member of this.#members.values()) {
      if (member.awaitingJoin === null) continue;
      this.leader = member.memberId;
      return true;
    }
    return false;
  }

  /** Starts the next generation. The state becomes `CompletingRebalance`, or `Empty` if the group has no members. */
  startGeneration(nowWallMs: number): void {
    this.generation++;
    this.protocolName = this.electProtocol();
    this.#learnSubscriptions();
    this.pendingSync.clear();
    this.initialDelay = null;
    this.moveTo(this.#members.size > 0 ? "CompletingRebalance" : "Empty", nowWallMs);
  }

  /** Returns the group as a record value for `__consumer_offsets`. @param assignmentOf returns the assignment of a member. */
  store(assignmentOf: (member: Member) => Uint8Array): StoredGroup {
    return {
      protocolType: this.protocolType ?? "",
      generation: this.generation,
      protocolName: this.protocolName,
      leader: this.leader,
      stateTimestampMs: this.#stateTimestampMs,
      members: [...this.#members.values()].map((member) => ({
        memberId: member.memberId,
        instanceId: member.instanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        rebalanceTimeoutMs: member.rebalanceTimeoutMs,
        sessionTimeoutMs: member.sessionTimeoutMs,
        subscription: this.metadataOf(member),
        assignment: assignmentOf(member),
      })),
    };
  }

  /** Returns the member's metadata for the chosen protocol. */
  metadataOf(member: Member): Uint8Array {
    return metadataFor(member, this.protocolName ?? "") ?? new Uint8Array(0);
  }

  #isCommon(protocol: string): boolean {
    return (this.#support.get(protocol) ?? 0) === this.#members.size;
  }

  #count(member: Member, by: 1 | -1): void {
    this.#bytes += by * classicMemberBytes(member);
    // Count each name once per member. Otherwise a protocol that one member lists twice could look like a protocol of two members.
    for (const name of new Set(member.protocols.map((protocol) => protocol.name))) {
      const count = (this.#support.get(name) ?? 0) + by;
      if (count === 0) this.#support.delete(name);
      else this.#support.set(name, count);
    }
  }

  #learnSubscriptions(): void {
    this.#subscribed = null;
    if (!this.isConsumerGroup) return;
    const all = new Set<string>();
    for (const member of this.#members.values()) {
      const topics = subscribedTopics(this.metadataOf(member));
      if (topics === null) return;
      for (const topic of topics) all.add(topic);
    }
    this.#subscribed = all;
  }
}
