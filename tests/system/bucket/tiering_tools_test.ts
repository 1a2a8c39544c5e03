/** The commands and the HTTP API cover the records that have left the disks, and never take a failing bucket for the end of a log. */
import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { NODE_CALLER, readBatches } from "../../../lib/broker/mod.ts";
import { DirectoryStore } from "../../../lib/io/real/objects/directory.ts";
import { ask } from "../../support/admin/ask_node.ts";
import { TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { adminOf, copyAll, deadlineOf, read, useBuckets, write } from "./clusters.ts";
import { cli, output, replicaOn, startTiered, writeToBucket } from "./tiered_topic.ts";

setDefaultTimeout(60_000);

const newBucket = useBuckets();
const ALL = ["0:tea", "1:milk", "2:new tea"];

/** Only the last record is on the disks. */
async function start(nodes = 1, admin?: string): Promise<TestCluster> {
  const cluster = await startTiered(newBucket(), ["tea", "milk"], nodes, admin);
  await write(cluster, "orders", "new tea");
  return cluster;
}

async function whileFailing<T>(work: () => Promise<T>): Promise<T> {
  using _ = spyOn(DirectoryStore.prototype, "get").mockRejectedValue(new Error("503"));
  return await work();
}

const metricsOf = async (cluster: TestCluster, node: number) =>
  await (await fetch(`http://127.0.0.1:${cluster.node(node).adminAddress!.port}/metrics`)).text();

test("each node shows the local and the total size, and balancing counts the local one", async () => {
  await using cluster = await start(3);
  const sizes = { sizeBytes: 75, totalSizeBytes: 218 };
  for (const node of cluster.ids) {
    expect((await ask(cluster, node, "GET", "/topics/orders")).body).toMatchObject({
      ...sizes,
      recordCount: 3,
      partitions: [{ ...sizes, startOffset: 0, localStartOffset: 2 }],
    });
    const ledBytes = replicaOn(cluster, node).isLeader ? 218 : 0;
    expect(await metricsOf(cluster, node)).toContain(`barnabas_topic_total_size_bytes{topic="orders"} ${ledBytes}\n`);
  }
  expect(await output(cluster, "topic list ord*")).toMatch(/^orders +1 +3 +75 B +218 B/m);
  expect(await output(cluster, "topic describe orders")).toMatch(/ 0 +3 +3 +2 +75 B +218 B$/m);
  const directories = JSON.parse(await output(cluster, "cluster log-dirs --json"));
  expect(directories).toMatchObject(cluster.ids.map(() => ({ replicas: [{ sizeBytes: 75 }] })));
  expect((await ask(cluster, 1, "GET", "/balance")).body.nodes).toMatchObject(cluster.ids.map(() => ({ logBytes: 75 })));
});

test("the total size is unknown after a start, until the controller has read the bucket", async () => {
  await using cluster = await start();
  await cluster.stop(1);
  const totalSize = async () => (await ask(cluster, 1, "GET", "/topics/orders")).body.totalSizeBytes;
  expect(await whileFailing(() => cluster.start(1).then(totalSize))).toBeNull();
  await copyAll(cluster, async () => await totalSize() === 218);
});

test("a search finds old records, or names the partition that it cannot read", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start(3);
  await whileFailing(async () => {
    for (const node of cluster.ids) {
      const { body } = await ask(cluster, node, "GET", "/topics/orders/records?order=oldest");
      expect(body).toMatchObject({ records: [], unavailable: [{ partition: 0, detail: expect.stringContaining("503") }] });
    }
    const { body: newest } = await ask(cluster, 1, "GET", "/topics/orders/records?order=newest");
    expect(newest).toMatchObject({ records: [{ offset: 2 }], remainingOffsets: 2 });
    expect(await cli(cluster, "search orders tea --timeout 1s")).toMatchObject({ code: 1, out: "" });
  });
  expect((await output(cluster, "search orders tea")).match(/tea/g)).toHaveLength(2);
  for (const order of ["oldest", "newest"]) {
    expect((await ask(cluster, 1, "GET", `/topics/orders/records?order=${order}&since=1&offset=1&limit=1`)).body.records).toMatchObject([{
      offset: 1,
    }]);
  }
  const metrics = await metricsOf(cluster, cluster.ids.find((node) => replicaOn(cluster, node).isLeader)!);
  for (const name of ["downloaded_bytes_total", "cache_bytes"]) expect(metrics).toMatch(new RegExp(`^barnabas_bucket_${name} [1-9]`, "m"));
});

test("readBatches() reports a failing bucket also on a node without a replica", async () => {
  await using cluster = await start(3);
  await ask(cluster, 1, "POST", "/moves?confirm=true", { moves: [{ topic: "orders", partition: 0, replicas: [1] }] });
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.replicas.length === 1);
  await write(cluster, "orders", "after the move");
  const range = { topic: "orders", partition: 0, from: 0, maxBytes: 100, isCommittedOnly: false, waitMs: 0 };
  const row = await whileFailing(() =>
    readBatches(cluster.node(2).services, range, { caller: NODE_CALLER, deadline: deadlineOf(cluster) })
  );
  expect(row).toMatchObject({ error: "KAFKA_STORAGE_ERROR" });
});

test("the lag counts old records, and only their age needs the bucket", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  await output(cluster, "group reset-offsets billing --topic orders --to earliest --execute --yes");
  const offsets = async () => (await ask(cluster, 1, "GET", "/groups/billing/offsets")).body.offsets;
  expect(await whileFailing(offsets)).toMatchObject([{ lag: 3, lagMs: null }]);
  await output(cluster, "consume orders");
  expect(await offsets()).toMatchObject([{ lag: 3, lagMs: expect.any(Number) }]);
});

test.each(["127.0.0.1:0", "none"])("a share group gets old records, and skips none while the bucket fails (--admin %s)", async (admin) => {
  using _clock = useSteadyClock();
  await using cluster = await start(1, admin);
  await output(cluster, "config set group/workers share.auto.offset.reset=earliest");
  const failed = await whileFailing(() => cli(cluster, "consume orders --share workers --timeout 3s"));
  expect(failed).toMatchObject({ code: 1, out: "", error: expect.stringContaining("bucket") });
  expect(await output(cluster, "consume orders --share workers")).toBe("tea\nmilk\nnew tea\n");
});

test("after an unclean election, a share group gets the old records that have replaced lost ones", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startTiered(newBucket(), ["tea"], 3);
  const node = cluster.ids.find((id) => id !== cluster.controllerId)!;
  await output(cluster, `topic move orders:0 --to ${node} --wait --yes`);
  await output(cluster, "config set group/workers share.auto.offset.reset=earliest");
  await write(cluster, "orders", "lost");
  expect(await output(cluster, "consume orders --share workers --count 2")).toBe("tea\nlost\n");
  cluster.kill(node);
  cluster.replaceDisk(node);
  await cluster.start(node);
  await using admin = await adminOf(cluster);
  await admin.electLeaders([{ topic: "orders", partition: 0 }], { isUnclean: true });
  await write(cluster, "orders", "milk", "sugar");
  await copyAll(cluster, () => replicaOn(cluster, node).localStartOffset === 3);
  expect(await admin.listShareGroupOffsets("workers")).toMatchObject([{ lag: 2 }]);
  expect(await output(cluster, "consume orders --share workers --count 1")).toBe("milk\n");
});

test("a redrive sends back the dead letters that have left the disks", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  await output(cluster, "config set broker log.remote.storage.enable=true log.local.retention.bytes=0");
  await output(cluster, "queue create workers --topic orders");
  const post = (path: string, body = {}) => ask(cluster, 1, "POST", `/queues/workers/${path}`, body);
  const { body: { records: [{ receipt }] } } = await post("receive", { topics: ["orders"], maxRecords: 1, waitMs: 20_000 });
  expect(await post("acknowledge", { receipts: [receipt], action: "reject" })).toMatchObject({ status: 200 });
  while ((await ask(cluster, 1, "GET", "/queues/workers")).body.dead !== 1);
  await copyAll(cluster, () => cluster.node(1).services.partitions.byName("dlq.workers", 0)?.localStartOffset === 1);
  expect((await whileFailing(() => post("dead-letters/redrive"))).body).toMatchObject({ detail: expect.stringContaining("bucket") });
  expect((await post("dead-letters/redrive")).body).toMatchObject({ finished: 1, remaining: 0 });
  expect(await read(cluster, "orders")).toEqual([...ALL, "3:tea"]);
});

test("a backup fails without the old records, and is restored into a cluster without a bucket", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  const directory = `${newBucket().folder}/backup`;
  const failed = await whileFailing(() => cli(cluster, `backup ${directory} --timeout 1s`));
  expect(failed).toMatchObject({ code: 1, error: expect.stringContaining("bucket") });
  await output(cluster, `backup ${directory}`);
  await using target = await TestCluster.start({ nodes: 1 });
  const { out, error, code } = await cli(target, `restore ${directory} --yes`);
  expect([code, out + error]).toEqual([0, expect.stringContaining("its disks must hold all records")]);
  expect(await read(target, "orders")).toEqual(ALL);
});

test("a mirror fails without the old records, and copies them into a cluster without a bucket", async () => {
  await using cluster = await start();
  await using target = await TestCluster.start({ nodes: 1 });
  const mirror = () => cli(target, `mirror --from ${cluster.bootstrapServers[0]} --once`);
  expect(await whileFailing(mirror)).toMatchObject({ code: 1, error: expect.stringContaining('no records of "orders-0" at offset 0') });
  const { out, error, code } = await mirror();
  expect([code, out + error]).toEqual([0, expect.stringContaining("its disks must hold all records")]);
  expect(await read(target, "orders")).toEqual(ALL);
});

test("a mirror turns tiered storage on in a target with a bucket, and never off", async () => {
  await using cluster = await start();
  await using target = await newBucket().start();
  const mirror = () => output(target, `mirror --from ${cluster.bootstrapServers[0]} --once`);
  await mirror();
  await writeToBucket(target);
  await output(cluster, "config set topic/orders remote.storage.enable=false remote.log.delete.on.disable=true --yes");
  await write(cluster, "orders", "later");
  await mirror();
  await copyAll(target);
  expect(await read(target, "orders")).toEqual([...ALL, "3:later"]);
});
