/** Tiered storage: what leaves the disks, what clients see, and the losses that other brokers have had. */
import { expect, spyOn, test } from "bun:test";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import {
  EARLIEST,
  EARLIEST_LOCAL,
  EARLIEST_PENDING_UPLOAD,
  EMBEDDING_CALLER,
  LATEST_TIERED,
  MAX_TIMESTAMP,
  offsetAt,
  readBatches,
} from "../../../lib/broker/mod.ts";
import { peek } from "../../../lib/search/records/peek.ts";
import type { RequestContext } from "../../../lib/broker/handler.ts";
import { importRecords } from "../../../lib/broker/transfer/records.ts";
import type { BucketLimits } from "../../../lib/bucket/mod.ts";
import { Consumer, Producer } from "../../../lib/connect.ts";
import { unpooled } from "../../../lib/io/mod.ts";
import { gapBatches, type Int64 } from "../../../lib/protocol/mod.ts";
import { DirectoryStore } from "../../../lib/io/real/objects/directory.ts";
import type { LocalPartition } from "../../../lib/replication/mod.ts";
import type { ClusterOptions, TestCluster } from "../../support/cluster.ts";
import {
  adminOf,
  bucketOf,
  copyAll,
  deadlineOf,
  destroy,
  passHours,
  read,
  remove,
  restoreTopic,
  round,
  statusOf,
  takeOver,
  type TestBucket,
  useBuckets,
  valueOf,
  write,
} from "./clusters.ts";
import { PlannedHistory } from "../../support/bucket/planned_history.ts";

const newBucket = useBuckets();
const HOUR_MS = 3_600_000;
const TIERED = { "remote.storage.enable": "true", "local.retention.bytes": "0" };
const ORDERS = { topic: "orders", partition: 0 };
const numbered = (values: readonly string[], first = 0) => values.map((value, at) => `${first + at}:${value}`);
const valuesOf = (count: number, size = 100) => Array.from({ length: count }, (_, at) => `${at}.`.padEnd(size, "x"));
const withLimits = (bucket: Partial<BucketLimits>): ClusterOptions => ({ tuningOf: () => ({ bucket }) });

async function start(bucket: TestBucket, configs: Record<string, string> = {}, options: ClusterOptions = {}, settings = {}) {
  const cluster = await bucket.start(settings, options);
  await copyAll(cluster);
  await using admin = await adminOf(cluster);
  const assignments = new Map([[0, cluster.ids]]);
  const created = await admin.createTopics([{ name: "orders", assignments, configs: { ...TIERED, ...configs } }]);
  expect(created.get("orders")).toMatchObject({ ok: true });
  return cluster;
}

function leaderOf(cluster: TestCluster, topic = "orders") {
  const { leader } = cluster.node(cluster.controllerId).services.controller.image.topics.get(topic)!.partitions[0]!;
  return cluster.node(leader).services.partitions.byName(topic, 0)!;
}

/** Runs rounds until the leader's disk has no records. */
const evictAll = (cluster: TestCluster) => copyAll(cluster, () => leaderOf(cluster).localStartOffset === leaderOf(cluster).logEndOffset);

async function configure(cluster: TestCluster, settings: Record<string, string>): Promise<void> {
  const operations = Object.entries(settings).map(([name, value]) => ({ name, operation: "set" as const, value }));
  const { controller } = cluster.node(cluster.controllerId).services;
  valueOf(
    (await controller.changeConfigs([{ type: "topic", name: "orders", operations, replaceAll: false }], false, deadlineOf(cluster)))[0]!,
  );
}

async function offsetsAt(cluster: TestCluster, ...timestamps: readonly Int64[]) {
  const partition = leaderOf(cluster);
  const found = await Promise.all(
    timestamps.map((timestamp) => offsetAt(partition, timestamp, partition.highWatermark, deadlineOf(cluster))),
  );
  return found.map((one) => one?.offset ?? null);
}

async function writeAt({ bootstrapServers }: TestCluster, ...timestamps: readonly Int64[]): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers });
  for (const timestamp of timestamps) await producer.send({ ...ORDERS, value: `at ${timestamp}.`, timestamp });
}

const readAt = (cluster: TestCluster, fetchOffset: number) =>
  leaderOf(cluster).read({ fetchOffset, maxBytes: 1_000, atLeastOne: true, reader: "consumer" }, deadlineOf(cluster));

/** Starts the stopped node 1 with an empty disk. */
async function returnAsNewLeader(cluster: TestCluster): Promise<void> {
  cluster.replaceDisk(1);
  await cluster.start(1);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.isr.length === 3);
  await using admin = await adminOf(cluster);
  await admin.electLeaders([ORDERS]);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.leader === 1);
}

/** Creates the topic on the two nodes that are not the controller. `replace` stops its leader, and elects the stopped replica. */
async function withTwoReplicas(cluster: TestCluster) {
  await copyAll(cluster);
  await using admin = await adminOf(cluster);
  const [first, second] = cluster.ids.filter((id) => id !== cluster.controllerId) as [number, number];
  const configs = { "remote.storage.enable": "true", "min.insync.replicas": "1" };
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [first, second]]]), configs }]);
  const replace = async (leader: number, next: number) => {
    await cluster.stop(leader);
    await cluster.start(next);
    await using admin = await adminOf(cluster);
    await admin.electLeaders([ORDERS], { isUnclean: true });
  };
  return { first, second, replace };
}

async function whileAway(bucket: TestBucket, work: () => Promise<void>): Promise<void> {
  renameSync(bucket.folder, `${bucket.folder}.away`);
  writeFileSync(bucket.folder, "");
  try {
    await work();
  } finally {
    rmSync(bucket.folder);
    renameSync(`${bucket.folder}.away`, bucket.folder);
  }
}

test("records leave the disk, and stay readable through a cache that is smaller than they are", async () => {
  await using cluster = await start(newBucket(), {}, withLimits({ packBytes: 8_000, blockBytes: 1_000, cacheBytes: 8_000 }));
  const values = valuesOf(200);
  await write(cluster, "orders", ...values);
  const { sizeBytes } = leaderOf(cluster);
  await evictAll(cluster);
  await write(cluster, "orders", "new");
  expect(leaderOf(cluster).totalBytes! - leaderOf(cluster).sizeBytes).toBe(sizeBytes);
  expect(await offsetsAt(cluster, EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD)).toEqual([0, 200, 199, 200]);
  expect(await read(cluster, "orders")).toEqual(numbered([...values, "new"]));
  expect(bucketOf(cluster).remoteLogs.cachedBytes).toBeLessThanOrEqual(8_000);
});

test("the cache holds only one batch that is larger than it, however many are read at once", async () => {
  await using cluster = await start(newBucket(), {}, withLimits({ blockBytes: 1_000, cacheBytes: 8_000 }));
  await write(cluster, "orders", ...valuesOf(4, 10_000));
  await evictAll(cluster);
  const cachedAfter = (offset: number) => readAt(cluster, offset).then(() => bucketOf(cluster).remoteLogs.cachedBytes);
  expect(Math.max(...await Promise.all([0, 1, 2, 3].map(cachedAfter)))).toBeLessThan(20_000);
});

test("a topic with records becomes tiered by the default of the cluster, and a compacted one does not", async () => {
  const topics = [{ name: "orders", configs: new Map() }, { name: "users", configs: new Map([["cleanup.policy", "compact"]]) }];
  await using cluster = await newBucket().start({ "log.local.retention.bytes": "0" }, {
    topics: topics.map((one) => ({ ...one, partitions: 1 })),
  });
  await write(cluster, "orders", "a", "b");
  await read(cluster, "users");
  await copyAll(cluster);
  expect(leaderOf(cluster).localStartOffset).toBe(0);
  const operations = [{ name: "log.remote.storage.enable", operation: "set" as const, value: "true" }];
  await cluster.node(1).services.controller.changeConfigs(
    [{ type: "broker", name: "", operations, replaceAll: false }],
    false,
    deadlineOf(cluster),
  );
  await evictAll(cluster);
  expect(leaderOf(cluster, "users")).toMatchObject({ localStartOffset: 0, uploadedEnd: -1 });
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b"]);
});

test("nothing leaves the disk before a manifest has it", async () => {
  await using cluster = await start(newBucket());
  await write(cluster, "orders", "a");
  await evictAll(cluster);
  await write(cluster, "orders", "b");
  using _ = spyOn(DirectoryStore.prototype, "create").mockRejectedValue(new Error("503"));
  for (let count = 0; count < 3; count++) expect(await round(cluster)).toBe(false);
  await cluster.node(1).services.storage.evict();
  expect(leaderOf(cluster).localStartOffset).toBe(1);
});

test("a disk that is short of space gives up uploaded records without a local limit", async () => {
  await using cluster = await start(newBucket(), { "local.retention.bytes": "-2" });
  const values = valuesOf(4, 100_000);
  await write(cluster, "orders", ...values);
  await copyAll(cluster);
  expect(leaderOf(cluster).localStartOffset).toBe(0);
  await cluster.stop(1);
  cluster.setDiskFull(1, true);
  await cluster.start(1);
  await evictAll(cluster);
  cluster.setDiskFull(1, false);
  expect(await read(cluster, "orders")).toEqual(numbered(values));
});

test("a restart keeps the log start, even while the bucket is away (KAFKA-15351)", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket);
  await write(cluster, "orders", "a", "b", "c");
  await evictAll(cluster);
  await using admin = await adminOf(cluster);
  expect(await admin.deleteRecords([{ ...ORDERS, offset: 1 }])).toMatchObject([{ ok: true, value: 1 }]);
  cluster.kill(1);
  await whileAway(bucket, async () => {
    await cluster.start(1);
    expect(await offsetsAt(cluster, EARLIEST)).toEqual([1]);
    await expect(readAt(cluster, 1)).rejects.toHaveProperty("name", "RecordsUnavailable");
    await expect(readAt(cluster, 0)).rejects.toHaveProperty("name", "OffsetOutOfRange");
  });
  await copyAll(cluster);
  expect(await read(cluster, "orders")).toEqual(["1:b", "2:c"]);
});

test("a node refuses to start without the bucket that has its records", async () => {
  await using cluster = await start(newBucket());
  await write(cluster, "orders", "a");
  await evictAll(cluster);
  await cluster.stop(1);
  await expect(cluster.start(1, { "bucket.url": "" })).rejects.toThrow('old records of "orders" are only in the bucket');
  await expect(cluster.start(1, { "bucket.url": newBucket().url })).rejects.toThrow("Copy all objects from there first");
});

test("a download that hangs does not delay another partition of the fetch, and is not repeated", async () => {
  await using cluster = await start(newBucket());
  await write(cluster, "orders", "old");
  await evictAll(cluster);
  await using admin = await adminOf(cluster);
  await admin.createTopics([{ name: "users", partitions: 1 }]);
  const [{ get }, gate] = [DirectoryStore.prototype, Promise.withResolvers<void>()];
  using gets = spyOn(DirectoryStore.prototype, "get").mockImplementation(function (this: DirectoryStore, ...request) {
    return gate.promise.then(() => get.apply(this, request));
  });
  await using consumer = await Consumer.connect({ bootstrapServers: cluster.bootstrapServers, autoOffsetReset: "earliest" });
  consumer.assign([ORDERS, { topic: "users", partition: 0 }]);
  await write(cluster, "users", "new");
  const topics: string[] = [];
  for await (const { topic } of consumer) {
    if (topics.push(topic) === 4) break;
    if (topics.length < 3) await write(cluster, "users", "new");
    else gate.resolve();
  }
  expect(topics).toEqual(["users", "users", "users", "orders"]);
  expect(gets).toHaveBeenCalledTimes(1);
});

test.each([200, 100_000])("read_committed hides only aborted records, from each offset, with blocks of %d bytes", async (blockBytes) => {
  await using cluster = await start(newBucket(), {}, withLimits({ blockBytes, mergeCount: 4 }));
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId: "t" });
  for (const isCommitted of [false, true, false, true, true, false]) {
    await producer.transaction(async (transaction) => {
      for (const value of ["a", "b"]) await transaction.send({ ...ORDERS, value });
      if (!isCommitted) throw new Error("abort");
    }).catch((error: Error) => expect(error.message).toBe("abort"));
    await copyAll(cluster, () => leaderOf(cluster).localStartOffset % 3 === 0 && leaderOf(cluster).sizeBytes === 0);
  }
  const committed = [3, 4, 9, 10, 12, 13];
  for (let first = 0; first < 18; first++) {
    const seen: number[] = [];
    for (let from = first; from < 18;) {
      const range = { ...ORDERS, from, maxBytes: 10_000, isCommittedOnly: true };
      const batches = valueOf(
        await readBatches(cluster.node(1).services, range, { caller: EMBEDDING_CALLER, deadline: deadlineOf(cluster) }),
      );
      seen.push(...batches.flatMap(({ baseOffset, bytes }) => bytes === null ? [] : baseOffset));
      from = batches.at(-1)!.nextOffset;
    }
    expect(seen).toEqual(committed.filter((offset) => offset >= first));

    const all = { from: first, limit: 20, maxBytes: 10_000, isCommittedOnly: false };
    const call = { caller: EMBEDDING_CALLER, deadline: deadlineOf(cluster) };
    const { records } = await peek(cluster.node(1).services, leaderOf(cluster), all, call, 1e6);
    const offsetsOf = (state: string) => records.filter(({ transaction }) => transaction === state).map(({ offset }) => offset);
    expect([offsetsOf("committed"), offsetsOf("aborted")]).toEqual([seen, [0, 1, 6, 7, 15, 16].filter((offset) => offset >= first)]);
  }
});

test("a search by time covers the bucket and the disk, and leaves out deleted records", async () => {
  await using cluster = await start(newBucket(), { "retention.ms": "-1" }, withLimits({ blockBytes: 200 }));
  for (const part of [[900, 100, 300], [200, 800, 400], [500, 800, 600]]) {
    await writeAt(cluster, ...part);
    await evictAll(cluster);
  }
  await writeAt(cluster, 700);
  expect(await offsetsAt(cluster, 0, 850, 901, MAX_TIMESTAMP)).toEqual([0, 0, null, 0]);
  await using admin = await adminOf(cluster);
  await admin.deleteRecords([{ ...ORDERS, offset: 1 }]);
  expect(await offsetsAt(cluster, 0, 250, 350, 850, MAX_TIMESTAMP)).toEqual([1, 2, 4, null, 4]);
  await writeAt(cluster, 1_000);
  expect(await offsetsAt(cluster, 850, MAX_TIMESTAMP)).toEqual([10, 10]);
});

test("a search by time is exact for timestamps above 2^53", async () => {
  await using cluster = await start(
    newBucket(),
    { "message.timestamp.after.max.ms": `${2n ** 63n - 1n}` },
    withLimits({ blockBytes: 100 }),
  );
  const base = 2n ** 60n;
  for (const part of [[1n, 2n], [3n, 5n], [5n, 4n]]) {
    await writeAt(cluster, ...part.map((step) => base + step));
    await evictAll(cluster);
  }
  expect(await offsetsAt(cluster, MAX_TIMESTAMP, base + 3n, base + 6n)).toEqual([3, 2, null]);
});

test("records without a timestamp do not hide the largest one, and age from their upload", async () => {
  await using cluster = await start(newBucket(), { "retention.ms": `${HOUR_MS}` });
  for (const timestamp of [100, -1, 300, 200]) {
    await writeAt(cluster, timestamp);
    await evictAll(cluster);
  }
  expect(await offsetsAt(cluster, EARLIEST, MAX_TIMESTAMP)).toEqual([1, 2]);
  await configure(cluster, { "retention.ms": "1" });
  cluster.setClockAhead(1, 1_000);
  await copyAll(cluster, () => leaderOf(cluster).logStartOffset === 4);
});

test("a new replica skips the history, serves it as the leader, and knows its leader epochs", async () => {
  await using cluster = await start(newBucket(), {}, { nodes: 3 });
  await write(cluster, "orders", "a", "b");
  const firstEpoch = leaderOf(cluster).leaderEpoch;
  await cluster.stop(1);
  await write(cluster, "orders", "c", "d");
  const secondEpoch = leaderOf(cluster).leaderEpoch;
  await evictAll(cluster);
  await returnAsNewLeader(cluster);
  await copyAll(cluster);
  const leader = leaderOf(cluster);
  expect(leader).toMatchObject({ logStartOffset: 0, localStartOffset: 4, sizeBytes: 0 });
  expect(await read(cluster, "orders")).toEqual(numbered(["a", "b", "c", "d"]));
  expect(await leader.findEpochEnd(firstEpoch, deadlineOf(cluster))).toEqual({ leaderEpoch: firstEpoch, endOffset: 2 });
  expect(await leader.findEpochEnd(secondEpoch, deadlineOf(cluster))).toEqual({ leaderEpoch: secondEpoch, endOffset: 4 });
  expect(await leader.findEpochAt(1, deadlineOf(cluster))).toBe(firstEpoch);
});

test("a restored backup keeps its log start, and producers see that instead of the local one", async () => {
  await using cluster = await start(newBucket());
  await evictAll(cluster);
  const { services } = cluster.node(1);
  const request = { ...ORDERS, offset: 0, records: [...gapBatches(0, 5)][0]!, logStartOffset: 5, timeoutMs: 20_000 };
  const context = { services, bufferRef: unpooled, deadline: deadlineOf(cluster) } as unknown as RequestContext;
  expect(await importRecords.handle(request, context)).toMatchObject({ errorCode: 0 });
  await write(cluster, "orders", "a");
  await evictAll(cluster);
  expect(leaderOf(cluster).appendImported([...gapBatches(6, 7)][0]!, unpooled)).toMatchObject({ ok: true, logStartOffset: 5 });
  expect(await read(cluster, "orders")).toEqual(["5:a"]);
});

test("old records of different topics get packs of their own when they are merged", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket, {}, withLimits({ mergeCount: 4 }));
  await using admin = await adminOf(cluster);
  await admin.createTopics([{ name: "users", partitions: 1, configs: TIERED }]);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  for (let count = 0; count < 6; count++) {
    const timestamp = Date.now() - 24 * HOUR_MS;
    for (const topic of ["orders", "users"]) await producer.send({ topic, partition: 0, value: `${topic} ${count}`, timestamp });
    await evictAll(cluster);
  }
  const merged = bucket.files("packs").map((path) => readFileSync(path, "latin1")).filter((text) => /orders 0.*orders 3/s.test(text));
  expect(merged.map((text) => text.includes("users"))).toEqual([false]);
});

test("the merges of new records do not upload the history of other partitions again and again", () => {
  expect(new PlannedHistory(20, 1_000).run(3).uploadsPerRecord).toBeLessThan(7);
});

test("after an unclean election, a log without records continues at the end of the bucket", async () => {
  await using cluster = await newBucket().start({}, { nodes: 3 });
  await copyAll(cluster);
  await using admin = await adminOf(cluster);
  const node = cluster.ids.find((id) => id !== cluster.controllerId)!;
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [node]]]), configs: { "remote.storage.enable": "true" } }]);
  await write(cluster, "orders", "a", "b");
  await copyAll(cluster, () => leaderOf(cluster).uploadedEnd === 2);
  await write(cluster, "orders", "lost");
  cluster.kill(node);
  cluster.replaceDisk(node);
  await cluster.start(node);
  await admin.electLeaders([ORDERS], { isUnclean: true });
  await write(cluster, "orders", "c");
  await copyAll(cluster);
  expect(await read(cluster, "orders")).toEqual(numbered(["a", "b", "c"]));
  expect((await statusOf(cluster)).health.lostTopicCount).toBe(0);
});

test("after an unclean election in a fenced cluster, a log continues after its own records in the bucket", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { nodes: 3 });
  const { first, second, replace } = await withTwoReplicas(cluster);
  await cluster.stop(second);
  await configure(cluster, TIERED);
  await write(cluster, "orders", "a", "b");
  await evictAll(cluster);
  await using restored = await bucket.restore();
  await write(restored, "orders", "of the new owner");
  await copyAll(restored);
  await write(cluster, "orders", "lost");
  for (let count = 0; count < 2; count++) await round(cluster);
  expect(bucketOf(cluster).health.state).toBe("fenced");
  await replace(first, second);
  await write(cluster, "orders", "c");
  expect(await read(cluster, "orders")).toEqual(numbered(["a", "b", "c"]));
});

test.each([["has", false], ["lacks", true]])("an unclean leader ends a transaction whose marker the bucket %s", async (_, isBlocked) => {
  await using cluster = await newBucket().start({}, { nodes: 3 });
  const { first, second, replace } = await withTwoReplicas(cluster);
  await copyAll(cluster, () => leaderOf(cluster).uploadedEnd === 0);
  const connect = (transactionalId: string) => Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId });
  await using producer = await connect("t");
  await using blocker = await connect("blocker");
  const commit = (beforeCommit: () => Promise<unknown>) =>
    producer.transaction(async (transaction) => {
      await transaction.send({ ...ORDERS, value: "a" });
      await cluster.stop(second);
      await beforeCommit();
    }).then(async () => {
      for (let count = 0; count < 10 && leaderOf(cluster).uploadedEnd === 0; count++) await round(cluster);
      expect(leaderOf(cluster).uploadedEnd).toBe(isBlocked ? 1 : 2);
      await replace(first, second);
    });
  await blocker.transaction((open) => commit(async () => isBlocked && await open.send({ ...ORDERS, value: "lost" })));
  await write(cluster, "orders", "b");
  expect(leaderOf(cluster).lastStableOffset).toBe(leaderOf(cluster).highWatermark);
  const request = { fetchOffset: 0, maxBytes: 1_000, atLeastOne: true, reader: "committed" } as const;
  expect((await leaderOf(cluster).read(request, deadlineOf(cluster))).abortedTransactions).toEqual([]);
  expect(await read(cluster, "orders")).toEqual(["0:a", expect.stringMatching(/:b$/)]);
});

test("an unclean leader skips its records that a later leader has replaced", async () => {
  await using cluster = await newBucket().start({}, { nodes: 3 });
  const { first, second, replace } = await withTwoReplicas(cluster);
  await write(cluster, "orders", "a");
  await copyAll(cluster, () => leaderOf(cluster).uploadedEnd === 1);
  await cluster.stop(second);
  await write(cluster, "orders", "lost", "lost too");
  await replace(first, second);
  await write(cluster, "orders", "b");
  await copyAll(cluster, () => leaderOf(cluster).uploadedEnd === 2);
  await replace(second, first);
  await write(cluster, "orders", "c");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b", "3:c"]);
});

test("a single node with an old copy of its disk keeps the records that had left it", async () => {
  await using cluster = await start(newBucket());
  await write(cluster, "orders", "a");
  await evictAll(cluster);
  await write(cluster, "orders", "b");
  const putBack = await cluster.copyDisk(1);
  await write(cluster, "orders", "lost");
  await evictAll(cluster);
  cluster.kill(1);
  putBack();
  await cluster.start(1);
  await write(cluster, "orders", "c", "d");
  await takeOver(cluster);
  await evictAll(cluster);
  expect(await read(cluster, "orders")).toEqual(numbered(["a", "b", "c", "d"]));
  await restoreTopic(cluster, { topic: "orders", as: "before" });
  expect(await read(cluster, "before")).toEqual(numbered(["a", "b", "lost"]));
});

test("retention by size counts each record once, whoever leads (KAFKA-20732)", async () => {
  await using cluster = await start(newBucket(), { "retention.bytes": "3000", "local.retention.bytes": "2000" }, { nodes: 3 });
  const values = valuesOf(6, 1_000);
  for (const [at, value] of values.entries()) {
    await write(cluster, "orders", value);
    if (at === 3) await cluster.stop(1);
    await cluster.node(2).controller.catchUp(cluster.node(2).services.io.deadlines.in("election", 20_000));
    await copyAll(cluster);
    expect(leaderOf(cluster).logStartOffset).toBeLessThanOrEqual(Math.max(0, at - 2));
  }
  await copyAll(cluster, () => leaderOf(cluster).logStartOffset === 3);
  expect(await read(cluster, "orders")).toEqual(numbered(values.slice(3), 3));
});

test("expired records leave the bucket, also from a chunk that has newer ones (KAFKA-16511)", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket, { "retention.ms": `${10 * HOUR_MS}`, "segment.ms": `${HOUR_MS}` }, {}, {
    "bucket.undo.ms": `${HOUR_MS}`,
  });
  const [old, recent] = [Date.now() - 12 * HOUR_MS, Date.now()];
  await writeAt(cluster, old, recent);
  await copyAll(cluster, () => leaderOf(cluster).logStartOffset === 1);
  await passHours(cluster, 5);
  expect([bucket.has(`at ${old}.`), bucket.has(`at ${recent}.`)]).toEqual([false, true]);
  expect(await read(cluster, "orders")).toEqual([`1:at ${recent}.`]);
});

test("a jump of the clock expires nothing", async () => {
  await using cluster = await start(newBucket(), { "retention.ms": `${HOUR_MS}` });
  await write(cluster, "orders", "a");
  await evictAll(cluster);
  cluster.setClockAhead(1, 6 * HOUR_MS);
  await copyAll(cluster);
  await copyAll(cluster);
  expect(leaderOf(cluster).logStartOffset).toBe(0);
});

test("small chunks are merged after they have left the disk, so that a reader needs few requests", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket, {}, withLimits({ mergeCount: 4 }), { "bucket.undo.ms": `${HOUR_MS}` });
  const values = valuesOf(40);
  for (const value of values) {
    await write(cluster, "orders", value);
    await evictAll(cluster);
  }
  await passHours(cluster, 4);
  await cluster.stop(1);
  await cluster.start(1);
  await copyAll(cluster);
  using gets = spyOn(DirectoryStore.prototype, "get");
  expect(await read(cluster, "orders")).toEqual(numbered(values));
  expect(gets.mock.calls.length).toBeLessThan(10);
  expect(bucket.files("packs").length).toBeLessThan(10);
});

test.each([["a batch", 100], ["an offset", 7]])("damage to %s gives errors, until an operator gives up its block", async (_, position) => {
  const bucket = newBucket();
  await using cluster = await start(bucket, {}, withLimits({ blockBytes: 200 }));
  const values = valuesOf(3);
  await write(cluster, "orders", ...values);
  await evictAll(cluster);
  const [pack] = bucket.files("packs");
  writeFileSync(pack!, readFileSync(pack!).fill(1, position, position + 1));
  await expect(readAt(cluster, 0)).rejects.toThrow('The offsets 0 to 0 of "orders-0" have left the disks');
  await copyAll(cluster, () => bucketOf(cluster).health.lostTopicCount === 1);
  expect(bucketOf(cluster).health.problem).toContain("barnabas bucket confirm");
  valueOf(await bucketOf(cluster).confirm("orders", deadlineOf(cluster)));
  await copyAll(cluster, () => bucketOf(cluster).health.problem === null);
  expect(await read(cluster, "orders")).toEqual(numbered(values.slice(1), 1));
});

test("if the bucket loses a manifest and its pack, nothing is written until they are back", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket);
  for (const value of ["a", "b"]) {
    await write(cluster, "orders", value);
    await evictAll(cluster);
  }
  await cluster.stop(1);
  const putBack = remove([bucket.files("manifests").at(-1)!, bucket.files("packs").at(-1)!]);
  const packs = bucket.files("packs");
  await cluster.start(1);
  await round(cluster);
  await expect(offsetsAt(cluster, MAX_TIMESTAMP)).rejects.toThrow("The bucket lacks the offsets 1 to 1");
  await write(cluster, "orders", "c");
  expect(await round(cluster)).toBe(false);
  expect(bucketOf(cluster).health.problem).toMatch(/it ends before "manifests\/\d+", like an outdated copy/);
  await expect(readAt(cluster, 1)).rejects.toThrow("The bucket lacks the offsets 1 to 1");
  expect(bucket.files("packs")).toEqual(packs);
  putBack();
  await evictAll(cluster);
  expect(await read(cluster, "orders")).toEqual(numbered(["a", "b", "c"]));
});

test("the loss of the latest manifest is noticed although its partition has no leader", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { nodes: 3 });
  await using admin = await adminOf(cluster);
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [3]]]), configs: TIERED }]);
  for (const value of ["a", "b"]) {
    await write(cluster, "orders", value);
    await evictAll(cluster);
  }
  destroy(cluster);
  const [manifest, packs] = [bucket.files("manifests").at(-1)!, bucket.files("packs")];
  renameSync(manifest, `${bucket.folder}/saved`);
  await Promise.all([1, 2].map((id) => cluster.start(id)));
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.leader === -1);
  expect(await round(cluster)).toBe(false);
  expect(bucketOf(cluster).health.problem).toContain('may lack old records of "orders-0"');
  expect(bucket.files("packs")).toEqual(packs);
  renameSync(`${bucket.folder}/saved`, manifest);
  await cluster.start(3);
  await write(cluster, "orders", "c");
  await copyAll(cluster);
  expect(await read(cluster, "orders")).toEqual(numbered(["a", "b", "c"]));
});

test("missing manifests keep their numbers, so that putting them back late does no harm", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket, { "local.retention.bytes": "-2" });
  const values = valuesOf(8);
  for (const value of values) {
    await write(cluster, "orders", value);
    await copyAll(cluster);
  }
  await cluster.stop(1);
  const putBack = remove(bucket.files("manifests").slice(-6));
  await cluster.start(1);
  await write(cluster, "orders", "new");
  await configure(cluster, TIERED);
  await evictAll(cluster);
  destroy(cluster);
  putBack();
  await using restored = await bucket.restore();
  await copyAll(restored);
  expect(leaderOf(restored).logEndOffset).toBe(9);
  expect(await read(restored, "orders")).toEqual(numbered([...values, "new"]));
});

test("a restored cluster that misses all its manifests waits for them, and keeps its new topics tiered", async () => {
  const bucket = newBucket();
  await using old = await bucket.start();
  await copyAll(old);
  destroy(old);
  const oldCount = bucket.files("manifests").length;
  await using cluster = await start(bucket, {}, {}, { "bucket.restore": "true" });
  await write(cluster, "orders", "a");
  await evictAll(cluster);
  await cluster.stop(1);
  const putBack = remove(bucket.files("manifests").slice(oldCount));
  await cluster.start(1);
  await round(cluster);
  expect(bucketOf(cluster).health.problem).toContain("all manifests of this cluster are missing");
  putBack();
  await copyAll(cluster);
  expect(await read(cluster, "orders")).toEqual(["0:a"]);
});

test("after the bucket was emptied, a confirmation lets the copy continue", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket);
  await write(cluster, "orders", "gone");
  await evictAll(cluster);
  await cluster.stop(1);
  for (const path of [...bucket.files("manifests"), ...bucket.files("packs")]) rmSync(path);
  await cluster.start(1);
  await write(cluster, "orders", "a");
  expect(await round(cluster)).toBe(false);
  valueOf(await bucketOf(cluster).confirm(null, deadlineOf(cluster)));
  await evictAll(cluster);
  expect(await read(cluster, "orders")).toEqual(["1:a"]);
});

test.each([0, 1])("a record from next year at offset %d keeps no records on the disk", async (futureOffset) => {
  const configs = {
    "local.retention.bytes": "-2",
    "local.retention.ms": `${HOUR_MS}`,
    "message.timestamp.after.max.ms": `${9_000 * HOUR_MS}`,
  };
  await using cluster = await start(newBucket(), configs);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  const send = (hours: number) => producer.send({ ...ORDERS, value: "a", timestamp: Date.now() + hours * HOUR_MS });
  for (const offset of [0, 1, 2]) await send(offset === futureOffset ? 8_760 : 0);
  // The log is never idle for its local retention.
  for (let halfHours = 1; halfHours <= 8; halfHours++) {
    cluster.setClockAhead(1, halfHours * HOUR_MS / 2);
    await send(halfHours / 2);
    await copyAll(cluster);
  }
  await copyAll(cluster, () => leaderOf(cluster).localStartOffset >= 3);
  expect(leaderOf(cluster).localStartOffset).toBeLessThan(10);
  expect(await read(cluster, "orders")).toHaveLength(11);
});

test("a restore and an undo download no records of a tiered topic", async () => {
  const bucket = newBucket();
  await using old = await start(bucket, {}, {}, { "bucket.undo.ms": `${HOUR_MS}` });
  await write(old, "orders", "deleted", "a", "b");
  await using oldAdmin = await adminOf(old);
  await copyAll(old);
  await oldAdmin.deleteRecords([{ ...ORDERS, offset: 1 }]);
  await copyAll(old);
  destroy(old);
  using gets = spyOn(DirectoryStore.prototype, "get");
  await using cluster = await bucket.start({ "bucket.restore": "true", "bucket.undo.ms": `${HOUR_MS}` });
  await restoreTopic(cluster, { topic: "orders", as: "all" });
  expect(gets.mock.calls.filter(([key]) => key.startsWith("packs/"))).toEqual([]);
  expect(await read(cluster, "orders")).toEqual(["1:a", "2:b"]);
  await using admin = await adminOf(cluster);
  await admin.deleteTopics(["orders"]);
  await passHours(cluster, 5);
  expect(await read(cluster, "all")).toEqual(numbered(["deleted", "a", "b"]));
});

test("a round ignores the log start of a leader that does not know yet that its restore has ended", async () => {
  await using cluster = await start(newBucket());
  await write(cluster, "orders", "a");
  await evictAll(cluster);
  const partition = leaderOf(cluster) as LocalPartition;
  partition.configure({ ...partition.settings, isFilling: true });
  await round(cluster);
  expect([partition.logStartOffset, (await statusOf(cluster)).contents!.topics[0]!.partitions[0]!.startOffset]).toEqual([1, 0]);
});

test("a restore keeps the records of a topic whose tiering was about to end", async () => {
  const bucket = newBucket();
  await using old = await start(bucket, { "local.retention.bytes": "-2" });
  await write(old, "orders", "a");
  await copyAll(old);
  await copyAll(old);
  await configure(old, { "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" });
  await round(old);
  destroy(old);
  await using cluster = await bucket.start({ "bucket.restore": "true" });
  await copyAll(cluster);
  expect(await offsetsAt(cluster, EARLIEST, EARLIEST_LOCAL)).toEqual([0, 1]);
});

test("a copy reads the history of the original, follows its merges and deletions, and never writes", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket, {}, {}, { "bucket.undo.ms": `${HOUR_MS}` });
  await write(cluster, "orders", "a", "b");
  await evictAll(cluster);
  await using copy = await bucket.copy();
  await using admin = await adminOf(cluster);
  await admin.deleteRecords([{ ...ORDERS, offset: 1 }]);
  await write(cluster, "orders", "later");
  await passHours(cluster, 5);
  const manifests = bucket.files("manifests");
  await round(copy);
  expect(leaderOf(copy).totalBytes).toBeGreaterThan(leaderOf(copy).sizeBytes);
  expect(await read(copy, "orders")).toEqual(["1:b"]);
  expect(bucket.files("manifests")).toEqual(manifests);
});

test("remote.log.copy.disable keeps new records on the disk, and remote.log.delete.on.disable gives up the old ones", async () => {
  await using cluster = await start(newBucket());
  await write(cluster, "orders", "a");
  await evictAll(cluster);
  await configure(cluster, { "remote.log.copy.disable": "true", "local.retention.bytes": "-2" });
  await write(cluster, "orders", "b");
  await copyAll(cluster);
  expect(await offsetsAt(cluster, EARLIEST, EARLIEST_LOCAL)).toEqual([0, 1]);
  await configure(cluster, { "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" });
  await copyAll(cluster, async () => (await statusOf(cluster)).contents!.topics[0]!.partitions[0]!.startOffset === 1);
  expect(await offsetsAt(cluster, EARLIEST, LATEST_TIERED)).toEqual([1, null]);
  expect(await read(cluster, "orders")).toEqual(["1:b"]);
});
