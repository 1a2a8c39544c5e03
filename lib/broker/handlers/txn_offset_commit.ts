/**
 * TxnOffsetCommit, versions 0-6: commits offsets of a group in a transaction (KIP-98). They take effect when the transaction is committed.
 * - Since v3, the request contains the consumer's generation, so that an old member cannot commit (KIP-447).
 * - Since v5, this request also adds the group to the transaction (KIP-890). Older producers send AddOffsetsToTxn first.
 * - v6 has topic ids instead of names. It reports GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH instead of ILLEGAL_GENERATION (KIP-1319).
 */
import type { GroupCoordinator } from "../../coordinator/mod.ts";
import {
  errorCode,
  type KafkaErrorName,
  OFFSETS_TOPIC,
  TxnOffsetCommit,
  type TxnOffsetCommitRequest,
  type TxnOffsetCommitResponse,
} from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { fencedError, groupWriteError } from "../error_mapping.ts";
import { both, onGroup, onTransaction, perTopic } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

const NEW_EPOCHS_SINCE = 5;
const TOPIC_IDS_SINCE = 6;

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
    const { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch, topics } = request;
    const { services, deadline, apiVersion } = context;
    const { image } = services.controller;
    const byId = apiVersion >= TOPIC_IDS_SINCE;
    const existing = new Map(topics.map((topic) => [topic, byId ? image.topicById(topic.topicId) : image.topics.get(topic.name) ?? null]));
    const known = [...existing].flatMap(([topic, found]) => {
      const partitions = topic.partitions.filter(({ partitionIndex }) => found?.partitions[partitionIndex] !== undefined);
      return found === null || partitions.length === 0
        ? []
        : [{ topic: found.name, topicId: found.topicId, partitions: partitions.map(offsetOf) }];
    });
    /** Builds the response. `errorOf` decides only for the partitions that exist. */
    const respond = (errorOf: (topic: string, partition: number) => KafkaErrorName) =>
      responseOf(topics, (topic, partition) => {
        const found = existing.get(topic) ?? null;
        if (found?.partitions[partition] !== undefined) return errorOf(found.name, partition);
        return byId && found === null ? "UNKNOWN_TOPIC_ID" : "UNKNOWN_TOPIC_OR_PARTITION";
      });
    if (known.length === 0) return respond(() => "NONE");
    const partition = services.partitions.byName(OFFSETS_TOPIC, services.groups.partitionFor(groupId));
    if (partition?.isLeader !== true) return respond(() => "NOT_COORDINATOR");
    const { leaderEpoch } = partition;
    const joined = partition.joins.begin(Number(request.producerId), request.producerEpoch);
    let committed: ReturnType<GroupCoordinator["commit"]>;
    try {
      const refused = await join(request, partition, context);
      if (refused !== "NONE") return respond(() => refused);
      // Another leader may have written the marker of the transaction meanwhile, which does not invalidate the join.
      if (partition.leaderEpoch !== leaderEpoch) return respond(() => "NOT_COORDINATOR");
      if (!joined.isValid) return respond(() => "INVALID_TXN_STATE");
      // `commit` appends before its first `await`, so no transaction marker can be written between the `isValid` check and the append.
      committed = services.groups.commit({
        groupId,
        memberId,
        instanceId: groupInstanceId,
        generation: generationIdOrMemberEpoch,
        knowsEpochErrors: byId,
        retentionMs: -1,
        producer: { producerId: Number(request.producerId), producerEpoch: request.producerEpoch },
        topics: known,
      }, deadline);
    } finally {
      partition.joins.end(joined);
    }
    const reply = await committed;
    const errors = new Map(
      reply.topics.flatMap(({ topic, partitions }) => partitions.map((row) => [`${row.partition}/${topic}`, row.error])),
    );
    return respond((topic, partition) => {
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

function responseOf(topics: readonly Topic[], errorOf: (topic: Topic, partition: number) => KafkaErrorName): TxnOffsetCommitResponse {
  return {
    topics: topics.map((topic) => ({
      name: topic.name,
      topicId: topic.topicId,
      partitions: topic.partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: errorCode(errorOf(topic, partitionIndex)) })),
    })),
  };
}
