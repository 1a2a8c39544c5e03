/** A node of a cluster whose copy of a partition is offline. `repair_test.ts` has the damage that a node repairs. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import type { MetadataImage } from "../../../lib/state/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

const othersAreInSync = ({ topics }: MetadataImage): boolean => topics.get("orders")!.partitions[0]!.isr.join() === "2,3";

test("another node leads a partition whose log is damaged, and producers continue", async () => {
  await using cluster = await TestCluster.start();
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [1, 2, 3]]]) }]);
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "orders", value: "a" });

  const { services: { storage }, controller } = cluster.node(1);
  const log = storage.log(controller.image.topics.get("orders")!.topicId, 0) as StoredLog;
  log.takeOffline("the test has damaged it");
  await producer.send({ topic: "orders", value: "b" });
  await cluster.until(othersAreInSync);
  const [latest] = await admin.listOffsets([{ topic: "orders", partition: 0, position: "latest" }]);
  expect(latest).toMatchObject({ ok: true, value: 2 });
});

test("a damaged replica that was elected as the last one lets an eligible replica lead when that one returns", async () => {
  await using cluster = await TestCluster.start({ settings: { "min.insync.replicas": "2" } });
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [1, 2]]]) }]);
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "orders", value: "a" });
  const leads = (id: number) => cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.leader === id);

  const { services: { storage, partitions }, controller } = cluster.node(1);
  (storage.log(controller.image.topics.get("orders")!.topicId, 0) as StoredLog).takeOffline("the test has damaged it");
  expect(partitions.byName("orders", 0)!.checkEpoch(-1)).toBe("KAFKA_STORAGE_ERROR");
  await leads(2);
  await cluster.stop(2);
  await leads(1);
  await cluster.start(2);
  await leads(2);
  expect(controller.image.topics.get("orders")!.partitions[0]).toMatchObject({ isr: [2], elr: [] });
  expect(cluster.node(2).services.partitions.byName("orders", 0)!.logEndOffset).toBe(1);
});
