/** Backups in S3, with a server in this process, and their lock. */
import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { openCluster } from "../../../lib/client/mod.ts";
import { createDeadlines, type Io, IoFailed, type ObjectStore } from "../../../lib/io/mod.ts";
import { openObjectStore } from "../../../lib/io/real/objects/open.ts";
import { BucketFiles } from "../../../lib/transfer/backup/bucket_files.ts";
import { BackupDirectory, createBackup, restoreBackup, verifyBackup } from "../../../lib/transfer/mod.ts";
import { ManualTime } from "../../support/io/manual_time.ts";
import { io as realIo, machineWith } from "../../support/io/store_contract.ts";
import { errorReply, FakeS3 } from "../../support/io/fake_s3.ts";
import { ALL, at, contentOf, large, produce, startBroker, task } from "../../support/transfer/support.ts";

setDefaultTimeout(60_000);

const s3 = await FakeS3.start();
afterAll(() => s3.stop());
const io: Io = { ...realIo, openObjectStore: (options) => openObjectStore(options, machineWith(s3.env)) };
const taskIn = (prefix: string) => ({ ...task(`s3://bucket/${prefix}`), io });
const keysIn = (prefix: string) => [...s3.objects.keys()].flatMap((key) => key.startsWith(prefix) ? key.slice(prefix.length) : []).sort();

test("backups in S3 share files, are pruned and verified, and survive a lost reply", async () => {
  await using broker = await startBroker({ topics: ["orders"] });
  await using cluster = openCluster(io, at(broker));
  await produce(broker, "orders", large(12));
  let isLost = false;
  s3.intercept = ({ method, url, body }) => {
    if (isLost || method !== "PUT" || !url.pathname.endsWith(".log")) return undefined;
    isLost = true;
    s3.objects.set(url.pathname.slice("/bucket/".length), body);
    return errorReply(500, "InternalError");
  };
  await createBackup(taskIn("shop"), cluster, ALL);
  await produce(broker, "orders", ["last"]);
  s3.objects.set("shop/records/2-7.log", new Uint8Array(1));
  s3.objects.set("shop/removable.json", new TextEncoder().encode(JSON.stringify({ removable: ["2"] })));
  expect(await createBackup(taskIn("shop/"), cluster, { ...ALL, keep: 1 })).toMatchObject({ number: 2, recordCount: 13 });
  expect(keysIn("shop/")).toEqual(["backup-2.json", "records/1-1.log", "records/1-2.log", "records/2-1.log"]);

  await using other = await startBroker();
  await using target = openCluster(io, at(other));
  await restoreBackup(taskIn("shop"), target, ALL);
  expect(await contentOf(at(other), "orders", 12)).toEqual(await contentOf(at(broker), "orders", 12));

  s3.faults.push(s3.reply, errorReply(400, "Unknown"));
  await expect(verifyBackup(taskIn("shop"), null)).rejects.toThrow("the server refuses the request");
  s3.objects.set("shop/records/2-1.log", Buffer.concat([s3.objects.get("shop/records/2-1.log")!, new Uint8Array(1)]));
  await expect(verifyBackup(taskIn("shop"), null)).rejects.toThrow('"s3://bucket/shop/records/2-1.log" is missing or does not have');
});

test("a backup refuses the bucket of a cluster and other foreign objects", async () => {
  await using broker = await startBroker();
  await using cluster = openCluster(io, at(broker));
  for (let number = 0; number < 2_500; number++) s3.objects.set(`all/live/manifests/${number}`, new Uint8Array());
  s3.objects.set("all/photos/1", new Uint8Array());
  await expect(createBackup(taskIn("all/live"), cluster, ALL)).rejects.toThrow("it is the bucket of a cluster. Use another prefix");
  await expect(restoreBackup(taskIn("all/live"), cluster, ALL)).rejects.toThrow("--restore");
  await expect(createBackup(taskIn("all"), cluster, ALL)).rejects.toThrow('it contains "live"');
  s3.requests.length = 0;
  expect(await (await BackupDirectory.open(io, "s3://bucket/all")).folders()).toEqual(["live", "photos"]);
  expect([s3.requests.length, keysIn("all/").length]).toEqual([2, 2_501]);
});

/** Processes that share a store in memory, on a clock that the test moves. */
function lockScene() {
  const [time, objects] = [new ManualTime(), new Map<string, Uint8Array>()];
  const start = () => {
    const state = { isCutOff: false, sleptMs: 0 };
    const reached = async <T>(use: () => T) => state.isCutOff ? Promise.reject(new IoFailed("use", "store", "ECONNRESET")) : use();
    const store: ObjectStore = {
      close() {},
      url: "s3://bucket",
      put: (key, bytes) => reached(() => void objects.set(key, bytes)),
      create: (key, bytes) => reached(() => !objects.has(key) && objects.set(key, bytes).has(key)),
      get: (key) => reached(() => objects.get(key) ?? null),
      list: (prefix) =>
        reached(() => ({
          objects: [...objects.keys()].filter((key) => key.startsWith(prefix)).map((key) => ({ key, bytes: 0 })),
          hasMore: false,
        })),
      delete: (keys) => reached(() => keys.forEach((key) => objects.delete(key))),
    };
    const clock = { ...time.clock, wall: () => time.clock.wall() + state.sleptMs };
    return { state, files: new BucketFiles({ ...io, clock, timers: time.timers, deadlines: createDeadlines(clock, time.timers) }, store) };
  };
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) await time.settle().then(() => time.advance(1_000));
    await time.settle();
  };
  return { objects, start, pass };
}
const outcomeOf = (work: Promise<unknown>) => work.then(() => "done", (error: Error) => error.message);
const BYTE = new Uint8Array(1);

test("the lock in S3 keeps other backups out until its release, also after a short outage", async () => {
  const { objects, start, pass } = lockScene();
  const [first, second] = [start(), start()];
  const lock = await first.files.lock();
  first.state.isCutOff = true;
  const refused = outcomeOf(second.files.lock());
  await pass(30);
  first.state.isCutOff = false;
  await pass(300);
  expect(await refused).toContain("another backup is writing to it");
  await first.files.commit("backup-1.json", BYTE);
  await lock.release();
  await pass(10);
  expect([...objects.keys()]).toEqual(["backup-1.json"]);
  await second.files.lock();
});

test("two backups that start at the same time never both get the lock in S3", async () => {
  const { start } = lockScene();
  expect(await Promise.all([start(), start()].map(({ files }) => outcomeOf(files.lock())))).not.toEqual(["done", "done"]);
});

test("a silent backup loses the lock in S3 before the next one gets it, and changes nothing afterward", async () => {
  const { objects, start, pass } = lockScene();
  const [first, second] = [start(), start()];
  await first.files.lock();
  first.state.isCutOff = true;
  let isTaken = false;
  const taking = second.files.lock().finally(() => isTaken = true);
  await pass(50);
  first.state.isCutOff = false;
  expect([isTaken, await outcomeOf(first.files.commit("backup-1.json", BYTE))]).toEqual([false, expect.stringContaining("Lost the lock")]);
  await pass(15);
  await second.files.commit("backup-1.json", BYTE);
  await (await taking).release();
  await expect(first.files.remove(["backup-1.json"], [])).rejects.toThrow("Lost the lock");
  expect([...objects.keys()]).toEqual(["backup-1.json"]);
});

test("a backup loses the lock in S3 if its machine has slept", async () => {
  const { start, pass } = lockScene();
  const { files, state } = start();
  await files.lock();
  state.sleptMs = 3_600_000;
  await pass(10);
  await expect(files.commit("backup-1.json", BYTE)).rejects.toThrow("Lost the lock");
});
