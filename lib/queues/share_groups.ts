/** Implements the operations of share groups. It sends each part to the leader of its partition or to the coordinator, which may be this node. */
import { resolveShareGroupConfig, type ShareGroupConfig } from "../config/mod.ts";
import { type Deadline, narrow, stopIfBroken } from "../io/mod.ts";
import type { FencedWriter } from "../coordinator/mod.ts";
import { featureLevel, refused, type Result, type TopicImage } from "../state/mod.ts";
import { type Backlog, decodeWindow, DeliveryWindow, encodeWindow, type StoredWindow, windowBelow } from "../state/share/mod.ts";
import { type AnyHandler, callUntil, type OperationCall, type Outcome, type Services, SUCCESS } from "../broker/mod.ts";
import { deadLetterTopic } from "./leader/dead_letters.ts";
import { failed, type LeaderOperations, leaderOperations } from "./leader/leader_operations.ts";
import { kafkaError, type NodeId, nodeId, partitionIdKey, type Uuid } from "../protocol/mod.ts";
import type { Acknowledge, InGroup, PartitionId, PartitionProgress, Receive, Received, ShareGroups, ShareStats } from "./types.ts";
import { PositionStore } from "./leader/position_store.ts";
import { NOT_LEADER } from "./leader/share_partition.ts";
import { SharePartitions } from "./leader/share_partitions.ts";

/** A waiting fetch tries partitions that have failed again after this time. */
const RETRY_MS = 250;
/** Time in which a leader must load its partitions and read them, or store acknowledgements. Covers a change of the coordinator. */
const LEADER_MS = 10_000;
/** Time limit for a leader's part in a description, a release or a reset. */
const QUESTION_MS = 3_000;

export class Shares implements ShareGroups {
  readonly #services: Services;
  readonly #store: PositionStore;
  readonly #partitions: SharePartitions;
  readonly #leader: LeaderOperations;
  /** Ends the wait of each fetch of this node's clients. */
  readonly #waits = new Set<() => void>();
  #isStopping = false;
  /** Chooses the partition with which a fetch begins, so that a busy one cannot starve the others. */
  readonly #random;

  constructor(services: Services) {
    this.#services = services;
    this.#random = services.io.random("share");
    const configOf = (groupId: string) => this.configOf(groupId);
    this.#store = new PositionStore(services, configOf);
    this.#partitions = new SharePartitions(services, this.#store, configOf);
    this.#leader = leaderOperations(this.#partitions);
    services.groups.onSharesFenced((fenced) => this.#fence(fenced));
  }

  /** The handlers of the requests of other nodes. */
  get handlers(): readonly AnyHandler[] {
    return [...this.#store.handlers, ...Object.values(this.#leader).map(({ handler }) => handler)];
  }

  /** Ends the waits of all fetches, including later ones. Called when the node stops. */
  release(): void {
    this.#isStopping = true;
    for (const end of [...this.#waits]) end();
  }

  close(): void {
    this.release();
    this.#partitions.close();
  }

  refusal(): Outcome | null {
    const { image } = this.#services.controller;
    if (featureLevel(image, "share.version") >= 1) return null;
    return { error: "UNSUPPORTED_VERSION", message: "Share groups are off: the feature share.version has level 0" };
  }

  configOf(groupId: string): ShareGroupConfig {
    return resolveShareGroupConfig(this.#services.controller.image.configs("group", groupId), this.#services.settings);
  }

  deadLetterTopicOf(groupId: string): Result<TopicImage | null> {
    const name = this.configOf(groupId).deadLetterTopic;
    return name === null ? { ok: true, value: null } : deadLetterTopic(this.#services, name);
  }

  async receive(request: Receive, call: OperationCall): Promise<readonly Received[]> {
    const { clock } = this.#services.io;
    const until = Math.min(call.deadline.at, clock.mono() + request.waitMs);
    const leftMs = () => Math.max(0, Math.ceil(until - clock.mono()));
    const first = Math.floor(this.#random.float() * request.partitions.length);
    const partitions = [...request.partitions.slice(first), ...request.partitions.slice(0, first)];
    for (;;) {
      const { byLeader, unled } = this.#byLeader(partitions, request.forwards);
      const rows = unled.map(([id, problem]) => failed(id, problem));
      for (const [node, own] of byLeader) {
        const part = { ...request, partitions: own, waitMs: Math.min(leftMs(), LEADER_MS / 2) };
        const row = await this.#leader.acquire.at(
          node,
          part,
          within(call, narrow(call.deadline, "share.acquire", clock.mono(), LEADER_MS)),
        );
        for (const one of row.ok ? row.value.partitions : own.map((id) => failed(id, row))) rows.push(one);
        if (rows.some(({ acquired }) => acquired.length > 0)) return await this.#delivered(request, rows, call);
      }
      // As with Fetch, the client learns at once that it must ask another node.
      const isMisdirected = !request.forwards && rows.some(({ error }) => error === NOT_LEADER.error);
      if (leftMs() === 0 || isMisdirected || call.isGone || this.#isStopping) return rows;
      const failures = new Set(rows.map(partitionIdKey));
      const healthy = this.#byLeader(partitions.filter((id) => !failures.has(partitionIdKey(id))), request.forwards).byLeader;
      await this.#wait(request.groupId, healthy, rows.length === 0 ? leftMs() : Math.min(leftMs(), RETRY_MS), call);
      if (call.isGone || this.#isStopping) return rows;
    }
  }

  async acknowledge({ groupId, forwards }: InGroup, partitions: readonly Acknowledge[], deadline: Deadline): Promise<readonly Outcome[]> {
    const { byLeader, unled } = this.#byLeader(partitions, forwards);
    const outcomes = new Map<Acknowledge, Outcome>(unled);
    const call = callUntil(narrow(deadline, "share.acknowledge", this.#services.io.clock.mono(), LEADER_MS));
    await Promise.all(Array.from(byLeader, async ([node, own]) => {
      const row = await this.#leader.acknowledge.at(node, { groupId, partitions: own }, call);
      for (const [at, one] of own.entries()) outcomes.set(one, row.ok ? row.value.partitions[at]! : row);
    }));
    return partitions.map((one) => outcomes.get(one)!);
  }

  async releaseAll(groupId: string, memberId: string, partitions: readonly PartitionId[]): Promise<void> {
    const call = callUntil(this.#services.io.deadlines.in("share.release", QUESTION_MS));
    const { byLeader } = this.#byLeader(partitions, true);
    // A stop ends the locks of this node anyway, and must not use up a delivery.
    if (this.#isStopping) byLeader.delete(this.#services.nodeId);
    await Promise.all(Array.from(byLeader, ([node, own]) => this.#leader.release.at(node, { groupId, memberId, partitions: own }, call)));
  }

  async initialize(groupId: string, topicIds: readonly Uuid[]): Promise<Outcome> {
    const outcomes = await Promise.all(topicIds.map((topicId) => this.#store.initialize(groupId, topicId)));
    return outcomes.find(({ error }) => error !== "NONE") ?? SUCCESS;
  }

  async progress(groupId: string, deadline: Deadline): Promise<Result<readonly PartitionProgress[] | null>> {
    const { groups, controller, io } = this.#services;
    const { error, progress } = groups.shareProgress(groupId);
    if (error !== "NONE") return refused(error, `Cannot read group "${groupId}": ${kafkaError(error).text}`);
    if (progress === null) return { ok: true, value: null };
    const topics = progress.topics.flatMap(({ topicId }) => controller.image.topicById(topicId) ?? []);
    const rows = topics.flatMap(({ name: topic, topicId, partitions }) =>
      partitions.flatMap(({ partition }) => {
        const bytes = progress.windowOf(topicId, partition);
        if (bytes === null) return [];
        const window = decodeWindow(bytes);
        const { leaderEpoch, endOffset } = window;
        const hasDeadLetters = window.ranges.some(({ state }) => state === "rejected" || state === "exhausted");
        return [{ topic, topicId, partition, window, hasDeadLetters, leaderEpoch, keptEnd: endOffset, backlog: null as Backlog | null }];
      })
    );
    const call = callUntil(narrow(deadline, "share.inspect", io.clock.mono(), QUESTION_MS));
    await Promise.all(Array.from(this.#byLeader(rows, true).byLeader, async ([node, own]) => {
      const row = await this.#leader.inspect.at(node, { groupId, partitions: own }, call);
      for (const [at, { log, backlog }] of (row.ok ? row.value.partitions : []).entries()) {
        if (log !== null) own[at]!.keptEnd = log.keptEnd;
        own[at]!.backlog = backlog ?? (log && this.#storedBacklog(groupId, own[at]!.window, log));
      }
    }));
    return { ok: true, value: rows };
  }

  async reset(
    groupId: string,
    changed: readonly (PartitionId & { readonly window: StoredWindow })[],
    deadline: Deadline,
  ): Promise<Outcome> {
    const { groups, controller: { image } } = this.#services;
    // Each position becomes a record with the id of the group, so a request must not be able to repeat one.
    const distinct = [...new Map(changed.map((one) => [partitionIdKey(one), one])).values()];
    const topics = distinct.map(({ topicId }) => ({ topicId, partitionCount: image.topicById(topicId)?.partitions.length ?? 0 }));
    const positions = distinct.map(({ topicId, partition, window }) => ({ topicId, partition, window: encodeWindow(window) }));
    return await groups.changeSharePositions(groupId, { change: "reset", topics, positions }, deadline);
  }

  stats(): ShareStats {
    const open = this.#partitions.all();
    const blocked = open.flatMap(({ position: { groupId }, partition: { topic, partition }, window, deadLetterProblem: problem }) =>
      problem === null ? [] : [{ groupId, topic, partition, records: window.deadCount, problem }]
    );
    const full = open.filter(({ window, rules, partition }) =>
      window.waitingCount >= rules.waitingMax && window.endOffset < partition.highWatermark
    )
      .map(({ position: { groupId }, partition: { topic, partition } }) => ({ groupId, topic, partition }));
    return { openPartitions: open.length, counts: { ...this.#partitions.counts }, blocked, full };
  }

  /** Returns `rows`. If the client has left meanwhile, releases their records, which would otherwise wait until their locks expire. */
  async #delivered(request: Receive, rows: readonly Received[], call: OperationCall): Promise<readonly Received[]> {
    if (!call.isGone) return rows;
    const releases = rows.filter(({ acquired }) => acquired.length > 0).map(({ topicId, partition, acquired }): Acknowledge => {
      const acknowledgements = acquired.map(({ firstOffset: first, lastOffset: last }) => ({ first, last, type: "undelivered" as const }));
      return { topicId, partition, memberId: request.memberId, acknowledgements };
    });
    await this.acknowledge(request, releases, call.deadline);
    return [];
  }

  /** Waits until one of the leaders has records, but acquires none. */
  async #wait(groupId: string, byLeader: ReadonlyMap<NodeId, readonly PartitionId[]>, waitMs: number, call: OperationCall): Promise<void> {
    const { io } = this.#services;
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const leaders = new Set<() => void>();
    let timer = io.deadlines.wake(io.deadlines.in("share.wait", waitMs), end);
    const whenInterrupted = (fire: () => void) => (leaders.add(fire), { cancel: () => void leaders.delete(fire) });
    for (const [node, partitions] of byLeader) {
      this.#leader.wait.at(node, { groupId, partitions, waitMs }, { ...callUntil(call.deadline), whenInterrupted }).then((row) => {
        if (row.ok) return end();
        // A node that refuses to wait must not be asked in a loop without pauses.
        if (!this.#waits.has(end)) return;
        timer.cancel();
        timer = io.deadlines.wake(io.deadlines.in("share.wait", Math.min(waitMs, RETRY_MS)), end);
      }, (error) => stopIfBroken(io, error));
    }
    const disconnect = call.whenInterrupted(end);
    this.#waits.add(end);
    await ended;
    this.#waits.delete(end);
    timer.cancel();
    disconnect.cancel();
    for (const interrupt of [...leaders]) interrupt();
  }

  #storedBacklog(groupId: string, stored: StoredWindow, log: Readonly<Record<"startOffset" | "endOffset" | "keptEnd", number>>): Backlog {
    const { clock } = this.#services.io;
    const window = new DeliveryWindow(windowBelow(stored, Math.min(log.endOffset, log.keptEnd)));
    window.update(log.startOffset, this.configOf(groupId), { mono: clock.mono(), wall: clock.wall() });
    return window.backlog(log.endOffset);
  }

  /** Tells the leaders that positions were reset or deleted. One that misses this finds it out with its next write. */
  #fence(fenced: readonly FencedWriter[]): void {
    const { io } = this.#services;
    const call = callUntil(io.deadlines.in("share.fence", QUESTION_MS));
    for (const [node, own] of this.#byLeader(fenced, true).byLeader) {
      this.#leader.fence.at(node, { writers: own.map(({ writer }) => writer) }, call).catch((error) => stopIfBroken(io, error));
    }
  }

  /** Groups partitions by their leaders, in the order of their first partitions. `unled` has the others, each with its error. */
  #byLeader<T extends PartitionId>(partitions: readonly T[], forwards: boolean) {
    const { controller: { image }, nodeId: own, nodeRequests } = this.#services;
    const byLeader = new Map<NodeId, T[]>();
    const unled: (readonly [T, Outcome])[] = [];
    for (const one of partitions) {
      const topic = image.topicById(one.topicId);
      const leader = topic?.partitions[one.partition]?.leader;
      if (leader === undefined) {
        unled.push([one, { error: topic === null ? "UNKNOWN_TOPIC_ID" : "UNKNOWN_TOPIC_OR_PARTITION", message: null }]);
      } else if (leader === own || forwards && leader !== -1 && nodeRequests?.canReach(nodeId(leader))) {
        if (!byLeader.has(nodeId(leader))) byLeader.set(nodeId(leader), []);
        byLeader.get(nodeId(leader))!.push(one);
      } else unled.push([one, forwards ? { ...NOT_LEADER, message: "The partition has no leader that this node can reach" } : NOT_LEADER]);
    }
    return { byLeader, unled };
  }
}

/** Returns a call with an earlier deadline. */
const within = (call: OperationCall, deadline: Deadline): OperationCall => ({
  deadline,
  connection: call.connection,
  get isGone() {
    return call.isGone;
  },
  whenInterrupted: (fire) => call.whenInterrupted(fire),
  holdUntilSent: (bufferRef) => call.holdUntilSent(bufferRef),
});
