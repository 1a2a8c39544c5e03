/** One wrong clock deletes nothing, and only leaders apply retention (decision 92). */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import type { LocalPartition } from "../../../lib/replication/mod.ts";
import { DiskFull, type NodeStorage } from "../../../lib/storage/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { logOn, startWithRecords, untilTrue, valuesOf } from "./damaged_files.ts";

const MONTH_MS = 30 * 86_400_000;
const VALUES = ["a", "b", "c"];
const LATER = { op: "test", at: Infinity };
const settings = { "admin.listener": "127.0.0.1:0" };

const startsOf = (cluster: TestCluster) => cluster.ids.map((id) => logOn(cluster, id).logStartOffset);
const maintain = (cluster: TestCluster, id: number) => (cluster.node(id).services.storage as NodeStorage).maintain();
const isExpiring = (cluster: TestCluster) => (logOn(cluster, 1).replication as LocalPartition).expiringTo > 0;
const run = (cluster: TestCluster, ...args: string[]) =>
  runWith({ isReal: true, env: { BARNABAS_BOOTSTRAP: String(cluster.bootstrapServers) } }, ...args);

test.each([2, 3])("with %d nodes, no clock that is a month ahead deletes records, also after the leader restarts", async (nodes) => {
  await using cluster = await startWithRecords(VALUES, { nodes });
  const id = nodes;
  cluster.setClockAhead(id, MONTH_MS);
  await maintain(cluster, id);
  cluster.setClockAhead(id, 0);
  cluster.setClockAhead(1, MONTH_MS);
  await maintain(cluster, 1);
  expect(isExpiring(cluster)).toBe(false);
  await cluster.stop(1);
  await cluster.start(1);
  expect(await valuesOf(cluster, VALUES.length)).toEqual(VALUES);
  expect(startsOf(cluster)).toEqual(cluster.ids.map(() => 0));
});

test("a leader that starts with a clock in the past accepts records, and gives them the time of the cluster", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startWithRecords([], { settings, replicas: [1], configs: { "message.timestamp.type": "LogAppendTime" } });
  await cluster.stop(1);
  cluster.setClockAhead(1, -MONTH_MS);
  await cluster.start(1);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "orders", value: "a" });
  expect(Number(logOn(cluster, 1).segments.at(-1)!.maxTimestamp)).toBeGreaterThan(Date.now() - MONTH_MS / 2);
  expect((await run(cluster, "doctor")).out).toMatch(/The clock of node 1 is \d+ s behind/);
});

test("the leader deletes expired records after its followers, which then remove their files", async () => {
  await using cluster = await startWithRecords(VALUES);
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  const changes = [{ name: "retention.ms", operation: "set", value: "0" } as const];
  await admin.alterConfigs([{ resource: { type: "topic", name: "orders" }, changes }]);
  await untilTrue(cluster, () => cluster.ids.every((id) => logOn(cluster, id).settings.retentionMs === 0));
  await untilTrue(cluster, () => cluster.node(1).services.io.clock.agreed!() > Number(logOn(cluster, 1).segments[0]!.maxTimestamp));
  for (const id of [2, 3]) await maintain(cluster, id);
  expect(startsOf(cluster)).toEqual([0, 0, 0]);
  await maintain(cluster, 1);
  await untilTrue(cluster, () => logOn(cluster, 1).logStartOffset === 3);
  expect(startsOf(cluster)).toEqual([3, 3, 3]);
  await maintain(cluster, 2);
  expect(logOn(cluster, 2).sizeBytes).toBe(0);
});

test("cluster verify names a replica with another log start, but not one that follows the leader", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startWithRecords(VALUES, { settings });
  const verifyFindings = async () => JSON.parse((await run(cluster, "cluster", "verify", "--json")).out).findings;
  await logOn(cluster, 2).advanceLogStart(3, LATER);
  const detail = "its log starts at offset 3, and that of node 1 at 0";
  expect(await verifyFindings()).toMatchObject([{ node: 2, kind: "different", detail }]);

  // The other replicas follow after node 3 has reported its log start.
  const log = logOn(cluster, 3);
  const digest = log.digest.bind(log);
  log.digest = async (...range) => {
    const before = await digest(...range);
    await cluster.node(1).services.partitions.byName("orders", 0)!.advanceLogStart(3, LATER);
    return before;
  };
  expect(await verifyFindings()).toEqual([]);
});

test("a follower with a full disk follows the log start, although it refuses new records", async () => {
  await using cluster = await startWithRecords(VALUES, { settings: { "min.insync.replicas": "1" } });
  logOn(cluster, 3).appendCopy = () => {
    throw new DiskFull("The disk is full");
  };
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "orders", value: "d" });
  await cluster.node(1).services.partitions.byName("orders", 0)!.advanceLogStart(2, LATER);
  await untilTrue(cluster, () => logOn(cluster, 3).logStartOffset === 2);
});
