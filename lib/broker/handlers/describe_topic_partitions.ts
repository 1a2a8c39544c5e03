/**
 * DescribeTopicPartitions, version 0: describes topics in alphabetical order, one page of partitions at a time (KIP-966).
 * - An empty topic list means all topics that the client may describe.
 * - A page holds as many partitions as the client requests, up to `PARTITIONS_MAX`. The returned cursor points to the next page.
 * - If the request lists topics, its cursor must name one of them. Otherwise a cursor at a deleted topic skips to the next topic.
 * - As in Kafka, an unknown topic has authorized operations too, and a leaderless partition has no error code.
 * Not supported: the last known eligible leader replicas.
 */
import {
  DescribeTopicPartitions,
  type DescribeTopicPartitionsRequest,
  type DescribeTopicPartitionsResponse,
  errorCode,
  type KafkaErrorName,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { isInternalTopic, type MetadataImage, type PartitionImage, topicNameProblem } from "../../state/mod.ts";
import { authorizedOperations } from "../security/access/authorized_operations.ts";
import { type Viewpoint, visibleLeader } from "../metadata/endpoints.ts";
import { checkedByHandler, maySee, topicDenial } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";
import { offlineReplica } from "../metadata/offline_replica.ts";

type TopicRow = DescribeTopicPartitionsResponse["topics"][number];
type Cursor = DescribeTopicPartitionsRequest["cursor"];

/** Maximum number of partitions on a page. Kafka's default of `max.request.partition.size.limit`. */
const PARTITIONS_MAX = 2_000;

export const describeTopicPartitions = handler<DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse>({
  api: DescribeTopicPartitions,
  access: checkedByHandler(),

  async handle(request, context) {
    const { services, deadline } = context;
    const { cursor } = request;
    if (cursor !== null && cursor.partitionIndex < 0) {
      return this.refuse(request, "INVALID_REQUEST", `Cannot continue at partition ${cursor.partitionIndex} of "${cursor.topicName}"`);
    }
    if (cursor !== null && request.topics.length > 0 && !request.topics.some(({ name }) => name === cursor.topicName)) {
      return this.refuse(request, "INVALID_REQUEST", `Cannot continue at "${cursor.topicName}": it is not one of the requested topics`);
    }
    await services.controller.current(deadline);
    const { image } = services.controller;
    const all = request.topics.length === 0;
    const requested = all
      ? [...image.topics.keys()].filter((name) => maySee(context, "topic", name))
      : request.topics.map(({ name }) => name);
    const names = [...new Set(requested)].filter((name) => cursor === null || name >= cursor.topicName).sort();
    return page(names, cursor, Math.max(1, Math.min(request.responsePartitionLimit, PARTITIONS_MAX)), context);
  },

  refuse: (request, error) => ({
    topics: request.topics.map(({ name }) => errorRow(name, error)),
    nextCursor: null,
  }),
});

function page(
  names: readonly string[],
  cursor: Cursor,
  limit: number,
  context: RequestContext,
): DescribeTopicPartitionsResponse {
  const { services, connection: client } = context;
  const { image } = services.controller;
  const topics: TopicRow[] = [];
  let left = limit;
  for (const topicName of names) {
    const denied = topicDenial(context, "describe", topicName);
    if (denied !== null) {
      topics.push({ ...errorRow(topicName, denied), isInternal: false });
      continue;
    }
    const topicAuthorizedOperations = authorizedOperations(context, "topic", topicName);
    const topic = image.topics.get(topicName);
    if (topic === undefined) {
      const error = topicNameProblem(topicName) === null ? "UNKNOWN_TOPIC_OR_PARTITION" : "INVALID_TOPIC_EXCEPTION";
      topics.push({ ...errorRow(topicName, error), topicAuthorizedOperations });
      continue;
    }
    const from = cursor?.topicName === topicName ? cursor.partitionIndex : 0;
    if (left === 0) return { topics, nextCursor: { topicName, partitionIndex: from } };
    const shown = topic.partitions.slice(from, from + left);
    left -= shown.length;
    topics.push({
      errorCode: 0,
      name: topicName,
      topicId: topic.topicId,
      isInternal: topic.internal,
      partitions: shown.map((partition) =>
        partitionRow(partition, image, client, offlineReplica(services, topic.topicId, partition.partition))
      ),
      topicAuthorizedOperations,
    });
    const next = from + shown.length;
    if (next < topic.partitions.length) return { topics, nextCursor: { topicName, partitionIndex: next } };
  }
  return { topics, nextCursor: null };
}

function partitionRow(
  partition: PartitionImage,
  image: MetadataImage,
  client: Viewpoint,
  offline: number | null,
): TopicRow["partitions"][number] {
  return {
    errorCode: 0,
    partitionIndex: partition.partition,
    leaderId: visibleLeader(image, partition.leader, client),
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: partition.replicas,
    isrNodes: partition.isr,
    eligibleLeaderReplicas: partition.elr,
    lastKnownElr: [],
    offlineReplicas: partition.replicas.filter((id) => id === offline || (image.brokers.get(id)?.fenced ?? true)),
  };
}

function errorRow(name: string, error: KafkaErrorName): TopicRow {
  return { errorCode: errorCode(error), name, topicId: ZERO_UUID, isInternal: isInternalTopic(name), partitions: [] };
}
