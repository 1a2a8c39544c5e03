/**
 * AddPartitionsToTxn, versions 0-5: adds partitions to a transaction (KIP-98).
 * - Producers send v0-3 before their first batch for a partition.
 * - Partition leaders send v4-5 to verify or add partitions. One such request can cover several transactions (KIP-890).
 * - If one partition of a transaction does not exist or is denied, none is added, and the others get OPERATION_NOT_ATTEMPTED.
 */
import {
  AddPartitionsToTxn,
  type AddPartitionsToTxnRequest,
  type AddPartitionsToTxnResponse,
  errorCode,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import type { TransactionPartitions } from "../../state/transactions/mod.ts";
import { denial, topicDenial } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";
import { fencedError } from "../error_mapping.ts";

const MANY_SINCE = 4;
const NEW_EPOCHS_SINCE = 5;

type Transaction = AddPartitionsToTxnRequest["transactions"][number];
type Topics = Transaction["topics"];
type ErrorOf = (topic: string, partition: number) => KafkaErrorName;

export const addPartitionsToTxn = handler<AddPartitionsToTxnRequest, AddPartitionsToTxnResponse>({
  api: AddPartitionsToTxn,

  access(request, context, next) {
    const error = context.apiVersion >= MANY_SINCE
      ? denial(context, "cluster-action", "cluster")
      : denial(context, "write", "transactional-id", request.v3AndBelowTransactionalId);
    if (error !== null) return next.refuse(request, error, "");
    const topics = request.v3AndBelowTopics;
    const denied = new Set(topics.map(({ name }) => name).filter((name) => topicDenial(context, "write", name) !== null));
    if (denied.size === 0) return next.handle(request, context);
    return {
      resultsByTopicV3AndBelow: resultsOf(topics, (name) => denied.has(name) ? "TOPIC_AUTHORIZATION_FAILED" : "OPERATION_NOT_ATTEMPTED"),
    };
  },

  async handle(request, context) {
    if (context.apiVersion >= MANY_SINCE) {
      return {
        resultsByTransaction: await Promise.all(request.transactions.map(async (transaction) => ({
          transactionalId: transaction.transactionalId,
          topicResults: resultsOf(transaction.topics, await add(transaction, context)),
        }))),
      };
    }
    const topics = request.v3AndBelowTopics;
    const errorOf = await add({
      transactionalId: request.v3AndBelowTransactionalId,
      producerId: request.v3AndBelowProducerId,
      producerEpoch: request.v3AndBelowProducerEpoch,
      verifyOnly: false,
      topics,
    }, context);
    return { resultsByTopicV3AndBelow: resultsOf(topics, errorOf) };
  },

  refuse: (request, error) => ({
    errorCode: errorCode(error),
    resultsByTransaction: [],
    resultsByTopicV3AndBelow: resultsOf(request.v3AndBelowTopics, () => error),
  }),
});

async function add(
  { transactionalId, producerId, producerEpoch, verifyOnly, topics }: Transaction,
  context: RequestContext,
): Promise<ErrorOf> {
  const { services, deadline, apiVersion } = context;
  // This also applies to requests of partition leaders, whose metadata may be newer. The coordinator takes a partition that it does not
  // know for a deleted one, and sends it no marker.
  const exists = (topic: string, partition: number) => services.controller.image.topics.get(topic)?.partitions[partition] !== undefined;
  if (topics.some(({ name, partitions }) => partitions.some((partition) => !exists(name, partition)))) {
    return (topic, partition) => exists(topic, partition) ? "OPERATION_NOT_ATTEMPTED" : "UNKNOWN_TOPIC_OR_PARTITION";
  }
  const partitions: TransactionPartitions = new Map(
    // A request may name a topic more than once.
    Array.from(Map.groupBy(topics, ({ name }) => name), ([name, entries]) => [name, entries.flatMap(({ partitions }) => partitions)]),
  );
  const { error, missing } = await services.transactions.addPartitions({
    transactionalId,
    producerId: Number(producerId),
    producerEpoch,
    partitions,
    isCheck: verifyOnly,
    version: apiVersion >= NEW_EPOCHS_SINCE ? 2 : 1,
  }, deadline);
  const known = fencedError(error, apiVersion >= 2);
  if (known !== "NONE" || !verifyOnly) return () => known;
  const missingByTopic = new Map(Array.from(missing ?? [], ([topic, indexes]) => [topic, new Set(indexes)]));
  return (topic, partition) => missingByTopic.get(topic)?.has(partition) ? "TRANSACTION_ABORTABLE" : "NONE";
}

function resultsOf(topics: Topics, errorOf: ErrorOf) {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partitionIndex) => ({
      partitionIndex,
      partitionErrorCode: errorCode(errorOf(name, partitionIndex)),
    })),
  }));
}
