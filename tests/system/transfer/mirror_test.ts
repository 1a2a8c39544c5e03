/** Mirrors between real nodes in this process. A new `Mirror` stands for a restart, because the mirror stores nothing. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { exportPartition, Mirror } from "../../../lib/transfer/mod.ts";
import { AdminContext, type Cluster, KafkaError, openCluster } from "../../../lib/client/mod.ts";
import { type Api, baseOffsetOf, DescribeConfigs, encodeBatch, Fetch, ImportRecords } from "../../../lib/protocol/mod.ts";
import { Admin, Broker, type ClientOptions, Consumer, Producer } from "../../../mod.ts";
import { io } from "../../support/client/setup.ts";
import { numbered } from "../../support/registry/nodes.ts";
import { startRegistry } from "../../support/registry/support.ts";
import { TestCluster } from "../../support/cluster.ts";
import { runWith } from "../../support/cli/fake.ts";

setDefaultTimeout(60_000);

const SMALL = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0" };
const ORDERS = { topic: "orders", partition: 0 };
const RESOURCE = { type: "topic", name: "orders" } as const;

async function sideOf<Server extends ClientOptions & AsyncDisposable>(server: Server) {
  const options = { bootstrapServers: server.bootstrapServers, retryBackoffMs: 5 };
  const [admin, cluster] = [await Admin.connect(options), openCluster(io, options)];
  return {
    server,
    options,
    admin,
    cluster,
    /** Produces one batch for each character. Without a producer id, only the content shows that a batch is foreign. */
    async write(values: string, partition = 0) {
      await using producer = await Producer.connect({ ...options, lingerMs: 0, idempotent: server instanceof TestCluster });
      for (const value of values) await producer.send({ topic: "orders", partition, key: value, value });
    },
    read: async () => (await cli(options, "consume", "orders", "--partition", "0", "--format", "%o%s ")).out.trim(),
    async settings() {
      const [row] = await admin.describeConfigs([RESOURCE]);
      return row!.ok && row!.value.filter(({ source }) => source === "topic").map(({ name, value }) => `${name}=${value}`).sort();
    },
    async [Symbol.asyncDispose]() {
      for (const part of [admin, cluster, server]) await part[Symbol.asyncDispose]();
    },
  };
}

const start = async (partitions = 0, settings = {}) =>
  sideOf(
    await Broker.start({
      storage: "memory",
      topics: partitions > 0 ? [{ name: "orders", partitions }] : [],
      settings: { ...SMALL, ...settings },
    }),
  );
const cli = ({ bootstrapServers }: ClientOptions, ...args: string[]) =>
  runWith({ isReal: true }, ...args, "--bootstrap", String(bootstrapServers));
const once = (source: ClientOptions, target: ClientOptions, ...args: string[]) =>
  cli(target, "mirror", "--once", "--from", String(source.bootstrapServers), ...args);

function mirrorOf(source: { cluster: Cluster }, target: { cluster: Cluster }) {
  const mirror = new Mirror(io, source.cluster, target.cluster, { topics: [], excluded: [], replicationFactor: null });
  return (isFull = true) => mirror.round(isFull, Infinity);
}

/** Calls `change` with each response of an API, before the mirror gets it. */
function onResponse<Read>(cluster: Cluster, { name }: Api<unknown, never, never, Read>, change: (response: Read) => unknown): void {
  const call = cluster.call.bind(cluster);
  cluster.call = async (node, api, draft, options) => {
    const response = await call(node, api, draft, options);
    if (api.name === name) await change(response as unknown as Read);
    return response;
  };
}

test("mirror follows topics, partitions and settings, and reports a setting that the target refuses", async () => {
  await using source = await start(0, { "log.retention.ms": "-1" });
  await using target = await start();
  onResponse(
    source.cluster,
    DescribeConfigs,
    ({ results }) => Object.assign(results[0]!.configs.find(({ name }) => name === "flush.ms")!, { name: "vendor.tier" }),
  );
  const round = mirrorOf(source, target);
  await round();
  await source.admin.createTopics([{ name: "orders", partitions: 1, configs: { "segment.ms": "700000", "flush.ms": "7" } }]);
  expect((await round()).notes).toEqual([expect.stringContaining('"vendor.tier=7"')]);
  expect(await target.settings()).toEqual(["retention.ms=-1", "segment.ms=700000"]);
  await source.admin.alterConfigs([{ resource: RESOURCE, changes: [{ name: "segment.ms", operation: "delete" }] }]);
  await source.admin.createPartitions({ orders: 20 });
  for (let partition = 0; partition < 20; partition++) await source.write("a", partition);
  expect(await round()).toMatchObject({ isCaughtUp: false });
  let fetches = 0;
  onResponse(source.cluster, Fetch, () => fetches++);
  expect({ ...await round(), fetches }).toMatchObject({ partitionCount: 20, recordCount: 19, lag: 0, fetches: 1 });
  expect(await target.settings()).toEqual(["retention.ms=-1"]);
});

test("mirror copies only committed records, and moves groups neither past the copy nor back", async () => {
  await using source = await start(1);
  await using target = await start();
  await using producer = await Producer.connect({ ...source.options, transactionalId: "writer" });
  const abort = producer.transaction((open) => open.send({ ...ORDERS, value: "x" }).then(() => Promise.reject(new Error("abort"))));
  await expect(abort).rejects.toThrow("abort");
  await producer.transaction(async (open) => void await open.send({ ...ORDERS, value: "a" }));
  await producer.transaction(async (open) => {
    await open.send({ ...ORDERS, value: "b" });
    await source.admin.alterGroupOffsets("eager", [{ ...ORDERS, offset: 9 }]);
    expect(await once(source.options, target.options)).toMatchObject({
      code: 1,
      out: expect.stringContaining("Lag 1: 1 topic, 1 partition, 1 record copied\n"),
      error: expect.stringContaining("open transactions"),
    });
    expect(await target.admin.listGroupOffsets("eager")).toEqual([]);
  });
  for (const [group, offset] of [["moved", 1], ["active", 5]] as const) {
    await source.admin.alterGroupOffsets(group, [{ ...ORDERS, offset }]);
  }
  await target.admin.alterGroupOffsets("moved", [{ ...ORDERS, offset: 3 }]);
  await using member = await Consumer.connect({ ...target.options, groupId: "active", autoOffsetReset: "earliest" });
  await member.subscribe(["orders"]);
  await member[Symbol.asyncIterator]().next();
  const round = mirrorOf(source, target);
  while (!(await round()).isCaughtUp);
  expect((await round()).notes).toEqual([expect.stringMatching(/further.*: moved$/), expect.stringMatching(/with members.*: active$/)]);
  expect(await target.read()).toBe("2a 4b");
  expect(await target.admin.listGroupOffsets("eager")).toMatchObject([{ offset: 6 }]);
  expect(await target.admin.listGroupOffsets("moved")).toMatchObject([{ offset: 3 }]);
});

test("mirror continues after a lost response, and after retention has passed it", async () => {
  await using source = await start(1);
  await using target = await start();
  let imports = 0;
  onResponse(target.cluster, ImportRecords, () => ++imports === 1 && Promise.reject(new KafkaError("NETWORK_EXCEPTION", "lost")));
  const round = mirrorOf(source, target);
  await source.write("ab");
  await source.admin.deleteRecords([{ ...ORDERS, offset: 1 }]);
  await round();
  expect(await round()).toMatchObject({ lag: 0, failures: [] });
  await source.write("cd");
  await source.admin.deleteRecords([{ ...ORDERS, offset: 4 }]);
  expect((await round()).gaps).toEqual([expect.stringContaining('offsets 2 to 3 of "orders-0"')]);
  await source.write("e");
  expect((await mirrorOf(source, target)()).notes).toEqual([expect.stringContaining("without a comparison")]);
  expect(await target.read()).toBe("1b 4e");
  expect(await target.admin.listOffsets([{ ...ORDERS, position: "earliest" }])).toMatchObject([{ value: 1 }]);
});

test("mirror stops only the partition with a foreign record, and then leaves the topic's settings alone", async () => {
  await using source = await start(2);
  await using target = await start();
  const round = mirrorOf(source, target);
  await source.write("a");
  await round();
  await target.write("x");
  for (const partition of [0, 1]) await source.write("bc", partition);
  await source.admin.alterConfigs([{ resource: RESOURCE, changes: [{ name: "retention.ms", operation: "set", value: "9000000" }] }]);
  const error = expect.stringContaining('Stopped copying "orders-0": the target has records');
  expect(await round()).toMatchObject({ recordCount: 2, failures: [error] });
  expect(await once(source.options, target.options)).toMatchObject({ code: 1, error });
  expect([await target.read(), await target.settings()]).toEqual(["0a 1x", []]);
});

test("mirror stops at a topic that was created again, until the target's topic is deleted", async () => {
  await using source = await start(1);
  await using target = await start();
  const round = mirrorOf(source, target);
  await source.write("ab");
  await round();
  await source.admin.deleteTopics(["orders"]);
  expect((await round()).notes).toEqual([expect.stringContaining("no longer lists: orders")]);
  await source.admin.createTopics([{ name: "orders", partitions: 1 }]);
  for (const values of ["x", "yz"]) {
    await source.write(values);
    for (const run of [round, mirrorOf(source, target)]) expect((await run()).failures).toEqual([expect.stringContaining("created again")]);
  }
  await target.admin.deleteTopics(["orders"]);
  await round();
  expect(await target.read()).toBe("0x 1y 2z");
});

test("mirror copies compacted batches, resumes after more compaction, and stops at a truncation or an old format", async () => {
  await using source = await start(1);
  await using target = await start();
  const compacted = (...deltas: number[]) => ({
    records: encodeBatch({
      baseOffset: 1,
      records: deltas.map((offsetDelta) => ({ offsetDelta, key: null, value: Uint8Array.of(118), timestamp: 4e12 })),
    }),
  });
  await source.admin.alterConfigs([{ resource: RESOURCE, changes: [{ name: "cleanup.policy", operation: "set", value: "compact" }] }]);
  /** The answers for the offsets 0 to 3, and for the offsets from 5 on. */
  let [head, tail]: object[] = [];
  onResponse(source.cluster, Fetch, ({ responses }) => {
    const row = responses[0]!.partitions[0]!;
    const offset = baseOffsetOf(row.records!);
    Object.assign(row, structuredClone(offset < 4 ? head : offset > 4 ? tail : {}));
  });
  for (const [values, answer] of [["abcd", compacted(0, 2)], ["e", compacted(2)]] as const) {
    head = answer;
    await source.write(values);
    expect(await mirrorOf(source, target)()).toMatchObject({ lag: 0, failures: [], notes: [] });
  }
  await source.write("f");
  const stops = {
    "from offset 3 on": { divergingEpoch: { epoch: 0, endOffset: 3 } },
    "Kafka 0.10": { records: new Uint8Array(34).fill(1, 16, 17) },
  };
  for (const [text, answer] of Object.entries(stops)) {
    tail = answer;
    expect((await mirrorOf(source, target)()).failures).toEqual([expect.stringContaining(text)]);
  }
  expect(await target.read()).toBe("1v 3v 4e");
});

test("mirror follows new leaders on both sides, and lowers the replication factor for a small target", async () => {
  await using first = await start(1);
  await using middle = await sideOf(await TestCluster.start({ settings: SMALL }));
  await using last = await start();
  await first.admin.alterConfigs([{ resource: RESOURCE, changes: [{ name: "min.insync.replicas", operation: "set", value: "2" }] }]);
  await middle.admin.createTopics([{ name: "orders", partitions: 1, replicationFactor: 3 }]);
  await middle.server.until(({ topics }) => topics.has("orders"));
  const rounds = [mirrorOf(first, middle), mirrorOf(middle, last)] as const;
  await first.write("a");
  await rounds[0]();
  await middle.server.until((image) => new Map(image.configs("topic", "orders")).has("min.insync.replicas"));
  expect((await rounds[1]()).notes).toEqual([
    expect.stringContaining("factor from 3 to 1"),
    expect.stringContaining("min.insync.replicas"),
  ]);
  await middle.server.stop((await middle.admin.listTopics())[0]!.partitions[0]!.leader);
  await first.write("b");
  // A list of the groups would wait until the stopped node is fenced.
  for (const round of rounds) while (!(await round(false)).isCaughtUp);
  expect(await last.read()).toBe("0a 1b");
});

test("mirror --once brings the schema registry along, and refuses wrong input", async () => {
  await using old = await startRegistry({ topics: ["noise"] });
  await using moved = await startRegistry();
  await old.rest("POST /subjects/orders-value/versions", numbered(1));
  expect(await moved.rest("GET /subjects")).toEqual([]);
  await cli(old.broker, "config", "set", "topic/_schemas", "allow.loss.of=schemas");
  const { code, out } = await once(old.broker, moved.broker, "--exclude", "noi*", "--json");
  expect([code, JSON.parse(out.trim().split("\n").at(-1)!)]).toMatchObject([0, { topicCount: 1, lag: 0 }]);
  expect(await moved.rest("GET /schemas")).toMatchObject([{ id: 1, ...numbered(1) }]);
  expect(await moved.rest("POST /subjects/other/versions", numbered(2))).toMatchObject({ id: 2 });
  expect((await cli(moved.broker, "topic", "delete", "_schemas", "--yes")).code).toBe(1);
  expect((await once(old.broker, old.broker)).error).toContain("the same cluster");
  expect((await once(old.broker, moved.broker, "--topic", "typo")).error).toContain("this user: typo");
  expect((await cli(moved.broker, "mirror")).error).toContain("Name the source");
});

test("mirror --once fails if the target has deleted offsets of the source, unless their retention has ended", async () => {
  await using source = await start(1);
  await using target = await start(1);
  await using producer = await Producer.connect(source.options);
  await producer.send({ ...ORDERS, value: "a", timestamp: 1 });
  await source.write("bc");
  const afterPurge = async (offset: number) => {
    await target.admin.deleteRecords([{ ...ORDERS, offset }]);
    return await once(source.options, target.options);
  };
  await target.write("x");
  expect(await afterPurge(1)).toMatchObject({ code: 0 });
  expect(await afterPurge(2)).toMatchObject({ code: 1, error: expect.stringContaining('lacks the offsets 1 to 1 of "orders-0"') });
  await source.admin.alterConfigs([{ resource: RESOURCE, changes: [{ name: "retention.ms", operation: "set", value: "-1" }] }]);
  expect((await mirrorOf(source, target)()).problems).toEqual([expect.stringContaining("offsets 0 to 1")]);
});

test("mirror --once finishes the copy, but fails, if the source has deleted records before they were copied", async () => {
  await using source = await start(1);
  await using target = await start();
  await source.write("a");
  await mirrorOf(source, target)();
  await source.write("bc");
  await source.admin.deleteRecords([{ ...ORDERS, offset: 2 }]);
  const { code, out, error } = await once(source.options, target.options, "--json");
  expect([code, await target.read()]).toEqual([1, "0a 2c"]);
  expect(error).toContain("has reached the end, but lacks");
  expect(JSON.parse(out)).toMatchObject({ lag: 0, gaps: [expect.stringContaining('offsets 1 to 1 of "orders-0"')] });
  expect(await once(source.options, target.options)).toMatchObject({ code: 0 });
});

test("mirror --once fails if members in the target block offsets, or if there is no topic", async () => {
  await using source = await start(1);
  await using target = await start(1);
  await source.write("ab");
  await source.admin.alterGroupOffsets("early", [{ ...ORDERS, offset: 1 }]);
  await mirrorOf(source, target)();
  await using member = await Consumer.connect({ ...target.options, groupId: "early" });
  await member.subscribe(["orders"]);
  await member[Symbol.asyncIterator]().next();
  const run = (...args: string[]) => once(source.options, target.options, ...args);
  expect(await run()).toMatchObject({ code: 0 });
  await source.write("c");
  await source.admin.alterGroupOffsets("early", [{ ...ORDERS, offset: 3 }]);
  expect(await run()).toMatchObject({ code: 1, error: expect.stringContaining("Stop their consumers") });
  expect(await run("--exclude", "*")).toMatchObject({ code: 1, error: expect.stringContaining("no topic") });
});

test("mirror does not wait for a silent broker once for each partition", async () => {
  await using source = await start(24);
  await using target = await start();
  for (let partition = 0; partition < 24; partition++) await source.write("a", partition);
  await mirrorOf(source, target)();
  let [fetches, isSilent] = [0, true];
  const timeout = new KafkaError("REQUEST_TIMED_OUT", "silent", { retriable: false });
  onResponse(source.cluster, Fetch, () => isSilent && ++fetches && Promise.reject(timeout));
  const round = mirrorOf(source, target);
  expect(await round()).toMatchObject({ isCaughtUp: false, problems: ["silent"] });
  expect(fetches).toBeLessThan(24);
  isSilent = false;
  expect(await round()).toMatchObject({ isCaughtUp: true });
});

test("mirror and backup wait for a source that throttles them with empty responses, as Apache Kafka does", async () => {
  await using source = await start(1);
  await using target = await start();
  await source.write("ab");
  let count = 0;
  onResponse(source.cluster, Fetch, (response) => count++ % 2 === 0 && Object.assign(response, { throttleTimeMs: 1, responses: [] }));
  expect(await mirrorOf(source, target)()).toMatchObject({ recordCount: 2, problems: [] });
  const place = { ...ORDERS, topicId: (await source.admin.listTopics())[0]!.topicId };
  const parts = exportPartition(new AdminContext(io, source.cluster), place, { endOffset: 0, anchor: null }, 2);
  expect(await Array.fromAsync(parts)).toMatchObject([{ recordCount: 2 }]);
});

test("mirror waits for a source whose memory for responses is in use", async () => {
  await using source = await start(300);
  await using target = await start();
  await using producer = await Producer.connect(source.options);
  const value = new Uint8Array(130_000);
  await Promise.all(Array.from({ length: 300 }, (_, partition) => producer.send({ topic: "orders", partition, value })));
  expect(await mirrorOf(source, target)()).toMatchObject({ recordCount: 300, problems: [] });
});
