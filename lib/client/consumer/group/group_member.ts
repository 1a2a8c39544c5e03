/**
 * A member of a classic consumer group. Sends the group requests and heartbeats, and leaves the group if the application stops polling. The
 * member's state machine is in `GroupSession`.
 */
import type { Deadline, Timer } from "../../../io/mod.ts";
import {
  DecodeError,
  errorName,
  Heartbeat,
  type Infer,
  JoinGroup,
  type KafkaErrorName,
  LeaveGroup,
  SyncGroup,
} from "../../../protocol/mod.ts";
import { logOf } from "../../../telemetry/mod.ts";
import { KafkaError } from "../../errors.ts";
import type { Assignor } from "../../types.ts";
import { ASSIGNORS, isCooperative } from "../assignors/by_name.ts";
import type { AssignorMember, PartitionsByTopic } from "../assignors/types.ts";
import { Loop } from "../signal.ts";
import { type GroupAction, GroupSession, isTransient, type Joined } from "./group_session.ts";
import { decodeAssignment, decodeSubscription, encodeAssignment, encodeSubscription, PROTOCOL_TYPE } from "./member_data.ts";
import { GroupCoordinator } from "./group_coordinator.ts";
import type { GroupMemberContext, Membership } from "./membership.ts";
import type { Committer } from "./offset_commits.ts";
import { PollIntervalCheck } from "./poll_interval_check.ts";

/** Additional time to wait for a join response. The coordinator may delay the response until the rebalance timeout has passed. */
const JOIN_GRACE_MS = 5_000;

export class GroupMember implements Membership {
  readonly session: GroupSession;
  readonly #context: GroupMemberContext;
  readonly #coordinator: GroupCoordinator;
  readonly #pollCheck: PollIntervalCheck;
  readonly #loop: Loop;
  readonly #log = logOf("client");
  #timer: Timer | null = null;
  #isSendingHeartbeat = false;
  /** Partition count of each subscribed topic when the current assignment was computed. Set only on the group leader. */
  #assignedCounts: ReadonlyMap<string, number> | null = null;

  constructor(context: GroupMemberContext) {
    this.#context = context;
    this.#coordinator = new GroupCoordinator(context);
    this.#pollCheck = new PollIntervalCheck(context);
    this.session = new GroupSession(isCooperative(context.settings.assignors));
    this.#loop = new Loop(context.io, context.settings.client, () => this.#runStep(), (error) => context.onError(error));
  }

  start(topics: readonly string[], reason: string): void {
    this.session.start(topics, reason);
    this.#pollCheck.start();
    this.#timer ??= this.#startHeartbeatTimer();
    this.wake();
  }

  /** Wakes the background loop that runs the next step of the group protocol. Call it after each change of the member's state. */
  wake(): void {
    this.#loop.wake();
  }

  /** Restarts the member's background loop if an error has stopped it. */
  resume(): void {
    this.#loop.resume();
  }

  get committer(): Committer {
    const { memberId, generation } = this.session;
    return { memberId, generation, groupInstanceId: this.#context.settings.groupInstanceId };
  }

  /**
   * Handles the error code of an offset commit. Returns true to retry the commit, false to fail it, or null if the error is unrelated to a
   * rebalance.
   */
  onCommitError(error: KafkaErrorName, committer: Committer): boolean | null {
    const isNewer = committer.generation !== this.session.generation && this.session.generation >= 0;
    const wasRejoining = this.session.isRejoining;
    this.session.onResponse(error, committer.memberId, committer.generation);
    this.wake();
    // Do not retry if the rebalance is waiting to run a callback. The callback cannot run while the application waits for this commit, so
    // the retries would never succeed.
    if (error === "REBALANCE_IN_PROGRESS") return this.session.isRejoining || isNewer;
    return error === "ILLEGAL_GENERATION" ? wasRejoining || isNewer : null;
  }

  fallBack(): null {
    return null;
  }

  /** Group leader only: whether the group subscribes to a topic that does not exist. */
  get hasMissingTopics(): boolean {
    return this.session.isLeader && [...this.#assignedCounts?.values() ?? []].includes(0);
  }

  /** Group leader only: starts a rebalance if the partition counts have changed since the last assignment. */
  async checkTopics(deadline: Deadline): Promise<void> {
    const assigned = this.#assignedCounts;
    if (assigned === null || !this.session.isLeader) return;
    for (const topic of assigned.keys()) this.#context.cluster.forgetTopic(topic);
    const counts = await this.#partitionCounts([...assigned.keys()], deadline);
    const changed = [...assigned.keys()].filter((topic) => assigned.get(topic) !== counts.get(topic));
    if (changed.length === 0 || this.#assignedCounts !== assigned) return;
    this.#assignedCounts = counts;
    this.session.rejoin(`topics changed: ${changed.slice(0, 3).join(", ")}`);
    this.wake();
  }

  /**
   * Leaves the group. A static member sends no LeaveGroup request, so that it keeps its partitions across a restart (KIP-345).
   * Never throws: if the request fails, the coordinator removes the member when its session expires.
   */
  async close(deadline: Deadline): Promise<void> {
    this.#coordinator.isClosed = true;
    this.#timer?.cancel();
    this.#loop.stop();
    await this.#sendLeave("the consumer closes", deadline);
    this.session.leave();
  }

  /** Leaves the group. The member joins again when `start` is called. */
  async leave(deadline: Deadline): Promise<void> {
    this.#timer?.cancel();
    this.#timer = null;
    const left = this.#sendLeave("the subscription ends", deadline);
    this.session.leave();
    await left;
  }

  async #runStep(): Promise<"done" | "again" | "failed"> {
    const { stateVersion } = this.session;
    const action = this.session.next();
    let error: KafkaErrorName = "NONE";
    switch (action.do) {
      case "join":
        error = await this.#join(stateVersion, action);
        break;
      case "assign":
        error = await this.#assign(stateVersion, action);
        break;
      case "sync":
        error = await this.#sync(stateVersion, action);
        break;
      default:
        this.#context.onChange();
        return "done";
    }
    const shouldRetry = isTransient(error) || (action.do === "join" && error === "REBALANCE_IN_PROGRESS");
    if (!shouldRetry) return "again";
    this.#coordinator.forgetAfter(error);
    this.#log("debug", "Retrying a step of the rebalance", { group: this.#context.groupId, step: action.do, error });
    return "failed";
  }

  async #join(stateVersion: number, action: GroupAction & { readonly do: "join" }): Promise<KafkaErrorName> {
    const { io, settings, groupId } = this.#context;
    const { memberId } = this.session;
    const deadline = io.deadlines.in("join group", settings.maxPollIntervalMs + JOIN_GRACE_MS);
    const isCurrent = () => this.session.stateVersion === stateVersion;
    const reply = await this.#coordinator.askIf(isCurrent, deadline, (node) =>
      this.#context.cluster.call(node, JoinGroup, {
        groupId,
        sessionTimeoutMs: settings.sessionTimeoutMs,
        rebalanceTimeoutMs: settings.maxPollIntervalMs,
        memberId,
        groupInstanceId: settings.groupInstanceId,
        protocolType: PROTOCOL_TYPE,
        protocols: settings.assignors.map((name) => ({ name, metadata: this.#metadata(name, action) })),
        reason: action.reason,
      }, { deadline, channel: "group" }));
    if (reply === null) return "NONE";
    if (typeof reply === "string") {
      this.session.joined(stateVersion, reply, null);
      return reply;
    }
    const error = errorName(reply.errorCode);
    if (error === "NONE" && !settings.assignors.includes(reply.protocolName as Assignor)) {
      this.session.joined(stateVersion, "INCONSISTENT_GROUP_PROTOCOL", null);
      return "NONE";
    }
    this.session.joined(stateVersion, error, joinedOf(reply));
    if (error === "NONE") this.#watchTopicsAfterJoin(reply);
    return error;
  }

  /**
   * Records the current partition counts, so that `checkTopics` can detect new partitions. Applies only to a group leader whose JoinGroup
   * response has `skipAssignment` set (KIP-814).
   */
  #watchTopicsAfterJoin(reply: Infer<typeof JoinGroup.response>): void {
    this.#assignedCounts = null;
    if (reply.leader === reply.memberId && reply.skipAssignment) {
      const topics = joinedOf(reply).members.flatMap(({ subscription }) => subscription.topics);
      const deadline = this.#context.io.deadlines.in("watch topics", this.#context.settings.client.requestTimeoutMs);
      this.#partitionCounts([...new Set(topics)], deadline).then(
        (counts) => this.#assignedCounts = counts,
        (error) => this.#log("debug", "Cannot load the topics of the group", { group: this.#context.groupId, cause: String(error) }),
      );
    }
  }

  #metadata(name: Assignor, { topics, owned, previous }: GroupAction & { readonly do: "join" }): Uint8Array {
    return encodeSubscription({
      topics,
      owned,
      generation: previous.generation,
      userData: ASSIGNORS[name].userData(previous),
      rackId: this.#context.settings.rackId || null,
    });
  }

  async #assign(stateVersion: number, { protocol, members }: GroupAction & { readonly do: "assign" }): Promise<KafkaErrorName> {
    const { io, settings } = this.#context;
    const deadline = io.deadlines.in("assign partitions", settings.client.requestTimeoutMs);
    const topics = [...new Set(members.flatMap(({ subscription }) => subscription.topics))];
    try {
      const counts = await this.#partitionCounts(topics, deadline);
      this.#assignedCounts = counts;
      const existing = new Map([...counts].filter(([, count]) => count > 0));
      this.session.assigned(stateVersion, ASSIGNORS[protocol as Assignor].assign(members, existing));
      return "NONE";
    } catch (error) {
      if (error instanceof KafkaError && error.retriable) return "COORDINATOR_LOAD_IN_PROGRESS";
      throw error;
    }
  }

  async #sync(stateVersion: number, { assignment }: GroupAction & { readonly do: "sync" }): Promise<KafkaErrorName> {
    const { io, settings, groupId, cluster } = this.#context;
    const { memberId, generation, protocol } = this.session;
    const deadline = io.deadlines.in("sync group", settings.maxPollIntervalMs + JOIN_GRACE_MS);
    const reply = await this.#coordinator.ask(deadline, (node) =>
      cluster.call(node, SyncGroup, {
        ...{ groupId, generationId: generation, memberId, groupInstanceId: settings.groupInstanceId },
        protocolType: PROTOCOL_TYPE,
        protocolName: protocol,
        assignments: Array.from(assignment ?? [], ([id, partitions]) => ({ memberId: id, assignment: encodeAssignment(partitions) })),
      }, { deadline, channel: "group" }));
    const error = typeof reply === "string" ? reply : errorName(reply.errorCode);
    let partitions: PartitionsByTopic = new Map();
    if (typeof reply !== "string" && error === "NONE") partitions = decodeAssignment(reply.assignment);
    this.session.synced(stateVersion, error, partitions);
    return error;
  }

  /** Returns the partition count of each topic, 0 if it does not exist. */
  async #partitionCounts(topics: readonly string[], deadline: Deadline): Promise<ReadonlyMap<string, number>> {
    const views = await this.#context.cluster.topics(topics, deadline);
    return new Map(topics.map((topic) => {
      const view = views.get(topic);
      return [topic, view === undefined || view instanceof Error ? 0 : view.partitions.length];
    }));
  }

  #startHeartbeatTimer(): Timer {
    return this.#context.io.timers.after(this.#context.settings.heartbeatIntervalMs, () => {
      this.#timer = this.#startHeartbeatTimer();
      this.#checkReading();
      void this.#sendHeartbeat();
    }, false);
  }

  #checkReading(): void {
    const { io, settings } = this.#context;
    if (!this.#pollCheck.mustLeave(this.session.memberId !== "")) return;
    void this.#sendLeave("the application has stopped reading", io.deadlines.in("leave group", settings.client.requestTimeoutMs));
    this.session.leaveUntilNextPoll("the application reads again");
    this.wake();
  }

  async #sendHeartbeat(): Promise<void> {
    if (this.#isSendingHeartbeat || !this.session.needsHeartbeat) return;
    this.#isSendingHeartbeat = true;
    const { io, settings, groupId, cluster } = this.#context;
    const { memberId, generation } = this.session;
    const deadline = io.deadlines.in("heartbeat", Math.min(settings.sessionTimeoutMs, settings.client.requestTimeoutMs));
    try {
      const reply = await this.#coordinator.ask(deadline, (node) =>
        cluster.call(
          node,
          Heartbeat,
          { groupId, generationId: generation, memberId, groupInstanceId: settings.groupInstanceId },
          { deadline },
        ));
      const error = typeof reply === "string" ? reply : errorName(reply.errorCode);
      this.#coordinator.forgetAfter(error);
      this.session.onResponse(error, memberId, generation);
      this.wake();
    } catch (error) {
      if (!this.#coordinator.isClosed) this.#context.onError(error);
    } finally {
      this.#isSendingHeartbeat = false;
    }
  }

  async #sendLeave(reason: string, deadline: Deadline): Promise<void> {
    const { settings, groupId, cluster } = this.#context;
    const { memberId } = this.session;
    if (memberId === "" || settings.groupInstanceId !== null) return;
    try {
      await this.#coordinator.ask(
        deadline,
        (node) => cluster.call(node, LeaveGroup, { groupId, memberId, members: [{ memberId, reason }] }, { deadline }),
      );
    } catch (error) {
      this.#log("debug", "Cannot leave the group: its session will expire instead", {
        group: groupId,
        cause: String(error),
      });
    }
  }
}

function joinedOf(reply: Infer<typeof JoinGroup.response>): Joined {
  const isLeader = reply.leader === reply.memberId;
  return {
    ...{ generation: reply.generationId, memberId: reply.memberId, protocol: reply.protocolName ?? "" },
    ...{ isLeader, skipAssignment: reply.skipAssignment },
    members: isLeader ? reply.members.map(memberOf) : [],
  };
}

/** Converts a member from the JoinGroup response. A member whose subscription cannot be decoded gets no partitions. */
function memberOf(row: Infer<typeof JoinGroup.response>["members"][number]): AssignorMember {
  const identity = { memberId: row.memberId, instanceId: row.groupInstanceId };
  try {
    return { ...identity, subscription: decodeSubscription(row.metadata) };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return { ...identity, subscription: { topics: [], userData: null, owned: new Map(), generation: -1, rackId: null } };
  }
}
