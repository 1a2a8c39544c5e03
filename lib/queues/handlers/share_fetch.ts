/**
 * ShareFetch, versions 1-2: acquires records for a member of a share group, and takes its acknowledgements (KIP-932).
 * - Epoch 0 opens a session, and -1 ends it. The session remembers the partitions. Its end releases the member's records.
 * - The response waits for the first record or for `max_wait_ms`, and until the acknowledgements are durable.
 * - Version 2 can limit the number of records exactly (KIP-1206), and renew locks (KIP-1222).
 * - The response has only batches with acquired records. A large batch without compression is cut down to these.
 * Not used: `min_bytes`, because a job must not wait for others, and `batch_size`, because locks do not depend on batches.
 */
import { ELEMENT_BYTES, handler, type Outcome, shareFetchError, SUCCESS } from "../../broker/mod.ts";
import { failed } from "../leader/leader_operations.ts";
import type { QueueContext, QueueServices } from "../services.ts";
import {
  errorCode,
  type KafkaErrorName,
  partitionIdKey,
  SHARE_ACQUIRE_MODES,
  SHARE_SESSION_EPOCHS,
  ShareFetch,
  type ShareFetchRequest,
  type ShareFetchResponse,
} from "../../protocol/mod.ts";
import type { PartitionId, Received } from "../types.ts";
import { acknowledgeAll, byTopic, invalid, onShareGroup, readDenials, refusalOf } from "./requests.ts";
import type { ShareSession } from "../sessions.ts";

/** Time limit for reading and sending, in addition to `max_wait_ms`. */
const READ_MS = 30_000;
const WAIT_MS_MAX = 10 * 60_000;
/** A session keeps partitions that this node does not know yet. They need no permission, so their number is limited. */
const UNKNOWN_PARTITIONS_MAX = 1_000;

const waitMsOf = ({ maxWaitMs }: ShareFetchRequest): number => Math.min(Math.max(0, maxWaitMs), WAIT_MS_MAX);

export const shareFetch = handler<ShareFetchRequest, ShareFetchResponse>({
  api: ShareFetch,
  access: onShareGroup(),
  budgetMs: (request) => waitMsOf(request) + READ_MS,
  partitionsOf: (request, { shareSessions }: QueueServices) => [
    ...shareSessions.partitionsOf(request.groupId ?? "", request.memberId ?? ""),
    ...namedPartitions(request),
  ],

  async handle(request, context: QueueContext) {
    const { shares, shareSessions } = context.services;
    const refusal = refusalOf(request, context) ?? problemOf(request);
    if (refusal !== null) return failure(refusal);
    const [groupId, memberId, epoch] = [request.groupId!, request.memberId!, request.shareSessionEpoch];
    const session = epoch === SHARE_SESSION_EPOCHS.open
      ? shareSessions.open(groupId, memberId, context)
      : shareSessions.next(groupId, memberId, epoch);
    if (typeof session === "string") return failure({ error: session, message: null });
    const isLast = epoch === SHARE_SESSION_EPOCHS.close;
    const named = isLast ? [] : namedPartitions(request);
    if (!updateSession(session, named, request, context)) {
      await shareSessions.close(session);
      return failure({ error: "SHARE_SESSION_LIMIT_REACHED", message: "The session has too many partitions" });
    }
    // The acknowledgements come first, because they free locks.
    const [acknowledged, received] = await Promise.all([
      acknowledgeAll(request, context),
      isLast ? [] : receive(request, session, context),
    ]);
    if (isLast) await shareSessions.close(session);
    const rows = new Map(
      [...[...named, ...acknowledged].map((id) => failed(id, SUCCESS)), ...received].map((row) => [partitionIdKey(row), row]),
    );
    const outcomes = new Map(acknowledged.map((row) => [partitionIdKey(row), row]));
    const fieldsOf = (row: Received) => {
      const { error, message } = outcomes.get(partitionIdKey(row)) ?? SUCCESS;
      return {
        errorCode: errorCode(shareFetchError(row.error)),
        errorMessage: row.message,
        acknowledgeErrorCode: errorCode(error),
        acknowledgeErrorMessage: message,
        records: row.records,
        acquiredRecords: row.acquired,
      };
    };
    return {
      errorCode: 0,
      acquisitionLockTimeoutMs: shares.configOf(groupId).lockMs,
      ...byTopic(rows.values(), ({ error }) => error === "NOT_LEADER_OR_FOLLOWER", fieldsOf, context),
    };
  },

  refuse: (_request, error: KafkaErrorName, message) => failure({ error, message }),
});

const failure = ({ error, message }: Outcome): ShareFetchResponse => (
  { errorCode: errorCode(error), errorMessage: message, acquisitionLockTimeoutMs: 0, responses: [], nodeEndpoints: [] }
);

function problemOf(request: ShareFetchRequest): Outcome | null {
  const { shareSessionEpoch, shareAcquireMode, isRenewAck, maxWaitMs, minBytes, maxBytes, maxRecords, topics } = request;
  if (!Object.values<number>(SHARE_ACQUIRE_MODES).includes(shareAcquireMode)) {
    return invalid(`The acquire mode ${shareAcquireMode} is unknown`);
  }
  if (isRenewAck && [maxWaitMs, minBytes, maxBytes, maxRecords].some((limit) => limit !== 0)) {
    return invalid("A request that renews locks must have 0 in maxWaitMs, minBytes, maxBytes and maxRecords");
  }
  const acknowledges = () =>
    topics.some(({ partitions }) => partitions.some(({ acknowledgementBatches }) => acknowledgementBatches.length > 0));
  return shareSessionEpoch === SHARE_SESSION_EPOCHS.open && acknowledges()
    ? invalid("The request that opens a session cannot acknowledge")
    : null;
}

const namedPartitions = ({ topics }: ShareFetchRequest): readonly PartitionId[] =>
  topics.flatMap(({ topicId, partitions }) => partitions.map(({ partitionIndex: partition }) => ({ topicId, partition })));

/** Adds and removes partitions. Returns false if the session is too large. */
function updateSession(session: ShareSession, added: readonly PartitionId[], request: ShareFetchRequest, context: QueueContext): boolean {
  const { controller: { image }, shareSessions } = context.services;
  const { partitions } = session;
  for (const id of added) partitions.set(partitionIdKey(id), id);
  for (const { topicId, partitions: forgotten } of request.forgottenTopicsData) {
    for (const partition of forgotten) partitions.delete(partitionIdKey({ topicId, partition }));
  }
  context.holds?.(partitions.size * ELEMENT_BYTES);
  const unknown = () =>
    [...partitions.values()].filter(({ topicId, partition }) => image.topicById(topicId)?.partitions[partition] === undefined);
  return shareSessions.resized(session) && (partitions.size <= UNKNOWN_PARTITIONS_MAX || unknown().length <= UNKNOWN_PARTITIONS_MAX);
}

async function receive(request: ShareFetchRequest, session: ShareSession, context: QueueContext): Promise<readonly Received[]> {
  const { maxRecords, maxBytes } = request;
  if (maxRecords <= 0 || maxBytes <= 0) return [];
  const denialOf = readDenials(context);
  const all = [...session.partitions.values()];
  const received = await context.services.shares.receive({
    groupId: session.groupId,
    memberId: session.memberId,
    forwards: context.connection.onlyBroker !== null,
    partitions: all.filter(({ topicId }) => denialOf(topicId) === null),
    maxRecords,
    isRecordLimit: request.shareAcquireMode === SHARE_ACQUIRE_MODES.recordLimit,
    maxBytes,
    waitMs: waitMsOf(request),
  }, context);
  for (const { topicId, partition, acquired } of received) {
    if (acquired.length > 0) session.used.set(partitionIdKey({ topicId, partition }), { topicId, partition });
  }
  return [...received, ...all.flatMap((id) => denialOf(id.topicId) === null ? [] : [failed(id, denialOf(id.topicId)!)])];
}
