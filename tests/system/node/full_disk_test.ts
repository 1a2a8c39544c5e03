/** A node of a cluster whose disk is full. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import type { MetadataImage } from "../../../lib/state/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

/** Space is checked after every 16 MiB written. */
const MEBIBYTE = "x".repeat(1_000_000);
const MEBIBYTES = 17;

test("a node whose disk is full leaves only the partitions that work without it, and returns when it has space", async () => {
  await using cluster = await TestCluster.start();
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([
    { name: "orders", partitions: 6, replicationFactor: 3 },
    { name: "single", assignments: new Map([[0, [1]]]) },
    { name: "filler", assignments: new Map([[0, [1]]]) },
  ]);
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "single", value: "a" });
  const { storage } = cluster.node(1).services;
  const orders = ({ topics }: MetadataImage) => topics.get("orders")!.partitions;

  cluster.setDiskFull(1, true);
  const filling = Array.from({ length: MEBIBYTES }, () => producer.send({ topic: "filler", value: MEBIBYTE }));
  await cluster.until((image) => orders(image).every(({ isr }) => !isr.some((id) => id === 1)));
  const handedOver = orders(cluster.node(1).controller.image);
  // Reads continue only after the handover. Meanwhile, node 1 has all records of the other partitions, but must not join them again.
  const [latest] = await admin.listOffsets([{ topic: "single", partition: 0, position: "latest" }]);
  expect(latest).toMatchObject({ ok: true, value: 1 });
  await Promise.all(handedOver.map(({ partition }) => producer.send({ topic: "orders", partition, value: "a" })));
  expect([storage.health.state, orders(cluster.node(1).controller.image)]).toEqual(["full", handedOver]);

  cluster.setDiskFull(1, false);
  await Promise.all(filling);
  await cluster.until((image) => orders(image).every(({ isr }) => isr.length === 3));
});

test("a node whose disk is full stays if its partitions need it, so that their records can be read", async () => {
  await using cluster = await TestCluster.start();
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "single", assignments: new Map([[0, [3]]]) }]);
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "single", value: "a" });

  cluster.setDiskFull(3, true);
  await cluster.stop(3);
  const { services } = await cluster.start(3);
  await cluster.until(({ topics }) => topics.get("single")!.partitions[0]!.leader === 3);
  expect(services.storage.health.state).toBe("full");
  const [latest] = await admin.listOffsets([{ topic: "single", partition: 0, position: "latest" }]);
  expect(latest).toMatchObject({ ok: true, value: 1 });
});

test("when all disks are full, one node stays for consumers, and producers continue when there is space", async () => {
  await using cluster = await TestCluster.start({ settings: { "min.insync.replicas": "1" } });
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 1, replicationFactor: 3 }]);
  await using producer = await Producer.connect({ bootstrapServers });
  for (const id of cluster.ids) cluster.setDiskFull(id, true);
  const records = Array.from({ length: MEBIBYTES }, () => producer.send({ topic: "orders", value: MEBIBYTE }));
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.isr.length === 1);

  const blocked = producer.send({ topic: "orders", value: "later" });
  const end = async () => {
    const [latest] = await admin.listOffsets([{ topic: "orders", partition: 0, position: "latest" }]);
    return latest!.ok ? latest!.value : null;
  };
  expect(await end()).toBeGreaterThan(0);
  for (const id of cluster.ids) cluster.setDiskFull(id, false);
  await Promise.all([...records, blocked]);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.isr.length === 3);
  expect(await end()).toBe(MEBIBYTES + 1);
});
