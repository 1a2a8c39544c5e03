/** Beyond one bad disk, no node destroys an intact record, and `doctor` reports the loss until an operator confirms it (decision 95). */
import { expect, setDefaultTimeout, test } from "bun:test";
import type { Finding } from "../../../lib/diagnosis/doctor/mod.ts";
import { Producer } from "../../../lib/connect.ts";
import type { MetadataImage } from "../../../lib/state/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { DIRECTORY, TestCluster } from "../../support/cluster.ts";
import { changeByte, namesIn } from "../../support/files.ts";
import { allInSync, createTopic, inEachPartition, readAll, startWithOrders, useLog, write } from "../../support/node/orders.ts";

setDefaultTimeout(60_000);
const collectLog = useLog();

const ADMIN = { "admin.listener": "127.0.0.1:0" };
const cli = (cluster: TestCluster, ...words: string[]) => runWith({ isReal: true }, ...words, "-b", cluster.bootstrapServers.join(","));

/** Returns the problems of the findings about losses. */
async function losses(cluster: TestCluster): Promise<Partial<Record<Finding["id"], string>>> {
  const { findings } = JSON.parse((await cli(cluster, "doctor", "--json")).out) as { readonly findings: readonly Finding[] };
  const found = findings.filter(({ id }) => id === "old-copy-used" || id === "records-set-aside");
  return Object.fromEntries(found.map(({ id, severity, problem }) => [id, `${severity}: ${problem}`]));
}

async function exported(cluster: TestCluster, ...words: string[]): Promise<Record<string, unknown>[]> {
  const { code, out, error } = await cli(cluster, "set-aside", "export", ...words);
  expect({ code, error }).toMatchObject({ code: 0 });
  return out.split("\n").slice(0, -1).map((line) => JSON.parse(line));
}
const exportedValues = async (cluster: TestCluster, ...words: string[]) => (await exported(cluster, ...words)).map(({ value }) => value);

const stateOf = ({ topics }: MetadataImage) => topics.get("orders")!.partitions[0]!;

/** Lets `writeLost` write to node 1 alone, and then elects node 2 while node 1 is down. */
async function electUnclean(writeLost: (cluster: TestCluster) => Promise<void>): Promise<TestCluster> {
  const settings = { ...ADMIN, "min.insync.replicas": "1", "transaction.state.log.num.partitions": "1" };
  const cluster = await TestCluster.start({ settings });
  await createTopic(cluster, "orders", [[1, 2]]);
  await cluster.stop(2);
  await writeLost(cluster);
  cluster.kill(1);
  await cluster.start(2);
  await cluster.until((image) => stateOf(image).leader === -1);
  expect(await cli(cluster, "cluster", "elect-leaders", "orders", "--lose-records", "--yes")).toMatchObject({ code: 0 });
  return cluster;
}

async function sendOne({ bootstrapServers }: TestCluster, topic = "orders"): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic, value: "lost" });
}

test("after an unclean election, doctor reports the lost records until they are deleted, and produce writes them back", async () => {
  const bytes = Uint8Array.of(0xff, 0, 1);
  await using cluster = await electUnclean(async ({ bootstrapServers }) => {
    await using producer = await Producer.connect({ bootstrapServers });
    await producer.send({ topic: "orders", key: bytes, value: null, timestamp: 5, headers: [{ key: "h", value: bytes }] });
    await using transactional = await Producer.connect({ bootstrapServers, transactionalId: "t" });
    await transactional.transaction(async (transaction) => {
      await transaction.send({ topic: "orders", value: "aborted" });
      throw new Error("abort");
    }).catch(() => {});
    await transactional.transaction(async (transaction) => void await transaction.send({ topic: "orders", value: "committed" }));
    await new Promise<void>((resolve) =>
      void transactional.transaction(async (transaction) => {
        await transaction.send({ topic: "orders", value: "open" });
        resolve();
        await new Promise(() => {});
      })
    );
  });
  expect(await losses(cluster)).toEqual({});
  await cluster.start(1);
  await cluster.until((image) => stateOf(image).isr.length === 2);
  cluster.kill(1);
  await cluster.start(1);
  expect(await losses(cluster)).toEqual({ "records-set-aside": expect.stringMatching(/^error: Node 1 .*\(orders:0 offsets 0 to 5\)$/) });

  expect((await cli(cluster, "set-aside", "export", "orders")).error).toContain("The outcome of 1 transaction is unknown");
  expect(await exportedValues(cluster, "orders", "--open-transactions", "include")).toEqual([null, "committed", "open"]);
  const input = (await cli(cluster, "set-aside", "export", "orders:0", "--open-transactions", "skip")).out;
  await runWith({ isReal: true, input }, "produce", "orders", "--format", "json", "-b", cluster.bootstrapServers.join(","));
  const { out } = await cli(cluster, "consume", "orders", "--from", "earliest", "--count", "2", "--json");
  expect(out.split("\n").slice(0, -1).map((line) => JSON.parse(line))).toMatchObject([
    { keyBase64: "/wAB", value: null, timestamp: 5, headers: [{ key: "h", valueBase64: "/wAB" }] },
    { value: "committed" },
  ]);

  // The damaged batch is the marker of the aborted transaction. The later commit must not count for it.
  const [name] = await namesIn(cluster.disk(1), `${DIRECTORY}/set-aside`);
  await changeByte(cluster.disk(1), `${DIRECTORY}/set-aside/${name}`, (bytes) => bytes.indexOf("aborted") + 50);
  const partial = await cli(cluster, "set-aside", "export", "orders", "--open-transactions", "skip");
  expect(partial).toMatchObject({ code: 1, out: input, error: expect.stringContaining('A file of "orders-0" is damaged') });

  expect((await cli(cluster, "set-aside", "delete")).error).toContain('Deletes 4 set-aside records of "orders"');
  expect(await cli(cluster, "set-aside", "delete", "orders", "--yes")).toMatchObject({ code: 0, out: "Deleted 1 file\n" });
  expect(await losses(cluster)).toEqual({});
});

test("a replica that has moved away after an unclean election sets its log aside, until the topic is deleted", async () => {
  const log = collectLog();
  await using cluster = await electUnclean(sendOne);
  const { controller, services } = cluster.node(3);
  await controller.reassignPartitions([{ topic: "orders", partition: 0, replicas: [2, 3] }], services.io.deadlines.in("test", 30_000));
  await cluster.until((image) => stateOf(image).replicas.join() === "2,3");
  await cluster.start(1);
  await log.until("no longer in their partition");
  expect(await exportedValues(cluster, "orders")).toEqual(["lost"]);

  await cli(cluster, "topic", "delete", "orders", "--yes");
  expect(await losses(cluster)).toEqual({});
});

/** Lets nodes 1 and 2 continue with a copy of node 2 that lacks committed Raft entries. Only node 3 has the values "lost". */
async function fork(cluster: TestCluster, controllerId: number, more = async () => {}): Promise<void> {
  while (cluster.controllerId !== controllerId) {
    for (const id of cluster.ids) cluster.node(id).controller.resign();
    await createTopic(cluster, `wait-${crypto.randomUUID()}`, [[1, 2, 3]]);
  }
  await write(cluster, "before");
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, idempotent: false });
  cluster.isolate(1); // Node 1 must not witness anything after the copy.
  const putBack = await cluster.copyDisk(2);
  cluster.kill(1);
  await Promise.all([0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value: "lost" })));
  await more();
  cluster.kill(2);
  cluster.kill(3);
  putBack();
  await Promise.all([cluster.start(1), cluster.start(2)]);
  await write(cluster, "after");
}

async function expectRecovery(cluster: TestCluster): Promise<void> {
  await allInSync(cluster);
  expect(await readAll(cluster)).toEqual(inEachPartition("before", "after"));
  expect(await cli(cluster, "cluster", "verify")).toMatchObject({ code: 0 });
  expect((await exportedValues(cluster, "orders")).filter((value) => value !== "before")).toEqual(["lost", "lost", "lost"]);
  expect(Object.keys(await losses(cluster))).toEqual(["old-copy-used", "records-set-aside"]);
}

test("the only intact node sets its records and topics aside, and follows a majority that uses a Raft term twice", async () => {
  await using cluster = await startWithOrders({ settings: ADMIN });
  await fork(cluster, 1, async () => {
    await createTopic(cluster, "later", [[3, 2]]);
    await sendOne(cluster, "later");
  });
  await cluster.start(3);
  await expectRecovery(cluster);
  expect(await exportedValues(cluster, "later")).toEqual(["lost"]);

  await cluster.stop(1);
  expect((await cli(cluster, "set-aside", "delete", "--yes")).error).toContain("node 1 may have lost records");
  await cluster.start(1);
  expect(await cli(cluster, "set-aside", "delete", "--yes")).toMatchObject({ code: 0 });
  expect(await losses(cluster)).toEqual({});
});

test("the intact node finds a fork of one entry while the old copy is down, and takes its place in the majority", async () => {
  await using cluster = await startWithOrders({ settings: ADMIN });
  await fork(cluster, 2);
  await cluster.stop(2);
  await cluster.start(3);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 2));
  expect(await readAll(cluster)).toEqual(inEachPartition("before", "after"));
  await cluster.until(({ oldCopyWitnesses }) => oldCopyWitnesses.size > 0);
  await cluster.start(2);
  await expectRecovery(cluster);
});

test("a node with a snapshot of the metadata from after the fork sets all its logs aside", async () => {
  await using cluster = await startWithOrders({ settings: ADMIN, tuningOf: () => ({ raft: { snapshotEntries: 1 } }) });
  await fork(cluster, 1);
  await cluster.start(3);
  await expectRecovery(cluster);
});

test("an old copy that is recognised too late is reported, although no other node has its lost records", async () => {
  await using cluster = await startWithOrders({ settings: ADMIN });
  await createTopic(cluster, "single", [[2]]);
  await cluster.stop(1);
  const putBack = await cluster.copyDisk(2);
  await sendOne(cluster, "single");
  await cluster.stop(3);
  cluster.kill(2);
  putBack();
  await Promise.all([cluster.start(1), cluster.start(2)]);
  await cluster.start(3);
  await cluster.until(({ oldCopyWitnesses }) => [...oldCopyWitnesses].includes(cluster.node(2).services.nodeId));
  expect(await losses(cluster)).toHaveProperty("old-copy-used");
});

test("the uncommitted tail of an ordinary failover is kept quietly, and reported once there is evidence", async () => {
  const log = collectLog();
  await using cluster = await startWithOrders({ settings: ADMIN });
  await write(cluster, "before");
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, acks: 1 });
  await producer.send({ topic: "orders", partition: 0, value: "copied" });
  cluster.isolate(1);
  await producer.send({ topic: "orders", partition: 0, value: "tail" });
  cluster.kill(1);
  await write(cluster, "after");
  await cluster.start(1);
  await log.until("Removing records");
  await allInSync(cluster);
  expect(await losses(cluster)).toEqual({});

  const { controller, services: { io, nodeId } } = cluster.node(2);
  await controller.setOldCopyWitnesses([nodeId], true, io.deadlines.in("test", 30_000));
  await cluster.until(({ oldCopyWitnesses }) => oldCopyWitnesses.size > 0);
  expect(await exportedValues(cluster, "orders")).toContain("tail");
});
