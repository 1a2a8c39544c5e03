/** Tiered topics without a local retention, on disks that run short. */
import { expect, spyOn, test } from "bun:test";
import { Producer } from "../../../lib/connect.ts";
import { unpooled } from "../../../lib/io/mod.ts";
import { encodeBatch } from "../../../lib/protocol/mod.ts";
import { eventually } from "../../support/wait.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { adminOf, copyAll, useBuckets, write } from "./clusters.ts";

const newBucket = useBuckets();
const MIB = 1024 * 1024;
const VALUE = "x".repeat(MIB / 2);

const partitionOn = (cluster: TestCluster, node: number) => cluster.node(node).services.partitions.byName("orders", 0)!;

async function start(nodes: number): Promise<TestCluster> {
  const cluster = await newBucket().start({}, { nodes });
  await copyAll(cluster);
  await using admin = await adminOf(cluster);
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, cluster.ids]]), configs: { "remote.storage.enable": "true" } }]);
  await write(cluster, "orders", "first");
  await copyAll(cluster, () => partitionOn(cluster, 1).uploadedEnd === 1);
  return cluster;
}

test("a node asks for an upload before its disk is short, and keeps the records until then", async () => {
  await using cluster = await start(1);
  const space = { totalBytes: 64 * MIB, freeBytes: 60 * MIB };
  using _space = spyOn(cluster.disk(1), "space").mockResolvedValue(space);
  const writeUntilCheck = () => write(cluster, "orders", ...Array.from({ length: 33 }, () => VALUE));
  await writeUntilCheck();
  await eventually("the upload", async () => partitionOn(cluster, 1).uploadedEnd > 1 || null);
  expect(partitionOn(cluster, 1).localStartOffset).toBe(0);
  space.freeBytes = 40 * MIB;
  await writeUntilCheck();
  await copyAll(cluster, () => partitionOn(cluster, 1).localStartOffset > 33);
});

test("a follower with a full disk refuses more records, learns that its last ones are committed, and evicts them", async () => {
  await using cluster = await start(3);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "orders", partition: 0, value: VALUE });
  const resume = cluster.stallDisk(3);
  const sent = producer.send({ topic: "orders", partition: 0, value: "uncommitted" });
  await eventually("the copy", async () => partitionOn(cluster, 1).followersWith(3).some((id) => id === 2) || null);
  cluster.kill(2);
  resume();
  await sent;
  await write(cluster, "orders", "refused");
  cluster.setDiskFull(2, true);
  await cluster.start(2);
  await eventually("the high watermark", async () => partitionOn(cluster, 2).highWatermark === 3 || null);
  await copyAll(cluster, () => partitionOn(cluster, 2).localStartOffset === 3);
});

test("a needed follower with a full disk stops the producers, so that it has room for the end of a transaction", async () => {
  await using cluster = await start(3);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId: "t" });
  // Disks in memory count as full below 32 MiB.
  const space = { totalBytes: 4_096 * MIB, freeBytes: 30 * MIB };
  const leader = partitionOn(cluster, 1);
  const append = () =>
    leader.append(encodeBatch({ records: [{ key: null, value: Buffer.from(VALUE), timestamp: Date.now() }] }), unpooled, {
      acks: 1,
      internal: false,
    });
  using _second = spyOn(cluster.disk(2), "space").mockResolvedValue(space);
  using _third = spyOn(cluster.disk(3), "space").mockResolvedValue(space);
  await producer.transaction(async (transaction) => {
    await transaction.send({ topic: "orders", partition: 0, value: "open" });
    // The followers check their space after 32 of these.
    for (let count = 0; count < 100 && append().ok; count++) {
      await eventually("the copies", async () => leader.highWatermark === leader.logEndOffset || null);
    }
    expect(append()).toMatchObject({ error: "KAFKA_STORAGE_ERROR" });
  });
  await eventually("the marker", async () => leader.lastStableOffset === leader.logEndOffset || null);
  space.freeBytes = space.totalBytes;
  await write(cluster, "orders", "last");
});
