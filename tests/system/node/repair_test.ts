/** A cluster restores damaged records from other replicas (decision 37). */
import { resetSync } from "@logtape/logtape";
import { afterEach, expect, test } from "bun:test";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { IoFailed } from "../../../lib/io/mod.ts";
import { CorruptLog, type NodeStorage, RecordsUnavailable } from "../../../lib/storage/mod.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";
import { changeByte, fileOf, logOn, positionOf, startWithRecords, untilTrue, valuesOf } from "./damaged_files.ts";

afterEach(() => resetSync());

const SCRUBBING = { "log.scrub.interval.ms": "20" };
const VALUES = Array.from({ length: 20 }, (_, at) => `value ${at}`);

test.each([["a value", 70], ["the base offset", 7], ["the length", 10], ["the leader epoch", 15], ["the last offset", 26]])(
  "a consumer gets the right records after %s has changed on the leader, although they were read before",
  async (_, byte) => {
    await using cluster = await startWithRecords(VALUES);
    expect(await valuesOf(cluster, 20)).toEqual(VALUES);
    const original = await fileOf(cluster, 1);
    await changeByte(cluster, 1, 7, byte);
    expect(await valuesOf(cluster, 20)).toEqual(VALUES);
    await untilTrue(cluster, () => cluster.node(1).services.storage.damage.repaired === 1);
    expect(await fileOf(cluster, 1)).toEqual(original);
    expect(cluster.node(1).services.storage.damage).toMatchObject({ found: 1, current: [] });
    expect(cluster.node(1).controller.image.topics.get("orders")!.partitions[0]).toMatchObject({ leader: 1, isr: [1, 2, 3] });
  },
);

test("the scrubber restores all replicas if each batch is intact on only one of them", async () => {
  await using cluster = await startWithRecords(VALUES, { settings: SCRUBBING });
  const original = await fileOf(cluster, 1);
  for (const id of cluster.ids) await changeByte(cluster, id, [4, 5, 6].filter((offset) => offset % 3 !== id % 3), 70);
  const isRepaired = (id: number) => {
    const { found, current } = cluster.node(id).services.storage.damage;
    return found > 0 && current.length === 0;
  };
  await untilTrue(cluster, () => cluster.ids.every(isRepaired));
  for (const id of cluster.ids) expect(await fileOf(cluster, id)).toEqual(original);
});

test.each([[1, "missing"], [2, "missing"], [1, "short"], [2, "short"], [1, "without directory"]])(
  "node %d restores a segment that is %s while producers write to it",
  async (id, harm) => {
    await using cluster = await startWithRecords(VALUES);
    const log = logOn(cluster, id);
    const { disk, deadlines } = cluster.node(id).services.io;
    const deadline = deadlines.in("test", 5_000);
    if (harm === "short") {
      const file = await disk.open(log.store.path(log.segments[0]!, ".log"), { mode: "write" }, deadline);
      await file.truncate(500, deadline);
      await file.close(deadline);
    } else if (harm === "missing") await disk.removeFile(log.store.path(log.segments[0]!, ".log"), deadline);
    else await disk.removeDirectory(log.store.directory, deadline);
    log.store.closeFiles(log.segments[0]!);
    await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
    await producer.send({ topic: "orders", value: "next" });
    await log.flush();
    (await log.read(10, 11, 1_000, true, deadline)).bufferRef.release();
    await untilTrue(cluster, () => cluster.node(id).services.storage.damage.repaired === 1);
    expect(await fileOf(cluster, id)).toEqual(await fileOf(cluster, 3));
    expect(await valuesOf(cluster, 21)).toEqual([...VALUES, "next"]);
  },
);

test.each(["stop", "kill"] as const)("a node restores a segment that has disappeared after a %s, without any read", async (end) => {
  await using cluster = await startWithRecords(VALUES);
  const { storage, io: { deadlines } } = cluster.node(2).services;
  await (storage as NodeStorage).checkpoint();
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "orders", value: "next" });
  const log = logOn(cluster, 2);
  await cluster[end](2);
  await cluster.disk(2).removeFile(log.store.path(log.segments[0]!, ".log"), deadlines.in("test", 5_000));
  const { services } = await cluster.start(2);
  await untilTrue(cluster, () => services.storage.damage.repaired === 1);
  expect(await fileOf(cluster, 2)).toEqual(await fileOf(cluster, 1));
});

test("a segment is restored although the others have deleted its first records", async () => {
  await using cluster = await startWithRecords(VALUES);
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.deleteRecords([{ topic: "orders", partition: 0, offset: 5 }]);
  await changeByte(cluster, 1, 2, 10);
  expect(await valuesOf(cluster, 15)).toEqual(VALUES.slice(5));
  cluster.kill(1);
  await cluster.start(1);
  expect(logOn(cluster, 1).isCompacted).toBe(false);
  await Promise.all([2, 3].map((id) => cluster.stop(id)));
  const read = await logOn(cluster, 1).digest(5, 20, cluster.node(1).services.io.deadlines.in("test", 5_000));
  expect(read).toMatchObject({ nextOffset: 20, damage: null, repaired: 0 });
});

test("records that cannot be read because of an I/O error are restored", async () => {
  await using cluster = await startWithRecords(VALUES);
  const { store } = logOn(cluster, 1);
  const [readSome, overwrite] = [store.readSome.bind(store), store.overwrite.bind(store)];
  let isBad = true;
  store.readSome = (...read) => isBad ? Promise.reject(new IoFailed("read", "segment", "EIO")) : readSome(...read);
  store.overwrite = (...write) => overwrite(...write).then(() => void (isBad = false));
  expect(await valuesOf(cluster, 20)).toEqual(VALUES);
  expect(isBad).toBe(false);
});

test("the scrubber rebuilds a damaged index", async () => {
  await using cluster = await startWithRecords(VALUES, { settings: { ...SCRUBBING, "log.index.interval.bytes": "100" } });
  const log = logOn(cluster, 2);
  const storage = cluster.node(2).services.storage as NodeStorage;
  log.roll();
  await storage.checkpoint();
  await cluster.disk(2).removeFile(log.store.path(log.segments[0]!, ".index"), { op: "test", at: Infinity });
  await untilTrue(cluster, () => storage.damage.repaired === 1);
  await storage.checkpoint();
  expect(await log.store.index.verify(log.segments[0]!)).toBe(true);
});

test("an empty node copies a partition from a leader with damage, and the log has one warning", async () => {
  await using cluster = await startWithRecords(VALUES);
  const events: string[] = [];
  configureLog({ level: "warn", format: "json", write: (line) => void (/amaged/.test(line) && events.push(JSON.parse(line).event)) });
  await cluster.stop(3);
  cluster.replaceDisk(3);
  await changeByte(cluster, 1, 7, 70);
  await cluster.start(3);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.isr.length === 3);
  expect(await fileOf(cluster, 3)).toEqual(await fileOf(cluster, 2));
  expect(events).toEqual(["Found damaged records. They are restored from another replica"]);
});

test("a node remembers damage across a crash, and repairs it when the only intact replica returns", async () => {
  await using cluster = await startWithRecords(VALUES);
  const original = await fileOf(cluster, 1);
  await cluster.stop(3);
  for (const id of [1, 2]) await changeByte(cluster, id, 7, 70);
  const deadline = cluster.node(1).services.io.deadlines.in("test", 5_000);
  await expect(logOn(cluster, 1).read(7, 20, 1_000, true, deadline)).rejects.toThrow(RecordsUnavailable);
  await (cluster.node(1).services.storage as NodeStorage).checkpoint();
  cluster.kill(1);
  const { storage } = (await cluster.start(1)).services;
  await untilTrue(cluster, () => storage.damage.current[0]?.state === "waiting");
  expect(storage.damage.current).toMatchObject([{ offset: 7, nextOffset: 8 }]);
  await cluster.start(3);
  await untilTrue(cluster, () => storage.damage.repaired === 1);
  expect(await fileOf(cluster, 1)).toEqual(original);
});

test("without an intact copy, only reads of the damaged batch fail, and the partition accepts records", async () => {
  await using cluster = await startWithRecords(VALUES);
  for (const id of cluster.ids) await changeByte(cluster, id, 7, 70);
  const { io, storage } = cluster.node(1).services;
  const reading = logOn(cluster, 1).read(7, 20, 1_000, true, io.deadlines.in("test", 5_000));
  await expect(reading).rejects.toThrow(CorruptLog);
  await expect(reading).rejects.toThrow("No other replica has these records");
  expect(storage.damage.current).toMatchObject([{ offset: 7, nextOffset: 8, state: "lost" }]);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "orders", value: "next" });
  expect(await valuesOf(cluster, 13, 8)).toEqual([...VALUES.slice(8), "next"]);
});

test("a leader whose only copy of an uncommitted record is damaged lets another replica lead, and removes the record", async () => {
  await using cluster = await startWithRecords(VALUES, { settings: { "min.insync.replicas": "2" }, replicas: [1, 2] });
  await cluster.stop(2);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, acks: 1 });
  await producer.send({ topic: "orders", value: "uncommitted" });
  await changeByte(cluster, 1, 20, 70);
  await cluster.start(2);
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.leader === 2);
  await producer.send({ topic: "orders", value: "next" });
  expect(await valuesOf(cluster, 21)).toEqual([...VALUES, "next"]);
  await untilTrue(cluster, () => cluster.node(1).services.storage.damage.current.length === 0);
  expect(await fileOf(cluster, 1)).toEqual(await fileOf(cluster, 2));
});

test("a new coordinator loads the committed offsets from a damaged partition", async () => {
  await using cluster = await startWithRecords(VALUES, { settings: { "offsets.topic.num.partitions": "1" } });
  const options = { bootstrapServers: cluster.bootstrapServers, groupId: "billing" };
  const partition = { topic: "orders", partition: 0 };
  await using consumer = await Consumer.connect(options);
  consumer.assign([partition]);
  await consumer.commit([{ ...partition, offset: 12 }]);
  const { leader, replicas } = cluster.node(1).controller.image.topics.get("__consumer_offsets")!.partitions[0]!;
  const next = replicas.find((id) => id !== leader)!;
  await changeByte(cluster, next, 0, 70, "__consumer_offsets");
  await cluster.stop(leader);
  expect(await consumer.committed([partition])).toMatchObject([{ offset: 12 }]);
  expect(cluster.node(next).services.storage.damage).toMatchObject({ found: 1, repaired: 1 });
});

test("a deleted key stays deleted if the other replicas have already removed its tombstone", async () => {
  const configs = { "cleanup.policy": "compact", "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0" };
  await using cluster = await startWithRecords([], { configs });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  const records = [["a", "old"], ["a", null], ["b", "1"], ["c", "2"], ["d", "3"]] as const;
  for (const [at, [key, value]] of records.entries()) {
    await producer.send({ topic: "orders", key, value });
    await untilTrue(cluster, () => cluster.ids.every((id) => logOn(cluster, id).highWatermark > at));
    for (const id of cluster.ids) logOn(cluster, id).roll();
    for (const id of [2, 3]) await (cluster.node(id).services.storage as NodeStorage).maintain();
  }
  expect(await positionOf(cluster, 2, 1)).toBeNull();
  await changeByte(cluster, 1, 1, 65);
  const deadline = cluster.node(1).services.io.deadlines.in("test", 5_000);
  (await logOn(cluster, 1).read(1, 5, 1_000, true, deadline)).bufferRef.release();
  expect(await valuesOf(cluster, 3)).toEqual(["1", "2", "3"]);
});

test("compaction starts the repair of a damaged segment, and continues afterward", async () => {
  await using cluster = await startWithRecords(VALUES, { configs: { "cleanup.policy": "compact" } });
  const storage = cluster.node(1).services.storage as NodeStorage;
  logOn(cluster, 1).roll();
  await changeByte(cluster, 1, 19, 70);
  await storage.maintain();
  await untilTrue(cluster, () => storage.damage.repaired === 1);
  await storage.maintain();
  expect(await valuesOf(cluster, 1)).toEqual(["value 19"]);
});

test("the scrubber of a single node reports damage and changes nothing", async () => {
  await using cluster = await startWithRecords(VALUES, { nodes: 1, settings: SCRUBBING });
  await changeByte(cluster, 1, 7, 70);
  const damaged = await fileOf(cluster, 1);
  const { storage } = cluster.node(1).services;
  await untilTrue(cluster, () => storage.damage.found > 0);
  const { scrubbedBytes } = storage.damage;
  await untilTrue(cluster, () => storage.damage.scrubbedBytes > scrubbedBytes + 2 * damaged.length);
  expect(storage.damage).toMatchObject({ found: 1, repaired: 0, current: [{ offset: 7, nextOffset: 8, state: "lost" }] });
  expect(await fileOf(cluster, 1)).toEqual(damaged);
});
