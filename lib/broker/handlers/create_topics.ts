/**
 * CreateTopics, versions 2-7: creates topics in one metadata change per request. Responds when the topics are usable.
 * - A name that occurs twice gets a single INVALID_REQUEST result. With `validateOnly`, the request is only checked.
 * - If the number of partitions or replicas is -1, the broker uses its default (KIP-464). Responses contain these two numbers and all
 *   configs (v5, KIP-525), and the topic id (v7).
 */
import { CONFIG_SOURCE_CODES, describeTopicConfigs, kafkaRows } from "../../config/mod.ts";
import {
  CreateTopics,
  type CreateTopicsRequest,
  type CreateTopicsResponse,
  errorCode,
  type KafkaErrorName,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import type { TopicImage } from "../../state/mod.ts";
import { both, creationDenial, filtered, perItem } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";
import { topicChanges } from "../operations/topics.ts";
import { duplicates } from "../duplicates.ts";

type RequestedTopic = CreateTopicsRequest["topics"][number];
type ResponseRow = CreateTopicsResponse["topics"][number];

export const createTopics = handler<CreateTopicsRequest, CreateTopicsResponse>({
  api: CreateTopics,
  access: both(
    perItem("topics", "topics", ({ name }, context) => creationDenial(context, name)),
    filtered((response, context) => ({ ...response, topics: response.topics.map((row) => visiblePart(row, context)) })),
  ),
  budgetMs: ({ timeoutMs }) => timeoutMs,

  async handle(request, { services, deadline, apiVersion, connection }) {
    const { topics, validateOnly } = request;
    const repeated = duplicates(topics.map(({ name }) => name));
    const valid = topics.filter(({ name }) => !repeated.has(name));
    const changes = topicChanges(services, connection, apiVersion >= 6);
    const rows = valid.length === 0 ? [] : await changes.createTopics(valid.map(toCreate), validateOnly, deadline);
    const configsOf = describeOnce(services);
    return {
      topics: [
        ...rows.map((row, at) => row.ok ? created(row.value, configsOf) : errorRow(valid[at]!.name, row.error, row.message)),
        ...Array.from(repeated, (name) => errorRow(name, "INVALID_REQUEST", `Cannot create "${name}" twice in one request`)),
      ],
    };
  },

  refuse: (request, error, message) => ({ topics: request.topics.map(({ name }) => errorRow(name, error, message)) }),
});

const toCreate = ({ name, numPartitions, replicationFactor, assignments, configs }: RequestedTopic) => ({
  name,
  partitions: numPartitions,
  replicationFactor,
  assignments: assignments.map(({ partitionIndex, brokerIds }) => ({ partition: partitionIndex, replicas: brokerIds })),
  configs,
});

type ConfigsOf = (topic: TopicImage) => ResponseRow["configs"];

/** Returns a memoized function that lists a new topic's configs for the response. Most topics in a request have the same configs. */
function describeOnce({ nodeSettings }: RequestContext["services"]): ConfigsOf {
  const described = new Map<string, ResponseRow["configs"]>();
  return (topic) => {
    const key = JSON.stringify([topic.partitions[0]!.replicas.length, ...topic.configs]);
    const known = described.get(key);
    if (known !== undefined) return known;
    const rows = kafkaRows("topic", describeTopicConfigs(topic, nodeSettings), nodeSettings).map((
      { name, value, readOnly, source, sensitive },
    ) => ({
      name,
      value,
      readOnly,
      configSource: CONFIG_SOURCE_CODES[source],
      isSensitive: sensitive,
    }));
    described.set(key, rows);
    return rows;
  };
}

function created(topic: TopicImage, configsOf: ConfigsOf): ResponseRow {
  return {
    name: topic.name,
    topicId: topic.topicId,
    errorCode: 0,
    errorMessage: null,
    numPartitions: topic.partitions.length,
    replicationFactor: topic.partitions[0]!.replicas.length,
    configs: configsOf(topic),
  };
}

/** Removes the configs and the numbers of partitions and replicas, unless the client may describe the configs of the topic. */
function visiblePart(row: ResponseRow, { services, connection }: RequestContext): ResponseRow {
  if (row.errorCode !== 0 || services.authorizer.allowsQuietly(connection, "describe-configs", "topic", row.name)) return row;
  return { ...row, numPartitions: -1, replicationFactor: -1, configs: [], topicConfigErrorCode: errorCode("TOPIC_AUTHORIZATION_FAILED") };
}

function errorRow(name: string, error: KafkaErrorName, errorMessage: string): ResponseRow {
  return { name, topicId: ZERO_UUID, errorCode: errorCode(error), errorMessage, configs: [] };
}
