/** A running cluster and its bucket: requests, failovers, repairs, undoing deletions, and expiry. */
import { expect, spyOn, test } from "bun:test";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { callUntil } from "../../../lib/broker/mod.ts";
import { Producer } from "../../../lib/connect.ts";
import { DeadlineExceeded, IoFailed } from "../../../lib/io/mod.ts";
import { DirectoryStore } from "../../../lib/io/real/objects/directory.ts";
import {
  adminOf,
  bucketOf,
  copyAll,
  deadlineOf,
  passHours,
  read,
  restoreTopic,
  round,
  statusOf,
  takeOver,
  useBuckets,
  valueOf,
  verify,
  write,
} from "./clusters.ts";

const newBucket = useBuckets();
const topicsOf = (...names: string[]) => ({ topics: names.map((name) => ({ name, partitions: 1, configs: new Map() })) });
const HOUR_MS = 3_600_000;

test("a round needs three requests for any number of partitions, and none if nothing has changed", async () => {
  await using cluster = await newBucket().start({}, { topics: [{ name: "orders", partitions: 200, configs: new Map() }] });
  // The first pack of a node is read back.
  await copyAll(cluster);
  await write(cluster, "orders", "first");
  await copyAll(cluster);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await Promise.all(Array.from({ length: 200 }, (_, partition) => producer.send({ topic: "orders", partition, value: "a" })));
  const before = bucketOf(cluster).stats.requests;
  for (let count = 0; count < 3; count++) await copyAll(cluster);
  expect(bucketOf(cluster).stats.requests - before).toBe(3);
});

test("the copy is not complete while records wait for an open transaction", async () => {
  await using cluster = await newBucket().start({ "bucket.lag.ms": "100" }, topicsOf("orders"));
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId: "t" });
  await producer.transaction(async (transaction) => {
    await transaction.send({ topic: "orders", partition: 0, value: "open" });
    await write(cluster, "orders", "behind it");
    for (let count = 0; count < 50 && !bucketOf(cluster).health.problem?.includes("open transaction"); count++) await round(cluster);
    expect(await round(cluster)).toBe(false);
    expect(bucketOf(cluster).health.problem).toContain('"orders-0" wait for an open transaction');
  });
  await copyAll(cluster);
});

test("uploads continue after the controller and a leader have failed", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { nodes: 3 });
  await using admin = await adminOf(cluster);
  const first = cluster.controllerId;
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [first, ...cluster.ids.filter((id) => id !== first)]]]) }]);
  await write(cluster, "orders", "a");
  await copyAll(cluster);
  await write(cluster, "orders", "b");
  cluster.kill(first);
  await write(cluster, "orders", "c");
  await copyAll(cluster);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:a", "1:b", "2:c"]);
});

test("while the bucket is away, the cluster works, restarts, and says why the copy is old", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, topicsOf("orders"));
  await copyAll(cluster);
  renameSync(bucket.folder, `${bucket.folder}.away`);
  writeFileSync(bucket.folder, "");
  try {
    await write(cluster, "orders", "a");
    expect(await round(cluster)).toBe(false);
    expect(bucketOf(cluster).health.problem).toContain(bucket.folder);
    await cluster.stop(1);
    await cluster.start(1);
    await write(cluster, "orders", "b");
    expect(await round(cluster)).toBe(false);
  } finally {
    rmSync(bucket.folder);
    renameSync(`${bucket.folder}.away`, bucket.folder);
  }
  await copyAll(cluster);
  expect(bucketOf(cluster).health.problem).toBeNull();
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:a", "1:b"]);
});

test("after a pack has exceeded its time limit, the next ones are small", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { ...topicsOf("orders"), tuningOf: () => ({ bucket: { packBytes: 16_000 } }) });
  await copyAll(cluster);
  await write(cluster, "orders", ...Array<string>(8).fill("x".repeat(1_000)));
  const put = spyOn(DirectoryStore.prototype, "put").mockRejectedValueOnce(new DeadlineExceeded("bucket.request", bucket.url, 1));
  await copyAll(cluster).finally(() => put.mockRestore());
  expect(bucket.files("packs").length).toBeGreaterThan(2);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toHaveLength(8);
});

test("verify finds damaged and missing objects, and they are uploaded again", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, topicsOf("orders"));
  for (const value of ["a", "b", "c"]) {
    await write(cluster, "orders", value);
    await copyAll(cluster);
  }
  const [first, second] = bucket.files("packs");
  writeFileSync(first!, readFileSync(first!).fill(7, 20, 24));
  rmSync(second!);
  const problems = async () => (await verify(cluster)).damaged.map(({ problem }) => problem);
  expect(await problems()).toEqual(["has a wrong checksum", "is missing"]);
  rmSync(bucket.files("manifests").at(-2)!);
  expect(await problems()).toContain("is damaged or missing");
  expect(await problems()).toEqual([]);
  await write(cluster, "orders", "d");
  await copyAll(cluster);
  for (const kind of ["manifests", "packs"] as const) rmSync(bucket.files(kind).at(-1)!);
  expect(await problems()).toEqual(["is damaged or missing", "is missing"]);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:a", "1:b", "2:c", "3:d"]);
});

test("a deleted topic and deleted records can be restored for a day, and are gone afterward", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, topicsOf("orders", "users"));
  await using admin = await adminOf(cluster);
  await write(cluster, "orders", "secret order", "kept");
  await write(cluster, "users", "secret user", "second user");
  await copyAll(cluster);
  await admin.deleteRecords(["orders", "users"].map((topic) => ({ topic, partition: 0, offset: 1 })));
  await copyAll(cluster);
  await admin.deleteTopics(["users"]);
  await passHours(cluster, 23);

  const refusal = await bucketOf(cluster).restoreTopic(
    { topic: "orders", as: "orders", topicId: null, withDeletedRecords: true },
    deadlineOf(cluster),
  );
  expect(refusal).toMatchObject({ error: "TOPIC_ALREADY_EXISTS" });
  await restoreTopic(cluster, { topic: "orders", as: "all-orders" });
  await restoreTopic(cluster, { topic: "users", as: "users" });
  expect(await read(cluster, "all-orders")).toEqual(["0:secret order", "1:kept"]);
  expect(await read(cluster, "users")).toEqual(["1:second user"]);
  await admin.deleteTopics(["all-orders", "users"]);

  await passHours(cluster, 30);
  expect((await statusOf(cluster)).contents).toMatchObject({ deletions: [], objectCount: 1 });
  expect(bucket.files("packs")).toHaveLength(1);
  expect([bucket.has("secret"), bucket.has("second user"), bucket.has("kept")]).toEqual([false, false, true]);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["1:kept"]);
});

test.each([[["x"]], [["x", "y"]], [["x", "y", "z"]]])(
  "records that an old disk replaces with %j stay until a confirmation",
  async (values) => {
    const bucket = newBucket();
    await using cluster = await bucket.start({}, topicsOf("orders"));
    await write(cluster, "orders", "a");
    await cluster.stop(1);
    const putBack = await cluster.copyDisk(1);
    await cluster.start(1);
    await write(cluster, "orders", "lost b", "lost c");
    await cluster.stop(1);
    putBack();
    await cluster.start(1, { "bucket.url": "" });
    await write(cluster, "orders", ...values);
    await cluster.stop(1);
    await cluster.start(1);
    await takeOver(cluster);
    await passHours(cluster, 30);

    expect(bucketOf(cluster).health.lostTopicCount).toBe(1);
    await using copy = await bucket.copy();
    expect(await read(copy, "orders")).toEqual(["a", ...values].map((value, offset) => `${offset}:${value}`));
    await restoreTopic(cluster, { topic: "orders", as: "found" });
    expect(await read(cluster, "found")).toEqual(["0:a", "1:lost b", "2:lost c"]);
    await using admin = await adminOf(cluster);
    await admin.deleteTopics(["found"]);
    valueOf(await bucketOf(cluster).confirm("orders", deadlineOf(cluster)));
    await passHours(cluster, 30);
    expect(bucket.has("lost")).toBe(false);
  },
);

test("a copy that begins anew is not called complete until it has the records again", async () => {
  await using cluster = await newBucket().start({}, { nodes: 3 });
  await using admin = await adminOf(cluster);
  const node = cluster.ids.find((id) => id !== cluster.controllerId)!;
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [node]]]) }]);
  await write(cluster, "orders", "lost a", "lost b");
  await copyAll(cluster);
  {
    using _ = spyOn(DirectoryStore.prototype, "put").mockRejectedValue(new IoFailed("write", "packs", "EIO"));
    cluster.kill(node);
    cluster.replaceDisk(node);
    await cluster.start(node);
    await admin.electLeaders([{ topic: "orders", partition: 0 }], { isUnclean: true });
    await write(cluster, "orders", "x");
    for (let count = 0; count < 2; count++) await round(cluster);
    expect(await statusOf(cluster)).toMatchObject({ health: { lostTopicCount: 1 }, contents: { completeAtMs: null } });
  }
  await copyAll(cluster);
  expect((await statusOf(cluster)).contents!.completeAtMs).toBeNumber();
});

test("small chunks are merged", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { ...topicsOf("orders"), tuningOf: () => ({ bucket: { mergeCount: 5 } }) });
  for (const value of "abcde") {
    await write(cluster, "orders", value);
    await copyAll(cluster);
  }
  await passHours(cluster, 28);
  expect(bucket.files("packs")).toHaveLength(1);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:a", "1:b", "2:c", "3:d", "4:e"]);
});

test("a topic that is restored without a damaged pack is reported as incomplete", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({ "bucket.restore.skip.damaged": "true" }, topicsOf("orders"));
  for (const value of "ab") {
    await write(cluster, "orders", value);
    await copyAll(cluster);
  }
  await using admin = await adminOf(cluster);
  await admin.deleteTopics(["orders"]);
  rmSync(bucket.files("packs")[0]!);
  await restoreTopic(cluster, { topic: "orders", as: "orders" });
  expect((await statusOf(cluster)).restores).toMatchObject([{ phase: "unconfirmed", problem: expect.stringContaining("offsets 0 to 0") }]);
  expect(await read(cluster, "orders")).toEqual(["1:b"]);
});

test("a restore that a damaged pack has stopped is hidden from share groups, and does not hold up another one", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { ...topicsOf("orders", "users"), tuningOf: () => ({ bucket: { mergeCount: 100 } }) });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  for (const topic of [...Array<string>(33).fill("orders"), "users"]) {
    await producer.send({ topic, value: "a" });
    await copyAll(cluster);
  }
  rmSync(bucket.files("packs")[1]!);
  valueOf(
    await bucketOf(cluster).restoreTopic({ topic: "orders", as: "stuck", topicId: null, withDeletedRecords: true }, deadlineOf(cluster)),
  );
  while (!(await statusOf(cluster)).restores[0]!.problem?.includes("is damaged")) await round(cluster);
  const { shares, controller } = cluster.node(1).services;
  const partitions = [{ topicId: controller.image.topics.get("stuck")!.topicId, partition: 0 }];
  const request = { groupId: "g", memberId: "m", partitions, forwards: false, isRecordLimit: true, maxRecords: 1, maxBytes: 1, waitMs: 0 };
  expect(await shares.receive(request, callUntil(deadlineOf(cluster)))).toMatchObject([{ error: "NOT_LEADER_OR_FOLLOWER" }]);
  await restoreTopic(cluster, { topic: "users", as: "found" });
  expect((await statusOf(cluster)).restores.find(({ topic }) => topic === "stuck")!.problem).toContain("is damaged or missing");
});

test("after the confirmation of a loss, an undo finds the records that were written since", async () => {
  await using cluster = await newBucket().start({}, topicsOf("orders"));
  await cluster.stop(1);
  const putBack = await cluster.copyDisk(1);
  await cluster.start(1);
  await write(cluster, "orders", "lost");
  await cluster.stop(1);
  putBack();
  await cluster.start(1);
  await write(cluster, "orders", "a", "b");
  await takeOver(cluster);
  await copyAll(cluster);
  valueOf(await bucketOf(cluster).confirm("orders", deadlineOf(cluster)));
  await using admin = await adminOf(cluster);
  await admin.deleteRecords([{ topic: "orders", partition: 0, offset: 2 }]);
  await restoreTopic(cluster, { topic: "orders", as: "found" });
  expect(await read(cluster, "found")).toEqual(["0:a", "1:b"]);
});

test("an undo finds the records of a second loss, although the bucket still has those of a confirmed one", async () => {
  await using cluster = await newBucket().start({}, topicsOf("orders"));
  for (const value of ["first", "second"]) {
    await cluster.stop(1);
    const putBack = await cluster.copyDisk(1);
    await cluster.start(1);
    await write(cluster, "orders", value);
    await cluster.stop(1);
    putBack();
    await cluster.start(1);
    await takeOver(cluster);
    await copyAll(cluster);
    await restoreTopic(cluster, { topic: "orders", as: value });
    expect(await read(cluster, value)).toEqual([`0:${value}`]);
    valueOf(await bucketOf(cluster).confirm("orders", deadlineOf(cluster)));
  }
});

test("after a restore with a shorter bucket.undo.ms, older deletions can be undone for the longer time", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({ "bucket.undo.ms": `${100 * HOUR_MS}` }, topicsOf("orders"));
  await write(old, "orders", "secret");
  await copyAll(old);
  await using admin = await adminOf(old);
  await admin.deleteTopics(["orders"]);
  await passHours(old, 8);
  await old.stop(1);
  await using cluster = await bucket.restore();
  cluster.setClockAhead(1, 48 * HOUR_MS);
  await copyAll(cluster);
  await passHours(cluster, 99);
  expect((await statusOf(cluster)).contents!.deletions).toMatchObject([{ topic: "orders" }]);
  expect(bucket.has("secret")).toBe(true);
  await passHours(cluster, 4);
  expect(bucket.has("secret")).toBe(false);
});

test("an object with the name of a far later manifest costs few requests", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { ...topicsOf("orders"), tuningOf: () => ({ bucket: { sweepMs: 0 } }) });
  await write(cluster, "orders", "a");
  await copyAll(cluster);
  writeFileSync(`${bucket.folder}/manifests/500000000000`, "");
  expect(await verify(cluster)).toMatchObject({ state: "done", damagedCount: 100 });
  await copyAll(cluster);
  await restoreTopic(cluster, { topic: "orders", as: "found" });
  expect(await read(cluster, "found")).toEqual(["0:a"]);

  writeFileSync(`${bucket.folder}/manifests/999999999999`, "");
  for (let count = 0; count < 3; count++) await round(cluster);
  expect(bucketOf(cluster).health.problem).toContain('Delete "manifests/999999999999"');
  rmSync(`${bucket.folder}/manifests/999999999999`);
  await copyAll(cluster);
});

test("an undo keeps the offsets of a partition whose records have expired", async () => {
  await using cluster = await newBucket().start({}, topicsOf("orders"));
  await write(cluster, "orders", "a");
  await using admin = await adminOf(cluster);
  await admin.deleteRecords([{ topic: "orders", partition: 0, offset: 1 }]);
  await restoreTopic(cluster, { topic: "orders", as: "found" });
  await write(cluster, "found", "b");
  expect((await read(cluster, "found")).at(-1)).toBe("1:b");
});

test("the sweep of a large bucket takes several rounds, and misses only the packs that are gone", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { ...topicsOf("orders"), tuningOf: () => ({ bucket: { sweepMs: 0, sweptPacksMax: 1 } }) });
  for (const value of ["kept", "gone"]) {
    await write(cluster, "orders", value);
    await copyAll(cluster);
  }
  const [kept, gone] = bucket.files("packs");
  rmSync(gone!);
  for (let at = 0; at < 2_100; at++) writeFileSync(`${bucket.folder}/packs/000000000000-${at}`, "");
  for (let count = 0; count < 2; count++) await round(cluster);
  expect(bucketOf(cluster).health.strayObjectCount).toBe(1_000);
  await copyAll(cluster, () => bucketOf(cluster).health.strayObjectCount === 2_100 && bucket.has("gone"));
  expect(bucket.files("packs").filter((path) => readFileSync(path).includes("kept"))).toEqual([kept!]);
  expect(bucket.files("packs").length).toBe(2_102);
});

test("an emptied bucket is noticed and filled again, long before anything expires", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { ...topicsOf("orders"), tuningOf: () => ({ bucket: { sweepMs: 0 } }) });
  await write(cluster, "orders", "a");
  await copyAll(cluster);
  for (const path of [...bucket.files("manifests"), ...bucket.files("packs")]) rmSync(path);
  await copyAll(cluster, () => bucket.files("packs").length > 0);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:a"]);
});

test.each([["", "it has no bucket"], ["other", "It has the bucket"]])("a node with the bucket %j is named", async (name, problem) => {
  const [bucket, other] = [newBucket(), newBucket()];
  await using cluster = await bucket.start({}, { nodes: 3 });
  await using admin = await adminOf(cluster);
  const odd = cluster.ids.find((id) => id !== cluster.controllerId)!;
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [odd]]]) }]);
  await cluster.stop(odd);
  await cluster.start(odd, { "bucket.url": name && other.url });
  expect(await round(cluster)).toBe(false);
  expect(bucketOf(cluster).health.problem).toContain(`Node ${odd}: ${problem}`);
});
