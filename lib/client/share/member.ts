/** Keeps the membership in a share group with heartbeats, and finds the leaders of the assigned partitions. Source: KIP-932. */
import type { Deadline, Io, Timer } from "../../io/mod.ts";
import { errorName, ShareGroupHeartbeat, uuidFromBytes } from "../../protocol/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { Loop } from "../consumer/signal.ts";
import { expectNoError, failureOf, KafkaError } from "../errors.ts";
import { backoffMs } from "../retry.ts";
import { atCoordinator } from "../routes.ts";
import type { Cluster } from "../types.ts";
import type { SharePartition } from "./locks.ts";

const JOIN = 0;
const LEAVE = -1;
/** Leaves time for several attempts within the shortest session timeout of Apache Kafka. */
const HEARTBEAT_TIMEOUT_MS = 10_000;
/** Number of lookups in a row after which a retriable error is reported. A normal change of the leader needs fewer. */
const REPORT_AT_LOOKUP = 8;
/** Time without errors after which the backoff starts again at its minimum. */
const RECOVERED_AFTER_MS = 15_000;

export interface MemberContext {
  readonly io: Io;
  readonly cluster: Cluster;
  readonly groupId: string;
  /** Receives the assigned partitions that have a leader, by node id. */
  onLeaders(leaders: ReadonlyMap<number, readonly SharePartition[]>): void;
  /** Receives the errors that are not retriable, or that last. The member keeps trying. */
  onError(error: unknown): void;
}

export class ShareMember {
  readonly id: string;
  readonly #context: MemberContext;
  readonly #heartbeats: Loop;
  readonly #lookups: Loop;
  #topics: readonly string[] = [];
  #assignment: readonly { readonly topicId: string; readonly partitions: readonly number[] }[] = [];
  #epoch = JOIN;
  #mayBeMember = false;
  #isClosed = false;
  #heartbeatTimer: Timer | null = null;
  /** Number of heartbeats in a row that have left the member without partitions. */
  #emptyHeartbeats = 0;
  #lookupTimer: Timer | null = null;
  #failures = { count: 0, at: -Infinity };

  constructor(context: MemberContext) {
    const { io, cluster, onError } = this.#context = context;
    this.id = uuidFromBytes(io.random("client").bytes(16));
    this.#heartbeats = new Loop(io, cluster.options, () => this.#heartbeat(), onError);
    this.#lookups = new Loop(io, cluster.options, () => this.#findLeaders(), onError);
  }

  /** Whether an error has left assigned partitions without a fetch. */
  get isRecovering(): boolean {
    return this.#lookupTimer !== null;
  }

  subscribe(topics: readonly string[]): void {
    this.#topics = topics;
    this.#emptyHeartbeats = 0;
    this.#heartbeats.wake();
    this.#lookups.wake();
  }

  /** Looks up the leaders again after a backoff. */
  recoverFrom(error: KafkaError): void {
    const { io, cluster, onError } = this.#context;
    if (this.#isClosed || this.#lookupTimer !== null) return;
    const now = io.clock.mono();
    const count = now - this.#failures.at > RECOVERED_AFTER_MS ? 1 : this.#failures.count + 1;
    this.#failures = { count, at: now };
    this.#lookupTimer = io.timers.after(this.#backoffMs(count), () => {
      this.#lookupTimer = null;
      for (const topic of this.#topics) cluster.forgetTopic(topic);
      this.#lookups.wake();
    });
    const isFatal = !error.retriable && error.error !== "FENCED_STATE_EPOCH";
    if (isFatal || error.error === "REQUEST_TIMED_OUT" || count % REPORT_AT_LOOKUP === 0) onError(error);
  }

  stop(): void {
    this.#isClosed = true;
    this.#heartbeats.stop();
    this.#lookups.stop();
    this.#heartbeatTimer?.cancel();
    this.#lookupTimer?.cancel();
  }

  /** Leaves the group. Call `stop` first. */
  async leave(deadline: Deadline): Promise<void> {
    const { cluster, groupId } = this.#context;
    if (!this.#mayBeMember) return;
    try {
      await atCoordinator(cluster, "group", groupId, deadline, async (node) => {
        const reply = await cluster.call(node, ShareGroupHeartbeat, { groupId, memberId: this.id, memberEpoch: LEAVE }, { deadline });
        expectNoError(reply.errorCode, `leave share group "${groupId}"`, reply.errorMessage);
      });
    } catch (error) {
      logOf("client")("debug", "Cannot leave the group: its session will expire instead", { group: groupId, cause: String(error) });
    }
  }

  async #heartbeat(): Promise<"done" | "failed"> {
    const { io, cluster, groupId, onError } = this.#context;
    const deadline = io.deadlines.in("heartbeat", Math.min(HEARTBEAT_TIMEOUT_MS, cluster.options.requestTimeoutMs));
    try {
      return await atCoordinator(cluster, "group", groupId, deadline, (node) => this.#sendHeartbeat(node, deadline));
    } catch (error) {
      if (!this.#isClosed) onError(error);
      return "failed";
    }
  }

  async #sendHeartbeat(node: number, deadline: Deadline): Promise<"done" | "failed"> {
    const { io, cluster, groupId } = this.#context;
    // A heartbeat after the leave request would join the group again.
    if (this.#isClosed) return "done";
    this.#mayBeMember = true;
    const request = { groupId, memberId: this.id, memberEpoch: this.#epoch, subscribedTopicNames: this.#topics };
    const reply = await cluster.call(node, ShareGroupHeartbeat, request, { deadline });
    if (this.#isClosed) return "done";
    if (this.#epoch !== JOIN && ["UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH", "GROUP_ID_NOT_FOUND"].includes(errorName(reply.errorCode))) {
      this.#epoch = JOIN;
      return "failed";
    }
    expectNoError(reply.errorCode, `join share group "${groupId}"`, reply.errorMessage);
    this.#epoch = reply.memberEpoch;
    if (reply.assignment !== null) {
      this.#assignment = reply.assignment.topicPartitions;
      this.#lookups.wake();
    }
    // Apache Kafka assigns partitions only in a later heartbeat, so a member without any asks again early.
    this.#emptyHeartbeats = this.#assignment.length === 0 ? this.#emptyHeartbeats + 1 : 0;
    const earlyMs = this.#emptyHeartbeats === 0 ? Infinity : cluster.options.retryBackoffMs * 1.5 ** this.#emptyHeartbeats;
    this.#heartbeatTimer?.cancel();
    this.#heartbeatTimer = io.timers.after(Math.min(earlyMs, reply.heartbeatIntervalMs), () => this.#heartbeats.wake());
    return "done";
  }

  async #findLeaders(): Promise<"done"> {
    const { io, cluster, onLeaders } = this.#context;
    const [topics, assignment] = [this.#topics, this.#assignment];
    try {
      const found = [...(await cluster.topics(topics, io.deadlines.in("load topics", cluster.options.requestTimeoutMs))).values()];
      const views = found.flatMap((view) => view instanceof KafkaError ? [] : [view]);
      const leaders = new Map<number, SharePartition[]>();
      let problem = found.find((view) => view instanceof KafkaError);
      for (const { topicId, partitions } of assignment) {
        const view = views.find((one) => one.topicId === topicId);
        for (const partition of partitions) {
          const leader = view?.partitions[partition]?.leader ?? -1;
          if (view === undefined || leader < 0) {
            problem ??= failureOf("LEADER_NOT_AVAILABLE", `fetch from "${view?.name ?? topicId}-${partition}"`);
          } else leaders.set(leader, [...leaders.get(leader) ?? [], { topic: view.name, topicId, partition }]);
        }
      }
      if (problem !== undefined) this.recoverFrom(problem);
      if (!this.#isClosed) onLeaders(leaders);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      this.recoverFrom(error);
    }
    return "done";
  }

  #backoffMs(failures: number): number {
    const { io, cluster } = this.#context;
    return backoffMs(failures, cluster.options, io.random("client").float());
  }
}
