/** A node of a cluster whose WAL, checkpoint or Raft files are damaged when it starts. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { DIRECTORY, TestCluster } from "../../support/cluster.ts";
import { changeByte, namesIn } from "../../support/files.ts";
import { allInSync, createTopic, inEachPartition, readAll, startWithOrders, write } from "../../support/node/orders.ts";

/** Kills node 1 after two more writes, and damages the WAL frame of the first. */
async function damageWal(cluster: TestCluster): Promise<void> {
  await write(cluster, "damaged");
  await write(cluster, "later");
  cluster.kill(1);
  const name = (await namesIn(cluster.disk(1), `${DIRECTORY}/wal`)).findLast((name) => name.endsWith(".wal"));
  await changeByte(cluster.disk(1), `${DIRECTORY}/wal/${name}`, (bytes) => bytes.indexOf("damaged"));
}

const setAside = (cluster: TestCluster) => namesIn(cluster.disk(1), `${DIRECTORY}/damaged`);
const endOn = (cluster: TestCluster, id: number, topic: string) => cluster.node(id).services.partitions.byName(topic, 0)!.logEndOffset;

test("a damaged WAL is set aside, and the node copies its records from the others", async () => {
  await using cluster = await startWithOrders();
  await write(cluster, "in a segment");
  await cluster.stop(1);
  await cluster.start(1);
  await allInSync(cluster);
  await damageWal(cluster);
  await cluster.start(1);
  expect(await setAside(cluster)).toEqual([expect.stringMatching(/^wal-/)]);
  await allInSync(cluster);
  cluster.kill(1);
  await cluster.start(1);
  await allInSync(cluster);
  cluster.kill(2);
  cluster.kill(3);
  cluster.replaceDisk(3);
  await Promise.all([cluster.start(2), cluster.start(3)]);
  expect(await readAll(cluster)).toEqual(inEachPartition("in a segment", "damaged", "later"));
});

test("a node with a damaged WAL starts although it has the only copy of a partition, and an election finds all its records", async () => {
  await using cluster = await startWithOrders();
  await createTopic(cluster, "single", [[1]]);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "single", value: "before" });
  await write(cluster, "damaged");
  await producer.send({ topic: "single", value: "after" });
  await damageWal(cluster);
  const { controller } = await cluster.start(1);
  await allInSync(cluster);
  expect(controller.image.topics.get("single")!.partitions).toMatchObject([{ leader: -1 }]);
  expect(endOn(cluster, 1, "single")).toBe(2);

  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.electLeaders([{ topic: "single", partition: 0 }], { isUnclean: true });
  expect(await producer.send({ topic: "single", value: "elected" })).toMatchObject({ offset: 2 });
});

test("a node that has joined restores its identity and its list of nodes, and keeps its partitions", async () => {
  await using cluster = await startWithOrders();
  const { directoryId } = (await cluster.join({ "node.id": "" })).controller.image.nodes.get(nodeId(4))!;
  await createTopic(cluster, "single", [[4]]);
  for (const name of ["meta.json", "nodes"]) {
    cluster.kill(4);
    await changeByte(cluster.disk(4), `${DIRECTORY}/${name}`, () => 20);
    const { image } = (await cluster.start(4, { "node.id": "" })).controller;
    expect(image.brokers.get(nodeId(4))).toMatchObject({ directoryId });
    expect(image.topics.get("single")!.partitions).toMatchObject([{ leader: 4 }]);
  }
});

test.each(["stop", "kill"] as const)("damaged Raft files are set aside after a %s, and the node keeps all its records", async (end) => {
  await using cluster = await startWithOrders();
  await createTopic(cluster, "single", [[1]]);
  await cluster.stop(1);
  await cluster.start(1);
  {
    await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
    await producer.send({ topic: "single", value: "only here" });
  }
  await cluster[end](1);
  await changeByte(cluster.disk(1), `${DIRECTORY}/raft/state`, () => 20);
  await cluster.start(1);
  expect(await setAside(cluster)).toEqual(["raft"]);
  cluster.kill(1);
  const { controller } = await cluster.start(1);
  expect(controller.image.topics.get("single")!.partitions).toMatchObject([{ leader: 1 }]);
  expect(endOn(cluster, 1, "single")).toBe(1);
});

test.each(["checkpoint", "peers", "nodes", "meta.json"])("a damaged file %s is written again", async (name) => {
  await using cluster = await startWithOrders();
  await write(cluster, "a");
  await cluster.stop(1);
  await changeByte(cluster.disk(1), `${DIRECTORY}/${name}`, () => 20);
  await cluster.start(1);
  await allInSync(cluster);
  expect(endOn(cluster, 1, "orders")).toBe(1);
});

test.each(["first", "middle"])("a log that was rebuilt without its %s segment is copied again before it leads", async (lost) => {
  await using cluster = await TestCluster.start();
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  const configs = { "cleanup.policy": lost === "first" ? "delete" : "compact", "retention.ms": "-1", "segment.ms": "1" };
  await admin.createTopics([{ name: "events", assignments: new Map([[0, [1, 2, 3]]]), configs }]);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  const now = Date.now();
  for (const at of [0, 1, 2]) await producer.send({ topic: "events", key: `key ${at}`, value: "v", timestamp: now + 10 * at });
  await cluster.stop(1);
  await cluster.start(1); // The WAL no longer has the records.
  await cluster.until(({ topics }) => topics.get("events")!.partitions[0]!.isr.length === 3);
  await cluster.stop(1);
  const disk = cluster.disk(1);
  const folder = `${DIRECTORY}/topics/${(await namesIn(disk, `${DIRECTORY}/topics`))[0]}/0`;
  const segments = (await namesIn(disk, folder)).filter((name) => name.endsWith(".log"));
  expect(segments).toHaveLength(3);
  await disk.removeFile(`${folder}/${segments[lost === "first" ? 0 : 1]}`, { op: "test", at: Infinity });
  await changeByte(disk, `${DIRECTORY}/checkpoint`, () => 20);

  const { services } = await cluster.start(1);
  await cluster.until(({ topics }) => topics.get("events")!.partitions[0]!.isr.length === 3);
  const { logStartOffset, sizeBytes } = cluster.node(2).services.partitions.byName("events", 0)!;
  expect(services.partitions.byName("events", 0)).toMatchObject({ logStartOffset, sizeBytes });
  expect(logStartOffset).toBe(0);
});
