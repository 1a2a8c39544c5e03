/**
 * Forwards a Produce request, and keeps a producer's first batch in a partition ahead of its later ones.
 *
 * A leader accepts any sequence from an unknown producer, at the latest when the batch is repeated. If the second batch were written first,
 * the first one could never be written. The client cannot prevent this, because it does not notice that its requests take different
 * connections or go to different leaders.
 */
import {
  errorName,
  isOneBatch,
  kafkaError,
  type KafkaErrorName,
  type NodeId,
  type ProduceRequest,
  type ProduceResponse,
  readBatchHeader,
  TOPIC_NAME_LENGTH_MAX,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { type ConnectionInfo, NO_REPLY, type RequestContext } from "../handler.ts";
import type { PartRunner } from "./part_runner.ts";
import type { TopicKey } from "./split.ts";

type Response = ProduceResponse | typeof NO_REPLY;

/** A batch of an idempotent producer. */
interface Batch {
  readonly topic: TopicKey;
  readonly index: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly isFirst: boolean;
}

/** A first batch that is in progress, or that the producer must retry. */
interface FirstBatch {
  /** The node that is executing the batch. Null after a retriable error. */
  readonly node: NodeId | null;
  /** Time after which later batches pass again. The producer may have retried the batch on another connection. */
  readonly expiresAt: number;
}

/** Maximum number of first batches that are remembered for one connection. The oldest entry is evicted first. */
const FIRST_BATCHES_MAX = 1_000;
const AWAITING_RETRY_MS = 60_000;

/** The unacknowledged first batches of each connection, by `keyOf`. */
const firstBatches = new WeakMap<ConnectionInfo, Map<string, FirstBatch>>();

export function forwardProduce(request: ProduceRequest, context: RequestContext, runner: PartRunner): Response | Promise<Response> {
  const known = firstBatches.get(context.connection);
  const batches = batchesOf(request);
  if (!known?.size && !batches.some(({ isFirst }) => isFirst)) return runner.run(request, context);

  const { io } = context.services;
  const waiting = known ?? new Map<string, FirstBatch>();
  firstBatches.set(context.connection, waiting);
  const remember = (batch: Batch, node: NodeId | null): FirstBatch => {
    const first = { node, expiresAt: node === null ? io.clock.mono() + AWAITING_RETRY_MS : Infinity };
    waiting.set(keyOf(batch), first);
    if (waiting.size > FIRST_BATCHES_MAX) waiting.delete(waiting.keys().next().value!);
    return first;
  };
  const mayOvertake = (batch: Batch): boolean => {
    const first = batch.isFirst ? undefined : waiting.get(keyOf(batch));
    if (first === undefined) return false;
    if (io.clock.mono() < first.expiresAt) return first.node !== runner.leaders.ofTopic(batch.topic)(batch.index);
    waiting.delete(keyOf(batch));
    return false;
  };
  if (batches.some(mayOvertake)) {
    io.coveragePoint("forwarding.later_batch_refused");
    for (const batch of batches) if (batch.isFirst) remember(batch, null);
    // The first batch may still succeed. OUT_OF_ORDER_SEQUENCE_NUMBER would then be fatal for some clients.
    return runner.refuse(request, "NOT_LEADER_OR_FOLLOWER", "Cannot append: the producer's first batch in a partition is not acknowledged");
  }
  return runner.run(request, context, (node, part, response) => {
    const started = batchesOf(part)
      .filter((batch) => batch.isFirst || waiting.has(keyOf(batch)))
      .map((batch) => ({ batch, first: batch.isFirst ? remember(batch, node) : null }));
    if (started.length === 0) return;
    if (node !== runner.leaders.own) io.coveragePoint("forwarding.first_batch_sent");
    const settle = (errors: ReadonlyMap<string, KafkaErrorName>): void => {
      for (const { batch, first } of started) {
        const error = errors.get(partitionKeyOf(batch.topic, batch.index)) ?? "NONE";
        // The success of a later batch also counts: librdkafka then does not retry a first batch that has timed out.
        if (error === "NONE" || error === "DUPLICATE_SEQUENCE_NUMBER") waiting.delete(keyOf(batch));
        else if (waiting.get(keyOf(batch)) !== first) continue;
        else if (kafkaError(error).retriable) remember(batch, null);
        else waiting.delete(keyOf(batch));
      }
    };
    // The router handles a rejection.
    void response.then((answer) => settle(errorsOf(answer as Response)), () => {});
  });
}

function batchesOf({ acks, topicData }: ProduceRequest): readonly Batch[] {
  const batches: Batch[] = [];
  // With acks=0, an error closes the connection.
  if (acks === 0) return batches;
  for (const topic of topicData) {
    if (topic.name.length > TOPIC_NAME_LENGTH_MAX) continue;
    for (const { index, records } of topic.partitionData) {
      if (records === null || !isOneBatch(records)) continue;
      const { producerId, producerEpoch, baseSequence } = readBatchHeader(records);
      if (producerId >= 0) batches.push({ topic, index, producerId, producerEpoch, isFirst: baseSequence === 0 });
    }
  }
  return batches;
}

/** Returns the error of each partition, by `partitionKeyOf`. */
function errorsOf(response: Response): ReadonlyMap<string, KafkaErrorName> {
  const errors = new Map<string, KafkaErrorName>();
  for (const topic of response === NO_REPLY ? [] : response.responses) {
    const key = { name: topic.name ?? "", topicId: topic.topicId ?? ZERO_UUID };
    for (const { index, errorCode } of topic.partitionResponses) errors.set(partitionKeyOf(key, index), errorName(errorCode));
  }
  return errors;
}

const partitionKeyOf = ({ name, topicId }: TopicKey, index: number): string => `${topicId === ZERO_UUID ? name : topicId}\n${index}`;

const keyOf = ({ topic, index, producerId, producerEpoch }: Batch): string =>
  `${partitionKeyOf(topic, index)}\n${producerId}\n${producerEpoch}`;
