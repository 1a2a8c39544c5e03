/**
 * Executes a Fetch request whose partitions have different leaders. The local node keeps the client's fetch session and sends a separate
 * fetch to each leader. Once one leader responds, this node asks the others to respond immediately.
 *
 * Records that this node has in its own replicas are read locally, and the leader only confirms them (`local_reads.ts`).
 */
import { errorCode, errorName, type FetchRequest, type FetchResponse, INT64_MAX, ZERO_UUID } from "../../protocol/mod.ts";
import { byteLengthOf, WITHOUT_RECORDS } from "../fetch/fetch_read.ts";
import type { FetchOutcome, FetchTarget } from "../fetch/fetch_session.ts";
import { NO_REPLY, type RequestContext } from "../handler.ts";
import { authorizeTargets, errorTopics, partitionResponse, sessionRequest } from "../handlers/fetch.ts";
import { NO_LEADER } from "../metadata/leader_hints.ts";
import { type LocalReads, readLocally } from "./local_reads.ts";
import type { PartRunner } from "./part_runner.ts";

type TopicRequest = FetchRequest["topics"][number];
type TopicResponse = FetchResponse["responses"][number];
type Row = TopicResponse["partitions"][number];

const TOPIC_IDS_SINCE = 13;

export async function forwardFetch(
  request: FetchRequest,
  context: RequestContext,
  runner: PartRunner,
): Promise<FetchResponse | typeof NO_REPLY> {
  const session = context.services.fetchSessions.open(
    sessionRequest(request, context.apiVersion >= TOPIC_IDS_SINCE),
    context.connection.principal,
  );
  if (typeof session === "string") return { errorCode: errorCode(session), responses: [] };

  const { permitted, denied } = authorizeTargets(session.targets, context);
  const totalBytesMax = Math.min(request.maxBytes, context.services.settings.fetchMaxBytes);
  const local = await readLocally(request, permitted, totalBytesMax, context);
  // Without memory for records, the leaders only wait and report their offsets.
  const hasMemory = !context.services.fetchBudget.isExhausted;
  const whole: FetchRequest = {
    ...request,
    sessionId: 0,
    sessionEpoch: -1,
    forgottenTopicsData: [],
    topics: topicsOf(
      permitted.map((target) => ({ ...local.targetForLeader(target), ...(hasMemory ? {} : { maxBytes: WITHOUT_RECORDS }) })),
    ),
    maxWaitMs: local.byteLength > 0 ? 0 : request.maxWaitMs,
  };
  const parts = runner.partsOf(whole, context);
  if (parts === null) return NO_REPLY;
  const maxBytes = Math.floor(Math.max(0, totalBytesMax - local.byteLength) / Math.max(1, parts.size));
  const limited = new Map(Array.from(parts, ([node, part]) => [node, { ...part, maxBytes }]));
  const nodes = [...limited.keys()];
  const running = runner.start(limited, context, refuse).map((part, at) =>
    nodes[at] === runner.leaders.own ? part : { ...part, response: part.response.then((response) => counted(response, context)) }
  );
  let isUrgent = false;
  const proceed = (): void => {
    if (isUrgent) return;
    isUrgent = true;
    for (const part of running) part.proceed();
  };
  const interruption = context.whenInterrupted(proceed);
  // As on a single node, unknown topics do not end the wait. Otherwise a consumer of a deleted topic would fetch without a pause.
  const onResponse = (part: unknown): void => {
    if (!hasOnlyUnknownTopics(part as FetchResponse | typeof NO_REPLY)) proceed();
  };
  for (const { response } of running) void response.then(onResponse, proceed);
  const response = running.length === 0 ? EMPTY : await runner.join(running) as FetchResponse | typeof NO_REPLY;
  interruption.cancel();
  // The client is being disconnected, because another node could not execute its request.
  if (response === NO_REPLY) return NO_REPLY;

  const outcomes = limitRecords(outcomesOf(response, permitted, local), permitted, totalBytesMax);
  const refusals = denied.map((row): Outcome => ({ ...row, row: partitionResponse(row, NO_LEADER) }));
  const { error, sessionId, rows } = session.complete([...outcomes, ...refusals]);
  return { ...response, errorCode: response.errorCode || (error === null ? 0 : errorCode(error)), sessionId, responses: responsesOf(rows) };
}

/**
 * Counts the records of another node in this node's memory until they are sent, or drops them if that is used up. The leaders count them
 * too, but their limits add up. The request is its own client here, so that its local part does not wait for memory that it holds itself.
 */
function counted(part: unknown, context: RequestContext): unknown {
  if (part === NO_REPLY) return part;
  const { fetchBudget } = context.services;
  const response = part as FetchResponse;
  let bytes = 0;
  for (const { partitions } of response.responses) for (const { records } of partitions) bytes += byteLengthOf(records);
  if (bytes === 0) return response;
  if (fetchBudget.isExhausted) {
    return { ...response, responses: response.responses.map((topic) => ({ ...topic, partitions: topic.partitions.map(withoutRecords) })) };
  }
  context.holdUntilSent(fetchBudget.settle(0, bytes, context));
  return response;
}

const withoutRecords = (row: Row): Row => ({ ...row, records: [], abortedTransactions: row.abortedTransactions === null ? null : [] });

const EMPTY: FetchResponse = { errorCode: 0, responses: [] };
const UNKNOWN_TOPIC: ReadonlySet<number> = new Set([errorCode("UNKNOWN_TOPIC_OR_PARTITION"), errorCode("UNKNOWN_TOPIC_ID")]);

const hasOnlyUnknownTopics = (response: FetchResponse | typeof NO_REPLY): boolean =>
  response !== NO_REPLY && response.errorCode === 0 &&
  response.responses.every(({ partitions }) => partitions.every((row) => UNKNOWN_TOPIC.has(row.errorCode)));

/**
 * Builds the response for a forwarded fetch that failed. Every partition gets NOT_LEADER_OR_FOLLOWER, so that the client refreshes its
 * metadata.
 */
const refuse = ({ topics }: FetchRequest): FetchResponse => ({ errorCode: 0, responses: errorTopics(topics, "NOT_LEADER_OR_FOLLOWER") });

function topicsOf(targets: readonly FetchTarget[]): readonly TopicRequest[] {
  return groupByTopic(targets, (target) => target, (target) => ({
    partition: target.partition,
    currentLeaderEpoch: target.currentLeaderEpoch,
    fetchOffset: Number.isFinite(target.fetchOffset) ? target.fetchOffset : INT64_MAX,
    lastFetchedEpoch: target.lastFetchedEpoch,
    logStartOffset: -1,
    partitionMaxBytes: target.maxBytes,
    replicaDirectoryId: ZERO_UUID,
    highWatermark: INT64_MAX,
  }));
}

interface Outcome extends FetchOutcome {
  readonly row: Row;
}

function outcomesOf({ responses }: FetchResponse, targets: readonly FetchTarget[], local: LocalReads): readonly Outcome[] {
  const byKey = new Map(targets.map((target) => [keyOf(target, target.partition), target]));
  return responses.flatMap((topic) =>
    topic.partitions.map((leaderRow) => {
      const target = byKey.get(keyOf(topic, leaderRow.partitionIndex))!;
      const row = local.complete(target, leaderRow);
      return {
        row,
        target,
        error: row.errorCode === 0 ? null : errorName(row.errorCode),
        highWatermark: row.highWatermark,
        logStartOffset: row.logStartOffset ?? -1,
        byteLength: byteLengthOf(row.records),
        diverging: (row.divergingEpoch?.epoch ?? -1) >= 0,
      };
    })
  );
}

/**
 * Removes the records of partitions that do not fit into `bytesMax`. Each leader returns its first batch whole, but only the first batch of
 * the response may exceed the limit (KIP-74). The order of `targets` decides, so that no partition starves.
 */
function limitRecords(outcomes: readonly Outcome[], targets: readonly FetchTarget[], bytesMax: number): readonly Outcome[] {
  if (outcomes.reduce((sum, { byteLength }) => sum + byteLength, 0) <= bytesMax) return outcomes;
  const positions = new Map(targets.map((target, at) => [target, at]));
  let keptBytes = 0;
  return outcomes.toSorted((a, b) => positions.get(a.target)! - positions.get(b.target)!).map((outcome) => {
    const { row, byteLength } = outcome;
    if (byteLength > 0 && keptBytes > 0 && keptBytes + byteLength > bytesMax) {
      return { ...outcome, byteLength: 0, row: withoutRecords(row) };
    }
    keptBytes += byteLength;
    return outcome;
  });
}

const responsesOf = (outcomes: readonly Outcome[]): readonly TopicResponse[] =>
  groupByTopic(outcomes, ({ target }) => target, ({ row }) => row);

const keyOf = ({ topic, topicId }: { readonly topic: string; readonly topicId: string }, partition: number): string =>
  `${topicId === ZERO_UUID ? topic : topicId}\n${partition}`;

/** Groups consecutive items of the same topic. Keeps the order. */
function groupByTopic<Item, Partition>(
  items: readonly Item[],
  targetOf: (item: Item) => FetchTarget,
  partitionOf: (item: Item) => Partition,
): readonly { readonly topic: string; readonly topicId: FetchTarget["topicId"]; readonly partitions: Partition[] }[] {
  const topics: { readonly topic: string; readonly topicId: FetchTarget["topicId"]; readonly partitions: Partition[] }[] = [];
  for (const item of items) {
    const { topic, topicId } = targetOf(item);
    const last = topics.at(-1);
    if (last?.topic === topic && last.topicId === topicId) last.partitions.push(partitionOf(item));
    else topics.push({ topic, topicId, partitions: [partitionOf(item)] });
  }
  return topics;
}
