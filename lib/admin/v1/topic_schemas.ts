/** Response schemas for topics and partitions, and functions that build these responses from this node's metadata and logs. */
import { z } from "@hono/zod-openapi";
import { offlineReplica, type Services } from "../../broker/mod.ts";
import { suggestion } from "../../config/mod.ts";
import type { NewTopic as TopicToMake } from "../../controller/types.ts";
import type { BrokerImage, PartitionImage, TopicImage } from "../../state/mod.ts";
import { count, field, flag, partitionIndex, text, topicName } from "./params.ts";
import { Refused } from "./status.ts";

const nodeId = field(z.int().min(0), "Id of a node", 1);

/** Schema of a setting's value. Accepts a string, number or boolean, and converts it to a string. */
const configValue = z.union([z.string().max(32_768), z.number(), z.boolean()]).transform(String)
  .openapi({
    type: ["string", "number", "boolean"],
    description: "Value of a setting, as text or as a JSON number or boolean",
    examples: ["86400000"],
  });
export const configValues = z.record(z.string(), z.string()).openapi({
  additionalProperties: { type: "string", description: "Value of the setting", examples: ["86400000"] },
});
export const givenConfigs = z.record(z.string().min(1).max(249), configValue)
  .openapi({
    description: "Settings by name. `/v1/topics/{topic}/configs` lists all settings",
    examples: [{ "retention.ms": "86400000" }],
  });

const wanted = {
  partitions: z.int().min(1).max(100_000).optional().openapi({
    description: "Number of partitions. Default: `num.partitions` of the broker",
    examples: [3],
  }),
  replicationFactor: z.int().min(1).max(32_767).optional()
    .openapi({ description: "Replicas of each partition. Default: `default.replication.factor` of the broker", examples: [1] }),
  replicas: field(
    z.array(z.array(z.int().min(0).max(2 ** 31 - 1)).min(1)).min(1).max(10_000).optional(),
    "Nodes of each partition, preferred leader first. Replaces `partitions` and `replicationFactor`",
    [[1], [1]],
  ),
  configs: givenConfigs.optional(),
};

interface Counted {
  readonly partitions?: unknown;
  readonly replicationFactor?: unknown;
  readonly replicas?: unknown;
}
const isCountedOnce = ({ partitions, replicationFactor, replicas }: Counted) =>
  replicas === undefined || (partitions === undefined && replicationFactor === undefined);
const countedOnce = { path: ["replicas"], message: "absent where `partitions` or `replicationFactor` is given" };

export const NewTopic = z.strictObject({ name: topicName, ...wanted }).refine(isCountedOnce, countedOnce).openapi("NewTopic");
export const WantedTopic = z.strictObject(wanted).refine(isCountedOnce, countedOnce).openapi("WantedTopic");

export const TopicSummary = z.object({
  name: topicName,
  topicId: text("Id of the topic. A topic that is created again gets a new id", "8UaVCWgcQDSBLAKyLnTIPA"),
  internal: flag("Whether it is an internal topic", false),
  partitionCount: count("Number of partitions"),
  replicationFactor: count("Number of replicas of each partition", 1),
  sizeBytes: count("Size of its logs on this node, in bytes", 1048576),
}).openapi("TopicSummary");

export const PartitionView = z.object({
  partition: partitionIndex,
  leader: field(z.int().nullable(), "Leader of the partition; null if there is none", 1),
  leaderEpoch: count("Increased with each change of leader", 0),
  replicas: field(z.array(nodeId), "Nodes with a replica, preferred leader first", [1]),
  inSyncReplicas: field(z.array(nodeId), "Replicas that are in sync with the leader", [1]),
  eligibleReplicas: field(z.array(nodeId), "Replicas that are not in sync, but have all committed records and can become the leader", []),
  offlineReplicas: field(z.array(nodeId), "Replicas on failed nodes, and the replica of this node if its log is offline", []),
  sizeBytes: field(z.int().min(0).nullable(), "Size of the log on this node, in bytes; null if this node has no replica", 524288),
  startOffset: field(z.int().min(0).nullable(), "First readable offset; null if this node has no replica", 0),
  highWatermark: field(z.int().min(0).nullable(), "Offset after the last readable record; null if this node has no replica", 1042),
  endOffset: field(z.int().min(0).nullable(), "Offset of the next record; null if this node has no replica", 1042),
}).openapi("Partition");

export function topicSummary(topic: TopicImage, { partitions }: Services): z.output<typeof TopicSummary> {
  return {
    name: topic.name,
    topicId: topic.topicId,
    internal: topic.internal,
    partitionCount: topic.partitions.length,
    replicationFactor: topic.partitions[0]?.replicas.length ?? 0,
    sizeBytes: topic.partitions.reduce((sum, { partition }) => sum + (partitions.byName(topic.name, partition)?.sizeBytes ?? 0), 0),
  };
}

export function partitionView(topic: string, image: PartitionImage, services: Services): z.output<typeof PartitionView> {
  const { controller, partitions } = services;
  const log = partitions.byName(topic, image.partition);
  const offline = log === null ? null : offlineReplica(services, log.topicId, image.partition);
  return {
    partition: image.partition,
    leader: image.leader === -1 ? null : image.leader,
    leaderEpoch: image.leaderEpoch,
    replicas: [...image.replicas],
    inSyncReplicas: [...image.isr],
    eligibleReplicas: [...image.elr],
    offlineReplicas: image.replicas.filter((id) => id === offline || (controller.image.brokers.get(id)?.fenced ?? true)),
    sizeBytes: log?.sizeBytes ?? null,
    startOffset: log?.logStartOffset ?? null,
    highWatermark: log?.highWatermark ?? null,
    endOffset: log?.logEndOffset ?? null,
  };
}

/** Returns the topic with this name. @throws {Refused} if it does not exist. */
export function topicNamed(name: string, { controller, authorizer }: Services): TopicImage {
  const topic = controller.image.topics.get(name);
  if (topic !== undefined) return topic;
  // A suggestion could reveal a topic that the caller may not describe.
  const similar = authorizer.isOn ? "" : suggestion(name, controller.image.topics.keys());
  throw new Refused("UNKNOWN_TOPIC_OR_PARTITION", `There is no topic "${name}"${similar || ": list them at /v1/topics"}`);
}

/** Returns the broker with this id. @throws {Refused} if it does not exist. */
export function brokerWithId(id: number, { controller }: Services): BrokerImage {
  const { brokers } = controller.image;
  const broker = [...brokers.values()].find((one) => one.id === id);
  if (broker !== undefined) return broker;
  throw new Refused("RESOURCE_NOT_FOUND", `There is no broker ${id}: there are ${[...brokers.keys()].sort((a, b) => a - b).join(", ")}`);
}

export function toNewTopic(
  { name, partitions = -1, replicationFactor = -1, replicas = [], configs = {} }: z.output<typeof NewTopic>,
): TopicToMake {
  return {
    name,
    partitions,
    replicationFactor,
    assignments: replicas.map((nodes, partition) => ({ partition, replicas: nodes })),
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  };
}

/** Adds an error for each topic whose name has already occurred in the list. */
export function repeatedNames(topics: readonly { readonly name: string }[], context: z.core.$RefinementCtx): void {
  const seen = new Set<string>();
  for (const [at, { name }] of topics.entries()) {
    if (seen.has(name)) {
      context.addIssue({ code: "custom", path: [at, "name"], message: "a name that occurs only once in the request", input: name });
    }
    seen.add(name);
  }
}
