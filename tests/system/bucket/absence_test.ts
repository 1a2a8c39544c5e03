/** Objects that are missing, unknown or read wrongly: none of that costs a record, or the undo of a deletion. */
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { DirectoryStore } from "../../../lib/io/real/objects/directory.ts";
import {
  adminOf,
  bucketOf,
  copyAll,
  deadlineOf,
  destroy,
  passHours,
  read,
  restoreTopic,
  useBuckets,
  verify,
  writeRounds,
} from "./clusters.ts";
import { startTiered } from "./tiered_topic.ts";

const newBucket = useBuckets();
const topicsOf = (...names: string[]) => names.map((name) => ({ name, partitions: 1, configs: new Map() }));
const sweeping = { topics: topicsOf("orders"), tuningOf: () => ({ bucket: { sweepMs: 0 } }) };

afterEach(() => mock.restore());

const { get, list } = DirectoryStore.prototype;

/** The next two reads of each object are wrong, and the next listing of each kind is empty. */
function replyWrongly(wrong: (bytes: Uint8Array) => Uint8Array | null): void {
  const counts = new Map<string, number>();
  const count = (request: string) => counts.set(request, (counts.get(request) ?? 0) + 1).get(request)!;
  spyOn(DirectoryStore.prototype, "get").mockImplementation(async function (this: DirectoryStore, key, ...rest) {
    const bytes = await get.call(this, key, ...rest);
    return bytes !== null && !key.startsWith("probe") && count(key) <= 2 ? wrong(bytes) : bytes;
  });
  spyOn(DirectoryStore.prototype, "list").mockImplementation(function (this: DirectoryStore, prefix, ...rest) {
    return count(prefix) === 1 ? Promise.resolve({ objects: [], hasMore: false }) : list.call(this, prefix, ...rest);
  });
}

const WRONG_REPLIES = [["a false 404", () => null], ["wrong bytes", (bytes: Uint8Array) => bytes.map((byte) => ~byte)]] as const;

test.each(WRONG_REPLIES)("%s for each object disturbs no start, sweep, verification, undo or restore", async (_, wrong) => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { ...sweeping, topics: [] });
  await using admin = await adminOf(cluster);
  await admin.createTopics([{ name: "orders", partitions: 1 }]);
  await writeRounds(cluster, "orders", "ab");
  await admin.deleteTopics(["orders"]);
  await cluster.stop(1);
  replyWrongly(wrong);
  await cluster.start(1);
  await copyAll(cluster);
  replyWrongly(wrong);
  expect(await verify(cluster)).toMatchObject({ state: "done", damaged: [] });
  replyWrongly(wrong);
  await restoreTopic(cluster, { topic: "orders", as: "orders" });
  await copyAll(cluster);
  expect(bucketOf(cluster).health.damagedObjectCount).toBe(0);
  destroy(cluster);
  replyWrongly(wrong);
  await using restored = await bucket.restore();
  expect(await read(restored, "orders")).toEqual(["0:a", "1:b"]);
});

test.each(WRONG_REPLIES)("%s does not make a tiered record look lost", async (_, wrong) => {
  await using cluster = await startTiered(newBucket(), ["a"]);
  replyWrongly(wrong);
  const request = { fetchOffset: 0, maxBytes: 1_000, atLeastOne: true, reader: "consumer" } as const;
  const { records } = await cluster.node(1).services.partitions.byName("orders", 0)!.read(request, deadlineOf(cluster));
  expect(records.chunks).toHaveLength(1);
  records.bufferRef.release();
});

test("a pack that is intact again no longer counts as damaged", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, sweeping);
  await writeRounds(cluster, "orders", "a");
  await using admin = await adminOf(cluster);
  await admin.deleteTopics(["orders"]);
  await copyAll(cluster);
  const [pack] = bucket.files("packs");
  const bytes = readFileSync(pack!);
  for (let count = 0; count < 2; count++) {
    writeFileSync(pack!, bytes.toReversed());
    expect((await verify(cluster)).damagedCount).toBe(1);
    expect((await verify(cluster)).damagedCount).toBe(0);
    writeFileSync(pack!, bytes);
    await verify(cluster);
  }
});

test("packs without a manifest stay for the undo time, and only those of a missing manifest are reported", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, sweeping);
  await writeRounds(cluster, "orders", "a");
  const [pack] = bucket.files("packs");
  const add = async (path: string) => {
    writeFileSync(path, "unknown");
    for (let count = 0; count < 2; count++) await copyAll(cluster);
    return bucketOf(cluster).health.strayObjectCount;
  };
  expect(await add(`${pack}0`)).toBe(0);
  expect(await add(`${bucket.folder}/packs/000000000000-0`)).toBe(1);
  expect(await add(`${bucket.folder}/packs/000000009999-0`)).toBe(2);
  expect((await verify(cluster)).damaged).toEqual([]);
  await passHours(cluster, 23);
  expect(bucket.files("packs")).toHaveLength(4);
  await passHours(cluster, 6);
  expect(bucket.files("packs")).toEqual([pack!]);
  expect(bucketOf(cluster).health.strayObjectCount).toBe(0);
});

test.each(["false", "true"])("a copy that outlasts the undo time of the original says so (skip.damaged=%s)", async (skips) => {
  const bucket = newBucket();
  await using old = await bucket.start({}, sweeping);
  await writeRounds(old, "orders", "a");
  await using admin = await adminOf(old);
  let isFirst = true;
  spyOn(DirectoryStore.prototype, "get").mockImplementation(async function (this: DirectoryStore, key, _, range) {
    if (key.startsWith("packs/") && isFirst) {
      isFirst = false;
      await admin.deleteTopics(["orders"]);
      await passHours(old, 30);
    }
    return await get.call(this, key, deadlineOf(old), range);
  });
  await expect(bucket.copy({ "bucket.restore.skip.damaged": skips })).rejects.toThrow('longer than "bucket.undo.ms"');
});

test("a later controller deletes the packs that have expired, without a second undo time", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { ...sweeping, tuningOf: () => ({ bucket: { deltasMax: 1 } }) });
  await writeRounds(cluster, "orders", ["secret"]);
  await using admin = await adminOf(cluster);
  await admin.deleteTopics(["orders"]);
  const deleting = spyOn(DirectoryStore.prototype, "delete").mockRejectedValue(new Error("Access denied"));
  await passHours(cluster, 30);
  await cluster.stop(1);
  expect(bucket.has("secret")).toBe(true);
  deleting.mockRestore();
  await cluster.start(1);
  await copyAll(cluster);
  expect(bucket.has("secret")).toBe(false);
});
