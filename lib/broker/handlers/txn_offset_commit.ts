/**
 * TxnOffsetCommit, versions 0-5: commits offsets of a group in a transaction (KIP-98). They take effect when the transaction is committed.
 * - Since v3, the request contains the consumer's generation, so that an old member cannot commit (KIP-447).
 * - Since v5, this request also adds the group to the transaction (KIP-890). Older producers send AddOffsetsToTxn first.
 */
import type { GroupCoordinator } from "../../coordinator/mod.ts";
import {
  errorCode,
  type KafkaErrorName,
  OFFSETS_TOPIC,
  TxnOffsetCommit,
  type TxnOffsetCommitRequest,
  type TxnOffsetCommitResponse,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { fencedError, groupWriteError } from "../error_mapping.ts";
import { both, onGroup, onTransaction, perTopic } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

const NEW_EPOCHS_SINCE = 5;

type Topic = TxnOffsetCommitRequest["topics"][number];

const offsetOf = ({ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata }: Topic["partitions"][number]) => ({
  partition: partitionIndex,
  offset: committedOffset,
  leaderEpoch: committedLeaderEpoch,
  metadata: committedMetadata,
});

export const txnOffsetCommit = handler<TxnOffsetCommitRequest, TxnOffsetCommitResponse>({
  api: TxnOffsetCommit,
  access: both(onTransaction(), both(onGroup("read"), perTopic("read", "topics"))),

  async handle(request, context) {
    const { groupId, memberId, groupInstanceId, generationId, topics } = request;
    const { services, deadline, apiVersion } = context;
    const { image } = services.controller;
    const exists = (topic: string, partition: number) => image.topics.get(topic)?.partitions[partition] !== undefined;
    const known = topics.flatMap((topic) => {
      const partitions = topic.partitions.filter(({ partitionIndex }) => exists(topic.name, partitionIndex));
      return partitions.length === 0
        ? []
        : [{ topic: topic.name, topicId: image.topics.get(topic.name)!.topicId ?? ZERO_UUID, partitions }];
    });
    if (known.length === 0) return responseOf(topics, () => "UNKNOWN_TOPIC_OR_PARTITION");
    const partition = services.partitions.byName(OFFSETS_TOPIC, services.groups.partitionFor(groupId));
    if (partition?.isLeader !== true) return responseOf(topics, () => "NOT_COORDINATOR");
    const { leaderEpoch } = partition;
    const joined = partition.joins.begin(Number(request.producerId), request.producerEpoch);
    let committed: ReturnType<GroupCoordinator["commit"]>;
    try {
      const refused = await join(request, partition, context);
      if (refused !== "NONE") return responseOf(topics, () => refused);
      // Another leader may have written the marker of the transaction meanwhile, which does not invalidate the join.
      if (partition.leaderEpoch !== leaderEpoch) return responseOf(topics, () => "NOT_COORDINATOR");
      if (!joined.isValid) return responseOf(topics, () => "INVALID_TXN_STATE");
      // `commit` appends before its first `await`, so no transaction marker can be written between the `isValid` check and the append.
      committed = services.groups.commit({
        groupId,
        memberId,
        instanceId: groupInstanceId,
        generation: generationId,
        knowsGroupIdNotFound: false,
        retentionMs: -1,
        producer: { producerId: Number(request.producerId), producerEpoch: request.producerEpoch },
        topics: known.map((topic) => ({ ...topic, partitions: topic.partitions.map(offsetOf) })),
      }, deadline);
    } finally {
      partition.joins.end(joined);
    }
    const reply = await committed;
    const errors = new Map(
      reply.topics.flatMap(({ topic, partitions }) => partitions.map((row) => [`${row.partition}/${topic}`, row.error])),
    );
    return responseOf(topics, (topic, partition) => {
      if (!exists(topic, partition)) return "UNKNOWN_TOPIC_OR_PARTITION";
      const error = reply.error === "NONE" ? errors.get(`${partition}/${topic}`) ?? "UNKNOWN_SERVER_ERROR" : reply.error;
      return fencedError(groupWriteError(error), apiVersion >= 2);
    });
  },

  refuse: ({ topics }, error) => responseOf(topics, () => error),
});

/**
 * Adds the group's `__consumer_offsets` partition to the transaction. Before v5, the producer adds the partition itself, and this function
 * only verifies that. Returns the error for the client, or NONE.
 */
async function join(
  { transactionalId, producerId: id, producerEpoch }: TxnOffsetCommitRequest,
  partition: Partition,
  { services, deadline, apiVersion }: RequestContext,
): Promise<KafkaErrorName> {
  const producerId = Number(id);
  if (partition.isInTransaction(producerId, producerEpoch)) return "NONE";
  const partitions = new Map([[OFFSETS_TOPIC, [partition.partition]]]);
  const isNewEpoch = apiVersion >= NEW_EPOCHS_SINCE;
  const error = await services.transactionPartitions.join({ transactionalId, producerId, producerEpoch, partitions, isNewEpoch }, deadline);
  return errorFor(error, apiVersion);
}

function errorFor(error: KafkaErrorName, apiVersion: number): KafkaErrorName {
  switch (error) {
    case "CONCURRENT_TRANSACTIONS":
    case "COORDINATOR_NOT_AVAILABLE":
    case "NOT_COORDINATOR":
      // The transaction coordinator has returned the error. If the client got it, it would look for another group coordinator.
      return "COORDINATOR_LOAD_IN_PROGRESS";
    case "PRODUCER_FENCED":
      // The producer may have been fenced only because its transaction timed out. The response to its EndTxn request shows whether another
      // instance has replaced it.
      return "INVALID_PRODUCER_EPOCH";
    case "TRANSACTION_ABORTABLE":
      return apiVersion >= NEW_EPOCHS_SINCE ? error : "INVALID_TXN_STATE";
    default:
      return error;
  }
}

function responseOf(topics: readonly Topic[], errorOf: (topic: string, partition: number) => KafkaErrorName): TxnOffsetCommitResponse {
  return {
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: errorCode(errorOf(name, partitionIndex)) })),
    })),
  };
}
