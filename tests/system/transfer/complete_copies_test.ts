/** Each test has a case in which a backup, a restore or a mirror could lose records and report success. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { openCluster } from "../../../lib/client/mod.ts";
import { type Disk, IoFailed, nextTurn } from "../../../lib/io/mod.ts";
import { BackupDirectory, createBackup, Mirror } from "../../../lib/transfer/mod.ts";
import { Admin, Broker, type ClientOptions, Producer } from "../../../mod.ts";
import { io } from "../../support/client/setup.ts";
import { ALL, at, cli, directories, produce, SMALL, startBroker, task } from "../../support/transfer/support.ts";

setDefaultTimeout(60_000);

const { newDirectory } = directories("complete-copies");
const DAY_MS = 86_400_000;
const ORDERS = { topic: "orders", partition: 0 };
const OK = { code: 0, error: "" };

const read = async (broker: ClientOptions, topic = "orders") =>
  (await cli(broker, "consume", topic, "--from", "earliest", "--partition", "0", "--format", "%o%s ")).out.trim();
const mirror = (source: ClientOptions, target: ClientOptions) => cli(target, "mirror", "--once", "--from", String(source.bootstrapServers));
const failure = (text: string) => ({ code: 1, error: expect.stringContaining(text) });

/** Writes one batch with a record for each character. */
async function write(broker: ClientOptions, values: string, { partition = 0, ageMs = 0, idempotent = false } = {}): Promise<void> {
  await using producer = await Producer.connect({ ...at(broker), idempotent });
  await Promise.all(Array.from(values, (value) => producer.send({ topic: "orders", partition, value, timestamp: Date.now() - ageMs })));
}

async function withAdmin<T>(broker: ClientOptions, use: (admin: Admin) => Promise<T>): Promise<T> {
  await using admin = await Admin.connect(at(broker));
  return await use(admin);
}

const deleteBefore = (broker: ClientOptions, offset: number) => withAdmin(broker, (admin) => admin.deleteRecords([{ ...ORDERS, offset }]));
const ownSettings = (broker: ClientOptions) =>
  withAdmin(broker, async (admin) => {
    const [row] = await admin.describeConfigs([{ type: "topic", name: "orders" }]);
    return row!.ok && row!.value.filter(({ source }) => source === "topic").map(({ name, value }) => `${name}=${value}`);
  });

/** Changes the latest manifest, as if the backup came from another cluster. */
async function editBackup(path: string, parts: object): Promise<void> {
  const directory = await BackupDirectory.open(io, path);
  const manifest = await directory.manifest(null);
  await directory.commit({ ...manifest, cluster: { ...manifest.cluster, ...parts } });
}

/** A node on a disk that can return to an earlier state, on the same port. */
async function rewindableBroker() {
  const [directory, copy] = [newDirectory(), newDirectory()];
  const start = (listen = "127.0.0.1:0") => Broker.start({ storage: directory, listen, topics: ["orders"], settings: SMALL });
  let broker = await start();
  const { bootstrapServers } = broker;
  const whileStopped = async (change: () => void) => {
    await broker.close();
    change();
    broker = await start(bootstrapServers);
  };
  return {
    bootstrapServers,
    saveCopy: () => whileStopped(() => cpSync(directory, copy, { recursive: true })),
    putCopyBack: () =>
      whileStopped(() => {
        rmSync(directory, { recursive: true });
        cpSync(copy, directory, { recursive: true });
      }),
    [Symbol.asyncDispose]: () => broker.close(),
  };
}

test("a restored topic keeps the retention that it has inherited, and an existing topic may not keep less", async () => {
  await using old = await startBroker({ topics: ["orders"], settings: { "log.retention.ms": "-1" } });
  await write(old, "abc", { ageMs: 30 * DAY_MS });
  const directory = newDirectory();
  await cli(old, "backup", directory);
  for (const topics of [[], ["orders"]]) {
    await using target = await startBroker({ topics });
    expect(await cli(target, "restore", directory)).toMatchObject(OK);
    expect([await ownSettings(target), await read(target)]).toEqual([["retention.ms=-1"], "0a 1b 2c"]);
  }
  await using strict = await startBroker({ topics: [{ name: "orders", configs: { "retention.ms": String(DAY_MS) } }] });
  expect(await cli(strict, "restore", directory, "--yes")).toMatchObject(failure("would delete records older than 1 day"));
});

test("a restore asks before it restores expired records, and can keep them", async () => {
  await using old = await startBroker({ topics: ["orders"] });
  await write(old, "ab", { ageMs: 30 * DAY_MS });
  await write(old, "c");
  const directory = newDirectory();
  await cli(old, "backup", directory);
  await using target = await startBroker();
  expect(await cli(target, "restore", directory)).toMatchObject({
    code: 64,
    error: expect.stringContaining('"retention.ms": 2 of orders'),
  });
  expect(await withAdmin(target, (admin) => admin.listTopics())).toEqual([]);
  expect(await cli(target, "restore", directory, "--yes")).toMatchObject({ code: 0, out: expect.stringContaining("2 of orders") });
  expect(await cli(target, "restore", directory, "--keep-expired")).toMatchObject(OK);
  expect(await ownSettings(target)).toEqual(["retention.ms=-1"]);
});

test("a restore deletes no records in the target, and refuses if deleted offsets cannot return", async () => {
  await using old = await startBroker({ topics: ["orders"] });
  const directory = newDirectory();
  await write(old, "abc");
  await cli(old, "backup", directory);
  await deleteBefore(old, 2);
  await write(old, "d");
  await cli(old, "backup", directory);
  await editBackup(directory, { settings: { "log.retention.ms": "60000" } });
  await using target = await startBroker({ topics: ["other"] });
  await cli(target, "restore", directory, "--number", "1");
  expect((await cli(target, "restore", directory)).out).toContain("would delete records of other topics: log.retention.ms");
  expect(await read(target)).toBe("0a 1b 2c 3d");
  await deleteBefore(target, 4);
  expect(await cli(target, "restore", directory)).toMatchObject(failure("it has deleted the offsets below 4"));
});

test.each(["x", "xy", "xyz"])("a backup equals a cluster that got an old data directory and the records %s", async (values) => {
  await using broker = await rewindableBroker();
  const directory = newDirectory();
  await write(broker, "a");
  await broker.saveCopy();
  await produce(broker, "orders", ["b", "c"]);
  await cli(broker, "backup", directory);
  await broker.putCopyBack();
  await produce(broker, "orders", [...values]);
  expect((await cli(broker, "backup", directory, "--keep", "1")).out).toContain("have lost records since their previous backup");
  await cli(broker, "backup", directory, "--keep", "1");
  await using target = await startBroker();
  await cli(target, "restore", directory);
  expect(await read(target)).toBe(await read(broker));
  await using earlier = await startBroker();
  await cli(earlier, "restore", directory, "--number", "1");
  expect(await read(earlier)).toBe("0a 1b 2c");
});

test("a backup keeps the records of an emptied topic after the cluster got an old data directory", async () => {
  await using broker = await rewindableBroker();
  const directory = newDirectory();
  await write(broker, "a");
  await broker.saveCopy();
  await write(broker, "bc");
  await cli(broker, "backup", directory);
  await deleteBefore(broker, 3);
  await cli(broker, "backup", directory);
  await broker.putCopyBack();
  await write(broker, "xyz");
  expect((await cli(broker, "backup", directory)).out).toContain("Kept backup 1, which has the last copy of: orders");
});

test("a running mirror stops at a source that got an old data directory", async () => {
  await using source = await rewindableBroker();
  await using target = await startBroker();
  await using from = openCluster(io, at(source));
  await using to = openCluster(io, at(target));
  const running = new Mirror(io, from, to, { topics: [], excluded: [], replicationFactor: null });
  await source.saveCopy();
  await write(source, "a");
  await running.round(true, Infinity);
  await source.putCopyBack();
  await produce(source, "orders", ["x", "y"]);
  expect((await running.round(true, Infinity)).failures).toEqual([expect.stringContaining("the source lacks")]);
  expect(await mirror(source, target)).toMatchObject(failure("the source lacks"));
  expect(await read(target)).toBe("0a");
});

test("only backup delete removes the last copy of a topic", async () => {
  await using broker = await startBroker({ topics: ["orders", "small"] });
  const directory = newDirectory();
  const listed = async () => JSON.parse((await cli(broker, "backup", "list", directory, "--json")).out);
  await write(broker, "ab");
  await cli(broker, "backup", directory);
  await produce(broker, "small", ["s"]);
  await cli(broker, "backup", directory, "--topic", "small");
  expect((await cli(broker, "backup", directory, "--topic", "small")).out).toContain("Kept backup 1, which has the last copy of: orders");
  await using target = await startBroker();
  await cli(target, "restore", directory);
  expect([await read(target), await read(target, "small")]).toEqual(["0a 1b", "0s"]);

  await deleteBefore(broker, 2);
  for (let count = 0; count < 2; count++) await cli(broker, "backup", directory, "--keep", "1");
  expect(await listed()).toMatchObject([{ number: 5 }, { number: 1, scope: "remainder", topicCount: 1, onlyCopies: ["orders"] }]);
  expect((await cli(broker, "backup", directory, "--verify")).out).toContain("only in backup 1: orders");
  const removal = ["backup", "delete", directory, "--number", "1"];
  expect(await cli(broker, ...removal)).toMatchObject({ code: 64, error: expect.stringContaining("the only copy of orders") });
  expect(await cli(broker, "backup", directory, "--verify", "--number", "1")).toMatchObject(OK);
  await cli(broker, ...removal, "--yes");
  expect(await listed()).toMatchObject([{ number: 5 }]);
});

test("a further backup shares no damaged file, and a backup of format 1 is refused", async () => {
  await using broker = await startBroker({ topics: ["orders"] });
  const directory = newDirectory();
  await write(broker, "ab");
  await cli(broker, "backup", directory);
  const path = `${directory}/records/1-1.log`;
  writeFileSync(path, readFileSync(path).fill(9, 61));
  expect((await cli(broker, "backup", directory, "--keep", "1")).out).toContain("are damaged: orders-0");
  await using target = await startBroker();
  expect(await cli(target, "restore", directory)).toMatchObject(OK);
  expect(await read(target)).toBe("0a 1b");

  const manifest = `${directory}/backup-2.json`;
  writeFileSync(manifest, JSON.stringify({ ...JSON.parse(readFileSync(manifest, "utf8")), format: 1 }));
  expect(await cli(target, "restore", directory)).toMatchObject(failure("has format 1"));
  expect(await cli(broker, "backup", directory)).toMatchObject(failure("has format 1"));
});

test("other files in a directory stop no further backup, and a damaged manifest hides no other backup", async () => {
  await using broker = await startBroker();
  const directory = newDirectory();
  mkdirSync(`${directory}/.snapshot`, { recursive: true });
  expect(await cli(broker, "backup", directory)).toMatchObject(OK);
  writeFileSync(`${directory}/notes.txt`, "");
  expect(await cli(broker, "backup", directory)).toMatchObject(OK);
  writeFileSync(`${directory}/backup-2.json`, "{");
  const listed = await cli(broker, "backup", "list", directory, "--json");
  expect(listed).toMatchObject(failure('backup-2.json" is damaged'));
  expect(JSON.parse(listed.out)).toMatchObject([{ number: 1 }]);
});

test("backups continue beside a damaged manifest, and keep its files until backup delete", async () => {
  await using broker = await startBroker({ topics: ["orders"] });
  const directory = newDirectory();
  const backUp = () => cli(broker, "backup", directory, "--keep", "1", "--full");
  const files = () => readdirSync(`${directory}/records`).sort();
  await write(broker, "ab");
  await backUp();
  writeFileSync(`${directory}/backup-1.json`, "{");
  const removal = ["backup", "delete", directory, "--number", "1"];
  await backUp();
  expect(await backUp()).toMatchObject({ ...OK, out: expect.stringContaining(removal.join(" ")) });
  expect(files()).toEqual(["1-1.log", "3-1.log"]);
  expect(await cli(broker, "backup", "list", directory)).toMatchObject(failure(removal.join(" ")));
  expect(await cli(broker, "backup", directory, "--verify")).toMatchObject({ ...OK, out: expect.stringContaining("is damaged") });
  expect(await cli(broker, ...removal)).toMatchObject({ code: 64, error: expect.stringContaining("may be the only copy") });
  expect(await cli(broker, ...removal, "--yes")).toMatchObject({ code: 0 });
  expect(files()).toEqual(["3-1.log"]);

  // A restore must not fall back to an older copy of a topic.
  for (let count = 0; count < 2; count++) await cli(broker, "backup", directory, "--topic", "orders");
  writeFileSync(`${directory}/backup-4.json`, "");
  expect(await cli(broker, "backup", directory, "--verify")).toMatchObject(failure('backup-4.json" is damaged. Choose another'));
});

test("a backup removes its files from a full disk, and continues after a bad sector", async () => {
  await using broker = await startBroker({ topics: ["orders"] });
  await using cluster = openCluster(io, at(broker));
  const directory = newDirectory();
  const backUpWith = (code: string, name: string) => {
    const open: Disk["open"] = (path, ...rest) =>
      path.endsWith(name) ? Promise.reject(new IoFailed("open", path, code)) : io.disk.open(path, ...rest);
    const disk = new Proxy(io.disk, { get: (real, key) => key === "open" ? open : Reflect.get(real, key).bind(real) });
    return createBackup({ ...task(directory), io: { ...io, disk } }, cluster, ALL);
  };
  await write(broker, "a");
  await createBackup(task(directory), cluster, ALL);
  await write(broker, "b");
  await expect(backUpWith("ENOSPC", "manifest.tmp")).rejects.toThrow("the disk is full");
  expect(readdirSync(`${directory}/records`)).toEqual(["1-1.log"]);
  for (const name of ["/1-1.log", "backup-2.json"]) {
    expect(await backUpWith("EIO", name)).toMatchObject({ recordCount: 2, notes: [expect.stringContaining("damaged")] });
  }
});

test("a backup names the records that an open transaction holds back", async () => {
  await using broker = await startBroker({ topics: ["orders"] });
  await using producer = await Producer.connect({ ...at(broker), transactionalId: "writer" });
  await producer.transaction(async (open) => {
    await open.send({ ...ORDERS, value: "a" });
    await write(broker, "b");
    expect((await cli(broker, "backup", newDirectory())).out).toContain("orders-0 (offsets 0 to 1)");
  });
});

test("a producer that outlives its cluster loses no record to a new producer", async () => {
  const directory = newDirectory();
  const old = await startBroker({ topics: ["orders"] });
  await using survivor = await Producer.connect({ ...at(old), lingerMs: 0 });
  await survivor.send({ ...ORDERS, value: "a" });
  await cli(old, "backup", directory);
  await old.close();
  await using restored = await startBroker({ listen: old.bootstrapServers });
  await cli(restored, "restore", directory);
  await produce(restored, "orders", ["x", "y", "z"]);
  await survivor.send({ ...ORDERS, value: "b" });
  expect(await read(restored)).toBe("0a 1x 2y 3z 4b");
});

test.each([0, 1, 2])("mirror changes nothing in a topic with records of its own in partition %d", async (partition) => {
  await using source = await startBroker({ topics: [{ name: "orders", partitions: 2, configs: { "retention.ms": "60000" } }] });
  await using target = await startBroker({ topics: [{ name: "orders", partitions: 3 }] });
  for (const partition of [0, 1]) await write(source, "abcde", { partition });
  await deleteBefore(source, 4);
  await withAdmin(source, (admin) => admin.alterGroupOffsets("readers", [{ topic: "orders", partition: 1, offset: 5 }]));
  await write(target, "xy", { partition, ageMs: DAY_MS });
  expect(await mirror(source, target)).toMatchObject(failure("the source lacks"));
  expect(await ownSettings(target)).toEqual([]);
  expect((await cli(target, "consume", "orders", "--from", "earliest", "--format", "%s")).out).toBe("xy");
  expect(await withAdmin(target, (admin) => admin.listGroupOffsets("readers"))).toEqual([]);
});

test("mirror stops at a topic that was created again while it did not run, also if no record can be compared", async () => {
  await using source = await startBroker({ topics: ["orders"] });
  await using target = await startBroker();
  await write(source, "ab");
  await mirror(source, target);
  await withAdmin(source, async (admin) => [await admin.deleteTopics(["orders"]), await admin.createTopics([{ name: "orders" }])]);
  await write(source, "xyz");
  await deleteBefore(source, 2);
  expect(await mirror(source, target)).toMatchObject(failure("created again"));
  expect(await read(target)).toBe("0a 1b");
});

test("mirror and restore continue inside a batch whose first records were deleted during its transaction", async () => {
  await using source = await startBroker({ topics: ["orders"] });
  await using mirrored = await startBroker();
  await using restored = await startBroker();
  const directory = newDirectory();
  const copy =
    async () => [await cli(source, "backup", directory), await cli(restored, "restore", directory), await mirror(source, mirrored)];
  await using producer = await Producer.connect({ ...at(source), transactionalId: "writer", compression: "lz4" });
  await producer.transaction(async (open) => {
    await Promise.all(Array.from("abcd", (value) => open.send({ ...ORDERS, value })));
    await deleteBefore(source, 2);
    await copy();
  });
  while (await read(source) === "") await nextTurn(io);
  expect(await copy()).toMatchObject([OK, OK, OK]);
  expect([await read(mirrored), await read(restored)]).toEqual(["2c 3d", "2c 3d"]);
  expect(await copy()).toMatchObject([OK, OK, OK]);
});

test("mirror and restore continue a compacted topic, unless a tombstone has expired", async () => {
  const configs = { "cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "1" };
  await using source = await startBroker({ topics: [{ name: "orders", configs }], settings: { "log.retention.check.interval.ms": "10" } });
  await using mirrored = await startBroker();
  await using restored = await startBroker();
  const directory = newDirectory();
  const copy =
    async () => [await cli(source, "backup", directory), await cli(restored, "restore", directory), await mirror(source, mirrored)];
  await produce(source, "orders", ["a", "b"]);
  expect(await copy()).toMatchObject([OK, OK, OK]);
  await using producer = await Producer.connect({ ...at(source), lingerMs: 0 });
  // Compaction removes the last copied record, so that only the keys can be compared.
  while ((await read(source)).split(" ").includes("1b")) await producer.send({ ...ORDERS, key: "b", value: "new" });
  await producer.send({ ...ORDERS, key: "d", value: "d" });
  expect(await copy()).toMatchObject([OK, OK, { code: 0 }]);
  await producer.send({ ...ORDERS, key: "a", value: null });
  const keys = async () => (await cli(source, "consume", "orders", "--from", "earliest", "--format", "%k")).out;
  while ((await keys()).includes("a")) await producer.send({ ...ORDERS, key: "c", value: "c" });
  expect(await copy()).toMatchObject([OK, failure("is deleted in the backup"), failure("its tombstone expired")]);
  expect(await mirror(source, mirrored)).toMatchObject(failure("its tombstone expired"));
});

test("backup takes neither an unknown URL nor an action for a directory", async () => {
  await using broker = await startBroker();
  for (const command of ["backup", "restore"]) {
    for (const url of ["gs://bucket/shop", "me@host:/shop", "host:shop", "s3:bucket/shop"]) {
      expect(await cli(broker, command, url)).toMatchObject(failure("not supported"));
    }
  }
  for (const words of [["ls"], ["verify"], ["create", "shop"], ["delete"]]) expect((await cli(broker, "backup", ...words)).code).toBe(64);
  expect(await cli(broker, "restore", "2026-01-31T12:00:00Z")).toMatchObject(failure("has no complete backup"));
  const parent = newDirectory();
  await cli(broker, "backup", `${parent}/daily`);
  expect((await cli(broker, "backup", "list", parent)).out).toMatch(/daily +1 .* cluster/);
  expect(await cli(broker, "backup", "list", `${parent}/typo`)).toMatchObject(failure("typo"));
  expect((await cli(broker, "backup", "list")).code).toBe(0);
  expect(["gs:", "list", "ls"].filter((name) => existsSync(name))).toEqual([]);
});

test("a restore names and skips the quotas, ACLs and settings that only Apache Kafka has, and then fails", async () => {
  await using old = await startBroker();
  const directory = newDirectory();
  await cli(old, "backup", directory);
  const acl = { principal: "User:alice", host: "*", permission: "allow", resourceType: "topic", resourceName: "a", patternType: "literal" };
  const denial = { ...acl, operation: "read", permission: "deny", host: "10.0.0.1" };
  await editBackup(directory, {
    settings: { "vendor.tier": "7", "metrics.topics.max": "7" },
    quotas: [
      { entity: { ip: "10.0.0.1" }, values: { connection_creation_rate: 5 } },
      { entity: { user: "alice" }, values: { producer_byte_rate: 9, vendor_rate: 1 } },
    ],
    acls: [{ ...acl, operation: "unknown" }, { ...acl, operation: "read" }, { ...denial, host: "office.example" }, denial],
  });
  const secured = { "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS" };
  await using target = await startBroker({ settings: secured });
  const { code, out } = await cli(target, "restore", directory);
  expect(code).toBe(1);
  expect(out).toMatch(/MORE access.*: deny User:alice read topic\/a from office.example$/m);
  for (const name of ["vendor.tier=7", "10.0.0.1", "vendor_rate", "User:alice unknown"]) expect(out).toContain(name);
  expect(await withAdmin(target, (admin) => admin.listAcls())).toMatchObject([denial, { operation: "read", permission: "allow" }]);
  expect(await withAdmin(target, (admin) => admin.listQuotas())).toEqual([{
    entity: { user: "alice" },
    values: { producer_byte_rate: 9 },
  }]);
});

test.each([
  ["a denial", ["ANONYMOUS topic/* --operation all", "ANONYMOUS topic/ord* --operation describe --deny"]],
  ["a permission for other topics only", ["ANONYMOUS topic/small --operation all"]],
])("a backup fails if %s hides a topic from its user", async (_, acls) => {
  const secured = { "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer" };
  await using broker = await startBroker({
    topics: ["orders", "small"],
    settings: { ...secured, "allow.everyone.if.no.acl.found": "true" },
  });
  expect(await cli(broker, "backup", newDirectory())).toMatchObject({ code: 0 });
  for (const acl of [...acls, "bob topic/* --operation read"]) {
    expect(await cli(broker, "acl", "add", ...acl.split(" "))).toMatchObject({ code: 0 });
  }
  expect(await cli(broker, "backup", newDirectory())).toMatchObject({ code: 1, out: expect.stringContaining("may lack topics") });
  expect(await cli(broker, "backup", newDirectory(), "--topic", "small")).toMatchObject({ code: 0 });
});

test("a compacted copy that has only gaps is not continued from a new topic with records at these offsets", async () => {
  const compacted = { partitions: 1, configs: { "cleanup.policy": "compact" } };
  await using source = await startBroker({ topics: [{ name: "orders", ...compacted }] });
  await using mirrored = await startBroker();
  await using restored = await startBroker();
  const directory = newDirectory();
  const restore = async () => {
    expect(await cli(source, "backup", directory)).toMatchObject({ code: 0 });
    return await cli(restored, "restore", directory);
  };
  await using producer = await Producer.connect({ ...at(source), transactionalId: "writer" });
  const aborted = producer.transaction(async (open) => {
    await open.send({ topic: "orders", key: "a", value: "a" });
    throw new Error("abort");
  });
  await expect(aborted).rejects.toThrow("abort");
  // A producer gets this id only after the marker of the abort is written.
  await withAdmin(source, (admin) => admin.fenceProducers(["writer"]));
  expect(await mirror(source, mirrored)).toMatchObject({ code: 0 });
  expect(await restore()).toMatchObject({ code: 0 });

  await source.deleteTopic("orders");
  await source.createTopic("orders", compacted);
  await produce(source, "orders", ["x", "y", "z"]);
  expect(await mirror(source, mirrored)).toMatchObject(failure("the key at offset 0 differs"));
  expect(await restore()).toMatchObject(failure("the key at offset 0 differs"));
});
