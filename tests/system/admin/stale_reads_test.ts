/** HTTP requests to a node whose state may be outdated, on three real nodes in this process. */
import { expect, setDefaultTimeout, test } from "bun:test";
import type { ProducerId } from "../../../lib/protocol/mod.ts";
import { Admin, Producer } from "../../../mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { ask } from "../../support/admin/ask_node.ts";

setDefaultTimeout(60_000);

const SETTINGS = { "admin.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };

const leaderOf = (cluster: TestCluster, topic: string, node = 1): number =>
  cluster.node(node).controller.image.topics.get(topic)!.partitions[0]!.leader;

/** Starts a cluster with one record in "tea", the group "billing" and the transactional id "billing-1". */
async function start(settings: Readonly<Record<string, string>> = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start({ settings: { ...SETTINGS, ...settings } });
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "tea" }]);
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "tea", value: "assam" });
  await admin.alterGroupOffsets("billing", [{ topic: "tea", partition: 0, offset: 0 }]);
  await admin.fenceProducers(["billing-1"]);
  await cluster.until(({ topics }) => topics.has("__transaction_state"));
  return cluster;
}

/** Isolates the leader of a topic, and waits until another node has replaced it. Returns the isolated node. */
async function depose(cluster: TestCluster, topic: string): Promise<number> {
  const old = leaderOf(cluster, topic);
  const other = old % 3 + 1;
  cluster.isolate(old);
  await new Promise<void>((resolve) =>
    cluster.node(other).controller.onApplied(() => leaderOf(cluster, topic, other) === old || resolve())
  );
  return old;
}

test.each([
  ["__consumer_offsets", ["/groups/billing", "/groups/billing/offsets", "/groups/created-meanwhile"]],
  ["__transaction_state", ["/transactions/billing-1", "/transactions/created-meanwhile"]],
  ["tea", ["/topics/tea/partitions/0/records", "/topics/tea/partitions/0/producers"]],
])("a replaced leader of %s does not return its outdated state", async (topic, paths) => {
  await using cluster = await start();
  const old = await depose(cluster, topic);
  const answers = await Promise.all(paths.map((path) => ask(cluster, old, "GET", path)));
  expect(answers).toMatchObject(paths.map(() => ({ status: 503, body: { detail: expect.stringContaining("may have been replaced") } })));
});

test("a node with outdated metadata from before the first group or transaction does not report them as missing", async () => {
  await using cluster = await TestCluster.start({ settings: SETTINGS });
  const node = cluster.controllerId % 3 + 1;
  const statuses = async () =>
    (await Promise.all(["/groups/billing/offsets", "/transactions/billing-1"].map((path) => ask(cluster, node, "GET", path))))
      .map(({ status }) => status);
  cluster.node(node).controller.current = () => Promise.resolve(true);
  expect(await statuses()).toEqual([404, 404]);
  cluster.node(node).controller.current = () => Promise.resolve(false);
  expect(await statuses()).toEqual([503, 503]);
});

test("a replaced leader does not use its outdated end offset for the lag", async () => {
  await using cluster = await start({ "offsets.topic.replication.factor": "1" });
  const node = leaderOf(cluster, "__consumer_offsets");
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "mate", assignments: new Map([[0, [node, ...cluster.ids.filter((id) => id !== node)]]]) }]);
  await admin.alterGroupOffsets("billing", [{ topic: "mate", partition: 0, offset: 0 }]);
  await cluster.until(({ topics }) => topics.has("mate"));
  await depose(cluster, "mate");
  expect((await ask(cluster, node, "GET", "/groups/billing/offsets?topic=mate")).body.offsets).toMatchObject([{ lag: null }]);
});

test("a new leader neither reads nor deletes records before it knows the end of the partition", async () => {
  await using cluster = await start();
  const node = leaderOf(cluster, "tea");
  const partition = cluster.node(node).services.partitions.byName("tea", 0)!;
  Object.defineProperties(partition, { highWatermark: { value: 0 }, isHighWatermarkCurrent: { value: false } });
  const answers = [
    await ask(cluster, node, "GET", "/topics/tea/partitions/0/records?offset=1"),
    await ask(cluster, node, "DELETE", "/topics/tea/partitions/0/records?before=latest&confirm=true"),
  ];
  expect(answers.map(({ status }) => status)).toEqual([503, 503]);
});

test("a group without a coordinator has status 503, because no other node can serve it", async () => {
  await using cluster = await start({ "offsets.topic.replication.factor": "1" });
  const coordinator = leaderOf(cluster, "__consumer_offsets");
  cluster.kill(coordinator);
  await cluster.until(({ topics }) => topics.get("__consumer_offsets")!.partitions[0]!.leader === -1);
  expect((await ask(cluster, coordinator % 3 + 1, "GET", "/groups/billing")).body).toMatchObject({
    status: 503,
    detail: expect.stringContaining("/v1/under-replicated-partitions"),
  });
});

test("a node that is behind updates its metadata before it responds", async () => {
  await using cluster = await TestCluster.start({ settings: SETTINGS });
  const { controllerId } = cluster;
  const behind = controllerId % 3 + 1;
  const resume = cluster.stallDisk(behind);
  expect((await ask(cluster, controllerId, "PUT", "/topics/tea", { replicas: [[controllerId]] })).status).toBe(201);
  // The node catches up as soon as a request waits for it, however slow this machine is.
  cluster.node(behind).controller.current = async () => {
    resume();
    await cluster.until(({ topics }) => topics.has("tea"));
    return true;
  };
  expect((await ask(cluster, behind, "GET", "/topics/tea")).status).toBe(200);
});

test("operations that show the state of the node itself do not wait for the controller", async () => {
  await using cluster = await TestCluster.start({ settings: SETTINGS });
  cluster.node(1).controller.current = () => new Promise(() => {});
  const paths = ["/logs", "/connections", "/log-dirs", "/quorum"];
  const answers = await Promise.all(paths.map((path) => ask(cluster, 1, "GET", `${path}?timeoutMs=10000`)));
  expect(answers.map(({ status }) => status)).toEqual([200, 200, 200, 200]);
});

/** Starts a transaction of "billing-1". Returns its coordinator, and a function that commits it. */
async function begin(cluster: TestCluster) {
  const node = leaderOf(cluster, "__transaction_state");
  const { transactions, io } = cluster.node(node).services;
  const { producerId, producerEpoch } = transactions.describe("billing-1").stored!;
  const producer = { transactionalId: "billing-1", producerId, producerEpoch, version: 2 };
  const deadline = io.deadlines.in("test", 30_000);
  await transactions.addPartitions({ ...producer, partitions: new Map([["tea", [0]]]), isCheck: false }, deadline);
  return { node, commit: () => transactions.end({ ...producer, isCommit: true }, deadline) };
}

test("an abort does not report a transaction as aborted that is committed after the check of its state", async () => {
  await using cluster = await start();
  const { node, commit } = await begin(cluster);
  cluster.node(node).controller.nextProducerId = async () => {
    expect((await commit()).error).toBe("NONE");
    return 1_000_000 as ProducerId;
  };
  expect((await ask(cluster, node, "POST", "/transactions/billing-1/abort?confirm=true")).body).toMatchObject({
    result: "no open transaction",
  });
});

test("an abort that has started and does not complete has status 504", async () => {
  await using cluster = await start();
  const { node } = await begin(cluster);
  // The marker cannot be written to a partition without a leader.
  const other = node % 3 + 1;
  await ask(cluster, node, "PUT", "/topics/mate", { replicas: [[other]] });
  cluster.kill(other);
  await cluster.until(({ topics }) => topics.get("mate")?.partitions[0]?.leader === -1);
  const { transactions, io } = cluster.node(node).services;
  const { producerId, producerEpoch } = transactions.describe("billing-1").stored!;
  const partitions = new Map([["mate", [0]]]);
  const request = { transactionalId: "billing-1", producerId, producerEpoch, version: 2, partitions, isCheck: false };
  await transactions.addPartitions(request, io.deadlines.in("test", 30_000));
  const { status } = await ask(cluster, node, "POST", "/transactions/billing-1/abort?confirm=true");
  expect([status, transactions.describe("billing-1").stored!.state]).toEqual([504, "PrepareAbort"]);
});

test("a change of the metadata without a controller has status 503, because no other node can serve it", async () => {
  await using cluster = await TestCluster.start({ settings: SETTINGS });
  await cluster.node(1).controller.close(); // Commands then fail as if no leader had been elected before their deadline.
  expect(await ask(cluster, 1, "PUT", "/topics/mate", {})).toMatchObject({ status: 503, body: { kafkaError: "NOT_CONTROLLER" } });
});
