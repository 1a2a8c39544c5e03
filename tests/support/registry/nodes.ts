/** A `TestCluster` with the registry. */
import { withSchemaId } from "../../../lib/formats/mod.ts";
import { encodeBatch, errorName, type NewBatch, Produce, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { Admin } from "../../../mod.ts";
import type { TestClient } from "../node/client.ts";
import { type ClusterOptions, TestCluster } from "../cluster.ts";
import { record, REGISTRY_ON, restClient } from "./support.ts";

export const CHECKS_VALUES = { "confluent.value.schema.validation": "true" };
const SMALL = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };

export async function startNodes(options: ClusterOptions = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start({ ...options, settings: { ...REGISTRY_ON, ...SMALL, ...options.settings } });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === cluster.ids.length);
  return cluster;
}

export const restOf = (cluster: TestCluster, id: number, headers: Record<string, string> = {}) =>
  restClient(`http://127.0.0.1:${cluster.node(id).registryAddress!.port}`, headers);

/** Returns a schema that is compatible with those of all other numbers. */
export const numbered = (number: number) => record([{ name: `f${number}`, type: "int", default: 0 }]);

/** Creates a topic with one partition, and waits until all nodes know it. The first replica leads. */
export async function createOn(cluster: TestCluster, name: string, replicas: number[], configs: Record<string, string> = {}) {
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name, assignments: new Map([[0, replicas]]), configs }]);
  await cluster.until(({ topics }) => topics.has(name));
}

export const withId = (id: number): Uint8Array => withSchemaId(id, Uint8Array.of(0));

export const batchOf = (records: readonly Partial<NewBatch["records"][number]>[], more: Partial<NewBatch> = {}): Uint8Array =>
  encodeBatch({ records: records.map((one) => ({ key: null, value: null, timestamp: Date.now(), ...one })), ...more });

/** Sends a batch to the topic `orders`. */
export async function send(client: TestClient, records: Uint8Array) {
  const topicData = [{ name: "orders", topicId: ZERO_UUID, partitionData: [{ index: 0, records }] }];
  const { responses } = await client.call(Produce, { acks: -1, timeoutMs: 30_000, topicData }, 12);
  const { errorCode, baseOffset, errorMessage, recordErrors = [] } = responses[0]!.partitionResponses[0]!;
  return { error: errorName(errorCode), baseOffset, errorMessage, refused: recordErrors.map(({ batchIndex }) => batchIndex) };
}
