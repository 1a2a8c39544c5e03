/**
 * Looks up the leader and start offset of each assigned partition in the background, so that fetching can begin.
 *
 * Also detects log truncation after a leader change (KIP-320), and moves the read position back to the truncation point. If
 * `autoOffsetReset` is `"none"`, truncation is an error instead.
 */
import { type Deadline, type Io, nextTurn } from "../../io/mod.ts";
import { errorName, type Int64, type KafkaErrorName, ListOffsets, OffsetForLeaderEpoch, type Uuid, ZERO_UUID } from "../../protocol/mod.ts";
import { failureOf, KafkaError } from "../errors.ts";
import type { Cluster, OffsetAndMetadata, Position } from "../types.ts";
import type { AssignedPartition } from "./assigned_partition.ts";
import { reportRetry } from "./fetch_retry.ts";
import { Loop } from "./signal.ts";
import { byTopic, type OffsetCommits } from "./group/offset_commits.ts";
import type { ConsumerSettings } from "./settings.ts";

/** Special timestamps in ListOffsets that request the end and the start of the log (KIP-79). */
const LATEST = -1;
const EARLIEST = -2;
const CONSUMER = -1;

export interface PositionResolverContext {
  readonly io: Io;
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  /** Client for committed offsets, or null if the consumer has no group. */
  readonly commits: OffsetCommits | null;
  assigned(): Iterable<AssignedPartition>;
  /** Called if a topic was deleted and created again. */
  onNewTopic(): void;
  /** Called after each attempt to look up missing leaders and offsets, even if some lookups failed. */
  onFound(): void;
  /** Reports an error to be thrown to the application at its next poll. */
  onError(error: unknown): void;
}

export class PositionResolver {
  readonly #context: PositionResolverContext;
  readonly #loop: Loop;
  /** Looks up committed offsets. It is a separate loop, so that waiting for the coordinator does not delay the other partitions. */
  readonly #committedLoop: Loop;
  /**
   * Partitions that cannot be fetched until the application calls `seek`. The value is the partition's `seekCount`, to detect that call.
   */
  readonly #awaitingSeek = new Map<AssignedPartition, number>();

  constructor(context: PositionResolverContext) {
    this.#context = context;
    this.#loop = new Loop(context.io, context.settings.client, () => this.#runStep(), (error) => context.onError(error));
    this.#committedLoop = new Loop(context.io, context.settings.client, () => this.#runCommittedStep(), (error) => context.onError(error));
  }

  wake(): void {
    this.#committedLoop.wake();
    this.#loop.wake();
  }

  stop(): void {
    this.#loop.stop();
    this.#committedLoop.stop();
  }

  /** Discards the known leader of the partition after an error, so that it is looked up again. */
  forgetRoute(partition: AssignedPartition): void {
    partition.route = null;
    this.#context.cluster.forgetTopic(partition.topic);
  }

  /** Resets a missing or invalid position according to `autoOffsetReset`. If that option is `"none"`, the next poll throws instead. */
  reset(partition: AssignedPartition, why: string): void {
    const { autoOffsetReset } = this.#context.settings;
    if (autoOffsetReset !== "none") return partition.seek(autoOffsetReset);
    const name = `${partition.topic}-${partition.partition}`;
    partition.discard();
    this.#awaitingSeek.set(partition, partition.seekCount);
    this.#context.onError(
      new KafkaError(
        "OFFSET_OUT_OF_RANGE",
        `Cannot read "${name}": ${why}, and "autoOffsetReset" is "none": call "seek" to choose a position`,
      ),
    );
  }

  /** Returns whether the partition has no valid position and cannot be fetched until the application calls `seek`. */
  awaitsSeek(partition: AssignedPartition): boolean {
    return this.#awaitingSeek.get(partition) === partition.seekCount;
  }

  /** Retries failed leader and offset lookups. Every poll calls this, so that the application keeps getting the error while it persists. */
  retryBlocked(): void {
    this.#loop.resume();
    this.#committedLoop.resume();
    if (this.#awaitingSeek.size === 0) return;
    this.#awaitingSeek.clear();
    this.wake();
  }

  async #runStep(): Promise<"done" | "failed"> {
    const all = [...this.#context.assigned()].filter((partition) => !this.awaitsSeek(partition));
    const deadline = this.#context.io.deadlines.in("locate partitions", this.#context.settings.client.requestTimeoutMs);
    const withoutLeader = all.filter(({ route }) => route === null || route.leader < 0);
    const outcomes = [
      await this.#tryLookup(withoutLeader, () => this.#findRoutes(withoutLeader, deadline)),
      await this.#findOffsets(all, deadline),
      await this.#validatePositions(all.filter(({ needsCheck }) => needsCheck), deadline),
    ];
    this.#context.onFound();
    return outcomes.every((ok) => ok) ? "done" : "failed";
  }

  async #runCommittedStep(): Promise<"done" | "failed"> {
    const waiting = () => [...this.#context.assigned()].filter((one) => one.seekTarget === "committed" && !this.awaitsSeek(one));
    // Applications often call `seek` right after `assign`. These partitions need no committed offset, and must not fail for lack of one.
    if (waiting().length > 0) await nextTurn(this.#context.io);
    const partitions = waiting();
    if (partitions.length === 0) return "done";
    const deadline = this.#context.io.deadlines.in("locate partitions", this.#context.settings.client.requestTimeoutMs);
    if (!await this.#tryLookup(partitions, () => this.#findCommitted(partitions, deadline))) return "failed";
    // The other loop validates the new positions, or looks up the offsets for `autoOffsetReset`.
    this.#loop.wake();
    this.#context.onFound();
    return "done";
  }

  /** Runs a lookup for `partitions`. Returns false if it must be retried, and throws errors that a retry cannot fix. */
  async #tryLookup(partitions: readonly AssignedPartition[], work: () => Promise<boolean>): Promise<boolean> {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof KafkaError && error.retriable)) throw error;
      reportRetry(this.#context, partitions, error);
      return false;
    }
  }

  async #findRoutes(missing: readonly AssignedPartition[], deadline: Deadline): Promise<boolean> {
    if (missing.length === 0) return true;
    const { cluster } = this.#context;
    for (const { topic, route } of missing) if (route !== null) cluster.forgetTopic(topic);
    const topics = await cluster.topics([...new Set(missing.map(({ topic }) => topic))], deadline);
    let complete = true;
    for (const partition of missing) {
      const found = topics.get(partition.topic);
      if (found instanceof KafkaError && !found.retriable) throw found;
      const view = found === undefined || found instanceof Error
        ? undefined
        : found.partitions.find((one) => one.partition === partition.partition);
      if (view === undefined || found === undefined || found instanceof Error) complete = false;
      else {
        partition.route = { leader: view.leader, leaderEpoch: view.leaderEpoch, topicId: found.topicId as Uuid };
        this.#checkTopicId(partition, partition.route.topicId);
        // A position without an epoch is not validated, so nothing would show that the new leader lacks the buffered records.
        if (partition.epoch < 0 && view.leaderEpoch > partition.checkedEpoch) partition.discard();
        if (view.leader < 0) complete = false;
      }
      if (partition.route !== null && partition.route.leader >= 0) continue;
      // The cached metadata contains no leader. Reload it before the next attempt.
      cluster.forgetTopic(partition.topic);
      const error = view === undefined ? "UNKNOWN_TOPIC_OR_PARTITION" : "LEADER_NOT_AVAILABLE";
      reportRetry(this.#context, [partition], failureOf(error, `fetch "${partition.topic}-${partition.partition}"`));
    }
    return complete;
  }

  /**
   * Seeks to the earliest offset if the topic was recreated, as shown by a new topic id. `autoOffsetReset` does not apply, because all
   * records of the new topic are unread.
   */
  #checkTopicId(partition: AssignedPartition, topicId: Uuid): void {
    if (partition.topicId === null || topicId === ZERO_UUID || topicId === partition.topicId) return;
    partition.seek("earliest");
    this.#context.onNewTopic();
  }

  async #findCommitted(partitions: readonly AssignedPartition[], deadline: Deadline): Promise<boolean> {
    const seekCounts = partitions.map(({ seekCount }) => seekCount);
    const found: ReadonlyMap<string, OffsetAndMetadata> = await this.#context.commits?.committed(partitions, deadline) ?? new Map();
    partitions.forEach((partition, i) => {
      if (partition.seekCount !== seekCounts[i]) return;
      const at = found.get(partition.key);
      if (at === undefined) return this.reset(partition, "its group has no committed offset");
      partition.moveTo(at.offset, at.leaderEpoch ?? -1);
      partition.committedOffset = at.offset;
    });
    return true;
  }

  async #findOffsets(all: readonly AssignedPartition[], deadline: Deadline): Promise<boolean> {
    const seeking = all.filter(({ seekTarget }) => seekTarget !== null && seekTarget !== "committed");
    return await this.#forEachLeader(seeking, async (node, partitions) => {
      const timestamps = new Map(partitions.map((partition) => [partition, timestampOf(partition.seekTarget as Position)]));
      const seekCounts = new Map(partitions.map((partition) => [partition, partition.seekCount]));
      const reply = await this.#context.cluster.call(node, ListOffsets, {
        replicaId: CONSUMER,
        isolationLevel: this.#context.settings.isCommittedOnly ? 1 : 0,
        topics: byTopic(partitions).map(([name, list]) => ({
          name,
          partitions: list.map((partition) => ({
            partitionIndex: partition.partition,
            currentLeaderEpoch: partition.route?.leaderEpoch ?? -1,
            timestamp: timestamps.get(partition)!,
          })),
        })),
        timeoutMs: this.#context.settings.client.requestTimeoutMs,
      }, { deadline });
      let complete = true;
      for (const { name, partitions: rows } of reply.topics) {
        for (const { partitionIndex, errorCode, offset } of rows) {
          const partition = partitions.find((one) => one.topic === name && one.partition === partitionIndex);
          if (partition === undefined || partition.seekCount !== seekCounts.get(partition)) continue;
          if (errorCode !== 0) complete = this.#onPartitionError(partition, errorName(errorCode), "find an offset of") && complete;
          else if (offset >= 0) partition.moveTo(offset, -1);
          else {
            // All records are older than the timestamp: start at the end of the log.
            partition.seek("latest");
          }
        }
      }
      return complete && partitions.every(({ seekTarget }) => seekTarget === null);
    });
  }

  async #validatePositions(partitions: readonly AssignedPartition[], deadline: Deadline): Promise<boolean> {
    return await this.#forEachLeader(partitions, async (node, list) => {
      const asked = new Map(list.map((partition) => [partition, {
        seekCount: partition.seekCount,
        positionEpoch: partition.epoch,
        epoch: partition.route!.leaderEpoch,
      }]));
      const reply = await this.#context.cluster.call(node, OffsetForLeaderEpoch, {
        replicaId: CONSUMER,
        topics: byTopic(list).map(([topic, rows]) => ({
          topic,
          partitions: rows.map((partition) => ({
            partition: partition.partition,
            currentLeaderEpoch: partition.route!.leaderEpoch,
            leaderEpoch: partition.epoch,
          })),
        })),
      }, { deadline });
      let complete = true;
      for (const { topic, partitions: rows } of reply.topics) {
        for (const { partition: index, errorCode, leaderEpoch, endOffset } of rows) {
          const partition = list.find((one) => one.topic === topic && one.partition === index);
          const before = partition && asked.get(partition);
          if (partition === undefined || before === undefined || partition.seekCount !== before.seekCount) continue;
          // The application has read buffered records of a later epoch meanwhile. The end of the earlier epoch says nothing about them.
          if (partition.epoch !== before.positionEpoch) continue;
          // A fetch that was already waiting has returned records from this leader. They may be newer than `endOffset`.
          if (partition.checkedEpoch >= before.epoch) continue;
          if (errorCode !== 0) complete = this.#onPartitionError(partition, errorName(errorCode), "check the position in") && complete;
          else if (endOffset < 0 || leaderEpoch < 0) {
            this.reset(partition, `its log has no records of leader epoch ${partition.epoch} any more`);
          } else if (partition.position !== null && endOffset < partition.position) this.#onTruncated(partition, endOffset, leaderEpoch);
          else {
            partition.checkedEpoch = before.epoch;
            // Buffered records after the end of this epoch may have been truncated.
            if (endOffset < (partition.fetchOffset ?? 0)) partition.discard();
          }
        }
      }
      // Also return false if the response does not contain all partitions.
      return complete && list.every((one) => !one.needsCheck || this.awaitsSeek(one));
    });
  }

  #onTruncated(partition: AssignedPartition, endOffset: number, leaderEpoch: number): void {
    if (this.#context.settings.autoOffsetReset !== "none") return partition.truncateTo(endOffset, leaderEpoch);
    this.reset(partition, `its log was truncated to offset ${endOffset}, below the position ${partition.position}`);
  }

  /** Handles a lookup error for one partition. Throws if the error is not retriable. Otherwise returns false, which requests a retry. */
  #onPartitionError(partition: AssignedPartition, error: KafkaErrorName, action: string): boolean {
    const failure = failureOf(error, `${action} "${partition.topic}-${partition.partition}"`);
    if (!failure.retriable) throw failure;
    reportRetry(this.#context, [partition], failure);
    if (error !== "OFFSET_NOT_AVAILABLE") this.forgetRoute(partition);
    return false;
  }

  /** Sends one request per leader, in parallel. Returns false if some partitions must be retried. */
  async #forEachLeader(
    partitions: readonly AssignedPartition[],
    ask: (node: number, partitions: readonly AssignedPartition[]) => Promise<boolean>,
  ): Promise<boolean> {
    const leaders = new Map<number, AssignedPartition[]>();
    let complete = true;
    for (const partition of partitions) {
      const leader = partition.route?.leader ?? -1;
      if (leader < 0) complete = false;
      else if (leaders.has(leader)) leaders.get(leader)!.push(partition);
      else leaders.set(leader, [partition]);
    }
    const outcomes = await Promise.all(Array.from(leaders, ([node, list]) =>
      this.#tryLookup(list, () => ask(node, list)).then((ok) => {
        // The leader may have changed: look it up again before the next attempt.
        if (!ok) { for (const partition of list) this.forgetRoute(partition); }
        return ok;
      })));
    return complete && outcomes.every((ok) => ok);
  }
}

function timestampOf(position: Position): Int64 {
  if (position === "earliest") return EARLIEST;
  if (position === "latest") return LATEST;
  return typeof position === "number" ? position : position.timestamp;
}
