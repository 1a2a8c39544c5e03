/**
 * DeleteTopics, versions 1-6: deletes topics by name, or by id (v6, KIP-516), in one metadata change per request.
 * - The error is INVALID_REQUEST if an entry has both a name and an id, or if two entries refer to the same topic.
 * - Unlike in Kafka, the error is POLICY_VIOLATION for `_schemas` and the internal topics, until `allow.loss.of` is set (decision 71).
 * - Responds when the topics are deleted from the metadata. Their files are deleted in the background.
 */
import {
  DeleteTopics,
  type DeleteTopicsRequest,
  type DeleteTopicsResponse,
  errorCode,
  type KafkaErrorName,
  type Uuid,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { hasOnCluster, perItem, topicDenial } from "../security/access/rules.ts";
import { type Access, handler } from "../handler.ts";
import { topicChanges } from "../operations/topics.ts";

type RequestedTopic = DeleteTopicsRequest["topics"][number];
type ResponseRow = DeleteTopicsResponse["responses"][number];

const eachTopic: Access<DeleteTopicsRequest, DeleteTopicsResponse> = perItem("topics", "responses", ({ name, topicId }, context) => {
  const hidden = topicDenial(context, "describe", name ?? "", topicId);
  // As in Kafka, a client that may describe a topic learns that the topic does not exist.
  const isUnknown = name !== null && !context.services.controller.image.topics.has(name);
  const error = hidden ?? topicDenial(context, "delete", name ?? "", topicId);
  return error !== null && hidden === null && isUnknown ? "UNKNOWN_TOPIC_OR_PARTITION" : error;
});

export const deleteTopics = handler<DeleteTopicsRequest, DeleteTopicsResponse>({
  api: DeleteTopics,
  async access(request, context, next) {
    if (hasOnCluster(context, "delete")) return await next.handle(request, context);
    // The check needs the name of each topic id.
    await context.services.controller.current(context.deadline);
    return await eachTopic({ ...request, topics: requestedTopics(request), topicNames: [] }, context, next);
  },
  budgetMs: ({ timeoutMs }) => timeoutMs,

  async handle(request, { services, deadline, apiVersion, connection }) {
    if (!services.settings.deleteTopicEnable) {
      // Clients before v3 do not know TOPIC_DELETION_DISABLED.
      const error = apiVersion < 3 ? "INVALID_REQUEST" : "TOPIC_DELETION_DISABLED";
      return this.refuse(request, error, 'Cannot delete topics: "delete.topic.enable" is false');
    }
    const { image } = services.controller;
    const responses: ResponseRow[] = [];
    const keys = validKeys(requestedTopics(request), responses, (id) => image.topicById(id)?.name ?? null);
    const changes = topicChanges(services, connection, apiVersion >= 5);
    const rows = keys.length === 0 ? [] : await changes.deleteTopics(keys, deadline);
    for (const [at, row] of rows.entries()) {
      const key = keys[at]!;
      if (row.ok) responses.push({ name: row.value.name, topicId: row.value.topicId, errorCode: 0 });
      else responses.push(errorRow("name" in key ? key.name : null, "topicId" in key ? key.topicId : ZERO_UUID, row.error, row.message));
    }
    return { responses };
  },

  refuse: (request, error, message) => ({
    responses: requestedTopics(request).map(({ name, topicId }) => errorRow(name, topicId, error, message)),
  }),
});

function requestedTopics(request: DeleteTopicsRequest): readonly RequestedTopic[] {
  return request.topics.length > 0 ? request.topics : request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }));
}

type Key = { readonly name: string } | { readonly topicId: Uuid };

/** Returns the name or id of each topic to delete. Skips invalid entries, such as duplicates, and adds their errors to `responses`. */
function validKeys(topics: readonly RequestedTopic[], responses: ResponseRow[], nameOf: (id: Uuid) => string | null): Key[] {
  const keyOf = ({ name, topicId }: RequestedTopic): string => name ?? nameOf(topicId) ?? `id ${topicId}`;
  // For each topic: the number of its rows, and its name and id for the error response.
  const occurrences = new Map<string, { count: number; name: string | null; topicId: Uuid }>();
  for (const row of topics) {
    const topic = occurrences.get(keyOf(row));
    if (topic === undefined) occurrences.set(keyOf(row), { count: 1, ...row });
    else {
      topic.count++;
      topic.name ??= row.name;
      if (topic.topicId === ZERO_UUID) topic.topicId = row.topicId;
    }
  }
  return topics.flatMap((row): Key[] => {
    const { name, topicId } = row;
    const topic = occurrences.get(keyOf(row))!;
    if (name === null && topicId === ZERO_UUID) {
      responses.push(errorRow(name, topicId, "INVALID_REQUEST", "Cannot delete a topic that has neither name nor id"));
    } else if (name !== null && topicId !== ZERO_UUID) {
      responses.push(errorRow(name, topicId, "INVALID_REQUEST", "Cannot delete a topic by name and id at the same time: use one of them"));
    } else if (topic.count === 1) {
      return [name === null ? { topicId } : { name }];
    } else if (topic.count > 1) {
      responses.push(errorRow(topic.name, topic.topicId, "INVALID_REQUEST", "Cannot delete a topic twice in one request"));
      topic.count = 0; // Report this error only once per topic.
    }
    return [];
  });
}

function errorRow(name: string | null, topicId: Uuid, error: KafkaErrorName, errorMessage: string): ResponseRow {
  return { name, topicId, errorCode: errorCode(error), errorMessage };
}
