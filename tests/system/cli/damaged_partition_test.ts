/** Tests what the commands and the log say about a damaged partition. */
import { resetSync } from "@logtape/logtape";
import { afterEach, expect, test } from "bun:test";
import { FetchErrors } from "../../../lib/cli/records/fetch_errors.ts";
import { KafkaError } from "../../../lib/client/mod.ts";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import { TopicNameLog } from "../../../lib/storage/mod.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { runWith } from "../../support/cli/fake.ts";
import { start } from "../../support/cli/program.ts";

afterEach(() => resetSync());

/** Returns a list that receives the errors that the storage logs. */
function storageErrors(): readonly unknown[] {
  const lines: unknown[] = [];
  configureLog({ level: "error", format: "json", write: (line) => void (line.includes('"storage"') && lines.push(JSON.parse(line))) });
  return lines;
}

/** Overwrites one byte of the batch at `offset`. All five batches have the same size. */
async function damage(cluster: TestCluster, log: StoredLog, offset: number, byte: number): Promise<void> {
  const { io } = cluster.node(1).services;
  const [segment] = log.segments;
  const deadline = io.deadlines.in("test", 1_000);
  const file = await io.disk.open(log.store.path(segment!, ".log"), { mode: "write" }, deadline);
  await file.write([new Uint8Array([0x55])], segment!.written / 5 * offset + byte, deadline);
  await file.close(deadline);
}

/** Creates the topic "orders" on node 1. Partition 0 has five batches of one record each, which are in the segment file. */
async function createOrders(cluster: TestCluster) {
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [1]], [1, [1]]]) }]);
  await using producer = await Producer.connect({ bootstrapServers });
  for (const value of "abcde") await producer.send({ topic: "orders", partition: 0, value });
  const { services: { storage }, controller } = cluster.node(1);
  const log = storage.log(controller.image.topics.get("orders")!.topicId, 0) as StoredLog;
  await log.flush();
  const cli = (...args: string[]) => runWith({ env: { BARNABAS_BOOTSTRAP: String(bootstrapServers) }, isReal: true }, ...args);
  return { log, cli };
}

test("topic list, topic describe and cluster info show a partition whose only log is offline", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ nodes: 1 });
  const { log, cli } = await createOrders(cluster);
  expect((await cli("topic", "list")).out).not.toContain("offline");
  log.takeOffline("the test has damaged it");
  expect((await cli("topic", "list")).out).toContain("1 offline");
  expect((await cli("cluster", "info")).out).toMatch(/Offline +1\n/);
  expect((await cli("topic", "describe", "orders", "--timeout", "1s")).out).toMatch(/ 0 +1 \(offline\) .*\n +1 +1 +\d/);
});

test("the HTTP API lists the replica whose log is offline", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, settings: { "admin.listener": "127.0.0.1:0" } });
  const { log } = await createOrders(cluster);
  log.takeOffline("the test has damaged it");
  const reply = await fetch(`http://127.0.0.1:${cluster.node(1).adminAddress!.port}/v1/topics/orders`);
  expect(await reply.json()).toMatchObject({ partitions: [{ offlineReplicas: [1] }, { offlineReplicas: [] }] });
});

test("the log names the topic and the offset after each damaged batch, once", async () => {
  const lines = storageErrors();
  await using cluster = await TestCluster.start({ nodes: 1 });
  const { log } = await createOrders(cluster);
  for (const offset of [1, 3]) await damage(cluster, log, offset, 67);
  const deadline = cluster.node(1).services.io.deadlines.in("test", 5_000);
  for (const offset of [1, 1, 3, 1, 3]) await expect(log.read(offset, 5, 1_000, true, deadline)).rejects.toThrow("checksum");
  const line = { event: "Cannot serve damaged records", topic: "orders", partition: 0 };
  expect(lines).toMatchObject([{ ...line, offset: 1, nextOffset: 2 }, { ...line, offset: 3, nextOffset: 4 }]);
});

test("the log also names a damaged batch before the one that was read", async () => {
  const lines = storageErrors();
  await using cluster = await TestCluster.start({ nodes: 1 });
  const { log } = await createOrders(cluster);
  for (const offset of [1, 3]) await damage(cluster, log, offset, 67);
  const deadline = cluster.node(1).services.io.deadlines.in("test", 5_000);
  for (const offset of [3, 1, 3, 1]) await expect(log.read(offset, 5, 1_000, true, deadline)).rejects.toThrow("checksum");
  expect(lines).toMatchObject([{ offset: 1, nextOffset: 2 }, { offset: 3, nextOffset: 4 }]);
});

test("the offset in the log skips the batches that a damaged length makes unreachable", async () => {
  const lines = storageErrors();
  await using cluster = await TestCluster.start({ nodes: 1 });
  const { log } = await createOrders(cluster);
  await damage(cluster, log, 1, 8);
  await expect(log.read(1, 5, 1_000, true, cluster.node(1).services.io.deadlines.in("test", 5_000))).rejects.toThrow("batch header");
  expect(lines).toMatchObject([{ offset: 1, nextOffset: 5 }]);
});

test("a line from before the metadata is available gets its topic name later", () => {
  const lines: unknown[] = [];
  const named = new TopicNameLog((_level, _event, properties) => void lines.push(properties));
  named.log("error", "A partition is offline", { topicId: "id" });
  named.log("info", "Replayed the WAL", { frames: 1 });
  named.release(() => "orders");
  expect(lines).toEqual([{ frames: 1 }, { topic: "orders", topicId: "id" }]);
});

test("consume names the error that the broker kept returning", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ nodes: 1 });
  const { log, cli } = await createOrders(cluster);
  await damage(cluster, log, 2, 67);
  const { out, error, code } = await cli("consume", "orders", "--timeout", "1s");
  expect({ out, code }).toEqual({ out: "a\nb\n", code: 1 });
  expect(error).toMatch(/at offset 2: Cannot fetch "orders-0": .*\(CORRUPT_MESSAGE\)/);
});

test("consume --follow reports a damaged batch and keeps running", async () => {
  await using cluster = await TestCluster.start({ nodes: 1 });
  const { log } = await createOrders(cluster);
  await damage(cluster, log, 2, 67);
  const child = start(["consume", "orders", "--follow", "--timeout", "2s"], { BARNABAS_BOOTSTRAP: String(cluster.bootstrapServers) });
  try {
    const { value } = await child.stderr.getReader().read();
    expect(new TextDecoder().decode(value)).toMatch(
      /Still trying to read orders-0 at offset 2: Cannot fetch "orders-0": .*\(CORRUPT_MESSAGE\)/,
    );
    expect(child.exitCode).toBeNull();
  } finally {
    child.kill("SIGKILL");
    await child.exited;
  }
});

test("consume --follow --group reports a partition while its commit waits for the coordinator", async () => {
  await using cluster = await TestCluster.start({ nodes: 1 });
  await createOrders(cluster);
  const child = start(["consume", "orders", "--follow", "--group", "g"], { BARNABAS_BOOTSTRAP: String(cluster.bootstrapServers) });
  try {
    await child.stdout.getReader().read();
    cluster.kill(1);
    const { value } = await child.stderr.getReader().read();
    expect(new TextDecoder().decode(value)).toContain("Still trying to read orders-");
  } finally {
    child.kill("SIGKILL");
    await child.exited;
  }
}, 60_000);

test.each([
  ["has no leader", 3, 0, "LEADER_NOT_AVAILABLE"],
  ["has no leader before its offset is known", 3, -1, "LEADER_NOT_AVAILABLE"],
  ["is on the only node, which is down", 1, 0, "NETWORK_EXCEPTION"],
])("onFetchRetry is called repeatedly for a partition that %s", async (_, nodes, offset, expected) => {
  await using cluster = await TestCluster.start({ nodes });
  await createOrders(cluster);
  const offsets: number[] = [];
  await using consumer = await Consumer.connect({
    bootstrapServers: cluster.bootstrapServers,
    autoOffsetReset: "earliest",
    onFetchRetry: ({ error }, at) => void (error === expected && offsets.push(at.offset)),
  });
  const partition = { topic: "orders", partition: 1 };
  if (offset < 0) cluster.kill(1);
  consumer.assign([partition]);
  if (offset >= 0) {
    await consumer.seek(partition, offset);
    cluster.kill(1);
  }
  while (offsets.length < 3) await consumer.poll(100);
  expect(offsets.slice(0, 3)).toEqual([offset, offset, offset]);
});

test("only the first lasting failures are shown one by one", () => {
  const errors = new FetchErrors({ mono: () => 0, wall: () => 0 }, 30_000);
  const error = new KafkaError("NETWORK_EXCEPTION", "down");
  for (let partition = 0; partition < 8; partition++) errors.onFetchRetry(error, { topic: "orders", partition, offset: -1 });
  expect(errors.takeLasting(0).slice(4)).toEqual(["Still trying to read orders-4: down", "Still trying to read 3 more partitions"]);
});

test("a fetch that keeps failing at one offset is shown once, and errors that are far apart are not", () => {
  let now = 0;
  const errors = new FetchErrors({ mono: () => now, wall: () => now }, 30_000);
  const failAt = (ms: number) => {
    now = ms;
    errors.onFetchRetry(new KafkaError("CORRUPT_MESSAGE", "damaged"), { topic: "orders", partition: 0, offset: 2 });
    return errors.takeLasting(5_000);
  };
  expect([0, 60_000, 64_000, 65_000, 66_000].map(failAt)).toEqual([[], [], [], ["Still trying to read orders-0 at offset 2: damaged"], []]);
});

test.each([10_500, 31_500])("fetches that time out every %d ms are shown as one lasting failure", (everyMs) => {
  let now = 0;
  const errors = new FetchErrors({ mono: () => now, wall: () => now }, 30_000);
  const shown = [0, 1, 2].map((attempt) => {
    now = attempt * everyMs;
    errors.onFetchRetry(new KafkaError("REQUEST_TIMED_OUT", "no answer"), { topic: "orders", partition: 0, offset: 2 });
    return errors.takeLasting(5_000);
  });
  expect(shown).toEqual([[], ["Still trying to read orders-0 at offset 2: no answer"], []]);
});

test.each([[1, "restore its files from a backup"], [3, "remove the cause and restart the node"]])(
  "with %d nodes, the line about an offline partition advises: %s",
  async (nodes, advice) => {
    const lines = storageErrors();
    await using cluster = await TestCluster.start({ nodes });
    const { log } = await createOrders(cluster);
    log.takeOffline("the test has damaged it");
    expect(lines).toMatchObject([{ event: expect.stringContaining(advice), topic: "orders", partition: 0 }]);
  },
);
