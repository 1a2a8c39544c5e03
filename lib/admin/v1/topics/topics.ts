/** Operations on topics: list, create, show, delete, and add partitions. */
import { z } from "@hono/zod-openapi";
import { invariant } from "../../../base/mod.ts";
import { targetReplicas, type TopicImage } from "../../../state/mod.ts";
import { type Call, type Services, topicChanges } from "../../../broker/mod.ts";
import { checkPermission } from "../../../http/callers/mod.ts";
import {
  type Api,
  booleanParam,
  configValues,
  field,
  kafkaProblem,
  type LogStates,
  logStates,
  lossOfTopic,
  NewTopic,
  nextCursor,
  onTopic,
  orNull,
  pageByNumber,
  pageByText,
  pageQuery,
  type PageRequest,
  PartitionView,
  partitionView,
  ProblemBody,
  Refused,
  repeatedNames,
  toNewTopic,
  topicName,
  topicNamed,
  TopicSummary,
  topicSummary,
  validateOnly,
  WantedTopic,
} from "../../../http/api/mod.ts";

const TOPICS_AT_ONCE_MAX = 1_000;
const tag = "topics";
const emptyLogs: LogStates = () => ({ sizeBytes: 0, startOffset: 0, highWatermark: 0, endOffset: 0 });

export const TopicPage = z.object({
  topics: field(z.array(TopicSummary), "Ordered by name", []),
  nextCursor,
}).openapi("TopicPage");

const CreateTopics = z.strictObject({
  topics: z.array(NewTopic).min(1).max(TOPICS_AT_ONCE_MAX).superRefine(repeatedNames)
    .openapi({ description: "Topics to create, without duplicates", examples: [[{ name: "orders", partitions: 3 }]] }),
  validateOnly,
}).openapi("CreateTopics");

export const CreatedTopics = z.object({
  results: field(
    z.array(
      z.object({
        name: topicName,
        topic: orNull(TopicSummary, "The new topic; null if it was rejected"),
        problem: orNull(ProblemBody, "Reason for the rejection; null if the topic was created"),
      }),
    ),
    "One row for each topic, in the order of the request",
    [],
  ),
}).openapi("CreatedTopics");

export const DeletedTopic = TopicSummary.pick({ name: true, topicId: true }).openapi("DeletedTopic");

export const Topic = TopicSummary.extend({
  configs: configValues.openapi({
    description: "Settings of this topic that differ from the defaults; empty without the permission `describe-configs`. " +
      "`/v1/topics/{topic}/configs` lists all settings",
    examples: [{ "retention.ms": "86400000" }],
  }),
  partitions: field(z.array(PartitionView), "A page of the partitions, ordered by index", []),
  nextCursor,
}).openapi("Topic");

export function topicRoutes(api: Api, services: Services): void {
  listTopicsRoute(api, services);
  createTopicsRoute(api, services);
  getTopicRoute(api, services);
  ensureTopicRoute(api, services);
  setPartitionCountRoute(api, services);
  deleteTopicRoute(api, services);
}

function listTopicsRoute(api: Api, services: Services): void {
  api.add({
    method: "get",
    path: "/v1/topics",
    id: "listTopics",
    tag,
    summary: "List topics",
    description: "Topics with their size and health, ordered by name.",
    query: {
      prefix: z.string().max(249).optional().openapi({ description: "Only names with this prefix", example: "ord" }),
      internal: booleanParam(false, "Includes internal topics"),
      ...pageQuery,
    },
    access: "filtered",
    answer: TopicPage,
    answers: { 200: "A page of topics" },
  }, async ({ query: { prefix = "", internal, ...page }, caller, deadline }) => {
    const wanted = [...services.controller.image.topics.values()].filter((topic) =>
      topic.name.startsWith(prefix) && (internal || !topic.internal) &&
      services.authorizer.allowsQuietly(caller, "describe", "topic", topic.name)
    );
    const { rows, nextCursor } = pageByText(wanted, ({ name }) => name, page);
    const logs = await logStates(services, rows, deadline);
    return { status: 200, body: { topics: rows.map((topic) => topicSummary(topic, logs)), nextCursor } };
  });
}

function createTopicsRoute(api: Api, services: Services): void {
  api.add({
    method: "post",
    path: "/v1/topics",
    id: "createTopics",
    tag,
    summary: "Create topics",
    description:
      "Creates one or more topics. If some are invalid, the others are still created. If the request has only one topic and it is " +
      "invalid, the response is its problem. Topics can be used when the response arrives.",
    body: CreateTopics,
    access: [{
      operation: "create",
      type: "topic",
      namesIn: ({ body }) => body.topics.map(({ name }) => name),
      isInBody: true,
      orOnCluster: true,
    }],
    audited: ({ body }) => body.validateOnly ? null : { topics: body.topics.map(({ name }) => name) },
    answer: CreatedTopics,
    answers: {
      200: "All topics are valid. With `validateOnly`, none was created",
      201: "All topics were created",
      207: "Some topics were rejected; see their rows",
    },
    problems: [429, 507],
  }, async ({ body, caller, deadline }) => {
    const rows = await topicChanges(services, caller).createTopics(body.topics.map(toNewTopic), body.validateOnly, deadline);
    const only = rows.length === 1 ? rows[0]! : null;
    if (only?.ok === false) throw new Refused(only.error, only.message);
    const results = rows.map((row, at) => ({
      name: body.topics[at]!.name,
      topic: row.ok ? topicSummary(row.value, emptyLogs) : null,
      problem: row.ok ? null : kafkaProblem(row.error, row.message),
    }));
    const status = rows.some((row) => !row.ok) ? 207 : body.validateOnly ? 200 : 201;
    return { status, body: { results } };
  });
}

function getTopicRoute(api: Api, services: Services): void {
  api.add(
    {
      method: "get",
      path: "/v1/topics/{topic}",
      id: "getTopic",
      tag,
      summary: "Show a topic",
      description: "The topic with a page of its partitions: leaders, replicas, sizes and offsets.",
      params: { topic: topicName },
      query: pageQuery,
      access: [onTopic("describe")],
      answer: Topic,
      answers: { 200: "The topic" },
      problems: [404],
    },
    async ({ params, query, caller, deadline }) => ({
      status: 200,
      body: await shown(services, { caller, deadline }, topicNamed(params.topic, services), query),
    }),
  );
}

function ensureTopicRoute(api: Api, services: Services): void {
  api.add({
    method: "put",
    path: "/v1/topics/{topic}",
    id: "ensureTopic",
    tag,
    summary: "Make sure that a topic exists",
    description:
      "Creates the topic if it is missing. An existing topic is never changed: if its partitions or settings differ, the request fails " +
      "and `detail` lists the differences.",
    params: { topic: topicName },
    body: WantedTopic,
    access: [{ ...onTopic("create"), orOnCluster: true }],
    answer: Topic,
    answers: {
      200: "The topic already existed as requested",
      201: "The topic was created",
    },
    problems: [409, 429, 507],
  }, async ({ params, body, caller, deadline }) => {
    const existing = services.controller.image.topics.get(params.topic);
    if (existing === undefined) {
      const row = first(await topicChanges(services, caller).createTopics([toNewTopic({ ...body, name: params.topic })], false, deadline));
      if (row.ok) return { status: 201, body: await shown(services, { caller, deadline }, row.value, {}) };
      if (row.error !== "TOPIC_ALREADY_EXISTS") throw new Refused(row.error, row.message);
    }
    // The response reveals the existing topic, and the settings that the request names.
    checkPermission(services.authorizer, caller, "describe", "topic", params.topic);
    if (body.configs !== undefined) checkPermission(services.authorizer, caller, "describe-configs", "topic", params.topic);
    const topic = topicNamed(params.topic, services);
    const differences = differing(topic, toNewTopic({ ...body, name: params.topic }));
    if (differences.length > 0) throw new Refused("TOPIC_ALREADY_EXISTS", `Topic "${topic.name}" exists with ${differences.join(" and ")}`);
    return { status: 200, body: await shown(services, { caller, deadline }, topic, {}) };
  });
}

function setPartitionCountRoute(api: Api, services: Services): void {
  api.add({
    method: "put",
    path: "/v1/topics/{topic}/partitions",
    id: "setPartitionCount",
    tag,
    summary: "Add partitions",
    description:
      "Increases the number of partitions to `count`. Partitions cannot be removed. New records may go to another partition than earlier " +
      "records with the same key.",
    params: { topic: topicName },
    body: z.strictObject({
      count: z.int().min(1).max(100_000).openapi({ description: "New total number of partitions", examples: [6] }),
      replicas: field(
        z.array(z.array(z.int().min(0)).min(1)).min(1).max(100_000).optional(),
        "Nodes of each new partition, preferred leader first. Default: chosen by the cluster",
        [[1], [1], [1]],
      ),
      validateOnly,
    }).openapi("PartitionCount"),
    access: [onTopic("alter")],
    audited: ({ body }) => body.validateOnly ? null : { count: body.count },
    answer: Topic,
    answers: { 200: "The changed topic" },
    problems: [404, 429, 507],
  }, async ({ params, body, caller, deadline }) => {
    const topic = topicNamed(params.topic, services);
    if (topic.partitions.length === body.count && endsWith(topic, body.replicas ?? [])) {
      return { status: 200, body: await shown(services, { caller, deadline }, topic, {}) };
    }
    const request = { topic: topic.name, totalCount: body.count, assignments: body.replicas ?? null };
    const row = first(await topicChanges(services, caller).createPartitions([request], body.validateOnly, deadline));
    if (!row.ok) throw new Refused(row.error, row.message);
    return { status: 200, body: await shown(services, { caller, deadline }, row.value, {}) };
  });
}

function deleteTopicRoute(api: Api, services: Services): void {
  const deletable = (name: string): TopicImage => {
    const topic = topicNamed(name, services);
    if (services.settings.deleteTopicEnable) return topic;
    throw new Refused("TOPIC_DELETION_DISABLED", 'Cannot delete topics: "delete.topic.enable" is false');
  };
  api.add({
    method: "delete",
    path: "/v1/topics/{topic}",
    id: "deleteTopic",
    tag,
    summary: "Delete a topic",
    description: "Deletes a topic with its records and committed offsets. Its files are removed in the background.",
    params: { topic: topicName },
    access: [{ ...onTopic("delete"), orOnCluster: true }],
    loses: ({ params, deadline }) => lossOfTopic(services, deletable(params.topic), deadline),
    answer: DeletedTopic,
    answers: { 200: "The deleted topic" },
    problems: [404, 429, 507],
  }, async ({ params, caller, deadline }) => {
    const { name } = deletable(params.topic);
    const row = first(await topicChanges(services, caller).deleteTopics([{ name }], deadline));
    if (!row.ok) throw new Refused(row.error, row.message);
    return { status: 200, body: { name, topicId: row.value.topicId } };
  });
}

async function shown(services: Services, { caller, deadline }: Call, topic: TopicImage, page: PageRequest) {
  const { rows, nextCursor } = pageByNumber(topic.partitions, ({ partition }) => partition, page);
  const logs = await logStates(services, [topic], deadline);
  return {
    ...topicSummary(topic, logs),
    configs: services.authorizer.allowsQuietly(caller, "describe-configs", "topic", topic.name) ? Object.fromEntries(topic.configs) : {},
    partitions: rows.map((partition) => partitionView(topic, partition, logs, services)),
    nextCursor,
  };
}

/** Returns the single result of a controller request for one topic. */
function first<T>(rows: readonly T[]): T {
  const [row] = rows;
  invariant(row !== undefined, "the controller returns one row per request");
  return row;
}

/** Returns whether the last partitions of the topic have the given replicas. */
function endsWith({ partitions }: TopicImage, replicas: readonly (readonly number[])[]): boolean {
  return replicas.every((nodes, at) => partitions[partitions.length - replicas.length + at]?.replicas.join() === nodes.join());
}

/** Describes how an existing topic differs from the requested one. Ignores properties that the request leaves out. */
function differing(topic: TopicImage, wanted: ReturnType<typeof toNewTopic>): string[] {
  const differences: string[] = [];
  const partitions = wanted.assignments.length || wanted.partitions;
  if (partitions !== -1 && partitions !== topic.partitions.length) {
    differences.push(`partition count ${topic.partitions.length}, not ${partitions} (raise them at /v1/topics/${topic.name}/partitions)`);
  }
  const factor = targetReplicas(topic.partitions[0]!).length;
  if (wanted.replicationFactor !== -1 && wanted.replicationFactor !== factor) {
    differences.push(
      `replication factor ${factor}, not ${wanted.replicationFactor} (change it at /v1/topics/${topic.name}/replication-factor)`,
    );
  }
  for (const { partition, replicas } of wanted.assignments) {
    const has = topic.partitions[partition]?.replicas.join(", ");
    if (has === undefined || has === replicas.join(", ")) continue;
    // Reports only the first difference, because a topic can have thousands of partitions.
    differences.push(`replicas [${has}] of partition ${partition}, not [${replicas.join(", ")}]`);
    break;
  }
  for (const { name, value } of wanted.configs) {
    const has = topic.configs.get(name);
    if (has !== value) {
      differences.push(
        `"${name}" ${has === undefined ? "not set" : `"${has}"`}, not "${value}" (change it at /v1/topics/${topic.name}/configs)`,
      );
    }
  }
  return differences;
}
