/**
 * State machine of a member in a classic consumer group. Does no I/O: it only decides on the next action, which `GroupMember` performs.
 *
 * Rebalance callbacks run only while the application is polling, so they never interrupt the processing of a record. All other steps run in
 * the background.
 *
 * Source: Kafka's consumer group protocol, KIP-394 (member id required), KIP-345 (static members), KIP-429 (cooperative), KIP-814.
 */
import type { AssignorMember, Claims, GroupAssignment, PartitionsByTopic } from "../assignors/types.ts";
import { type KafkaErrorName, partitionKey } from "../../../protocol/mod.ts";
import { listOf, union, without } from "../partitions.ts";

/** The consumer's view of a group member's state machine. Tells the consumer which rebalance callback to run or which error to throw. */
export interface MemberSession {
  /** Whether the member is waiting for the application to poll, in order to run a rebalance callback or throw an error. */
  readonly needsPoll: boolean;
  readonly stateVersion: number;
  readonly topics: readonly string[];
  next(): GroupAction;
  /** Reports that the application's `onRevoked` or `onLost` callback has finished, so that the member can rejoin. */
  revoked(stateVersion: number, partitions: PartitionsByTopic): void;
  /** Reports that the application's rebalance callbacks for a new assignment have finished. */
  applied(stateVersion: number): void;
}

export type GroupAction =
  /** Nothing to do until the next event. */
  | { readonly do: "wait" }
  /** At the next poll, the caller must run the `onRevoked` or `onLost` callback, and then call `GroupSession.revoked`. */
  | { readonly do: "revoke"; readonly revoked: PartitionsByTopic; readonly lost: PartitionsByTopic }
  /** The caller must send JoinGroup, and pass the response to `GroupSession.joined`. */
  | {
    readonly do: "join";
    readonly topics: readonly string[];
    readonly owned: PartitionsByTopic;
    readonly previous: Claims;
    readonly reason: string;
  }
  /** The caller must compute the group's assignment, and pass it to `GroupSession.assigned`. Only for the group leader. */
  | { readonly do: "assign"; readonly protocol: string; readonly members: readonly AssignorMember[] }
  /**
   * The caller must send SyncGroup, and pass the response to `GroupSession.synced`. `assignment` is null unless this member computed one as
   * the group leader.
   */
  | { readonly do: "sync"; readonly assignment: GroupAssignment | null }
  /** At the next poll, the caller must run the rebalance callbacks for the new assignment, and then call `GroupSession.applied`. */
  | { readonly do: "apply"; readonly revoked: PartitionsByTopic; readonly added: PartitionsByTopic }
  /** At the next poll, the caller must run the `onLost` callback and throw `error`. The member stays out of the group until `start`. */
  | { readonly do: "fail"; readonly error: KafkaErrorName; readonly why: string | null; readonly lost: PartitionsByTopic };

export interface Joined {
  readonly generation: number;
  readonly memberId: string;
  readonly protocol: string;
  readonly isLeader: boolean;
  readonly skipAssignment: boolean;
  /** All members of the group; empty unless this member is the leader. */
  readonly members: readonly AssignorMember[];
}

type Phase = "left" | "revoke" | "join" | "assign" | "sync" | "apply" | "stable" | "failed";

const NOTHING: PartitionsByTopic = new Map();
/**
 * Number of heartbeats that the group leader waits for the second round of a cooperative rebalance. If no member has started that round by
 * then, the leader starts it.
 */
const HEARTBEATS_BEFORE_REBALANCE = 3;

export class GroupSession implements MemberSession {
  readonly #cooperative: boolean;
  #phase: Phase = "left";
  #topics: readonly string[] = [];
  /** Incremented on every state change. Used to ignore the result of an action that was started in an earlier state. */
  #stateVersion = 0;
  #memberId = "";
  #generation = -1;
  #joined: Joined | null = null;
  #assignment: GroupAssignment | null = null;
  /** Partitions that the application currently has. */
  #owned: PartitionsByTopic = NOTHING;
  #isLost = false;
  /** Whether `next` has returned the new assignment, so that its callbacks may be running. */
  #isApplying = false;
  /** The last applied assignment and its generation. Kept after the partitions are revoked, so that sticky assignors can restore it. */
  #previous: Claims = { owned: NOTHING, generation: -1 };
  #target: PartitionsByTopic = NOTHING;
  #reason = "";
  /** Generation in which this member revoked partitions, or -1. The member must then start a second rebalance to get them reassigned. */
  #revokedInGeneration = -1;
  /** Heartbeats left until the group leader starts the second round of a cooperative rebalance. 0 if no second round is pending. */
  #heartbeatsUntilRebalance = 0;
  /** Reason why another rebalance must follow the current one, or null. */
  #pendingRebalance: string | null = null;
  #error: KafkaErrorName = "NONE";

  /** @param cooperative whether members keep their partitions while they rejoin. */
  constructor(cooperative: boolean) {
    this.#cooperative = cooperative;
  }

  get stateVersion(): number {
    return this.#stateVersion;
  }
  get topics(): readonly string[] {
    return this.#topics;
  }
  get memberId(): string {
    return this.#memberId;
  }
  /** Generation of the membership, or -1 while this client is not a member. */
  get generation(): number {
    return this.#generation;
  }
  get owned(): PartitionsByTopic {
    return this.#owned;
  }
  get isLeader(): boolean {
    return this.#joined?.isLeader ?? false;
  }
  get protocol(): string | null {
    return this.#joined?.protocol ?? null;
  }
  /** Whether the member must send heartbeats now. False while it joins, because the coordinator expects none during that time. */
  get needsHeartbeat(): boolean {
    return this.#generation >= 0 && (this.#phase === "stable" || this.#phase === "apply" || this.#phase === "revoke");
  }
  /** Whether the member is in the JoinGroup, assignment or SyncGroup step of a rebalance. These steps run in the background. */
  get isRejoining(): boolean {
    return this.#phase === "join" || this.#phase === "assign" || this.#phase === "sync";
  }
  /** Whether the member is waiting for the application to poll, in order to run a rebalance callback or throw an error. */
  get needsPoll(): boolean {
    return this.#phase === "revoke" || this.#phase === "apply" || this.#phase === "failed";
  }

  next(): GroupAction {
    switch (this.#phase) {
      case "left":
      case "stable":
        return { do: "wait" };
      case "revoke":
        return { do: "revoke", revoked: this.#isLost ? NOTHING : this.#toRevokeBeforeJoin(), lost: this.#isLost ? this.#owned : NOTHING };
      case "join":
        return { do: "join", topics: this.#topics, owned: this.#owned, previous: this.#previous, reason: this.#reason };
      case "assign":
        return { do: "assign", protocol: this.#joined!.protocol, members: this.#joined!.members };
      case "sync":
        return { do: "sync", assignment: this.#assignment };
      case "apply":
        this.#isApplying = true;
        return { do: "apply", revoked: without(this.#owned, this.#target), added: without(this.#target, this.#owned) };
      case "failed":
        return { do: "fail", error: this.#error, why: null, lost: this.#owned };
    }
  }

  /** Joins the group with a subscription. If this client is already a member, starts a rebalance if the topics have changed. */
  start(topics: readonly string[], reason: string): void {
    const isMember = this.#phase !== "left" && this.#phase !== "failed";
    if (isMember && topics.length === this.#topics.length && topics.every((topic) => this.#topics.includes(topic))) return;
    this.#topics = topics;
    if (!isMember) return this.#startRebalance(reason);
    this.rejoin(reason);
  }

  /** Starts a rebalance, for example because the coordinator requests one or because topics have changed. */
  rejoin(reason: string): void {
    if (this.#phase === "stable") this.#startRebalance(reason);
    else if (this.#phase !== "left" && this.#phase !== "failed") this.#pendingRebalance = reason;
  }

  /**
   * Reports that the application's `onRevoked` or `onLost` callback has finished, so that the member can rejoin.
   * @param partitions the revoked partitions. If the subscription has changed during the callback, others may still have to be revoked.
   */
  revoked(stateVersion: number, partitions = this.#toRevokeBeforeJoin()): void {
    if (stateVersion !== this.#stateVersion || this.#phase !== "revoke") return;
    this.#owned = this.#isLost ? NOTHING : without(this.#owned, partitions);
    this.#isLost = false;
    this.#pendingRebalance = null;
    this.#setPhase(this.#toRevokeBeforeJoin().size > 0 ? "revoke" : "join");
  }

  /**
   * Handles the response to JoinGroup.
   * @param joined the response data, or null after an error other than MEMBER_ID_REQUIRED.
   */
  joined(stateVersion: number, error: KafkaErrorName, joined: Joined | null): void {
    if (stateVersion !== this.#stateVersion || this.#phase !== "join") return;
    if (error === "NONE" && joined !== null) {
      this.#joined = joined;
      this.#memberId = joined.memberId;
      this.#generation = joined.generation;
      this.#assignment = null;
      // A restarted static leader does not know whether the last assignment left out any partitions. Assume that it did.
      this.#heartbeatsUntilRebalance = this.#cooperative && joined.isLeader && joined.skipAssignment ? HEARTBEATS_BEFORE_REBALANCE : 0;
      return this.#setPhase(joined.isLeader && !joined.skipAssignment ? "assign" : "sync");
    }
    if (error === "MEMBER_ID_REQUIRED" && joined !== null) {
      this.#memberId = joined.memberId;
      return this.#setPhase("join");
    }
    if (error === "UNKNOWN_MEMBER_ID" || error === "ILLEGAL_GENERATION") return this.#membershipLost(error);
    if (error !== "REBALANCE_IN_PROGRESS" && !isTransient(error)) this.#fail(error);
  }

  assigned(stateVersion: number, assignment: GroupAssignment): void {
    if (stateVersion !== this.#stateVersion || this.#phase !== "assign") return;
    this.#assignment = assignment;
    this.#heartbeatsUntilRebalance = this.#cooperative && withholdsPartitions(this.#joined!.members, assignment)
      ? HEARTBEATS_BEFORE_REBALANCE
      : 0;
    this.#setPhase("sync");
  }

  synced(stateVersion: number, error: KafkaErrorName, assignment: PartitionsByTopic): void {
    if (stateVersion !== this.#stateVersion || this.#phase !== "sync") return;
    if (error === "NONE") {
      this.#target = assignment;
      return this.#setPhase("apply");
    }
    if (error === "UNKNOWN_MEMBER_ID" || error === "ILLEGAL_GENERATION") return this.#membershipLost(error);
    if (error !== "REBALANCE_IN_PROGRESS" && !isTransient(error)) return this.#fail(error);
    // The rebalance ended without this member. Join the next one with the same member id.
    this.#reason = `sync failed: ${error}`;
    this.#setPhase("join");
  }

  /** Reports that the application's rebalance callbacks for a new assignment have finished. */
  applied(stateVersion: number): void {
    if (stateVersion !== this.#stateVersion || this.#phase !== "apply") return;
    const hasRevoked = without(this.#owned, this.#target).size > 0;
    this.#owned = this.#target;
    this.#previous = { owned: this.#target, generation: this.#generation };
    // A static member may lose its session and return to the same generation without a rebalance (KIP-345). If this member gave up
    // partitions before, it must still start the rebalance that assigns them to others.
    const owesRebalance = hasRevoked || this.#revokedInGeneration === this.#generation;
    this.#revokedInGeneration = hasRevoked ? this.#generation : -1;
    this.#setPhase("stable");
    // Start a rebalance, so that the partitions that this member gave up are assigned to others (KIP-429).
    if (owesRebalance) this.rejoin("gave up partitions");
    else if (this.#pendingRebalance !== null) this.rejoin(this.#pendingRebalance);
  }

  /**
   * Handles the error code of a heartbeat or offset commit. Ignores the response if the member id or generation has changed since the
   * request was sent.
   */
  onResponse(error: KafkaErrorName, memberId: string, generation: number): void {
    if (memberId !== this.#memberId || generation !== this.#generation) return;
    if (error === "NONE") this.#countHeartbeat();
    else if (error === "REBALANCE_IN_PROGRESS" && !this.isRejoining) this.rejoin("the group rebalances");
    else if (error === "UNKNOWN_MEMBER_ID" || error === "ILLEGAL_GENERATION") {
      // During a join, ignore these errors: the join response will show whether the membership is still valid.
      if (!this.isRejoining) this.#membershipLost(error);
    } else if (error === "FENCED_INSTANCE_ID" || error === "GROUP_AUTHORIZATION_FAILED") this.#fail(error);
  }

  /**
   * Counts a heartbeat, and starts the second round of a cooperative rebalance (KIP-429) if it is overdue. Normally the member that revoked
   * partitions starts that round, but a static member (KIP-345) may restart before it does so.
   */
  #countHeartbeat(): void {
    if (this.#heartbeatsUntilRebalance === 0 || this.#phase !== "stable" || --this.#heartbeatsUntilRebalance > 0) return;
    this.rejoin("withheld partitions were given up, but no rebalance followed");
  }

  /**
   * Leaves the group because the application has stopped polling. When the application next asks for records, the `onLost` callback runs
   * and the member joins again.
   */
  leaveUntilNextPoll(reason: string): void {
    if (this.#phase === "left" || this.#phase === "failed") return;
    this.#forgetMember();
    this.#isLost = this.#owned.size > 0;
    this.#startRebalance(reason);
  }

  /** Leaves the group until `start` is called. The caller revokes the partitions. */
  leave(): void {
    this.#forgetMember();
    this.#owned = NOTHING;
    this.#isLost = false;
    this.#setPhase("left");
  }

  /** Handles the end of the membership. The application no longer owns the partitions. */
  #membershipLost(error: KafkaErrorName): void {
    if (this.#phase === "left" || this.#phase === "failed") return;
    const memberId = error === "ILLEGAL_GENERATION" ? this.#memberId : "";
    this.#forgetMember();
    this.#memberId = memberId;
    this.#isLost = this.#owned.size > 0;
    this.#startRebalance(`membership ended: ${error}`);
  }

  #fail(error: KafkaErrorName): void {
    this.#forgetMember();
    this.#error = error;
    this.#setPhase("failed");
  }

  #forgetMember(): void {
    // The callbacks of the new assignment may be running, so the application may already have its partitions. They are lost too.
    if (this.#isApplying) this.#owned = union(this.#owned, this.#target);
    this.#memberId = "";
    this.#generation = -1;
    this.#joined = null;
    this.#pendingRebalance = null;
  }

  /**
   * Starts a rebalance. The member rejoins at once, unless a rebalance callback must run first. In that case it rejoins when the
   * application next polls.
   */
  #startRebalance(reason: string): void {
    // The application still has the partitions if it has not polled since the failure.
    if (this.#phase === "failed") this.#isLost = this.#owned.size > 0;
    this.#reason = reason;
    const needsNoCallback = this.#memberId !== "" && !this.#isLost && this.#toRevokeBeforeJoin().size === 0;
    if (needsNoCallback) this.#pendingRebalance = null;
    this.#setPhase(needsNoCallback ? "join" : "revoke");
  }

  /**
   * Returns the partitions to revoke before joining. With eager rebalancing, these are all owned partitions. With cooperative rebalancing,
   * they are only those of topics that the member no longer subscribes to.
   */
  #toRevokeBeforeJoin(): PartitionsByTopic {
    if (!this.#cooperative) return this.#owned;
    return new Map([...this.#owned].filter(([topic]) => !this.#topics.includes(topic)));
  }

  #setPhase(phase: Phase): void {
    this.#phase = phase;
    this.#isApplying = false;
    this.#stateVersion++;
  }
}

/**
 * Returns whether the assignment takes a partition from its owner without giving it to another member. Cooperative assignors do this in the
 * first round of a rebalance.
 */
function withholdsPartitions(members: readonly AssignorMember[], assignment: GroupAssignment): boolean {
  const wanted = new Set(members.flatMap(({ subscription }) => subscription.topics));
  const assignedKeys = new Set([...assignment.values()].flatMap((topics) => listOf(topics).map(partitionKey)));
  return members.some(({ subscription: { owned } }) =>
    listOf(owned).some((partition) => wanted.has(partition.topic) && !assignedKeys.has(partitionKey(partition)))
  );
}

/** Returns whether the same request may succeed later, possibly at another coordinator. */
export function isTransient(error: KafkaErrorName): boolean {
  return error === "NOT_COORDINATOR" || error === "COORDINATOR_NOT_AVAILABLE" || error === "COORDINATOR_LOAD_IN_PROGRESS" ||
    error === "NETWORK_EXCEPTION" || error === "REQUEST_TIMED_OUT";
}
