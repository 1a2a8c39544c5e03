/** Creates, reads and writes the partition of `_schemas`. Reads use the handlers of Kafka's APIs, and so work on every node. */
import { EARLIEST, LATEST, leaderOf, leaderOffsets, ledPartition, NODE_CALLER, readBatches, type Services } from "../../broker/mod.ts";
import { type Deadline, stopIfBroken, unpooled } from "../../io/mod.ts";
import { kafkaError, type KafkaErrorName, type NodeId, SCHEMAS_TOPIC } from "../../protocol/mod.ts";
import type { Result } from "../../state/mod.ts";
import { RegistryError } from "../state/mod.ts";
import type { LogEnd, SchemaTopic } from "./schema_log.ts";

const PARTITION = { topic: SCHEMAS_TOPIC, partition: 0 };
const READ_BYTES = 256 * 1024;
const REPLICAS_MIN = 3;

export const schemaTopic = (services: () => Services): SchemaTopic => ({
  end: (deadline) => end(services(), deadline),
  startOffset: (deadline) => offsetAt(services(), EARLIEST, deadline),
  async read(from, deadline) {
    const range = { ...PARTITION, from, maxBytes: READ_BYTES, isCommittedOnly: false };
    const batches = valueOf(await readBatches(services(), range, { caller: NODE_CALLER, deadline }));
    if (batches.length === 0) throw unavailable(`The leader of "${SCHEMAS_TOPIC}" has not returned offset ${from}: retry in a moment`);
    return batches;
  },
  append: (logEnd, batch, deadline) => append(services(), logEnd, batch, deadline),
});

/** Returns the node that may change the registry. Creates the topic first, if necessary. @throws {RegistryError} */
export async function schemaWriter(services: Services, deadline: Deadline): Promise<NodeId> {
  const { controller, settings } = services;
  const topic = controller.image.topics.get(SCHEMAS_TOPIC);
  if (topic === undefined) {
    const replicationFactor = Math.max(REPLICAS_MIN, settings.offsetsTopicReplicationFactor);
    const wanted = { name: SCHEMAS_TOPIC, partitions: 1, replicationFactor, assignments: [], configs: [] };
    const row = (await controller.createTopics([wanted], false, deadline))[0]!;
    if (!row.ok && row.error !== "TOPIC_ALREADY_EXISTS") throw unavailable(row.message);
  } else if (topic.configs.get("cleanup.policy") !== "compact") {
    // An older version has created the topic, and did not protect it against retention.
    const operations = [{ name: "cleanup.policy", operation: "set", value: "compact" }] as const;
    valueOf((await controller.changeConfigs([{ type: "topic", name: SCHEMAS_TOPIC, operations, replaceAll: false }], false, deadline))[0]!);
  }
  return valueOf(leaderOf(services, PARTITION));
}

async function end(services: Services, deadline: Deadline): Promise<LogEnd | null> {
  const { controller } = services;
  if (!controller.image.topics.has(SCHEMAS_TOPIC) && !await hasCaughtUp(services, deadline)) {
    throw unavailable("This node has no contact with a controller: ask another node, and check that a majority of the nodes runs");
  }
  const topic = controller.image.topics.get(SCHEMAS_TOPIC);
  if (topic === undefined) return null;
  return {
    generation: generationOf(topic.topicId, topic.partitions[0]!.leaderEpoch),
    // ListOffsets fails on a leader that may have been replaced, and on a new one that does not know the high watermark yet.
    offset: await offsetAt(services, LATEST, deadline),
  };
}

/** `current` alone is not enough: under a lease, the metadata may lack a topic that was created a moment ago. */
async function hasCaughtUp({ controller, io }: Services, deadline: Deadline): Promise<boolean> {
  try {
    if (!await controller.current(deadline)) return false;
    await controller.catchUp(deadline);
    return true;
  } catch (error) {
    stopIfBroken(io, error);
    return false;
  }
}

async function offsetAt(services: Services, timestamp: number, deadline: Deadline): Promise<number> {
  return valueOf((await leaderOffsets(services, [PARTITION], timestamp, { caller: NODE_CALLER, deadline }))[0]!);
}

async function append(services: Services, { generation, offset }: LogEnd, batch: Uint8Array, deadline: Deadline): Promise<void> {
  const partition = valueOf(ledPartition(services, SCHEMAS_TOPIC, 0));
  if (generationOf(partition.topicId, partition.leaderEpoch) !== generation || partition.logEndOffset !== offset) {
    throw unavailable(`An earlier write to "${SCHEMAS_TOPIC}" is still in progress: retry in a moment`);
  }
  const result = partition.append(batch, unpooled, { internal: false });
  if (!result.ok) {
    const message = `Cannot write to "${SCHEMAS_TOPIC}": ${result.message ?? result.error}`;
    throw new RegistryError(result.error === "MESSAGE_TOO_LARGE" ? "too-large" : "unavailable", message);
  }
  const error = await new Promise<KafkaErrorName | null>((resolve) =>
    partition.whenAcknowledged(result.lastOffset, -1, deadline, { acknowledged: (_tag, error) => resolve(error) }, 0)
  );
  if (error !== null) throw new RegistryError("outcome-unknown", `The change may or may not be stored: ${kafkaError(error).text}`);
}

const generationOf = (topicId: string, leaderEpoch: number): string => `${topicId}/${leaderEpoch}`;
const unavailable = (message: string) => new RegistryError("unavailable", message);

function valueOf<T>(row: Result<T>): T {
  if (!row.ok) throw unavailable(row.message);
  return row.value;
}
