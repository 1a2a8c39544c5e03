/**
 * OffsetCommit, versions 2-10: stores committed offsets of a group. Responds when they are durable.
 * - The error is UNKNOWN_TOPIC_OR_PARTITION for unknown topics and partitions, and UNKNOWN_TOPIC_ID for an unknown topic id (v10, KIP-848).
 * - If the member's group does not exist, the error is GROUP_ID_NOT_FOUND, or ILLEGAL_GENERATION before v9.
 * - In v2-4, a request can set how long the offsets are retained. A group-level error is reported for every partition.
 */
import {
  errorCode,
  type KafkaErrorName,
  OffsetCommit,
  type OffsetCommitRequest,
  type OffsetCommitResponse,
  type Uuid,
} from "../../protocol/mod.ts";
import { groupWriteError } from "../error_mapping.ts";
import { both, onGroup, perTopic } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

const EPOCH_ERRORS_SINCE = 9;
const TOPIC_IDS_SINCE = 10;

type TopicRequest = OffsetCommitRequest["topics"][number];

export const offsetCommit = handler<OffsetCommitRequest, OffsetCommitResponse>({
  api: OffsetCommit,
  access: both(onGroup("read"), perTopic("read", "topics")),
  isPipelined: true,

  async handle(request, context) {
    const { services, deadline, apiVersion } = context;
    const resolved = request.topics.map((topic) => resolve(topic, context));
    const topics = resolved.flatMap(({ name, topicId, known }) => known.length === 0 ? [] : [{ topic: name, topicId, partitions: known }]);
    if (topics.length === 0) return { topics: resolved.map((topic) => row(topic, () => topic.missing)) };

    const reply = await services.groups.commit({
      groupId: request.groupId,
      memberId: request.memberId,
      instanceId: request.groupInstanceId,
      generation: request.generationIdOrMemberEpoch,
      knowsEpochErrors: apiVersion >= EPOCH_ERRORS_SINCE,
      retentionMs: request.retentionTimeMs,
      topics,
    }, deadline);
    // The HTTP API must be able to tell an unknown outcome from a rejected commit.
    const reported = (error: KafkaErrorName) => context.connection.isInProcess ? error : groupWriteError(error);
    const outcomes = reply.topics[Symbol.iterator]();
    return {
      topics: resolved.map((topic) => {
        if (topic.known.length === 0) return row(topic, () => topic.missing);
        const partitions = reply.error === "NONE" ? outcomes.next().value?.partitions ?? [] : [];
        const errors = new Map(partitions.map(({ partition, error }) => [partition, error]));
        const known = new Set(topic.known.map(({ partition }) => partition));
        return row(topic, (partition) => !known.has(partition) ? topic.missing : reported(errors.get(partition) ?? reply.error));
      }),
    };
  },

  refuse: (request, error) => ({
    topics: request.topics.map((topic) => row({ name: topic.name, topicId: topic.topicId, request: topic }, () => error)),
  }),
});

interface Resolved {
  readonly name: string;
  readonly topicId: Uuid;
  readonly request: TopicRequest;
}

/**
 * Looks up a requested topic. Returns the requested partitions that exist (`known`), and the error code for those that do not (`missing`).
 */
function resolve(topic: TopicRequest, { services, apiVersion }: RequestContext) {
  const byId = apiVersion >= TOPIC_IDS_SINCE;
  const { image } = services.controller;
  const found = byId ? image.topicById(topic.topicId) : image.topics.get(topic.name) ?? null;
  const count = found?.partitions.length ?? 0;
  const missing: KafkaErrorName = byId && found === null ? "UNKNOWN_TOPIC_ID" : "UNKNOWN_TOPIC_OR_PARTITION";
  return {
    name: found?.name ?? topic.name,
    topicId: found?.topicId ?? topic.topicId,
    request: topic,
    missing,
    known: topic.partitions.filter(({ partitionIndex }) => partitionIndex >= 0 && partitionIndex < count).map((partition) => ({
      partition: partition.partitionIndex,
      offset: partition.committedOffset,
      leaderEpoch: partition.committedLeaderEpoch,
      metadata: partition.committedMetadata,
    })),
  };
}

function row({ name, topicId, request }: Resolved, errorOf: (partition: number) => KafkaErrorName): OffsetCommitResponse["topics"][number] {
  return {
    name,
    topicId,
    partitions: request.partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: errorCode(errorOf(partitionIndex)) })),
  };
}
