/** Backups and restores between real nodes in this process: with the command line, and with faults. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { readdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { NODE_CALLER } from "../../../lib/broker/mod.ts";
import { createBackup, restoreBackup, type TransferProgress, verifyBackup } from "../../../lib/transfer/mod.ts";
import { openCluster } from "../../../lib/client/mod.ts";
import { nextTurn } from "../../../lib/io/mod.ts";
import { encodeBatch, errorName, gapBatches, ImportRecords, ImportUsers } from "../../../lib/protocol/mod.ts";
import { Admin, Producer } from "../../../mod.ts";
import { io, soon } from "../../support/client/setup.ts";
import { TestCluster } from "../../support/cluster.ts";
import { ALL, at, cli, contentOf, directories, large, produce, SMALL, startBroker, task } from "../../support/transfer/support.ts";

setDefaultTimeout(60_000);

const { root, newDirectory } = directories("backup");

test("a secured node is restored into a cluster, with offsets, transactions, groups and access rules", async () => {
  const acl = { principal: "User:alice", operation: "read", resourceType: "topic", resourceName: "orders" } as const;
  const users = { admin: "old-secret", alice: "alice-secret" };
  const orders = { name: "orders", partitions: 2, configs: { "retention.ms": "-1" } };
  await using old = await startBroker({ topics: [orders], users, acls: [acl], settings: { "super.users": "User:admin" } });
  const login = (username: keyof typeof users) => ({ mechanism: "SCRAM-SHA-256", username, password: users[username] } as const);
  const source = { ...at(old), sasl: login("admin") };
  await using admin = await Admin.connect(source);
  await using producer = await Producer.connect({ ...source, transactionalId: "writer", compression: "gzip" });
  const record = (value: string) => ({ topic: "orders", partition: 0, key: "k", value, headers: { trace: value }, timestamp: 1234 });
  await producer.transaction(async (open) => void await Promise.all(["deleted", "first"].map((value) => open.send(record(value)))));
  const aborted = producer.transaction(async (open) => {
    await open.send(record("aborted"));
    throw new Error("abort");
  });
  await expect(aborted).rejects.toThrow("abort");
  await producer.transaction(async (open) => void await open.send(record("second")));
  await admin.deleteRecords([{ topic: "orders", partition: 0, offset: 1 }]);
  await admin.alterGroupOffsets("early", [{ topic: "orders", partition: 0, offset: 2, leaderEpoch: 0, metadata: "note" }]);
  await admin.alterGroupOffsets("late", [{ topic: "orders", partition: 0, offset: 8 }]);
  const set = (name: string, value: string) => [{ name, value, operation: "set" as const }];
  const manual = set("controller.quorum.size", "manual");
  await admin.alterConfigs([
    { resource: { type: "broker" }, changes: [...set("metrics.topics.max", "7"), ...set("min.insync.replicas", "3"), ...manual] },
    { resource: { type: "group", name: "early" }, changes: set("consumer.session.timeout.ms", "50000") },
  ]);
  await admin.alterQuotas({ user: "alice" }, { producer_byte_rate: 1000 });
  const directory = newDirectory();
  {
    await using cluster = openCluster(io, source);
    expect(await createBackup(task(directory), cluster, ALL)).toMatchObject({ recordCount: 3, groupCount: 2, userCount: 2, notes: [] });
  }
  for (const name of ["backup-1.json", "records/1-1.log"]) expect(statSync(`${directory}/${name}`).mode & 0o777).toBe(0o600);

  await using limited = openCluster(io, { ...source, sasl: login("alice") });
  await admin.createAcls([{ ...acl, operation: "describe-configs" }]);
  const partial = await createBackup(task(newDirectory()), limited, ALL);
  expect(partial).toMatchObject({
    topicCount: 1,
    userCount: 0,
    isComplete: false,
    notes: expect.arrayContaining([expect.stringContaining("has no users")]),
  });
  await expect(restoreBackup(task(directory), limited, ALL)).rejects.toThrow("CLUSTER_AUTHORIZATION_FAILED");
  const request = { topic: "orders", partition: 1, offset: 0, records: new Uint8Array(0), logStartOffset: 0, timeoutMs: 1000 };
  expect(errorName((await limited.call("any", ImportRecords, request, { deadline: soon() })).errorCode)).toBe(
    "CLUSTER_AUTHORIZATION_FAILED",
  );

  const secured = { "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS" };
  await using cluster = await TestCluster.start({ settings: { ...SMALL, ...secured, "forwarding.listeners": "PLAINTEXT" } });
  await using target = await Admin.connect(at(cluster));
  await target.setPassword("admin", "new-secret");
  const restored = await cli(cluster, "restore", directory);
  expect(restored).toMatchObject({ code: 0, error: "" });
  expect(restored.out).toMatch(/^Restored backup 1 .* 3 records.*\nUsed the cluster's default .*: orders\nKept the passwords .*: admin\n$/);
  const copy = await contentOf(at(cluster), "orders", 5);
  expect(copy).toEqual({ ...await contentOf(source, "orders", 5), end: 7 });
  expect(copy.records.map(({ offset }) => offset)).toEqual([1, 5]);
  expect(await target.listGroupOffsets("early")).toEqual([{ topic: "orders", partition: 0, offset: 2, metadata: "note" }]);
  expect(await target.listGroupOffsets("late")).toMatchObject([{ offset: 7 }]);
  expect(await target.describeProducers([{ topic: "orders", partition: 0 }])).toMatchObject([{ value: [] }]);
  expect(await target.listAcls()).toMatchObject([acl]);
  expect(await target.listQuotas()).toEqual(await admin.listQuotas());
  await cluster.until(({ access }) => access.users.has("alice"));
  const { controller, services } = cluster.node(1);
  expect(controller.image.topics.get("orders")!.partitions.map(({ replicas }) => replicas.length)).toEqual([3, 3]);
  expect(services.settings).toMatchObject({ metricsTopicsMax: 7, minInsyncReplicas: 3, controllerQuorumSize: "auto" });
  expect([...controller.image.configs("group", "early")]).toEqual([["consumer.session.timeout.ms", "50000"]]);
  await using again = await startBroker({ users: { admin: users.admin } });
  await using fresh = openCluster(io, { ...at(again), sasl: login("admin") });
  const open = await restoreBackup(task(directory), fresh, ALL);
  expect([open.isComplete, open.notes.at(-1)]).toEqual([false, expect.stringContaining("Did not restore 1 ACLs")]);
  await using _loggedIn = await Admin.connect({ ...at(again), sasl: login("alice") });
});

test("a further backup copies only new records, and the earlier one still has a deleted topic", async () => {
  await using broker = await startBroker({ topics: ["orders", "doomed"] });
  const directory = newDirectory();
  const files = () => readdirSync(`${directory}/records`).sort();
  await produce(broker, "orders", ["a", "b"]);
  await produce(broker, "doomed", ["d"]);
  expect((await cli(broker, "backup", directory)).out).toMatch(/^Created backup 1 .*: 2 topics, 3 records/);
  await produce(broker, "orders", ["c"]);
  await cli(broker, "topic", "delete", "doomed", "--yes");
  writeFileSync(`${directory}/records/2-1.log`, "left by an interrupted backup");
  writeFileSync(`${directory}/removable.json`, JSON.stringify({ removable: ["2"] }));
  expect(JSON.parse((await cli(broker, "backup", directory, "--json")).out)).toMatchObject({ number: 2, topicCount: 1, recordCount: 3 });
  expect(files()).toEqual(["1-1.log", "1-2.log", "2-1.log"]);
  expect((await cli(broker, "restore", directory, "--topic", "doomed")).error).toContain("Backup 2 lacks these topics: doomed");
  expect(await cli(broker, "restore", directory, "--topic", "doomed", "--number", "1")).toMatchObject({ code: 0 });
  expect(await contentOf(at(broker), "doomed", 0)).toMatchObject({ end: 1 });

  await using other = await startBroker();
  for (const number of ["1", "2", "2"]) expect(await cli(other, "restore", directory, "--number", number)).toMatchObject({ code: 0 });
  expect(await contentOf(at(other), "orders", 2)).toEqual(await contentOf(at(broker), "orders", 2));
  expect((await cli(other, "backup", directory)).error).toContain("it has backups of another cluster");
  expect((await cli(other, "backup", root)).error).toContain("Use a new directory");

  await cli(broker, "topic", "delete-records", "orders", "--before", "2", "--yes");
  await cli(broker, "topic", "delete", "doomed", "--yes");
  await cli(broker, "backup", directory, "--keep", "1");
  expect(files()).toHaveLength(2);
  await cli(broker, "backup", "delete", directory, "--number", "1", "--yes");
  expect(files()).toEqual(["2-1.log"]);
  expect(await cli(broker, "backup", directory, "--verify")).toMatchObject({ code: 0, out: expect.stringContaining("1 record,") });
});

test("a restore changes nothing if the backup is damaged or a topic has other records", async () => {
  await using broker = await startBroker({ topics: ["first", "orders"] });
  await using other = await startBroker({ topics: ["orders"] });
  const directory = newDirectory();
  expect((await cli(other, "restore", directory)).error).toContain("has no complete backup");
  await produce(broker, "orders", ["a", "b"]);
  await cli(broker, "backup", directory);
  // The batch's own checksum does not cover byte 7, which belongs to its offset.
  for (const [name, position, why] of [["records/1-1.log", 7, "wrong checksum"], ["backup-1.json", 200, "is damaged"]] as const) {
    const intact = readFileSync(`${directory}/${name}`);
    writeFileSync(`${directory}/${name}`, intact.with(position, intact[position]! ^ 1));
    const failure = { code: 1, error: expect.stringContaining(why) };
    expect([await cli(other, "backup", directory, "--verify"), await cli(other, "restore", directory)]).toMatchObject([failure, failure]);
    writeFileSync(`${directory}/${name}`, intact);
  }
  for (const value of ["x", "y", "z"]) {
    await produce(other, "orders", [value]);
    expect((await cli(other, "restore", directory)).error).toContain('Cannot restore "orders-0": it has other records');
  }
  expect((await cli(other, "restore", directory)).error).toContain("choose the other topics with --topic");
  expect((await cli(other, "topic", "list")).out).not.toContain("first");
});

test("a backup begins a partition again if its records are deleted meanwhile, and leaves out a deleted topic", async () => {
  await using broker = await startBroker({ topics: ["orders", "doomed"] });
  await using admin = await Admin.connect(at(broker));
  for (const topic of ["orders", "doomed"]) await produce(broker, topic, large(6));
  await using cluster = openCluster(io, at(broker));
  const call = cluster.call.bind(cluster);
  let changed: Promise<unknown> | undefined;
  cluster.call = async (target, api, draft, options) => {
    if (JSON.stringify(draft).includes('"fetchOffset":2')) {
      await (changed ??= Promise.all([
        admin.deleteRecords([{ topic: "orders", partition: 0, offset: 4 }]),
        admin.deleteTopics(["doomed"]),
      ]));
    }
    return await call(target, api, draft, options);
  };
  const directory = newDirectory();
  const notes = ["These topics were deleted during the backup: doomed"];
  expect(await createBackup(task(directory), cluster, ALL)).toMatchObject({ topicCount: 1, recordCount: 2, notes });
  expect(readdirSync(`${directory}/records`)).toHaveLength(1);
});

test("a backup has the latest value of a key whose old value compaction removes meanwhile", async () => {
  const configs = { "cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0.01" };
  await using broker = await startBroker({ topics: [{ name: "state", configs }], settings: { "log.retention.check.interval.ms": "10" } });
  await produce(broker, "state", ["a1", "b1", "c1"]);
  await using cluster = openCluster(io, at(broker));
  const call = cluster.call.bind(cluster);
  let isChanged = false;
  cluster.call = async (target, api, draft, options) => {
    if (api.name === "Fetch" && !isChanged) {
      isChanged = true;
      await produce(broker, "state", ["a2"]);
      while ((await contentOf(at(broker), "state", 0)).records[0]!.offset === 0) await nextTurn(io);
    }
    return await call(target, api, draft, options);
  };
  const directory = newDirectory();
  await createBackup(task(directory), cluster, ALL);
  await using other = await startBroker();
  expect(await cli(other, "restore", directory)).toMatchObject({ code: 0 });
  expect(await contentOf(at(other), "state", 3)).toMatchObject({ end: 4, records: [{ offset: 1 }, { offset: 2 }, { offset: 3 }] });
});

test("a backup keeps the files of a manifest that is missing, so that it can be put back", async () => {
  await using broker = await startBroker({ topics: ["orders", "doomed"] });
  const directory = newDirectory();
  await produce(broker, "doomed", ["d"]);
  await cli(broker, "backup", directory);
  await cli(broker, "topic", "delete", "doomed", "--yes");
  await produce(broker, "orders", ["a"]);
  renameSync(`${directory}/backup-1.json`, `${directory}/.away`);
  const { out, error } = await cli(broker, "backup", directory);
  expect(out + error).toContain("Kept 1 of the files");
  renameSync(`${directory}/.away`, `${directory}/backup-1.json`);
  expect(await cli(broker, "restore", directory, "--topic", "doomed", "--number", "1")).toMatchObject({ code: 0 });
  expect(await contentOf(at(broker), "doomed", 0)).toMatchObject({ end: 1 });
});

test("a backup and a restore survive the death of the leader and an interruption, also beyond offset 2^32", async () => {
  await using cluster = await TestCluster.start({ settings: SMALL });
  await using admin = await Admin.connect(at(cluster));
  await using pool = openCluster(io, at(cluster));
  const create = () => admin.createTopics([{ name: "orders", assignments: new Map([[0, [3, 2, 1]]]) }]);
  await create();
  const start = 2 ** 32 + 5;
  const head = { topic: "orders", partition: 0, logStartOffset: start, timeoutMs: 10_000 };
  for (const [at, records] of [...gapBatches(0, start)].entries()) {
    expect(await pool.call(3, ImportRecords, { ...head, offset: at * (2 ** 31 - 1), records }, { deadline: soon() })).toMatchObject({
      errorCode: 0,
    });
  }
  await produce(cluster, "orders", large(7));
  const content = await contentOf(at(cluster), "orders", start + 6);
  const onceAfter = (count: number, act: () => void) => ({ phase, recordCount }: TransferProgress) => {
    if (phase !== "copying" || recordCount < count) return;
    count = Infinity;
    act();
  };
  const directory = newDirectory();
  expect(await createBackup(task(directory, onceAfter(1, () => cluster.kill(3))), pool, ALL)).toMatchObject({ recordCount: 7 });

  await cluster.start(3);
  await admin.deleteTopics(["orders"]);
  await create();
  const interrupt = () => {
    throw new Error("interrupted");
  };
  await expect(restoreBackup(task(directory, onceAfter(1, interrupt)), pool, ALL)).rejects.toThrow("interrupted");
  await cluster.until(({ topics }) => topics.get("orders")!.partitions[0]!.isr.length === 3);
  const { leader } = cluster.node(1).controller.image.topics.get("orders")!.partitions[0]!;
  await restoreBackup(task(directory, onceAfter(1, () => cluster.kill(leader))), pool, ALL);
  expect(await contentOf(at(cluster), "orders", start + 6)).toEqual(content);

  await using single = await startBroker();
  expect((await cli(single, "restore", directory)).out).toMatch(/^Restored .*\nLowered the replication factor from 3 to 1.*\n$/);
  expect(await contentOf(at(single), "orders", start + 6)).toEqual(content);
  expect(await verifyBackup(task(directory), null)).toMatchObject({ recordCount: 7 });
});

test("a node refuses invalid imports", async () => {
  await using cluster = await TestCluster.start({ settings: SMALL });
  await using admin = await Admin.connect(at(cluster));
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [2, 3, 1]]]) }]);
  await admin.alterGroupOffsets("readers", [{ topic: "orders", partition: 0, offset: 0 }]);
  await produce(cluster, "orders", ["a", "b", "c"]);
  const { services } = cluster.node(1);
  const call = { caller: NODE_CALLER, deadline: services.io.deadlines.in("test", 30_000) };
  const errorOf = ({ errorCode }: { readonly errorCode: number }) => errorName(errorCode);
  const send = (topic: string, offset: number, baseOffset = offset) => {
    const records = encodeBatch({ baseOffset, records: [{ key: null, value: null, timestamp: 1 }] });
    return services.execute(
      ImportRecords,
      0,
      { topic, partition: 0, offset, records, logStartOffset: 0, timeoutMs: 10_000 },
      call,
      errorOf,
    );
  };
  expect(await Promise.all([send("orders", 2), send("orders", 4), send("orders", 3, 4), send("__consumer_offsets", 0)]))
    .toEqual(["OFFSET_OUT_OF_RANGE", "OFFSET_OUT_OF_RANGE", "INVALID_RECORD", "INVALID_TOPIC_EXCEPTION"]);
  const credentials = [{ user: "bob", mechanism: 1, salt: "AAAA", iterations: 4096, storedKey: "AAAA", serverKey: "!" }];
  expect(await services.execute(ImportUsers, 0, { credentials }, call, errorOf)).toBe("UNACCEPTABLE_CREDENTIAL");
});
