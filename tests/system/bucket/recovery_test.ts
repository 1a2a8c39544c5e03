/** Missing manifests: `verify`, a restore and the controller find the records in the packs. */
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { Consumer } from "../../../lib/connect.ts";
import { runWith } from "../../support/cli/fake.ts";
import type { TestCluster } from "../../support/cluster.ts";
import {
  adminOf,
  bucketOf,
  copyAll,
  deadlineOf,
  destroy,
  read,
  remove,
  restoreTopic,
  round,
  statusOf,
  type TestBucket,
  useBuckets,
  valueOf,
  write,
  writeRounds,
} from "./clusters.ts";
import { startTiered, writeToBucket } from "./tiered_topic.ts";

const newBucket = useBuckets();
const SKIP = { "bucket.restore.skip.damaged": "true" };
const numbered = (values: string) => [...values].map((value, at) => `${at}:${value}`);
const namesOf = (cluster: TestCluster) => [...cluster.node(1).services.controller.image.topics.keys()].sort();
const verifyDirectly = ({ url }: TestBucket) => runWith({ isReal: true }, "bucket", "verify", "--bucket", url);
const latest = (bucket: TestBucket, kind: "packs" | "manifests") => bucket.files(kind).at(-1)!;

async function create(cluster: TestCluster, name: string, values: string): Promise<void> {
  await using admin = await adminOf(cluster);
  await admin.createTopics([{ name, partitions: 1 }]);
  await writeRounds(cluster, name, values);
}

async function deleteTopic(cluster: TestCluster, name: string): Promise<void> {
  await using admin = await adminOf(cluster);
  await admin.deleteTopics([name]);
  await copyAll(cluster);
}

test.each([
  ["the only snapshot", 0, 1],
  ["the manifest with the new topic", 1, 2],
  ["a manifest in the middle", 2, 3],
  ["the latest two manifests", -2, Infinity],
  ["all manifests after the snapshot", 1, Infinity],
  ["any manifest", 0, Infinity],
])("without %s, verify and a restore find all records", async (_, from, end) => {
  const bucket = newBucket();
  await using old = await bucket.start();
  await copyAll(old);
  await create(old, "orders", "abcde");
  destroy(old);
  const packs = bucket.files("packs");
  remove(bucket.files("manifests").slice(from, end));
  expect(await verifyDirectly(bucket)).toMatchObject({ code: 1, out: expect.stringMatching(/records were found: (\d) of \1/) });
  await expect(bucket.restore()).rejects.toThrow("bucket.restore.skip.damaged=true");
  await using restored = await bucket.start({ "bucket.restore": "true", ...SKIP });
  expect(await read(restored, "orders")).toEqual(numbered("abcde"));
  await copyAll(restored);
  expect(bucket.files("packs")).toEqual(expect.arrayContaining([...packs]));
  expect(await verifyDirectly(bucket)).toMatchObject({ code: 0 });
});

test("the packs of the latest manifest look like those of an unfinished round, and are restored only on request", async () => {
  const bucket = newBucket();
  await using old = await bucket.start();
  await create(old, "orders", "ab");
  destroy(old);
  remove([latest(bucket, "manifests")]);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(numbered("a"));
  await using salvaged = await bucket.copy(SKIP);
  expect(await read(salvaged, "orders")).toEqual(numbered("ab"));
  expect((await runWith({ isReal: true }, "bucket", "verify", "--bucket", bucket.url)).out).toContain("or that manifest is missing");
  await using restored = await bucket.restore();
  await copyAll(restored, () => bucketOf(restored).health.strayObjectCount === 1);
});

test("a topic that the missing manifest has deleted does not return, and can be restored", async () => {
  const bucket = newBucket();
  await using old = await bucket.start();
  await create(old, "gone", "a");
  await deleteTopic(old, "gone");
  const missing = latest(bucket, "manifests");
  await create(old, "orders", "b");
  destroy(old);
  remove([missing]);
  await using restored = await bucket.start({ "bucket.restore": "true", ...SKIP });
  expect(namesOf(restored)).toEqual(["orders"]);
  await restoreTopic(restored, { topic: "gone", as: "gone" });
  expect(await read(restored, "gone")).toEqual(["0:a"]);
});

test.each([["its deletion", -2], ["its records", -3]])(
  "a manifest with %s that is away during a start does not cost the undo of a topic",
  async (_, at) => {
    const bucket = newBucket();
    await using cluster = await bucket.start();
    await create(cluster, "gone", "ab");
    await deleteTopic(cluster, "gone");
    // A new controller does not repeat the deletion.
    await cluster.stop(1);
    await cluster.start(1);
    await create(cluster, "orders", "");
    await cluster.stop(1);
    const putBack = remove([bucket.files("manifests").at(at)!]);
    await cluster.start(1);
    await copyAll(cluster);
    putBack();
    await restoreTopic(cluster, { topic: "gone", as: "gone" });
    expect(await read(cluster, "gone")).toEqual(numbered("ab"));
  },
);

test.each([["are all there", 3], ["are incomplete", 1]])(
  "group offsets advance only if the packs of a missing manifest %s",
  async (_, offset) => {
    const bucket = newBucket();
    await using old = await bucket.start();
    await create(old, "orders", "abc");
    await create(old, "results", "");
    const commit = async (offset: number) => {
      await using consumer = await Consumer.connect({ bootstrapServers: old.bootstrapServers, groupId: "workers" });
      await consumer.commit([{ topic: "orders", partition: 0, offset }]);
      await copyAll(old);
    };
    await commit(1);
    await writeRounds(old, "results", "x");
    const missing = [latest(bucket, "manifests"), ...offset === 1 ? [latest(bucket, "packs")] : []];
    await commit(3);
    destroy(old);
    remove(missing);
    await using copy = await bucket.copy(SKIP);
    await using consumer = await Consumer.connect({ bootstrapServers: copy.bootstrapServers, groupId: "workers" });
    expect(await consumer.committed([{ topic: "orders", partition: 0 }])).toMatchObject([{ offset }]);
  },
);

test("a restore names the records that no intact pack has", async () => {
  const bucket = newBucket();
  await using old = await bucket.start();
  await create(old, "orders", "abc");
  destroy(old);
  remove([bucket.files("manifests").at(-2)!]);
  const pack = bucket.files("packs")[1]!;
  writeFileSync(pack, readFileSync(pack, "latin1").replace('"partition":0', '"partition":1'), "latin1");
  expect((await verifyDirectly(bucket)).out).toContain('The offsets 1 to 1 of "orders-0" are in no intact object');
  await using copy = await bucket.copy(SKIP);
  expect((await statusOf(copy)).restores).toMatchObject([{ problem: expect.stringContaining("offsets 1 to 1") }]);
  expect(await read(copy, "orders")).toEqual(["0:a", "2:c"]);
});

test("the packs of a fenced cluster are not restored", async () => {
  const bucket = newBucket();
  await using old = await bucket.start();
  await create(old, "orders", "a");
  await using second = await bucket.restore();
  const takeover = latest(bucket, "manifests");
  await create(second, "users", "b");
  await write(old, "orders", "fenced");
  remove([takeover]);
  // The old cluster uploads its pack, and has no time to write the manifest.
  await round(old);
  expect(bucket.has("fenced")).toBe(true);
  for (const cluster of [old, second]) destroy(cluster);
  writeFileSync(takeover, "");
  await using copy = await bucket.copy(SKIP);
  expect([await read(copy, "orders"), await read(copy, "users")]).toEqual([["0:a"], ["0:b"]]);
});

test.each([-1, -2])("a new controller finds the tiered records of the missing manifest at %d by itself", async (at) => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  for (const value of "bc") await writeToBucket(cluster, value);
  await cluster.stop(1);
  remove([bucket.files("manifests").at(at)!]);
  await cluster.start(1);
  await copyAll(cluster);
  expect(bucketOf(cluster).health).toMatchObject({ problem: null, lostTopicCount: 0, damagedObjectCount: 0 });
  expect(await read(cluster, "orders")).toEqual(numbered("abc"));
  destroy(cluster);
  await using restored = await bucket.restore();
  expect(await read(restored, "orders")).toEqual(numbered("abc"));
});

test.each([-1, -2])("a copy reads the tiered records of the missing manifest at %d", async (at) => {
  const bucket = newBucket();
  await using old = await startTiered(bucket, ["a"]);
  for (const value of "bc") await writeToBucket(old, value);
  destroy(old);
  remove([bucket.files("manifests").at(at)!]);
  await using copy = await bucket.copy(SKIP);
  expect(await read(copy, "orders")).toEqual(numbered("abc"));
});

test("a confirmation gives up only the tiered records that no pack has", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  for (const value of "bc") await writeToBucket(cluster, value);
  await cluster.stop(1);
  remove([bucket.files("manifests").at(-2)!, bucket.files("packs").at(-2)!]);
  await cluster.start(1);
  expect(await round(cluster)).toBe(false);
  expect(bucketOf(cluster).health.problem).toMatch(/Nothing is written .* lacks the offsets 1 to 1/);
  valueOf(await bucketOf(cluster).confirm(null, deadlineOf(cluster)));
  await copyAll(cluster, () => bucketOf(cluster).health.damagedObjectCount === 0);
  expect(await read(cluster, "orders")).toEqual(["0:a", "2:c"]);
});
