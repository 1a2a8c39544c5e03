/** One disk fails while a node is stopped for maintenance (docs/operate/fault-model.md). */
import { expect, setDefaultTimeout, test } from "bun:test";
import type { Finding } from "../../../lib/diagnosis/doctor/mod.ts";
import { Producer } from "../../../lib/connect.ts";
import type { MetadataImage } from "../../../lib/state/mod.ts";
import type { NodeStorage } from "../../../lib/storage/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { DIRECTORY, TestCluster } from "../../support/cluster.ts";
import { changeByte, namesIn } from "../../support/files.ts";
import { changeByte as changeRecord, logOn, untilTrue, valuesOf } from "./damaged_files.ts";
import { createTopic } from "../../support/node/orders.ts";

setDefaultTimeout(60_000);

const settings = { "admin.listener": "127.0.0.1:0" };
const stateOf = ({ topics }: MetadataImage) => topics.get("orders")!.partitions[0]!;
const run = (cluster: TestCluster, line: string) =>
  runWith({ isReal: true, answer: "y", env: { BARNABAS_BOOTSTRAP: cluster.bootstrapServers.join(",") } }, ...line.split(" "));
const doctor = async (cluster: TestCluster) => (JSON.parse((await run(cluster, "doctor --json")).out) as { findings: Finding[] }).findings;
const startNodes = (cluster: TestCluster, ...ids: number[]) => Promise.all(ids.map((id) => cluster.start(id)));

async function send({ bootstrapServers }: TestCluster, value: string): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "orders", value });
}

/** Starts a cluster in which node 1 has stopped after the first record, and node 2 leads. */
async function startMaintenance(): Promise<TestCluster> {
  const cluster = await TestCluster.start({ settings });
  await createTopic(cluster, "orders", [[2, 3, 1]]);
  await send(cluster, "on all nodes");
  await cluster.stop(1);
  for (const { controller, services } of [2, 3].map((id) => cluster.node(id))) {
    await controller.catchUp(services.io.deadlines.in("test", 30_000));
  }
  return cluster;
}

/** Lets node 3 crash, and then node 2, which has synced one more record. */
async function crashDuringWrite(cluster: TestCluster): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, acks: 1, idempotent: false });
  await producer.send({ topic: "orders", value: "acknowledged" });
  await untilTrue(cluster, () => logOn(cluster, 2).highWatermark === 2, 2);
  cluster.kill(3);
  await producer.send({ topic: "orders", value: "never committed" });
}

/** Expects that the cluster has healed by itself, and has exactly these records. */
async function expectHealed(cluster: TestCluster, values: readonly string[], tolerated?: Finding["id"]): Promise<void> {
  await cluster.until((image) => stateOf(image).isr.length === 3 && stateOf(image).doubtful === undefined);
  await send(cluster, "end");
  expect(await valuesOf(cluster, values.length + 1)).toEqual([...values, "end"]);
  expect(stateOf(cluster.node(1).controller.image).uncleanEpoch).toBe(0);
  expect((await doctor(cluster)).filter(({ id, severity }) => severity === "error" && id !== tolerated)).toEqual([]);
}

type Fault = (cluster: TestCluster) => Promise<() => unknown>;

/** Each fault is prepared before the last record is written, and returns the function that changes the disk of node 2. */
const FAULTS: Readonly<Record<string, Fault>> = {
  "one bit changes in its last WAL frame": (cluster) =>
    Promise.resolve(async () => {
      const name = (await namesIn(cluster.disk(2), `${DIRECTORY}/wal`)).findLast((name) => name.endsWith(".wal"));
      await changeByte(cluster.disk(2), `${DIRECTORY}/wal/${name}`, (bytes) => bytes.lastIndexOf("acknowledged"));
    }),
  "it returns to a snapshot of its disk": (cluster) => cluster.copyDisk(2),
};

test.each(Object.keys(FAULTS))("a crashed node waits for the other replica that was in sync, and loses nothing if %s", async (name) => {
  await using cluster = await startMaintenance();
  const damage = await FAULTS[name]!(cluster);
  await send(cluster, "acknowledged");
  for (const id of [2, 3]) cluster.kill(id);
  await damage();
  await startNodes(cluster, 1, 2);
  await cluster.until((image) => stateOf(image).leader === -1);
  const finding = (await doctor(cluster)).find(({ id }) => id === "partitions-leaderless");
  expect(finding?.fixes[0]?.action).toStartWith("Bring node 3 back");

  await cluster.start(3);
  // The snapshot may also lack changes of the metadata, which `doctor` then reports.
  await expectHealed(cluster, ["on all nodes", "acknowledged"], name.includes("snapshot") ? "old-copy-used" : undefined);
});

test("a damaged last frame is no loss, even if the returning node has witnessed it", async () => {
  await using cluster = await startMaintenance();
  const damage = await FAULTS["one bit changes in its last WAL frame"]!(cluster);
  await send(cluster, "acknowledged");
  const { identity, walSequence } = cluster.node(2).services.storage as NodeStorage;
  const { witness } = cluster.node(3).services.storage as NodeStorage;
  await untilTrue(cluster, () => witness.sequenceBefore({ ...identity, incarnationId: null }) >= walSequence, 3);
  await witness.close(true);
  for (const id of [2, 3]) cluster.kill(id);
  await damage();
  await startNodes(cluster, 1, 2);
  await cluster.start(3);
  await expectHealed(cluster, ["on all nodes", "acknowledged"]);
});

test("two of three nodes continue after a crash of all", async () => {
  await using cluster = await TestCluster.start({ settings });
  await createTopic(cluster, "orders", [[3, 2, 1]]);
  await send(cluster, "before");
  for (const id of cluster.ids) cluster.kill(id);
  await startNodes(cluster, 1, 2);
  await send(cluster, "after");
  expect(await valuesOf(cluster, 2)).toEqual(["before", "after"]);
});

test("a node that has stopped cleanly leads without the other replica that was in sync", async () => {
  await using cluster = await startMaintenance();
  await send(cluster, "acknowledged");
  cluster.kill(3);
  await cluster.stop(2);
  await startNodes(cluster, 1, 2);
  await send(cluster, "after");
  expect(await valuesOf(cluster, 3)).toEqual(["on all nodes", "acknowledged", "after"]);
});

test("the shorter log leads if the longer one loses its disk after a crash during a write", async () => {
  await using cluster = await startMaintenance();
  await crashDuringWrite(cluster);
  cluster.kill(2);
  await startNodes(cluster, 2, 3);
  cluster.kill(2);
  cluster.replaceDisk(2);
  await startNodes(cluster, 1, 2);
  await cluster.until((image) => stateOf(image).leader === 3 || stateOf(image).isr.length === 3);
  const hasCopied = logOn(cluster, 3).logEndOffset === 3;
  await expectHealed(cluster, ["on all nodes", "acknowledged", ...hasCopied ? ["never committed"] : []]);
});

test("a leader whose uncommitted last record is damaged gives way to the shorter log", async () => {
  await using cluster = await startMaintenance();
  await crashDuringWrite(cluster);
  await (cluster.node(2).services.storage as NodeStorage).checkpoint();
  await changeRecord(cluster, 2, 2, 70);
  cluster.kill(2);
  await startNodes(cluster, 2, 3);
  await send(cluster, "after");
  await cluster.start(1);
  await expectHealed(cluster, ["on all nodes", "acknowledged", "after"]);
});

test("the election that doctor advises shows the logs, and chooses the best one", async () => {
  await using cluster = await TestCluster.start({ nodes: 5, settings });
  await createTopic(cluster, "orders", [[1, 2, 3]]);
  await send(cluster, "on all nodes");
  await cluster.stop(2);
  await send(cluster, "lost with two disks");
  cluster.kill(3);
  await cluster.until((image) => stateOf(image).isr.length === 1);
  cluster.kill(1);
  await cluster.start(2);
  cluster.replaceDisk(1);
  await cluster.start(1);

  const { fixes } = (await doctor(cluster)).find(({ id }) => id === "partitions-leaderless")!;
  const { code, error } = await run(cluster, fixes.at(-1)!.command!.slice("barnabas ".length));
  expect(error).toContain("orders-0: node 1 is empty, node 2 ends at offset 1 in epoch 0, node 3 does not answer. Node 2 would lead");
  expect(code).toBe(0);
  await send(cluster, "after");
  expect(await valuesOf(cluster, 2)).toEqual(["on all nodes", "after"]);
});
