/** Creates a cluster with the topic "orders", and reads and damages the segments of its partition 0. */
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { baseOffsetOf, forEachBatch } from "../../../lib/protocol/mod.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import type { Segment } from "../../../lib/storage/log/segments/segment.ts";
import { type ClusterOptions, TestCluster } from "../../support/cluster.ts";

const LATER = { op: "test", at: Infinity };

interface Options extends ClusterOptions {
  readonly replicas?: readonly number[];
  readonly configs?: Readonly<Record<string, string>>;
}

/** Starts a cluster in which node 1 leads "orders". Each value is a batch of its own, and all have the same key. */
export async function startWithRecords(values: readonly string[], { replicas, configs = {}, ...options }: Options = {}) {
  const cluster = await TestCluster.start(options);
  const { bootstrapServers } = cluster;
  const ids = replicas ?? cluster.ids;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, ids]]), configs }]);
  await using producer = await Producer.connect({ bootstrapServers });
  for (const value of values) await producer.send({ topic: "orders", key: "k", value });
  await cluster.until(({ topics }) => topics.has("orders"));
  await untilTrue(cluster, () => ids.every((id) => logOn(cluster, id).highWatermark === values.length));
  for (const id of ids) await logOn(cluster, id).flush();
  return cluster;
}

export function logOn(cluster: TestCluster, id: number, topic = "orders"): StoredLog {
  const { services: { storage }, controller } = cluster.node(id);
  return storage.log(controller.image.topics.get(topic)!.topicId, 0) as StoredLog;
}

/** Returns the content of all segment files of a node. */
export async function fileOf(cluster: TestCluster, id: number): Promise<Buffer> {
  const log = logOn(cluster, id);
  await log.flush();
  return Buffer.concat(await Promise.all(log.segments.filter(({ made }) => made).map((segment) => contentOf(log, segment))));
}

/** Returns the place of the batch that begins at `offset`, or null if the node has none. */
export async function positionOf(cluster: TestCluster, id: number, offset: number, topic = "orders") {
  const log = logOn(cluster, id, topic);
  await log.flush();
  const segment = log.segments.findLast(({ base }) => base <= offset)!;
  const bytes = await contentOf(log, segment);
  let position = -1;
  forEachBatch(bytes, (at) => void (baseOffsetOf(bytes, at) === offset && (position = at)));
  return position < 0 ? null : { path: log.store.path(segment, ".log"), position, bytes };
}

/** Changes the lowest bit of a byte in the batches at these offsets, durably. */
export async function changeByte(cluster: TestCluster, id: number, offsets: number | readonly number[], byte: number, topic = "orders") {
  const places = await Promise.all([offsets].flat().map(async (offset) => (await positionOf(cluster, id, offset, topic))!));
  const file = await cluster.disk(id).open(places[0]!.path, { mode: "write" }, LATER);
  await Promise.all(places.map(({ position, bytes }) => file.write([Uint8Array.of(bytes[position + byte]! ^ 1)], position + byte, LATER)));
  await file.sync(LATER);
  await file.close(LATER);
}

/** Consumes `count` values from the offset `from` on, or from the log start. */
export async function valuesOf({ bootstrapServers }: TestCluster, count: number, from?: number): Promise<string[]> {
  await using consumer = await Consumer.connect({ bootstrapServers, autoOffsetReset: "earliest" });
  const partition = { topic: "orders", partition: 0 };
  consumer.assign([partition]);
  if (from !== undefined) consumer.seek(partition, from);
  const values: string[] = [];
  while (values.length < count) for (const { value } of await consumer.poll(1_000)) values.push(new TextDecoder().decode(value!));
  return values;
}

/** Waits for a state of the background work, which has no event. Checks it after each tick of the cluster's timers. */
export async function untilTrue(cluster: TestCluster, condition: () => boolean, runningNode = 1): Promise<void> {
  while (!condition()) await new Promise<void>((resolve) => cluster.node(runningNode).services.io.timers.after(1, resolve));
}

async function contentOf(log: StoredLog, segment: Segment): Promise<Uint8Array> {
  const bytes = new Uint8Array(await log.store.sizeOf(segment));
  await log.store.readSome(segment, bytes, 0, LATER);
  return bytes;
}
