/**
 * Fetch, versions 4-18 (topic ids since 13).
 * - Supports full and incremental sessions, and fetches without a session (KIP-227). If the records of a session do not fit into one
 *   response, the next response starts with the remaining partitions.
 * - With fewer than `min_bytes`, the response waits for new records or for `max_wait_ms`.
 * - A partition whose records are only in the bucket stays empty until they are downloaded. It does not delay the others.
 * - Consumers read up to the high watermark, or up to the last stable offset with `read_committed`.
 * - `max_bytes` limits the response and `partition_max_bytes` each partition, but the first batch is always whole (KIP-74).
 * - Errors include the current leader (KIP-951). `lastFetchedEpoch` detects diverging logs (KIP-595).
 * - Clients cannot read as a replica: followers get their records over the connections between nodes (lib/replication).
 * - With the replica id -2, a tool such as `kafka-replica-verification` also reads from in-sync followers.
 * - A consumer that names its rack reads from an in-sync replica there (KIP-392, `fetch/rack_reads.ts`).
 */
import { type Deadline, narrow } from "../../io/mod.ts";
import {
  errorCode,
  Fetch,
  type FetchRequest,
  type FetchResponse,
  type KafkaErrorName,
  toNumberOrInfinity,
  type Uuid,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import type { Reader } from "../../replication/types.ts";
import type { WatchedPartition } from "../fetch/delayed_fetches.ts";
import {
  countFetched,
  emptyResult,
  errorRow,
  type FetchCandidate,
  type FetchResult,
  type FetchRow,
  firstBatchBytes,
  hasMore,
  isDownloading,
  readerOf,
  readRecords,
  replicaOf,
  wantedBytes,
  WITHOUT_RECORDS,
} from "../fetch/fetch_read.ts";
import type { FetchTarget, SessionRequest } from "../fetch/fetch_session.ts";
import { allowingFollowers, RackReads } from "../fetch/rack_reads.ts";
import { checkedByHandler, topicDenial } from "../security/access/rules.ts";
import { ELEMENT_BYTES, handler, type RequestContext } from "../handler.ts";
import { confirmLeadership } from "../operations/leadership.ts";
import { currentLeader, leaderEndpoints, type LeaderHint, NO_LEADER } from "../metadata/leader_hints.ts";
import type { Services } from "../services.ts";

/** Time limit for reading and sending, in addition to `max_wait_ms`. */
const READ_MS = 30_000;
/** Upper limit for `max_wait_ms`. Without it, a client could make a fetch wait for 24 days. */
const WAIT_MS_MAX = 10 * 60_000;
/** A longer request reads each partition only once. A reader of one topic could otherwise cause any number of reads. */
const REPEATED_TARGETS_MAX = 1_000;
/** The replica id of tools that compare replicas. */
const DEBUGGING_ID = -2;

export const fetch = handler<FetchRequest, FetchResponse>({
  api: Fetch,
  access: checkedByHandler(),
  isPipelined: true,

  budgetMs: (request) => Math.min(Math.max(0, request.maxWaitMs), WAIT_MS_MAX) + READ_MS,

  async handle(request, context) {
    const { services } = context;
    if (Math.max(request.replicaId, request.replicaState.replicaId) >= 0) {
      return this.refuse(request, "CLUSTER_AUTHORIZATION_FAILED", "Clients cannot read as a replica");
    }
    const byId = context.apiVersion >= 13;
    const isFromNode = context.connection.isForwarded || context.connection.onlyBroker !== null;
    const fetch = services.fetchSessions.open(sessionRequest(request, byId, isFromNode), context.connection.principal);
    if (typeof fetch === "string") return response(fetch, 0, [], context);

    // With a session, a short request can stand for many partitions.
    context.holds?.(fetch.targets.length * ELEMENT_BYTES);
    const { permitted, denied } = authorizeTargets(fetch.targets, context);
    const { candidates: hosted, unknown } = resolve(permitted, byId, services);
    const isDebugging = request.replicaId === DEBUGGING_ID || request.replicaState.replicaId === DEBUGGING_ID;
    const local = isDebugging ? allowingFollowers(hosted) : hosted;
    const racks = RackReads.of(request.rackId, context);
    const { candidates, redirected } = racks?.route(local) ?? { candidates: local, redirected: [] };
    // As in Kafka, the client learns at once that another node leads a partition. Unknown topics do not end the wait.
    const minBytes = redirected.length > 0 || unknown.some(({ error }) => error === "NOT_LEADER_OR_FOLLOWER") ? 0 : request.minBytes;
    const result = candidates.length === 0 ? null : await fetchRecords(request, minBytes, candidates, context);
    const read = await confirmed(result?.rows ?? [], context);
    countFetched(read, services, context.connection);
    const outcomes = racks === null
      ? [...read, ...unknown, ...denied]
      : [...racks.sendBack([...read, ...unknown]), ...redirected, ...denied];
    const { error, sessionId, rows } = fetch.complete(outcomes);
    if (result !== null) { for (const bufferRef of result.bufferRefs) context.holdUntilSent(bufferRef); }
    return response(error, sessionId, rows, context);
  },

  refuse(request, error) {
    const code = errorCode(error);
    return {
      throttleTimeMs: 0,
      errorCode: code,
      sessionId: request.sessionId,
      // Clients that use topic names expect the error in every partition.
      responses: errorTopics(request.topics.filter((topic) => topic.topicId === ZERO_UUID), error),
      nodeEndpoints: [],
    };
  },
});

/** Returns the topic list of a Fetch response in which every requested partition has `error`. */
export function errorTopics(topics: FetchRequest["topics"], error: KafkaErrorName): FetchResponse["responses"] {
  return topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map((at) =>
      partitionResponse(errorRow({ ...at, fetchOffset: toNumberOrInfinity(at.fetchOffset), topic, topicId, maxBytes: 0 }, error), NO_LEADER)
    ),
  }));
}

/** @param isFromNode whether a forwarding node has built the request. Only such a request may use `WITHOUT_RECORDS`. */
export function sessionRequest(request: FetchRequest, byId: boolean, isFromNode = false): SessionRequest {
  const targets: FetchTarget[] = [];
  for (const topic of request.topics) {
    for (const at of topic.partitions) {
      targets.push({
        topic: byId ? "" : topic.topic,
        topicId: byId ? topic.topicId : ZERO_UUID,
        partition: at.partition,
        fetchOffset: toNumberOrInfinity(at.fetchOffset),
        maxBytes: Math.max(isFromNode ? WITHOUT_RECORDS : 0, at.partitionMaxBytes),
        currentLeaderEpoch: at.currentLeaderEpoch,
        lastFetchedEpoch: at.lastFetchedEpoch,
      });
    }
  }
  const forgotten = request.forgottenTopicsData.flatMap((topic) =>
    topic.partitions.map((partition) => ({
      topic: byId ? "" : topic.topic,
      topicId: byId ? topic.topicId : ZERO_UUID,
      partition,
    }))
  );
  return {
    sessionId: request.sessionId,
    sessionEpoch: request.sessionEpoch,
    usesTopicIds: byId,
    targets,
    forgotten,
  };
}

/** Checks all partitions of a fetch, including those that its session has cached. An ACL may have changed since they were added. */
export function authorizeTargets(targets: readonly FetchTarget[], context: RequestContext) {
  const denied: FetchRow[] = [];
  if (!context.services.authorizer.isOn) return { permitted: targets, denied };
  let error: KafkaErrorName | null = null;
  const permitted = targets.filter((target, at) => {
    const { topic, topicId } = target;
    const previous = targets[at - 1];
    if (previous?.topic !== topic || previous.topicId !== topicId) error = topicDenial(context, "read", topic, topicId);
    if (error !== null) denied.push(unknownRow(target, error));
    return error === null;
  });
  return { permitted, denied };
}

interface Resolved {
  readonly candidates: readonly FetchCandidate[];
  /** Errors for requested partitions that this node does not host. */
  readonly unknown: readonly FetchRow[];
}

function resolve(targets: readonly FetchTarget[], byId: boolean, services: Services): Resolved {
  const { partitions, controller } = services;
  const candidates: FetchCandidate[] = [];
  const unknown: FetchRow[] = [];
  const seen = targets.length > REPEATED_TARGETS_MAX ? new Set<FetchCandidate["partition"]>() : null;
  for (const target of targets) {
    const partition = replicaOf(target, partitions);
    if (partition === null) {
      const topic = byId ? controller.image.topicById(target.topicId) : controller.image.topics.get(target.topic) ?? null;
      if (topic === null) unknown.push(unknownRow(target, byId ? "UNKNOWN_TOPIC_ID" : "UNKNOWN_TOPIC_OR_PARTITION"));
      else if (topic.partitions[target.partition] === undefined) unknown.push(unknownRow(target, "UNKNOWN_TOPIC_OR_PARTITION"));
      else unknown.push(errorRow(target, "NOT_LEADER_OR_FOLLOWER"));
    } else if (seen?.has(partition) !== true) {
      seen?.add(partition);
      candidates.push({ target, partition });
    }
  }
  return { candidates, unknown };
}

/**
 * Returns the error result for a topic or partition that does not exist or is denied. To match Kafka, `abortedTransactions` is an empty list here,
 * although it is null for other errors.
 */
function unknownRow(target: FetchTarget, error: KafkaErrorName): FetchRow {
  return { ...errorRow(target, error), abortedTransactions: [] };
}

/** Reads the partitions. If there are fewer than `wantedBytesMin`, waits once and reads again. */
async function fetchRecords(
  request: FetchRequest,
  wantedBytesMin: number,
  candidates: readonly FetchCandidate[],
  context: RequestContext,
): Promise<FetchResult> {
  const { io, settings, delayedFetches } = context.services;
  const maxBytes = Math.min(request.maxBytes, settings.fetchMaxBytes);
  const minBytes = Math.min(wantedBytesMin, maxBytes);
  const reader = readerOf(request);
  const until = narrow(context.deadline, "fetch.wait", io.clock.mono(), Math.min(request.maxWaitMs, WAIT_MS_MAX));

  const readableBytes = candidates.map(({ partition }) => partition.readableBytes(reader));
  const downloading = candidates.map(isDownloading);
  const first = await read(candidates, reader, maxBytes, until, context);
  // A client with a `min_bytes` of 0 would take an empty response for the end of the log, or ask again at once.
  const missingBytes = Math.max(minBytes, downloading.includes(true) ? 1 : 0) - first.byteLength;
  if (first.urgent || missingBytes <= 0 || until.at <= io.clock.mono() || hasMore(first, candidates, reader)) return first;
  for (const bufferRef of first.bufferRefs) bufferRef.release();
  const watched = candidates.map((candidate, at): WatchedPartition => ({
    ...candidate,
    readableBytesBefore: readableBytes[at]!,
    isDownloading: downloading[at]!,
  }));
  await delayedFetches.wait(watched, reader, missingBytes, until, context);
  if (context.isGone) return { ...first, byteLength: 0, bufferRefs: [], rows: [] };
  return read(candidates, reader, maxBytes, until, context);
}

/** Rechecks leadership after the read. Replaces a partition's records with NOT_LEADER_OR_FOLLOWER if leadership cannot be confirmed. */
async function confirmed(rows: readonly FetchRow[], context: RequestContext): Promise<readonly FetchRow[]> {
  const isStillLed = await confirmLeadership(rows.flatMap(({ led }) => led ?? []), context);
  return rows.map((row) => row.led === null || isStillLed(row.led) ? row : errorRow(row.target, "NOT_LEADER_OR_FOLLOWER"));
}

async function read(
  candidates: readonly FetchCandidate[],
  reader: Reader,
  maxBytes: number,
  until: Deadline,
  context: RequestContext,
): Promise<FetchResult> {
  let wanted = 0;
  let batchBytes = 0;
  for (const candidate of candidates) {
    const bytes = wantedBytes(candidate, reader);
    wanted += bytes;
    if (bytes > 0) batchBytes = Math.max(batchBytes, firstBatchBytes(candidate.partition));
  }
  if (wanted === 0) return emptyResult(candidates, reader);
  const { fetchBudget } = context.services;
  const granted = await fetchBudget.take(Math.max(1, Math.min(wanted, maxBytes)), context.connection, until, batchBytes, context);
  if (granted === 0) return emptyResult(candidates, reader);
  const result = await readRecords(candidates, reader, granted, context.deadline);
  result.bufferRefs.push(fetchBudget.settle(Math.max(granted, batchBytes), result.byteLength, context.connection));
  return result;
}

function response(error: KafkaErrorName | null, sessionId: number, rows: readonly FetchRow[], context: RequestContext): FetchResponse {
  const responses: { readonly topic: string; readonly topicId: Uuid; readonly partitions: PartitionResponse[] }[] = [];
  const leaders = new Set<number>();
  for (const row of rows) {
    const { topic, topicId } = row.target;
    let group = responses.at(-1);
    if (group === undefined || group.topic !== topic || group.topicId !== topicId) {
      group = { topic, topicId, partitions: [] };
      responses.push(group);
    }
    let leader = NO_LEADER;
    if (row.error !== null && context.apiVersion >= 16 && (row.error === "NOT_LEADER_OR_FOLLOWER" || row.error === "FENCED_LEADER_EPOCH")) {
      leader = currentLeader(
        context.services,
        topicId === ZERO_UUID ? { name: topic } : { topicId },
        row.target.partition,
        context.connection,
      );
      if (leader.leaderId >= 0) leaders.add(leader.leaderId);
    }
    // Clients before v6 do not know KAFKA_STORAGE_ERROR. As in Kafka, they get an error after which they refresh their metadata.
    const compatible: FetchRow = row.error === "KAFKA_STORAGE_ERROR" && context.apiVersion <= 5
      ? { ...row, error: "NOT_LEADER_OR_FOLLOWER" }
      : row;
    group.partitions.push(partitionResponse(compatible, leader));
  }
  return {
    throttleTimeMs: 0,
    errorCode: error === null ? 0 : errorCode(error),
    sessionId,
    responses,
    nodeEndpoints: leaders.size === 0 ? [] : leaderEndpoints(context.services, leaders, context.connection),
  };
}

type PartitionResponse = FetchResponse["responses"][number]["partitions"][number];

export function partitionResponse(row: FetchRow, leader: LeaderHint): PartitionResponse {
  return {
    partitionIndex: row.target.partition,
    errorCode: row.error === null ? 0 : errorCode(row.error),
    highWatermark: row.highWatermark,
    lastStableOffset: row.lastStableOffset,
    logStartOffset: row.logStartOffset,
    divergingEpoch: row.divergingEpoch === null
      ? NO_DIVERGENCE
      : { epoch: row.divergingEpoch.leaderEpoch, endOffset: row.divergingEpoch.endOffset },
    currentLeader: leader,
    snapshotId: NO_SNAPSHOT,
    abortedTransactions: row.abortedTransactions,
    preferredReadReplica: row.preferredReplica ?? -1,
    records: row.chunks,
  };
}

const NO_DIVERGENCE = { epoch: -1, endOffset: -1 };
const NO_SNAPSHOT = { endOffset: -1, epoch: -1 };
