/**
 * Sends the heartbeats of a KIP-848 consumer group member, and resolves the topic ids in its assignments to names. The member's state
 * machine is in `ConsumerGroupSession`.
 */
import type { Deadline, Timer } from "../../../io/mod.ts";
import {
  ConsumerGroupHeartbeat,
  type Draft,
  errorName,
  type Infer,
  type KafkaErrorName,
  type Uuid,
  uuidFromBytes,
} from "../../../protocol/mod.ts";
import { logOf } from "../../../telemetry/mod.ts";
import { KafkaError } from "../../errors.ts";
import type { PartitionsByTopic } from "../assignors/types.ts";
import { ConsumerGroupSession, type HeartbeatContent } from "./consumer_group_session.ts";
import { GroupCoordinator } from "./group_coordinator.ts";
import { GroupMember } from "./group_member.ts";
import { isTransient } from "./group_session.ts";
import type { GroupMemberContext, Membership } from "./membership.ts";
import type { Committer } from "./offset_commits.ts";
import { PollIntervalCheck } from "./poll_interval_check.ts";
import { explainRefusal, needsClassicProtocol } from "./protocol_choice.ts";
import { Loop } from "../signal.ts";

/** First version of ConsumerGroupHeartbeat in which the member creates its own id (KIP-1082). */
const VERSION_MIN = 1;
const LEAVE = -1;
/** Member epoch with which a static member leaves the group for a short time. It keeps its partitions until its session expires. */
const LEAVE_TEMPORARILY = -2;

type Request = Draft<typeof ConsumerGroupHeartbeat.request>;
type Response = Infer<typeof ConsumerGroupHeartbeat.response>;
type TopicPartitions = NonNullable<Response["assignment"]>["topicPartitions"];

export class ConsumerGroupMember implements Membership {
  readonly session = new ConsumerGroupSession();
  /** Always false: with the KIP-848 protocol, the coordinator watches for missing topics, so the member does not have to. */
  readonly hasMissingTopics = false;
  readonly #context: GroupMemberContext;
  readonly #coordinator: GroupCoordinator;
  readonly #memberId: string;
  readonly #loop: Loop;
  readonly #pollCheck: PollIntervalCheck;
  readonly #log = logOf("client");
  #timer: Timer | null = null;
  /** Time of the next regular heartbeat. */
  #nextAt = -Infinity;
  /** Whether the coordinator may have registered this member, because a heartbeat was sent. If false, no leave request is needed. */
  #mayBeMember = false;
  /** The latest join that had to wait for another member to release the same instance id, and the monotonic time when the wait began. */
  #unreleased: { readonly membershipId: number; readonly since: number } | null = null;
  #topicIds: ReadonlyMap<string, Uuid> = new Map();
  /** An assignment from the coordinator whose topic ids are not yet resolved to names. */
  #unresolved: { readonly membershipId: number; readonly partitions: TopicPartitions } | null = null;

  constructor(context: GroupMemberContext) {
    this.#context = context;
    this.#coordinator = new GroupCoordinator(context);
    this.#pollCheck = new PollIntervalCheck(context);
    this.#memberId = uuidFromBytes(context.io.random("client").bytes(16));
    this.#loop = new Loop(context.io, context.settings.client, () => this.#runStep(), (error) => context.onError(error));
  }

  get committer(): Committer {
    const { epoch } = this.session;
    return { memberId: this.#memberId, generation: epoch === 0 ? -1 : epoch, groupInstanceId: this.#context.settings.groupInstanceId };
  }

  start(topics: readonly string[]): void {
    this.session.start(topics);
    this.#pollCheck.start();
    this.#context.onChange();
    this.wake();
  }

  wake(): void {
    this.#loop.wake();
  }

  resume(): void {
    this.#loop.resume();
  }

  checkTopics(): Promise<void> {
    return Promise.resolve();
  }

  onCommitError(error: KafkaErrorName, committer: Committer): boolean | null {
    if (error === "STALE_MEMBER_EPOCH") {
      // Send the next heartbeat now: its response contains the current epoch.
      this.#nextAt = -Infinity;
      this.wake();
      return true;
    }
    if (error === "UNKNOWN_MEMBER_ID" && committer.generation === this.session.epoch) {
      this.session.refused(this.session.membershipId, error);
      this.#context.onChange();
    }
    return null;
  }

  fallBack(error: KafkaErrorName): Membership | null {
    const { io, settings, groupId } = this.#context;
    if (!settings.mayFallBack || !needsClassicProtocol(error)) return null;
    this.#log("info", "Using the classic protocol, because the coordinator refuses the consumer protocol", { group: groupId, error });
    // Send no leave request, because the coordinator would refuse it too.
    this.#mayBeMember = false;
    void this.close(io.deadlines.in("leave group", settings.client.requestTimeoutMs));
    return new GroupMember(this.#context);
  }

  async leave(deadline: Deadline): Promise<void> {
    this.#timer?.cancel();
    const left = this.#sendLeave(deadline);
    this.session.leave();
    await left;
  }

  async close(deadline: Deadline): Promise<void> {
    this.#coordinator.isClosed = true;
    this.#loop.stop();
    await this.leave(deadline);
  }

  async #runStep(): Promise<"done" | "again" | "failed"> {
    const content = this.session.heartbeat();
    if (content !== null && (this.session.hasNews || this.#context.io.clock.mono() >= this.#nextAt)) {
      if (!await this.#sendHeartbeat(content)) return "failed";
    }
    if (this.#unresolved?.membershipId !== this.session.membershipId) this.#unresolved = null;
    const isResolved = this.#unresolved === null || await this.#resolve(this.#unresolved);
    // Notify even if a topic id is unknown, because the other topics can be read.
    this.#context.onChange();
    if (!isResolved) return "failed";
    return this.session.hasNews ? "again" : "done";
  }

  /** Sends a heartbeat and passes the result to the member's state machine. Returns false if the heartbeat must be repeated. */
  async #sendHeartbeat(content: HeartbeatContent): Promise<boolean> {
    const { io, settings } = this.#context;
    const { topics, owned, epoch, membershipId } = content;
    const isFull = topics !== null && owned !== null;
    const deadline = io.deadlines.in("heartbeat", Math.min(settings.sessionTimeoutMs, settings.client.requestTimeoutMs));
    const reply = await this.#coordinator.askIf(() => this.session.membershipId === membershipId, deadline, (node) => {
      this.#mayBeMember = true;
      return this.#send(node, deadline, epoch, {
        rebalanceTimeoutMs: isFull ? settings.maxPollIntervalMs : -1,
        subscribedTopicNames: topics,
        topicPartitions: owned && this.#withIds(owned),
      });
    }).catch((error: unknown) => {
      // A broker without this API cannot answer with the error code itself.
      if (error instanceof KafkaError && error.error === "UNSUPPORTED_VERSION") return error.error;
      throw error;
    });
    if (reply === null) return true;
    const error = typeof reply === "string" ? reply : errorName(reply.errorCode);
    if (typeof reply !== "string" && error === "NONE") {
      if (!this.session.accepted(content, reply.memberEpoch)) return true;
      this.#schedule(reply.heartbeatIntervalMs);
      if (reply.assignment !== null) this.#unresolved = { membershipId, partitions: reply.assignment.topicPartitions };
      return true;
    }
    this.#coordinator.forgetAfter(error);
    if (isTransient(error) || (error === "UNRELEASED_INSTANCE_ID" && this.#mayStillWait(membershipId))) {
      this.session.unanswered(content);
      return false;
    }
    this.#log("debug", "The membership in the group has ended", { group: this.#context.groupId, error });
    this.session.refused(membershipId, error, explainRefusal(error, typeof reply === "string" ? null : reply.errorMessage));
    return true;
  }

  /**
   * Returns whether to retry a join that failed with UNRELEASED_INSTANCE_ID. Retrying helps if the member that holds the instance id has
   * crashed, because its session will soon expire.
   */
  #mayStillWait(membershipId: number): boolean {
    const { io, settings: { sessionTimeoutMs, groupInstanceId }, groupId } = this.#context;
    const now = io.clock.mono();
    if (this.#unreleased?.membershipId !== membershipId) {
      this.#unreleased = { membershipId, since: now };
      this.#log("warn", "Waiting to join the group, because another member has the same instance id", { group: groupId, groupInstanceId });
    }
    // Wait for twice the session timeout, because the broker may have a longer one than this client.
    return now - this.#unreleased.since < 2 * sessionTimeoutMs;
  }

  /** Resolves an assignment's topic ids to names, and passes the assignment to `session`. Returns false if any id is still unknown. */
  async #resolve({ membershipId, partitions }: { readonly membershipId: number; readonly partitions: TopicPartitions }): Promise<boolean> {
    const { io, cluster, settings } = this.#context;
    const { topics } = this.session;
    // Use a short deadline, because no heartbeat is sent during this lookup.
    const deadline = io.deadlines.in("load topics", Math.min(settings.heartbeatIntervalMs, settings.client.requestTimeoutMs));
    let found: readonly (readonly [string, Uuid])[];
    try {
      const views = await cluster.topics(topics, deadline);
      found = [...views].flatMap(([name, view]) => view instanceof Error ? [] : [[name, view.topicId as Uuid]]);
    } catch (error) {
      if (error instanceof KafkaError && error.retriable) return false;
      throw error;
    }
    // Keep the ids of topics that are not revoked yet. If a heartbeat left them out, the coordinator would give them to another member.
    this.#topicIds = new Map([...[...this.#topicIds].filter(([name]) => this.session.holds(name)), ...found]);
    // Use the kept ids too. A broker with old metadata may not know a topic that this member already reads.
    const names = new Map([...this.#topicIds].filter(([name]) => topics.includes(name)).map(([name, topicId]) => [topicId, name]));
    const assigned = new Map<string, readonly number[]>();
    for (const { topicId, partitions: ids } of partitions) {
      const name = names.get(topicId);
      if (name !== undefined) assigned.set(name, ids);
    }
    this.session.assigned(membershipId, assigned);
    if (assigned.size < partitions.length) {
      // A topic may have been created or replaced since the metadata was loaded.
      for (const topic of topics) cluster.forgetTopic(topic);
      return false;
    }
    this.#unresolved = null;
    return true;
  }

  #withIds(owned: PartitionsByTopic): TopicPartitions {
    return [...owned].flatMap(([name, partitions]) => {
      const topicId = this.#topicIds.get(name);
      return topicId === undefined ? [] : [{ topicId, partitions }];
    });
  }

  #schedule(intervalMs: number): void {
    const { io, settings } = this.#context;
    this.#nextAt = io.clock.mono() + intervalMs;
    this.#timer?.cancel();
    this.#timer = io.timers.after(intervalMs, () => {
      // The timer may fire slightly before the clock reaches `#nextAt`.
      this.#nextAt = -Infinity;
      if (this.#pollCheck.mustLeave(this.session.epoch > 0)) {
        void this.#sendLeave(io.deadlines.in("leave group", settings.client.requestTimeoutMs));
        this.session.leaveUntilNextPoll();
      }
      this.wake();
    }, false);
  }

  async #sendLeave(deadline: Deadline): Promise<void> {
    const { groupId, settings: { groupInstanceId } } = this.#context;
    if (!this.#mayBeMember) return;
    this.#mayBeMember = false;
    try {
      await this.#coordinator.ask(deadline, (node) => this.#send(node, deadline, groupInstanceId === null ? LEAVE : LEAVE_TEMPORARILY));
    } catch (error) {
      this.#log("debug", "Cannot leave the group: its session will expire instead", { group: groupId, cause: String(error) });
    }
  }

  #send(node: number, deadline: Deadline, memberEpoch: number, changes: Partial<Request> = {}): Promise<Response> {
    const { cluster, settings: { groupInstanceId, rackId }, groupId } = this.#context;
    const identity = { groupId, memberId: this.#memberId, memberEpoch, instanceId: groupInstanceId, rackId: rackId || null };
    return cluster.call(node, ConsumerGroupHeartbeat, { ...identity, ...changes }, { deadline, minVersion: VERSION_MIN });
  }
}
