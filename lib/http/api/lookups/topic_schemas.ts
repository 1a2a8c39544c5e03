/** Response schemas for topics and partitions, and functions that build these responses from the metadata and the states of the logs. */
import { z } from "@hono/zod-openapi";
import { offlineReplica, type Services } from "../../../broker/mod.ts";
import { suggestion } from "../../../base/mod.ts";
import type { NewTopic as TopicToMake } from "../../../controller/types.ts";
import {
  type BrokerImage,
  isMoving,
  isUnderReplicated,
  newReplicas,
  type PartitionImage,
  targetReplicas,
  type TopicImage,
} from "../../../state/mod.ts";
import type { LogState, LogStates } from "./log_states.ts";
import { count, field, flag, partitionIndex, text, topicName } from "../params.ts";
import { Refused } from "../status.ts";

const nodeId = field(z.int().min(0), "Id of a node", 1);
const ofLeader = (description: string, example: number) =>
  field(z.int().min(0).nullable(), `${description}. Null if a leader is missing or does not report it within a second`, example);
const totalSizeBytes = ofLeader("`sizeBytes` plus the records that only the bucket has, if their size is known", 1048576);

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
  sizeBytes: ofLeader("Size of one copy of all partitions on the disks, in bytes", 1048576),
  totalSizeBytes,
  recordCount: ofLeader("Number of readable offsets. Transaction markers and records removed by compaction also count", 3126),
  underReplicatedCount: count("Number of partitions with a replica that is not in sync", 0),
  movingCount: count("Number of partitions that move to other nodes", 0),
  leaderlessCount: count("Number of partitions without a leader", 0),
}).openapi("TopicSummary");

export const PartitionView = z.object({
  partition: partitionIndex,
  leader: field(z.int().nullable(), "Leader of the partition; null if there is none", 1),
  leaderEpoch: count("Increased with each change of leader", 0),
  replicas: field(z.array(nodeId), "Nodes with a replica, preferred leader first", [1]),
  inSyncReplicas: field(z.array(nodeId), "Replicas that are in sync with the leader", [1]),
  doubtfulReplicas: field(z.array(nodeId), "Replicas that have crashed, and lead only after their log was compared with another one", []),
  eligibleReplicas: field(z.array(nodeId), "Replicas that are not in sync, but have all committed records and can become the leader", []),
  addingReplicas: field(z.array(nodeId), "Replicas that a move adds", []),
  removingReplicas: field(z.array(nodeId), "Replicas that a move removes at its end", []),
  offlineReplicas: field(z.array(nodeId), "Replicas on failed nodes, and the replica of this node if its log is offline", []),
  sizeBytes: ofLeader("Size of the leader's log on its disk, in bytes", 524288),
  totalSizeBytes,
  startOffset: ofLeader("First readable offset", 0),
  localStartOffset: ofLeader("First offset on the leader's disk. Earlier records are read from the bucket", 0),
  highWatermark: ofLeader("Offset after the last readable record", 1042),
  endOffset: ofLeader("Offset of the next record", 1042),
  logs: field(
    z.array(z.object({
      node: nodeId,
      sizeBytes: field(z.int().min(0).nullable(), "Size of the log, in bytes; null if the node does not report it", 524288),
      endOffset: field(z.int().min(0).nullable(), "Offset after the last record of the log; null if the node does not report it", 1042),
    })),
    "The log of each replica, in the order of `replicas`",
    [],
  ),
}).openapi("Partition");

export function topicSummary(topic: TopicImage, logs: LogStates): z.output<typeof TopicSummary> {
  const { topicId, partitions } = topic;
  const leaders = partitions.map(({ partition, leader }) => logs(topicId, partition, leader));
  return {
    name: topic.name,
    topicId,
    internal: topic.internal,
    partitionCount: partitions.length,
    replicationFactor: targetReplicas(partitions[0]!).length,
    sizeBytes: total(leaders.map((log) => log?.sizeBytes ?? null)),
    totalSizeBytes: total(leaders.map(totalSizeOf)),
    recordCount: total(leaders.map((log) => log === null || log.highWatermark === null ? null : log.highWatermark - log.startOffset)),
    underReplicatedCount: partitions.filter(isUnderReplicated).length,
    movingCount: partitions.filter(isMoving).length,
    leaderlessCount: partitions.filter(({ leader }) => leader === -1).length,
  };
}

const totalSizeOf = (log: LogState | null): number | null => log?.tiered ? log.tiered.totalBytes : log?.sizeBytes ?? null;

/** Returns the sum, or null if a part is unknown. */
const total = (parts: readonly (number | null)[]): number | null =>
  parts.reduce((sum, part) => sum === null || part === null ? null : sum + part, 0);

export function partitionView(
  { topicId }: TopicImage,
  image: PartitionImage,
  logs: LogStates,
  services: Services,
): z.output<typeof PartitionView> {
  const log = logs(topicId, image.partition, image.leader);
  const offline = offlineReplica(services, topicId, image.partition);
  return {
    partition: image.partition,
    leader: image.leader === -1 ? null : image.leader,
    leaderEpoch: image.leaderEpoch,
    replicas: [...image.replicas],
    inSyncReplicas: [...image.isr],
    doubtfulReplicas: [...image.doubtful ?? []],
    eligibleReplicas: [...image.elr],
    addingReplicas: [...newReplicas(image)],
    removingReplicas: [...image.removing ?? []],
    offlineReplicas: image.replicas.filter((id) => id === offline || (services.controller.image.brokers.get(id)?.fenced ?? true)),
    sizeBytes: log?.sizeBytes ?? null,
    totalSizeBytes: totalSizeOf(log),
    startOffset: log?.startOffset ?? null,
    localStartOffset: log?.tiered?.localStartOffset ?? log?.startOffset ?? null,
    highWatermark: log?.highWatermark ?? null,
    endOffset: log?.endOffset ?? null,
    logs: image.replicas.map((node) => {
      const { sizeBytes = null, endOffset = null } = logs(topicId, image.partition, node) ?? {};
      return { node, sizeBytes, endOffset };
    }),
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
