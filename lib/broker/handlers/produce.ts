/**
 * Produce, versions 3-13 (topic ids since 13). Versions 0-2 are advertised because librdkafka requires it, but not supported.
 * - All batches are appended before the first `await`, so that records are in the log in the order of arrival.
 * - acks=-1 waits for the high watermark, acks=1 for the local disk. acks=0 has no response, and an error closes the connection.
 * - After `timeout_ms`, the error is REQUEST_TIMED_OUT, and the outcome is unknown.
 * - A repeated batch of an idempotent producer gets its original offset (KIP-98).
 * - Errors include the invalid records (KIP-467) and the current leader (KIP-951).
 * - Batches beyond the `ValidationBudget` of a request get NOT_ENOUGH_REPLICAS, which producers retry.
 * - The first batch of a transaction in a partition waits until the partition has been added to the transaction (KIP-890).
 * - No client can write to an internal topic. Kafka allows it for the client id `__admin_client`, which any client can send.
 * - If a topic requires schema ids, a request with an unknown one waits until this node has read the new schemas.
 */
import { type Deadline, narrow } from "../../io/mod.ts";
import {
  errorCode,
  errorName,
  isOneBatch,
  kafkaError,
  type KafkaErrorName,
  Produce,
  type ProduceRequest,
  type ProduceResponse,
  readBatchHeader,
  ValidationBudget,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import type { AcknowledgementWaiter, AppendOptions, AppendResult, Partition, RecordError } from "../../replication/types.ts";
import { both, denial, perItem, topicDenial, whole } from "../security/access/rules.ts";
import { handler, NO_REPLY, type RequestContext } from "../handler.ts";
import { currentLeader, leaderEndpoints, type LeaderHint, NO_LEADER } from "../metadata/leader_hints.ts";
import { withRecordCheck } from "../produce/record_check.ts";
import { appendInTransaction, hasTransaction, type Joins, NEW_EPOCHS_SINCE } from "../produce/transactional_produce.ts";
import type { BatchRefusals } from "../produce/types.ts";

type Topic = ProduceRequest["topicData"][number];
type TopicResponse = ProduceResponse["responses"][number];
type PartitionResponse = TopicResponse["partitionResponses"][number];
type Options = AppendOptions & { readonly acks: -1 | 0 | 1; readonly refusals: BatchRefusals };

/** The response for one partition. The error fields are mutable, because the write can still fail after this object is created. */
interface Row extends PartitionResponse {
  errorCode: number;
  errorMessage: string | null;
  currentLeader: LeaderHint;
}

/** Time that the handler may run beyond the client's `timeout_ms`, so that it can report which partitions timed out. */
const REPLY_MS = 5_000;

export const produce = handler<ProduceRequest, ProduceResponse>({
  api: Produce,
  access: both(
    whole((request, context) =>
      request.transactionalId !== null && hasTransaction(request)
        ? denial(context, "write", "transactional-id", request.transactionalId)
        : null
    ),
    perItem("topicData", "responses", ({ name, topicId }, context) => topicDenial(context, "write", name, topicId)),
  ),
  isPipelined: true,
  appendsRecords: true,
  expectsNoReply: ({ acks }) => acks === 0,

  // Longer than the time limit for acknowledgements, so that the response can contain the outcome of each partition.
  budgetMs: (request) => Math.max(0, request.timeoutMs) + REPLY_MS,

  handle(request, context) {
    const { acks } = request;
    if (acks !== -1 && acks !== 0 && acks !== 1) {
      return refuseAll(request, "INVALID_REQUIRED_ACKS", `acks is ${acks}, it must be -1, 0 or 1`);
    }
    if (!hasTransaction(request)) return withRecordCheck(request, context, (refusals) => append(request, acks, context, refusals, null));
    if (request.transactionalId === null) {
      return refuseAll(request, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", "The request has transactional records, but no transactional id");
    }
    return withRecordCheck(
      request,
      context,
      (refusals) => appendInTransaction(request, context, (joins) => append(request, acks, context, refusals, joins)),
    );
  },

  refuse: (request, error, message) => refuseAll(request, error, message),
});

/**
 * Appends the request's records and returns the response. The append is synchronous, so records reach the log in request order.
 * @param joins results of adding the partitions to the producer's transaction. Null for a request without transactional records.
 */
function append(
  request: ProduceRequest,
  acks: -1 | 0 | 1,
  context: RequestContext,
  refusals: BatchRefusals,
  joins: Joins | null,
): ProduceResponse | typeof NO_REPLY | Promise<ProduceResponse> {
  const pending = new PendingRows();
  const leaders = new Set<number>();
  const until = narrow(context.deadline, "produce.acknowledge", context.services.io.clock.mono(), Math.max(0, request.timeoutMs));
  const options = { internal: false, acks, produceVersion: context.apiVersion, budget: new ValidationBudget(), refusals };
  const responses = request.topicData.map((topic) => appendTopic(topic, options, until, context, pending, leaders, joins));
  if (acks === 0) {
    // Requests with acks=0 have no response, so an error can only be reported by closing the connection, as in Kafka. The client then
    // refreshes its metadata.
    const failed = responses.flatMap(({ partitionResponses }) => partitionResponses).find((row) => row.errorCode !== 0);
    if (failed !== undefined) {
      context.closeConnection(`acks is 0 and partition ${failed.index} failed with ${errorName(failed.errorCode)}`);
    }
    return NO_REPLY;
  }
  return pending.isDone ? reply(responses, leaders, context) : replyLater(responses, leaders, pending, context);
}

function appendTopic(
  topic: Topic,
  options: Options,
  until: Deadline,
  context: RequestContext,
  pending: PendingRows,
  leaders: Set<number>,
  joins: Joins | null,
): TopicResponse {
  const { services, apiVersion, bufferRef } = context;
  const byId = apiVersion >= 13;
  const image = byId ? services.controller.image.topicById(topic.topicId) : services.controller.image.topics.get(topic.name) ?? null;
  const { acks } = options;
  const refusal = refusalOfTopic(image, byId);
  const rows = new Array<Row>(topic.partitionData.length);
  for (let at = 0; at < rows.length; at++) {
    const { index, records } = topic.partitionData[at]!;
    if (refusal !== null || image?.partitions[index] === undefined) {
      rows[at] = errorRow(index, refusal ?? "UNKNOWN_TOPIC_OR_PARTITION", null);
      continue;
    }
    const partition = byId ? services.partitions.byId(topic.topicId, index) : services.partitions.byName(topic.name, index);
    const result = joins === null || partition === null
      ? appendRecords(partition, records, bufferRef, options)
      : appendJoined(partition, records, bufferRef, { ...options, isNewEpoch: apiVersion >= NEW_EPOCHS_SINCE }, joins);
    if (
      !result.ok && result.error === "OUT_OF_ORDER_SEQUENCE_NUMBER" && partition!.isReplicated && !services.controller.readLease.isValid
    ) {
      // A new leader may have acknowledged the batches that are missing here.
      rows[at] = errorRow(index, "NOT_LEADER_OR_FOLLOWER", "Cannot check the sequence: this node may no longer lead the partition");
      continue;
    }
    if (!result.ok) {
      const isBeforeLog = partition !== null && joins?.refused.has(partition) === true;
      const logStart = isBeforeLog ? -1 : logStartIn(result.error, partition, records);
      const row = errorRow(index, result.error, result.message, result.recordErrors, logStart);
      rows[at] = row;
      if (result.error === "NOT_LEADER_OR_FOLLOWER") hintLeader(row, topic, context, leaders);
      continue;
    }
    const row: Row = {
      index,
      // `baseOffset` is -1 for a repeated batch whose offset is no longer known. Clients treat DUPLICATE_SEQUENCE_NUMBER as a success
      // without an offset. If the response had no error, they would return -1 as the record's offset.
      errorCode: result.baseOffset < 0 && acks !== 0 ? errorCode("DUPLICATE_SEQUENCE_NUMBER") : 0,
      baseOffset: result.baseOffset,
      logAppendTimeMs: result.logAppendTimeMs,
      logStartOffset: result.logStartOffset,
      recordErrors: NO_RECORD_ERRORS,
      errorMessage: null,
      currentLeader: NO_LEADER,
    };
    rows[at] = row;
    const recordCount = result.baseOffset < 0 ? 0 : result.lastOffset - result.baseOffset + 1;
    services.traffic.addProduced(partition!.topicId, records!.byteLength, recordCount);
    if (acks === 0) context.unansweredAppends.add(partition!, result.lastOffset, until);
    else pending.waitFor(row, topic, partition!, result.lastOffset, acks, until);
  }
  return { name: topic.name, topicId: topic.topicId, partitionResponses: rows };
}

function appendRecords(
  partition: Partition | null,
  records: Uint8Array | null,
  bufferRef: RequestContext["bufferRef"],
  options: Options,
): AppendResult {
  if (partition === null) return refused("NOT_LEADER_OR_FOLLOWER", "Cannot append: this node has no replica of the partition");
  if (records === null || records.byteLength === 0) {
    return refused("INVALID_RECORD", "Cannot append: the request has no record batch for the partition");
  }
  const result = options.refusals.get(records) ?? partition.append(records, bufferRef, options);
  if (!result.ok && kafkaError(result.error).retriable && isOneBatch(records)) {
    // The log accepts any sequence from an unknown producer, so its second batch could overtake the refused first one.
    const header = readBatchHeader(records);
    if (header.producerId >= 0 && header.baseSequence === 0) partition.firstBatches.requireRetry(header);
  }
  return result;
}

function appendJoined(
  partition: Partition,
  records: Uint8Array | null,
  bufferRef: RequestContext["bufferRef"],
  options: Options,
  { joined, refused: errors }: Joins,
): AppendResult {
  const error = errors.get(partition);
  if (error !== undefined) {
    if (error === "NOT_ENOUGH_REPLICAS") partition.firstBatches.requireRetry(readBatchHeader(records!));
    return refused(error, "Cannot append: the partition cannot join the transaction");
  }
  return appendRecords(partition, records, bufferRef, { ...options, join: joined.get(partition) ?? null });
}

async function replyLater(
  responses: TopicResponse[],
  leaders: Set<number>,
  pending: PendingRows,
  context: RequestContext,
): Promise<ProduceResponse> {
  for (const { row, topic } of await pending.lostLeader()) hintLeader(row, topic, context, leaders);
  return reply(responses, leaders, context);
}

/** Waits until all appends of one Produce request are acknowledged. If an append fails, sets the error in that partition's response. */
class PendingRows implements AcknowledgementWaiter {
  readonly #rows: Row[] = [];
  readonly #topics: Topic[] = [];
  readonly #lostLeader: { readonly row: Row; readonly topic: Topic }[] = [];
  #open = 0;
  readonly #done = Promise.withResolvers<void>();

  get isDone(): boolean {
    return this.#open === 0;
  }

  waitFor(row: Row, topic: Topic, partition: Partition, lastOffset: number, acks: 1 | -1, until: Deadline): void {
    if (partition.isAcknowledged(lastOffset, acks)) return;
    this.#open++;
    this.#rows.push(row);
    this.#topics.push(topic);
    partition.whenAcknowledged(lastOffset, acks, until, this, this.#rows.length - 1);
  }

  acknowledged(tag: number, error: KafkaErrorName | null): void {
    if (error !== null) {
      const row = this.#rows[tag]!;
      row.errorCode = errorCode(error);
      if (error === "NOT_LEADER_OR_FOLLOWER") this.#lostLeader.push({ row, topic: this.#topics[tag]! });
    }
    if (--this.#open === 0) this.#done.resolve();
  }

  /** Waits until all appends have succeeded or failed. Returns the partitions that failed because this node lost leadership. */
  async lostLeader(): Promise<readonly { readonly row: Row; readonly topic: Topic }[]> {
    await this.#done.promise;
    return this.#lostLeader;
  }
}

function reply(responses: TopicResponse[], leaders: ReadonlySet<number>, context: RequestContext): ProduceResponse {
  return {
    responses,
    throttleTimeMs: 0,
    nodeEndpoints: leaders.size === 0 ? [] : leaderEndpoints(context.services, leaders, context.connection),
  };
}

function hintLeader(row: Row, topic: Topic, context: RequestContext, leaders: Set<number>): void {
  if (context.apiVersion < 10) return;
  const leader = currentLeader(
    context.services,
    topic.topicId === ZERO_UUID ? { name: topic.name } : { topicId: topic.topicId },
    row.index,
    context.connection,
  );
  row.currentLeader = leader;
  if (leader.leaderId >= 0) leaders.add(leader.leaderId);
}

const NO_RECORD_ERRORS: readonly never[] = [];

function refused(error: KafkaErrorName, message: string): AppendResult {
  return { ok: false, error, message, recordErrors: NO_RECORD_ERRORS };
}

/** Errors that are detected before the append. As in Kafka, a response with one of them has no log start offset. */
const CHECKED_BEFORE_LOG: ReadonlySet<KafkaErrorName> = new Set(["CORRUPT_MESSAGE", "MESSAGE_TOO_LARGE", "UNSUPPORTED_COMPRESSION_TYPE"]);

function logStartIn(error: KafkaErrorName, partition: Partition | null, records: Uint8Array | null): number {
  if (partition === null || records === null) return -1;
  const hasReachedLog = !CHECKED_BEFORE_LOG.has(error) && isOneBatch(records);
  return hasReachedLog ? partition.logStartOffset : -1;
}

function refusalOfTopic(topic: { readonly internal: boolean } | null, byId: boolean): KafkaErrorName | null {
  if (topic === null) return byId ? "UNKNOWN_TOPIC_ID" : "UNKNOWN_TOPIC_OR_PARTITION";
  return topic.internal ? "INVALID_TOPIC_EXCEPTION" : null;
}

function errorRow(
  index: number,
  error: KafkaErrorName,
  message: string | null,
  recordErrors: readonly RecordError[] = NO_RECORD_ERRORS,
  logStartOffset = -1,
): Row {
  return {
    index,
    errorCode: errorCode(error),
    baseOffset: -1,
    logAppendTimeMs: -1,
    logStartOffset,
    recordErrors: recordErrors.map(({ batchIndex, message }) => ({ batchIndex, batchIndexErrorMessage: message })),
    errorMessage: message,
    currentLeader: NO_LEADER,
  };
}

function refuseAll(request: ProduceRequest, error: KafkaErrorName, message: string): ProduceResponse {
  return {
    responses: request.topicData.map((topic) => ({
      name: topic.name,
      topicId: topic.topicId,
      partitionResponses: topic.partitionData.map(({ index }) => errorRow(index, error, message)),
    })),
    throttleTimeMs: 0,
    nodeEndpoints: [],
  };
}
