/** Prepares a job queue: its topics, its dead-letter topic, the settings of its group, and its positions. Each step can be repeated. */
import { z } from "@hono/zod-openapi";
import { type Call, topicChanges } from "../../broker/mod.ts";
import { resolveTopicConfig } from "../../config/mod.ts";
import { OFFSETS_TOPIC } from "../../protocol/mod.ts";
import { topicNameProblem } from "../../state/mod.ts";
import { checkPermission } from "../../http/callers/mod.ts";
import { queueTopics, unfinishedIn } from "../lag.ts";
import { field, groupOf, isQueue, Refused, topicName, topicNamed } from "../../http/api/mod.ts";
import type { QueueServices } from "../services.ts";
import { checkSharesAreOn } from "./member.ts";
import { queueNamed } from "./queue.ts";

const DELAY_MS_MAX = 365 * 86_400_000;
/** A dead letter is larger than its record, because of the headers that name its origin. */
const HEADER_BYTES = 64 * 1024;
const DEAD_LETTER_TOPIC = "errors.deadletterqueue.topic.name";
const DEAD_LETTER_FLAG = "errors.deadletterqueue.group.enable";
/** A new queue gets these, unless its group has a value. */
const DEFAULTS = {
  "share.auto.offset.reset": "earliest",
  "share.retry.backoff.ms": "1000",
  "errors.deadletterqueue.copy.record.enable": "true",
};

const whole = (min: number, description: string, example: number) =>
  field(z.int().min(min).max(2 ** 31 - 1).optional(), description, example);

export const NewQueue = z.strictObject({
  topics: field(z.array(topicName).max(100).default([]), "Topics with the jobs. A new queue needs at least one", ["orders"]),
  partitions: whole(1, "Number of partitions of the topics that are created. Default: `num.partitions`", 3),
  deadLetterTopic: field(topicName.optional(), "Default: `dlq.` and the id of the group", "dlq.billing"),
  deliveriesMax: whole(1, "Number of deliveries after which a record is dead", 5),
  lockMs: whole(1, "Time that a worker has for a record", 30000),
  backoffMs: whole(0, "Delay before the second delivery, which doubles with each further one. Default: 1000", 1000),
  isDelayed: field(z.boolean().optional(), "Whether a record waits until its timestamp, which may then be a year ahead", false),
}).openapi("NewQueue");

type Wanted = z.output<typeof NewQueue>;
type Settings = Readonly<Record<string, string | number | boolean | undefined>>;

const changeOf = (type: "group" | "topic", name: string, settings: Settings) => ({
  type,
  name,
  replaceAll: false,
  operations: Object.entries(settings).filter(([, value]) => value !== undefined)
    .map(([name, value]) => ({ name, operation: "set" as const, value: String(value) })),
});

/** Returns true if the queue is new. Checks the permissions and the settings before it changes anything. @throws {Refused} */
export async function ensureQueue(services: QueueServices, id: string, wanted: Wanted, call: Call): Promise<boolean> {
  const { caller, deadline } = call;
  const { controller, groups, shares, authorizer } = services;
  checkSharesAreOn(services);
  const hasCoordinators = controller.image.topics.has(OFFSETS_TOPIC);
  const group = await groupOf(services, id, deadline);
  const isNew = !isQueue(services, id);
  if (isNew && group !== null) throw new Refused("INVALID_GROUP_ID", `"${id}" is a consumer group: choose another name for the queue`);
  if (isNew && wanted.topics.length === 0) throw new Refused("INVALID_REQUEST", `There is no queue "${id}" yet: name at least one topic`);
  const { settings, topics } = planOf(services, id, wanted);
  const { deadLetterTopic } = shares.configOf(id);
  const leavesLetters = !isNew && (wanted.deadLetterTopic ?? deadLetterTopic) !== deadLetterTopic;
  if (leavesLetters && unfinishedIn((await queueNamed(services, id, call)).deadLetters) !== 0) {
    const advice = "send them back or discard them before you choose another topic";
    throw new Refused("INVALID_REQUEST", `Queue "${id}" still has dead letters in "${deadLetterTopic}": ${advice}`);
  }
  const missing = topics.filter(({ name }) => !controller.image.topics.has(name));
  const changed = topics.filter(({ name, operations }) => operations.length > 0 && controller.image.topics.has(name));
  if (!authorizer.grants(caller, "create", "cluster")) {
    for (const { name } of missing) checkPermission(authorizer, caller, "create", "topic", name);
  }
  for (const { name } of changed) checkPermission(authorizer, caller, "alter-configs", "topic", name);
  const configure = async (validateOnly: boolean) => {
    for (const row of await controller.changeConfigs([settings, ...changed], validateOnly, deadline)) {
      if (!row.ok) throw new Refused(row.error, row.message);
    }
  };
  await configure(true);
  if (!hasCoordinators) {
    // Creates the offsets topic. The request then starts again, because another node may have become the coordinator.
    const { error } = await groups.locate(id, deadline);
    if (error !== "NONE") throw new Refused(error, "There is no coordinator yet: retry in a moment");
    return await ensureQueue(services, id, wanted, call);
  }
  const created = missing.map(({ name, operations: configs }) => {
    const partitions = wanted.topics.includes(name) ? wanted.partitions ?? -1 : 1;
    return { name, partitions, replicationFactor: -1, assignments: [], configs };
  });
  for (const row of created.length === 0 ? [] : await topicChanges(services, caller).createTopics(created, false, deadline)) {
    if (!row.ok && row.error !== "TOPIC_ALREADY_EXISTS") throw new Refused(row.error, row.message);
  }
  await configure(false);
  const outcome = await shares.initialize(id, wanted.topics.map((name) => topicNamed(name, services).topicId));
  if (outcome.error !== "NONE") throw new Refused(outcome.error, outcome.message);
  return isNew;
}

/** Returns the settings that the group and its topics need. */
function planOf(services: QueueServices, id: string, wanted: Wanted) {
  const { controller: { image }, settings: broker, shares } = services;
  const own = image.configs("group", id);
  const prefix = broker.errorsDeadletterqueueTopicNamePrefix;
  const deadLetterTopic = wanted.deadLetterTopic ?? (own.get(DEAD_LETTER_TOPIC) || prefix + id);
  const jobTopics = [...new Set([...wanted.topics, ...queueTopics(services, id)])];
  if (!deadLetterTopic.startsWith(prefix) || topicNameProblem(deadLetterTopic) !== null || jobTopics.includes(deadLetterTopic)) {
    const advice = `name a topic that starts with "${prefix}", and that the queue does not read`;
    throw new Refused("INVALID_CONFIG", `Cannot use "${deadLetterTopic}" for dead letters: ${advice}`);
  }
  const settings = changeOf("group", id, {
    ...Object.fromEntries(Object.entries(DEFAULTS).filter(([name]) => !own.has(name))),
    [DEAD_LETTER_TOPIC]: deadLetterTopic,
    "share.delivery.count.limit": wanted.deliveriesMax,
    "share.record.lock.duration.ms": wanted.lockMs,
    "share.delayed.delivery.enable": wanted.isDelayed,
    ...wanted.backoffMs !== undefined && { "share.retry.backoff.ms": wanted.backoffMs },
    ...(wanted.backoffMs ?? 0) > shares.configOf(id).backoffMaxMs && { "share.retry.backoff.max.ms": wanted.backoffMs },
  });
  const configsOf = (name: string) => image.topics.get(name)?.configs ?? new Map<string, string>();
  const rulesOf = (name: string) => resolveTopicConfig(configsOf(name), broker).batch;
  const isDelayed = wanted.isDelayed ?? shares.configOf(id).isDelayed;
  const stamped = (wanted.isDelayed ? jobTopics : wanted.topics).find((name) => rulesOf(name).timestampType === "LogAppendTime");
  if (isDelayed && stamped !== undefined) {
    const advice = 'the broker replaces their timestamps. Set "message.timestamp.type=CreateTime" on the topic';
    throw new Refused("INVALID_CONFIG", `Cannot delay the jobs of "${stamped}": ${advice}`);
  }
  const needsDelays = (name: string) => isDelayed && rulesOf(name).timestampAfterMaxMs < DELAY_MS_MAX;
  const jobBytesMax = Math.max(0, ...jobTopics.map((name) => rulesOf(name).maxMessageBytes));
  const topics = [
    ...jobTopics.map((name) => changeOf("topic", name, needsDelays(name) ? { "message.timestamp.after.max.ms": DELAY_MS_MAX } : {})),
    changeOf("topic", deadLetterTopic, {
      ...configsOf(deadLetterTopic).get(DEAD_LETTER_FLAG) !== "true" && { [DEAD_LETTER_FLAG]: true },
      ...!image.topics.has(deadLetterTopic) && { "max.message.bytes": Math.min(2 ** 31 - 1, jobBytesMax + HEADER_BYTES) },
    }),
  ];
  return { settings, topics };
}
