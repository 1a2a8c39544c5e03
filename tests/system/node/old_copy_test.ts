/** A node of a cluster that starts with an old copy of its data directory, for example from a snapshot of its disk. */
import { expect, test } from "bun:test";
import { Producer } from "../../../lib/connect.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { allInSync, createTopic, inEachPartition, readAll, startAll, startWithOrders, useLog, write } from "../../support/node/orders.ts";

const collectLog = useLog();
const OLD_COPY = "The data directory is an old copy";
const linesWith = ({ lines }: { lines: string[] }, text: string) => lines.filter((line) => line.includes(text));
const stopAll = async (cluster: TestCluster, order: readonly number[]) => {
  for (const id of order) await cluster.stop(id);
};

test.each([[[1, 2, 3]], [[3, 2, 1]]])("a copy of a stopped node loses nothing if the nodes stop in the order %j", async (order) => {
  const log = collectLog();
  await using cluster = await startWithOrders();
  await write(cluster, "before");
  await cluster.stop(1);
  const putBack = await cluster.copyDisk(1);
  await cluster.start(1);
  await allInSync(cluster);
  await write(cluster, "after");
  await stopAll(cluster, order);
  putBack();
  await startAll(cluster);

  expect(linesWith(log, OLD_COPY)).toHaveLength(1);
  await log.until("This node has copied its partitions and is in sync");
  expect(await readAll(cluster)).toEqual(inEachPartition("before", "after"));
});

test("a copy of a running node catches up while the others run, and votes again", async () => {
  const log = collectLog();
  await using cluster = await startWithOrders();
  await write(cluster, "before");
  const putBack = await cluster.copyDisk(1);
  await createTopic(cluster, "later", [[1, 2, 3]]);
  await write(cluster, "after");
  cluster.kill(1);
  putBack();
  const { controller } = await cluster.start(1);

  expect(linesWith(log, OLD_COPY)).toHaveLength(1);
  expect(controller.image.topics.has("later")).toBe(true);
  await allInSync(cluster);
  cluster.kill(2); // Nodes 1 and 3 are a majority only if node 1 votes.
  expect(await readAll(cluster)).toEqual(inEachPartition("before", "after"));
});

test.each([5, 6])("a copy from the last moments before all nodes crash loses nothing at version level %d", async (levelMax) => {
  await using cluster = await startWithOrders({ tuningOf: () => ({ levelMax }) });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  const send = (value: string) => Promise.all([0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value })));
  await send("before");
  const [putBackFirst, putBackSecond] = [await cluster.copyDisk(1), await cluster.copyDisk(2)];
  await send("after");
  for (const id of cluster.ids) cluster.kill(id);
  putBackFirst();
  await startAll(cluster);
  await allInSync(cluster);
  expect(await readAll(cluster)).toEqual(inEachPartition("before", "after"));

  // The same copy is recognised later, after its node has restarted.
  await cluster.stop(2);
  putBackSecond();
  await cluster.start(2);
  await allInSync(cluster);
  expect(await readAll(cluster)).toEqual(inEachPartition("before", "after"));
});

test("a directory that an empty one has replaced is an old copy when it returns", async () => {
  const log = collectLog();
  await using cluster = await startWithOrders();
  await cluster.stop(1);
  const putBack = await cluster.copyDisk(1);
  cluster.replaceDisk(1);
  await cluster.start(1);
  await allInSync(cluster);
  await write(cluster, "after");
  await cluster.stop(1);
  putBack();
  await cluster.start(1);
  expect(linesWith(log, OLD_COPY)).toEqual([expect.stringContaining("has continued without this directory")]);
  await allInSync(cluster);
});

test("a partition whose only replica has forgotten records waits for an unclean election", async () => {
  await using cluster = await startWithOrders();
  await createTopic(cluster, "single", [[1]]);
  const putBack = await cluster.copyDisk(1);
  {
    await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
    await producer.send({ topic: "single", value: "lost" });
  }
  await cluster.stop(1);
  putBack();
  const { controller } = await cluster.start(1);
  expect(controller.image.topics.get("single")!.partitions).toMatchObject([{ leader: -1, isr: [], elr: [] }]);
});

test("restarts, crashes and copies of all stopped nodes are not taken for old copies", async () => {
  const log = collectLog();
  await using cluster = await startWithOrders();
  await write(cluster, "a");
  for (const id of cluster.ids) cluster.kill(id);
  await startAll(cluster);
  await write(cluster, "b");
  await stopAll(cluster, cluster.ids);
  const backups = await Promise.all(cluster.ids.map((id) => cluster.copyDisk(id)));
  await startAll(cluster);
  await write(cluster, "not in the backup");
  await stopAll(cluster, cluster.ids);
  for (const restore of backups) restore();
  await startAll(cluster);
  expect(await readAll(cluster)).toEqual(inEachPartition("a", "b"));
  expect(linesWith(log, OLD_COPY)).toEqual([]);
});
