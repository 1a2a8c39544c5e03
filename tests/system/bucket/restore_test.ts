/** The restore of a whole cluster from its bucket. */
import { expect, spyOn, test } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { Store } from "../../../lib/bucket/objects/store.ts";
import { Consumer, Producer } from "../../../lib/connect.ts";
import { peerAddressOf } from "../../support/cluster.ts";
import { copyFolder } from "../../support/files.ts";
import { adminOf, bucketOf, copyAll, deadlineOf, destroy, read, round, statusOf, useBuckets, valueOf, write } from "./clusters.ts";

const newBucket = useBuckets();
const orders = { topic: "orders", partition: 0 };
const withOrders = { topics: [{ name: "orders", partitions: 1, configs: new Map() }] };

test("three nodes are restored on one, which grows to three again", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({ "log.retention.ms": "-1" }, { nodes: 3 });
  await using admin = await adminOf(old);
  await admin.createTopics([{ name: "orders", partitions: 4, replicationFactor: 3, configs: { "min.insync.replicas": "2" } }]);
  await admin.createTopics([{ name: "cache", partitions: 1, configs: { "bucket.enable": "false" } }]);
  await admin.setPassword("alice", "a long password");
  await admin.alterQuotas({ user: "alice" }, { producer_byte_rate: 1_000_000 });
  await write(old, "cache", "not copied");
  await using producer = await Producer.connect({ bootstrapServers: old.bootstrapServers, transactionalId: "t" });
  await producer.transaction((transaction) => transaction.send({ ...orders, value: "committed" }));
  const aborted = producer.transaction(async (transaction) => {
    await transaction.send({ ...orders, value: "aborted" });
    throw new Error("abort");
  });
  await expect(aborted).rejects.toThrow("abort");
  await producer.transaction((transaction) => transaction.send({ ...orders, value: "last" }));
  await admin.alterGroupOffsets("billing", [{ ...orders, offset: 1 }, { topic: "cache", partition: 0, offset: 1 }]);
  await copyAll(
    old,
    async () => (await statusOf(old)).contents!.topics.find(({ name }) => name === "orders")!.partitions[0]!.endOffset === 6,
  );
  await write(old, "orders", "too late");
  const { topicId } = old.node(1).controller.image.topics.get("orders")!;
  destroy(old);

  await using cluster = await bucket.restore({ settingsOf: (id) => ({ "peer.listener": peerAddressOf(id) }) });
  await using restored = await adminOf(cluster);
  expect(await read(cluster, "orders")).toEqual(["0:committed", "4:last"]);
  expect(await read(cluster, "cache")).toEqual([]);
  const offsets = await restored.listGroupOffsets("billing");
  expect(offsets.map(({ topic, offset }) => `${topic}:${offset}`).sort()).toEqual(["cache:0", "orders:1"]);
  expect((await restored.listUsers()).map(({ name }) => name)).toEqual(["alice"]);
  expect(await restored.listQuotas()).toEqual([{ entity: { user: "alice" }, values: { producer_byte_rate: 1_000_000 } }]);
  const topic = cluster.node(1).controller.image.topics.get("orders")!;
  expect(topic.topicId).toBe(topicId);
  expect(Object.fromEntries(topic.configs)).toEqual({ "min.insync.replicas": "2", "retention.ms": "-1" });

  await cluster.join();
  await cluster.join();
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 3));
  await write(cluster, "orders", "new");
  await copyAll(cluster);
  await using again = await bucket.copy();
  expect(await read(again, "orders")).toEqual(["0:committed", "4:last", "7:new"]);
});

test("a consumer that has read lost records continues at the restored end", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, withOrders);
  await write(old, "orders", "kept");
  await copyAll(old);
  await write(old, "orders", "lost", "lost too");
  await using consumer = await Consumer.connect({ bootstrapServers: old.bootstrapServers, autoOffsetReset: "earliest" });
  consumer.assign([orders]);
  const records = consumer[Symbol.asyncIterator]();
  for (let count = 0; count < 3; count++) await records.next();
  destroy(old);
  old.replaceDisk(1);
  await old.start(1, { "bucket.restore": "true" });
  await write(old, "orders", "a", "b", "c");
  expect((await records.next()).value).toMatchObject({ offset: 1, value: new TextEncoder().encode("a") });
});

test("retention and compaction wait for the confirmation, also after a restart", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, withOrders);
  await copyAll(old);
  destroy(old);
  await using cluster = await bucket.restore({ nodes: 3 });
  await cluster.stop(1);
  await cluster.start(1);
  const settings = () => cluster.ids.flatMap((id) => cluster.node(id).services.partitions.byName("orders", 0)?.settings.log ?? []);
  expect(settings()).toMatchObject([{ retentionMs: -1, retentionBytes: -1, keepsDuplicates: true }]);
  expect(cluster.node(1).bucket!.health).toMatchObject({ state: "copying", unconfirmedTopicCount: 1 });
  valueOf(await cluster.node(1).bucket!.confirm(null, deadlineOf(cluster)));
  await cluster.until(({ topics }) => topics.get("orders")!.restore === undefined);
  expect(settings()).toMatchObject([{ retentionMs: 604_800_000 }]);
});

test("an empty node refuses a bucket with data, and explains the choices", async () => {
  const bucket = newBucket();
  await expect(bucket.restore()).rejects.toThrow("it has no copy of a cluster");
  await using old = await bucket.start();
  await copyAll(old);
  await expect(bucket.start()).rejects.toThrow(/another prefix.* add --restore-copy.* add --restore instead/);
});

test("a cluster with topics is not restored", async () => {
  const [bucket, other] = [newBucket(), newBucket()];
  await using old = await bucket.start();
  await copyAll(old);
  await using cluster = await other.start({}, withOrders);
  await cluster.stop(1);
  await expect(cluster.start(1, { "bucket.url": bucket.url, "bucket.restore": "true" })).rejects.toThrow("this cluster has topics already");
});

test("a restore fences the old cluster, which goes on serving clients", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, withOrders);
  await write(old, "orders", "shared");
  await copyAll(old);
  await using cluster = await bucket.restore();
  await write(old, "orders", "of the old one");
  expect([await round(old), await round(old)]).toEqual([false, false]);
  expect(bucketOf(old).health).toMatchObject({ state: "fenced", problem: expect.stringContaining("now belongs to another cluster") });
  await old.stop(1);
  await old.start(1);
  expect(await round(old)).toBe(false);
  await write(cluster, "orders", "of the new one");
  await copyAll(cluster);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:shared", "1:of the new one"]);
});

test("a restore overtakes an old cluster that writes a manifest during each listing", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, withOrders);
  await copyAll(old);
  const { listManifests } = Store.prototype;
  let count = 0;
  const list = spyOn(Store.prototype, "listManifests").mockImplementation(async function (this: Store) {
    const numbers = await listManifests.call(this);
    if (this.io !== old.node(1).services.io && bucketOf(old).health.state === "copying" && count < 20) {
      await write(old, "orders", `${count}`);
      if (await round(old)) count++;
    }
    return numbers;
  });
  await using cluster = await bucket.restore().finally(() => list.mockRestore());
  expect(count).toBeLessThan(20);
  expect(await read(cluster, "orders")).toEqual(Array.from({ length: count }, (_, at) => `${at}:${at}`));
});

test("a damaged manifest from before a restore does not make the restored records look lost", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, withOrders);
  for (const value of ["a", "b"]) {
    await write(old, "orders", value);
    await copyAll(old);
  }
  destroy(old);
  const damaged = bucket.files("manifests").at(-1)!;
  await using cluster = await bucket.restore();
  await cluster.stop(1);
  writeFileSync(damaged, "");
  await cluster.start(1);
  await copyAll(cluster);
  expect(bucketOf(cluster).health.lostTopicCount).toBe(0);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:a", "1:b"]);
});

test("of two clusters with copies of the same disk, only one goes on writing to the bucket", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, withOrders);
  await copyAll(old);
  await old.stop(1);
  await using twin = await newBucket().start();
  await twin.stop(1);
  twin.replaceDisk(1);
  await copyFolder(old.disk(1), twin.disk(1), "");
  await old.start(1);
  await copyAll(old);
  await twin.start(1, { "bucket.url": bucket.url });
  await write(twin, "orders", "of the twin");
  await copyAll(twin);
  await write(old, "orders", "of the old one");
  expect([await round(old), await round(old)]).toEqual([false, false]);
  expect(bucketOf(old).health).toMatchObject({ state: "fenced", problem: expect.stringContaining("a copy of these data directories") });
  await write(twin, "orders", "more");
  expect(await round(twin)).toBe(true);
});

test("a copy leaves the bucket untouched, also after a restart without the flag", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, withOrders);
  await write(old, "orders", "a");
  await copyAll(old);
  const before = [bucket.files("manifests"), bucket.files("packs")];
  await using copy = await bucket.copy();
  await write(copy, "orders", "b");
  await copy.stop(1);
  const promoted = copy.start(1, { "bucket.restore.copy": "false", "bucket.restore": "true" });
  await expect(promoted).rejects.toThrow("was made with --restore-copy");
  await copy.start(1, { "bucket.restore.copy": "false" });
  expect(await round(copy)).toBe(false);
  expect(bucketOf(copy).health.state).toBe("read-only");
  expect([bucket.files("manifests"), bucket.files("packs")]).toEqual(before);
});

test.each([{}, { "peer.listener": peerAddressOf(1) }])("a single node with %j copies its last changes when it stops", async (settings) => {
  const bucket = newBucket();
  await using old = await bucket.start(settings, withOrders);
  await copyAll(old);
  await write(old, "orders", "last");
  await old.stop(1);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:last"]);
});

test.each([["packs", ["0:a", "2:c"]], ["manifests", ["0:a", "1:b", "2:c"]]] as const)(
  "damaged %s stop a restore, unless they may be skipped",
  async (kind, left) => {
    const bucket = newBucket();
    await using old = await bucket.start({}, withOrders);
    for (const value of ["a", "b", "c"]) {
      await write(old, "orders", value);
      await copyAll(old);
    }
    destroy(old);
    const path = bucket.files(kind).at(-2)!;
    writeFileSync(path, readFileSync(path).fill(7, 20, 24));
    await expect(bucket.copy()).rejects.toThrow(/is damaged or missing.*bucket.restore.skip.damaged=true/);
    await using copy = await bucket.copy({ "bucket.restore.skip.damaged": "true" });
    expect(await read(copy, "orders")).toEqual(left);
  },
);

test("the manifests before a snapshot stand in for it", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, { ...withOrders, tuningOf: () => ({ bucket: { deltasMax: 2 } }) });
  const lengths: number[] = [];
  for (const value of ["a", "b", "c", "d", "e"]) {
    await write(old, "orders", value);
    await copyAll(old);
    lengths.push(bucket.files("manifests").length);
    if (lengths.length > 2 && lengths.at(-2)! - lengths.at(-3)! === 2) break;
  }
  destroy(old);
  rmSync(bucket.files("manifests").at(-2)!);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toHaveLength(lengths.length);
});

test("old group offsets do not expire before the confirmation", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, withOrders);
  await using admin = await adminOf(old);
  await admin.alterGroupOffsets("billing", [{ ...orders, offset: 0 }]);
  await copyAll(old);
  destroy(old);
  await using cluster = await bucket.copy({ "offsets.retention.check.interval.ms": "1" });
  await using restored = await adminOf(cluster);
  cluster.setClockAhead(1, 8 * 86_400_000);
  for (let count = 0; count < 3; count++) await write(cluster, "orders", "lets checks run");
  expect(await restored.listGroupOffsets("billing")).toHaveLength(1);
  valueOf(await bucketOf(cluster).confirm(null, deadlineOf(cluster)));
  for (let count = 0; (await restored.listGroupOffsets("billing")).length > 0; count++) expect(count).toBeLessThan(10_000);
});
