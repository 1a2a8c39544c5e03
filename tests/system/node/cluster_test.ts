/** Tests a cluster of three nodes with the bundled client. */
import { expect, test } from "bun:test";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

test("a cluster of three nodes keeps acknowledged records when a node is killed and returns", async () => {
  await using cluster = await TestCluster.start();
  const bootstrapServers = cluster.bootstrapServers;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
  await using producer = await Producer.connect({ bootstrapServers });
  const send = (value: string) => Promise.all([0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value })));
  await send("before");
  cluster.kill(1);
  await send("without node 1");
  await cluster.start(1);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 3));
  await send("after");

  await using consumer = await Consumer.connect({ bootstrapServers, autoOffsetReset: "earliest" });
  consumer.assign([0, 1, 2].map((partition) => ({ topic: "orders", partition })));
  const values: unknown[] = [];
  for await (const { value } of consumer) if (values.push(String(value && new TextDecoder().decode(value))) === 9) break;
  expect(values.sort()).toEqual(["after", "after", "after", "before", "before", "before", ...Array(3).fill("without node 1")]);
});

test("a node that returns copies all records that it missed from the segments of the leaders", async () => {
  await using cluster = await TestCluster.start();
  const bootstrapServers = cluster.bootstrapServers;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
  await using producer = await Producer.connect({ bootstrapServers });
  // Write more data than the leaders keep in memory.
  const value = new Uint8Array(64 * 1024);
  const sendAll = (count: number) =>
    Promise.all(Array.from({ length: count }, (_, at) => producer.send({ topic: "orders", partition: at % 3, value })));
  cluster.kill(3);
  await sendAll(120);
  const returned = cluster.start(3);
  await sendAll(30);
  await returned;
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 3));
  cluster.kill(1);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.some(({ leader }) => leader === 3));
  await using consumer = await Consumer.connect({ bootstrapServers, autoOffsetReset: "earliest" });
  consumer.assign([0, 1, 2].map((partition) => ({ topic: "orders", partition })));
  const next = [0, 0, 0];
  for await (const { partition, offset } of consumer) {
    expect(offset).toBe(next[partition]!++);
    if (next.every((count) => count === 50)) break;
  }
});

test("a producer sends to the new leaders without a backoff when a node stops", async () => {
  await using cluster = await TestCluster.start();
  const bootstrapServers = cluster.bootstrapServers;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
  // With such a long backoff, a single retry would exceed the time limit of the test.
  await using producer = await Producer.connect({ bootstrapServers, retryBackoffMs: 60_000, retryBackoffMaxMs: 60_000, lingerMs: 0 });
  const sendAll = () => Promise.all([0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value: "v" })));
  await sendAll();
  let isStopped = false;
  const stopped = cluster.stop(2).then(() => isStopped = true);
  while (!isStopped) await sendAll();
  await stopped;
  expect((await sendAll()).length).toBe(3);
});

test("committed offsets gain a replica when a broker joins, and have a new coordinator when theirs is killed", async () => {
  await using cluster = await TestCluster.start({ settings: { "offsets.topic.num.partitions": "3" } });
  const inSync = (count: number) =>
    cluster.until(({ topics }) => topics.get("__consumer_offsets")?.partitions.every(({ isr }) => isr.length === count) === true);
  await cluster.stop(3);
  const bootstrapServers = cluster.bootstrapServers;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 1, replicationFactor: 2 }]);
  const committed = { topic: "orders", partition: 0, offset: 7 };
  const groups = ["a", "b", "c", "d"];
  for (const group of groups) await admin.alterGroupOffsets(group, [committed]);
  await inSync(2);
  await cluster.start(3);
  await inSync(3);
  cluster.kill(1);
  for (const group of groups) expect(await admin.listGroupOffsets(group)).toMatchObject([committed]);
});

test("a new controller reports no progress of a node that has failed before the election", async () => {
  await using cluster = await TestCluster.start();
  const failed = nodeId(cluster.controllerId);
  cluster.kill(failed);
  await cluster.until(({ brokers }) => brokers.get(failed)!.fenced);
  const { voters } = cluster.node(cluster.controllerId).controller.quorum();
  expect(voters.find(({ id }) => id === failed)).toEqual({ id: failed, logEndOffset: -1, lastFetchMs: -1, lastCaughtUpMs: -1 });
});

test("a cluster of five nodes with default settings accepts records while two nodes are down, and copies them when these return", async () => {
  await using cluster = await TestCluster.start({ nodes: 5 });
  const { bootstrapServers, controllerId, ids } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 5 }]);
  await using producer = await Producer.connect({ bootstrapServers });
  const partitions = [0, 1, 2, 3, 4];
  const sendAll = () => Promise.all(partitions.map((partition) => producer.send({ topic: "orders", partition, value: "v" })));
  await sendAll();
  const killed = [controllerId, controllerId % 5 + 1];
  for (const id of killed) cluster.kill(id);
  await sendAll();
  await Promise.all(killed.map((id) => cluster.start(id)));
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 5));
  const ends = ids.flatMap((id) =>
    partitions.map((partition) => cluster.node(id).services.partitions.byName("orders", partition)!.logEndOffset)
  );
  expect(ends).toEqual(Array(25).fill(2));
});

test("all nodes of a new cluster start with the same --topic, which gets a replica on each", async () => {
  await using cluster = await TestCluster.start({ topics: [{ name: "orders", partitions: 3, configs: new Map() }] });
  for (const id of cluster.ids) {
    expect(cluster.node(id).controller.image.topics.get("orders")?.partitions.map(({ replicas }) => replicas.length)).toEqual([3, 3, 3]);
  }
});
