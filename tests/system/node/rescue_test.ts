/** The rescue of the last node after the others have lost their data. */
import { expect, test } from "bun:test";
import { Producer } from "../../../lib/connect.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { planRescue, rescue } from "../../../lib/node/mod.ts";
import { DIRECTORY, type TestCluster } from "../../support/cluster.ts";
import { allInSync, createTopic, inEachPartition, readAll, startWithOrders, useLog, write } from "../../support/node/orders.ts";

const collectLog = useLog();
const ioOf = (cluster: TestCluster, id: number) => ({
  ...createMemoryIo({ onFatal: (_, why) => void cluster.failures.push(why) }),
  disk: cluster.disk(id),
});

/** Waits until node 1 knows that all nodes are voters. */
async function allVote(cluster: TestCluster): Promise<void> {
  const { core } = cluster.node(1).controller;
  await cluster.until(() => core.voters.length === cluster.ids.length);
}

test("a rescued node serves its records, groups and new topics alone, and empty nodes make the cluster whole again", async () => {
  await using cluster = await startWithOrders();
  await write(cluster, "before");
  for (const id of cluster.ids) cluster.kill(id);
  await rescue(ioOf(cluster, 1), DIRECTORY);
  await cluster.start(1);
  await write(cluster, "alone");
  expect(await readAll(cluster, "readers")).toEqual(inEachPartition("before", "alone"));
  await createTopic(cluster, "new", [[1, 2, 3]]);
  {
    await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
    await producer.send({ topic: "new", value: "a" });
  }

  cluster.replaceDisk(2);
  await cluster.start(2);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 2));
  expect(cluster.node(1).controller.core.voters).toHaveLength(1);
  cluster.replaceDisk(3);
  await cluster.start(3);
  await allInSync(cluster);
  await allVote(cluster);
  cluster.kill(1);
  expect(await readAll(cluster)).toEqual(inEachPartition("before", "alone"));
  // Two copies are required again.
  const { controller } = cluster.node(2);
  expect(controller.image.topics.get("orders")!.partitions.flatMap(({ neverInSync = [] }) => neverInSync)).toEqual([]);
});

test("nodes that return with their old data after a rescue adopt the rescued state", async () => {
  const log = collectLog();
  await using cluster = await startWithOrders();
  await write(cluster, "kept");
  await cluster.stop(1);
  await write(cluster, "given up");
  await createTopic(cluster, "unknown", [[2, 3]]);
  for (const id of [2, 3]) await cluster.stop(id);
  await rescue(ioOf(cluster, 1), DIRECTORY);
  await cluster.start(1);
  await write(cluster, "new");
  await Promise.all([cluster.start(2), cluster.start(3)]);
  expect(log.lines.filter((line) => line.includes("is an old copy"))).toHaveLength(2);
  await allInSync(cluster);
  await allVote(cluster);
  cluster.kill(1);
  expect(await readAll(cluster)).toEqual(inEachPartition("kept", "new"));
  expect(cluster.node(2).controller.image.topics.has("unknown")).toBe(false);
});

test("a node that still runs after the rescue of another one stops", async () => {
  await using cluster = await startWithOrders();
  cluster.kill(1);
  cluster.kill(3);
  await rescue(ioOf(cluster, 1), DIRECTORY);
  const failure = cluster.nextFailure();
  await cluster.start(1);
  expect(await failure).toContain("Node 2: Cannot continue: node 1 knows that the cluster has continued without this directory");
  cluster.kill(2);
  cluster.failures.length = 0;
});

test("planRescue() shows what the node has, and changes nothing", async () => {
  await using cluster = await startWithOrders();
  await createTopic(cluster, "elsewhere", [[2, 3]]);
  await createTopic(cluster, "single", [[1]]);
  await write(cluster, "a");
  await expect(planRescue(ioOf(cluster, 1), DIRECTORY)).rejects.toThrow("another node is using it");
  await cluster.stop(1);
  const { partitions, ...plan } = await planRescue(ioOf(cluster, 1), DIRECTORY);
  expect(plan).toMatchObject({ nodeId: 1, lostNodes: [2, 3] });
  expect(partitions.filter(({ partition }) => partition === 0)).toEqual([
    { topic: "orders", partition: 0, state: "behind", endOffset: 1 },
    { topic: "elsewhere", partition: 0, state: "no replica", endOffset: null },
    { topic: "single", partition: 0, state: "in sync", endOffset: 0 },
  ]);
  await cluster.start(1);
  await allInSync(cluster);
  cluster.kill(2);
  cluster.replaceDisk(2);
  await expect(planRescue(ioOf(cluster, 2), DIRECTORY)).rejects.toThrow("it has no data");
});
