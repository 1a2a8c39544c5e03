/**
 * Fetches records for the assigned partitions. Keeps one fetch request in flight per broker, using an incremental fetch session.
 *
 * Fetching from a broker pauses while any of its partitions has `partitionBytes` buffered. All fetching pauses while the total is near
 * `bufferBytes`. The total can exceed that limit, because brokers always return at least one whole batch (KIP-74).
 */
import type { Io, Timer } from "../../io/mod.ts";
import { failureOf, KafkaError } from "../errors.ts";
import { backoffMs } from "../retry.ts";
import type { Cluster } from "../types.ts";
import type { AssignedPartition } from "./assigned_partition.ts";
import { FetchedBatches } from "./fetched_batches.ts";
import { reportRetry } from "./fetch_retry.ts";
import { FetchSession, type FetchTarget } from "./fetch_session.ts";
import type { ConsumerSettings } from "./settings.ts";
import {
  AbortedTransactions,
  errorName,
  Fetch,
  type Infer,
  type KafkaErrorName,
  partitionKey,
  type Uuid,
  ZERO_UUID,
} from "../../protocol/mod.ts";

/** First version of Fetch that identifies topics by id (KIP-516). */
const TOPIC_IDS_SINCE = 13;

type Reply = Infer<typeof Fetch.response>;
type Row = Reply["responses"][number]["partitions"][number];

export interface FetcherContext {
  readonly io: Io;
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  assigned(): ReadonlyMap<string, AssignedPartition>;
  /** Called when new records are buffered. */
  onRecords(): void;
  /** Starts looking up missing leaders and positions. */
  resolvePositions(): void;
  forgetRoute(partition: AssignedPartition): void;
  /** Called when the partition's position is outside its log. */
  reset(partition: AssignedPartition, why: string): void;
  awaitsSeek(partition: AssignedPartition): boolean;
  /** Reports an error to be thrown to the application at its next poll. */
  onError(error: unknown): void;
}

interface Broker {
  readonly session: FetchSession;
  isBusy: boolean;
  failures: number;
  /** Monotonic time at which requests to this broker resume after a failure. */
  pausedUntil: number;
}

export class Fetcher {
  readonly #context: FetcherContext;
  readonly #brokers = new Map<number, Broker>();
  /** Sum of the maximum response sizes of all requests in flight. Counts as used buffer space. */
  #inFlightBytes = 0;
  /** True if a fetch was skipped because the buffer is full. */
  #isFull = false;
  #responseCount = 0;
  #timer: { readonly at: number; readonly timer: Timer } | null = null;
  #isStopped = false;

  constructor(context: FetcherContext) {
    this.#context = context;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.timer.cancel();
  }

  /** Called when a batch was removed from the buffer. Fetches more records if the buffer has space again. */
  batchTaken(partition: AssignedPartition, bytes: number): void {
    const { partitionBytes } = this.#context.settings;
    const hasRoomNow = partition.bufferedBytes < partitionBytes && partition.bufferedBytes + bytes >= partitionBytes;
    if (hasRoomNow || this.#isFull || !partition.hasBuffered) this.wake();
  }

  /** Sends a fetch request to each broker that has none in flight, unless a backoff or a full buffer prevents it. */
  wake(): void {
    if (this.#isStopped) return;
    const now = this.#context.io.clock.mono();
    this.#isFull = false;
    const brokers = this.#byBroker(now);
    for (const [node, partitions] of brokers) {
      const broker = this.#broker(node);
      if (broker.isBusy) continue;
      if (broker.pausedUntil > now) {
        this.#wakeIn(broker.pausedUntil - now);
        continue;
      }
      // Skip the whole broker if one partition is full. A request for only the other partitions could wait at the broker for a long time,
      // and would delay the next fetch of the full partition.
      if (partitions.some((partition) => partition.bufferedBytes >= this.#context.settings.partitionBytes)) continue;
      const maxBytes = this.#requestBytes(brokers.size);
      if (maxBytes > 0) void this.#request(node, broker, partitions, maxBytes);
    }
  }

  /** Returns the partitions that can be fetched now, grouped by broker. */
  #byBroker(now: number): Map<number, AssignedPartition[]> {
    const brokers = new Map<number, AssignedPartition[]>();
    let nextTry = Infinity;
    for (const partition of this.#context.assigned().values()) {
      const { route, replica } = partition;
      if (partition.isPaused || partition.fetchOffset === null || route === null || route.leader < 0) continue;
      if (this.#context.awaitsSeek(partition)) continue;
      if (partition.needsCheck) {
        this.#context.resolvePositions();
        continue;
      }
      if (partition.pausedUntil > now) {
        nextTry = Math.min(nextTry, partition.pausedUntil);
        continue;
      }
      if (replica !== null && replica.until <= now) partition.replica = null;
      const node = partition.replica?.node ?? route.leader;
      const list = brokers.get(node);
      if (list) list.push(partition);
      else brokers.set(node, [partition]);
    }
    if (nextTry < Infinity) this.#wakeIn(nextTry - now);
    return brokers;
  }

  /** Returns the maximum response size for the next request, or 0 if the buffer is too full to send one. */
  #requestBytes(brokers: number): number {
    const { bufferBytes } = this.#context.settings;
    const share = Math.ceil(bufferBytes / brokers);
    const usedBytes = () => [...this.#context.assigned().values()].reduce((sum, one) => sum + one.bufferedBytes, this.#inFlightBytes);
    let free = bufferBytes - usedBytes();
    if (free < share / 2) {
      // Paused partitions must not block the others: discard their buffers.
      for (const partition of this.#context.assigned().values()) if (partition.isPaused) partition.discard();
      free = bufferBytes - usedBytes();
    }
    this.#isFull = free < share / 2;
    return this.#isFull ? 0 : Math.min(free, share);
  }

  async #request(node: number, broker: Broker, partitions: readonly AssignedPartition[], maxBytes: number): Promise<void> {
    broker.isBusy = true;
    this.#inFlightBytes += maxBytes;
    try {
      const reply = await this.#send(node, broker, partitions, maxBytes);
      if (this.#isStopped) return;
      const error = errorName(reply.errorCode);
      if (error !== "NONE") return this.#onRequestRejected(broker, partitions, error);
      broker.failures = 0;
      this.#onResponse(node, broker.session, reply);
    } catch (error) {
      if (this.#isStopped) return;
      broker.session.restart();
      this.#backOff(broker, partitions);
      if (error instanceof KafkaError && error.retriable) reportRetry(this.#context, partitions, error);
      else this.#context.onError(error);
    } finally {
      broker.isBusy = false;
      this.#inFlightBytes -= maxBytes;
      this.wake();
    }
  }

  async #send(node: number, broker: Broker, partitions: readonly AssignedPartition[], maxBytes: number): Promise<Reply> {
    const { cluster, io, settings } = this.#context;
    const deadline = io.deadlines.in("fetch", settings.fetchMaxWaitMs + settings.client.requestTimeoutMs);
    const version = await cluster.versionOf(node, Fetch, deadline) ?? Fetch.maxVersion;
    const byTopicId = version >= TOPIC_IDS_SINCE && partitions.every(({ route }) => route !== null && route.topicId !== ZERO_UUID);
    for (const partition of partitions) {
      if (partition.needsFullFetch) broker.session.restart();
      partition.needsFullFetch = false;
    }
    // The broker fills a response in request order, and rotates that order only within a session. The last partitions must not starve.
    const ordered = broker.session.isFull ? partitions.toSorted((a, b) => a.lastResponseNumber - b.lastResponseNumber) : partitions;
    const targets = ordered.flatMap((partition) => targetOf(partition, settings.partitionBytes));
    const request = broker.session.request(targets, byTopicId);
    return await cluster.call(node, Fetch, {
      maxWaitMs: settings.fetchMaxWaitMs,
      minBytes: settings.fetchMinBytes,
      maxBytes,
      isolationLevel: settings.isCommittedOnly ? 1 : 0,
      rackId: settings.rackId,
      ...request,
    }, { deadline, channel: "fetch", ...(byTopicId ? { minVersion: TOPIC_IDS_SINCE } : { maxVersion: TOPIC_IDS_SINCE - 1 }) });
  }

  /** Handles an error code for the whole request. */
  #onRequestRejected(broker: Broker, partitions: readonly AssignedPartition[], error: KafkaErrorName): void {
    broker.session.refused(error);
    const failure = failureOf(error, "fetch records");
    if (!failure.retriable) this.#context.onError(failure);
    // The broker may drop a fetch session at any time, so retry at once. After other errors, or if the retry fails as well, wait for the
    // backoff.
    if (error === "FETCH_SESSION_ID_NOT_FOUND" && broker.failures === 0) broker.failures++;
    else this.#backOff(broker, partitions);
  }

  #backOff(broker: Broker, partitions: readonly AssignedPartition[]): void {
    const { io, settings } = this.#context;
    broker.pausedUntil = io.clock.mono() + backoffMs(++broker.failures, settings.client, io.random("client").float());
    for (const partition of partitions) {
      partition.replica = null;
      this.#context.forgetRoute(partition);
    }
    this.#context.resolvePositions();
  }

  #onResponse(node: number, session: FetchSession, reply: Reply): void {
    session.answered(reply.sessionId);
    this.#responseCount++;
    for (const { topic, topicId, partitions } of reply.responses) {
      for (const row of partitions) {
        const target = session.target(topic, topicId as Uuid, row.partitionIndex);
        const partition = target && this.#context.assigned().get(partitionKey(target));
        if (partition === undefined || target === undefined) continue;
        if (row.records !== null && row.records.length > 0) partition.lastResponseNumber = this.#responseCount;
        if (!isCurrent(target, partition)) continue;
        const error = errorName(row.errorCode);
        if (error === "NONE" && topicId !== ZERO_UUID) partition.topicId = topicId as Uuid;
        if (error === "NONE") this.#onRecords(partition, target, row);
        else this.#onPartitionError(node, partition, target, row, error, reply);
      }
    }
    this.#context.onRecords();
  }

  #onRecords(partition: AssignedPartition, target: FetchTarget, row: Row): void {
    const { io, settings } = this.#context;
    if (row.preferredReadReplica >= 0) {
      // A follower that cannot serve the consumer names the leader.
      const until = io.clock.mono() + settings.client.metadataMaxAgeMs;
      partition.replica = row.preferredReadReplica === partition.route?.leader ? null : { node: row.preferredReadReplica, until };
      if (!row.records?.length) return;
    }
    partition.highWatermark = row.highWatermark;
    partition.lastStableOffset = row.lastStableOffset < 0 ? null : row.lastStableOffset;
    // A fetch is sent only for a position that is valid in the request's leader epoch.
    partition.checkedEpoch = Math.max(partition.checkedEpoch, target.leaderEpoch);
    const bytes = row.records;
    if (bytes === null || bytes.length === 0) return;
    const aborted = settings.isCommittedOnly ? new AbortedTransactions(row.abortedTransactions ?? []) : null;
    const batches = new FetchedBatches(partition, bytes, target.fetchOffset, aborted);
    if (batches.isUnreadable) {
      partition.pausedUntil = io.clock.mono() + settings.client.retryBackoffMaxMs;
      const name = `${partition.topic}-${partition.partition}`;
      return this.#context.onError(
        new KafkaError("CORRUPT_MESSAGE", `Cannot read "${name}" at offset ${target.fetchOffset}: ${batches.unreadableBecause}`),
      );
    }
    partition.push(batches);
  }

  #onPartitionError(node: number, partition: AssignedPartition, target: FetchTarget, row: Row, error: KafkaErrorName, reply: Reply): void {
    const { cluster, io, settings } = this.#context;
    const wasReplica = node !== partition.route?.leader;
    partition.replica = null;
    partition.pausedUntil = io.clock.mono() + settings.client.retryBackoffMs;
    if (error === "OFFSET_OUT_OF_RANGE") {
      // Ignore the error of a follower, because its log may have a different range (KIP-392). If records are buffered, reset the position
      // only after the application has read them.
      const hasUnread = partition.hasBuffered || partition.opened !== null;
      if (!wasReplica && !hasUnread) this.#reset(partition, target.fetchOffset);
      return this.#context.resolvePositions();
    }
    const { leaderId, leaderEpoch } = row.currentLeader;
    if (leaderId >= 0 && leaderEpoch > target.leaderEpoch) {
      const endpoint = reply.nodeEndpoints.find(({ nodeId }) => nodeId === leaderId);
      const topic = { name: partition.topic, topicId: target.topicId };
      cluster.hintLeader(topic, partition.partition, leaderId, leaderEpoch, endpoint ? { id: leaderId, ...endpoint } : null);
      partition.route = null;
      partition.pausedUntil = 0;
    } else this.#context.forgetRoute(partition);
    this.#context.resolvePositions();
    const failure = failureOf(error, `fetch "${partition.topic}-${partition.partition}"`);
    if (!failure.retriable) this.#context.onError(failure);
    else reportRetry(this.#context, [partition], failure);
  }

  #reset(assigned: AssignedPartition, offset: number): void {
    const { topic, partition } = assigned;
    const why = `offset ${offset} is outside its log`;
    this.#context.reset(assigned, why);
    if (this.#context.settings.autoOffsetReset === "none") return;
    const error = new KafkaError("OFFSET_OUT_OF_RANGE", `Cannot read "${topic}-${partition}": ${why}`);
    reportRetry(this.#context, [{ topic, partition, fetchOffset: offset }], error);
  }

  #wakeIn(ms: number): void {
    const { io } = this.#context;
    const at = io.clock.mono() + Math.max(1, ms);
    if (this.#timer !== null && this.#timer.at <= at) return;
    this.#timer?.timer.cancel();
    const timer = io.timers.after(at - io.clock.mono(), () => {
      this.#timer = null;
      this.wake();
    });
    this.#timer = { at, timer };
  }

  #broker(node: number): Broker {
    let broker = this.#brokers.get(node);
    if (broker === undefined) this.#brokers.set(node, broker = { session: new FetchSession(), isBusy: false, failures: 0, pausedUntil: 0 });
    return broker;
  }
}

/** Returns false if the partition has moved to another offset, leader epoch or topic id since `target` was requested. */
function isCurrent(target: FetchTarget, { fetchOffset, route }: AssignedPartition): boolean {
  return fetchOffset === target.fetchOffset && route?.leaderEpoch === target.leaderEpoch && route.topicId === target.topicId;
}

/** Returns no target if the partition's position or leader has become unknown while the request was being prepared. */
function targetOf(partition: AssignedPartition, maxBytes: number): FetchTarget[] {
  const { topic, fetchOffset, route } = partition;
  if (fetchOffset === null || route === null || partition.needsCheck) return [];
  return [{ ...{ topic, topicId: route.topicId, leaderEpoch: route.leaderEpoch }, partition: partition.partition, fetchOffset, maxBytes }];
}
