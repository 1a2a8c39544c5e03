/** An operator makes a mistake with the bucket, and takes it back. No record may be lost (decision 96). */
import { expect, spyOn, test } from "bun:test";
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { IoFailed, type ObjectStore } from "../../../lib/io/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { DirectoryStore } from "../../../lib/io/real/objects/directory.ts";
import { planRescue, rescue } from "../../../lib/node/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { DIRECTORY, type TestCluster } from "../../support/cluster.ts";
import { copyFolder } from "../../support/files.ts";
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
  writeRounds,
} from "./clusters.ts";
import { cli, output, replicaOn, startTiered, writeToBucket } from "./tiered_topic.ts";

const newBucket = useBuckets();
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const ADMIN = { "admin.listener": "127.0.0.1:0" };
const withOrders = { topics: [{ name: "orders", partitions: 1, configs: new Map() }] };

/** Exchanges the objects of two buckets, as a wrong mount does. */
function swap(first: TestBucket, second: TestBucket): void {
  const aside = `${first.folder}.aside`;
  for (const [from, to] of [[first.folder, aside], [second.folder, first.folder], [aside, second.folder]] as const) renameSync(from, to);
}

/** Returns the names of all objects, except for those that check the permissions. */
const objectsOf = ({ folder }: TestBucket) =>
  readdirSync(folder, { recursive: true }).map(String).filter((name) => /\/\d/.test(name)).sort();

async function restart(cluster: TestCluster, meanwhile: () => unknown, settings: Record<string, string> = {}): Promise<void> {
  await cluster.stop(1);
  await meanwhile();
  await cluster.start(1, settings);
}

/** Runs the rounds in which a mistake would do its harm. Returns the state afterward. */
async function afterRounds(cluster: TestCluster) {
  for (let count = 0; count < 3; count++) await round(cluster);
  return bucketOf(cluster).health;
}

/** Returns a stopped node with a copy of the disk of a running one. */
async function cloneOf(original: TestCluster): Promise<TestCluster> {
  const clone = await newBucket().start(ADMIN);
  await clone.stop(1);
  clone.replaceDisk(1);
  await restart(original, () => copyFolder(original.disk(1), clone.disk(1), ""));
  return clone;
}

async function recordsInBucket(bucket: TestBucket): Promise<readonly string[]> {
  await using copy = await bucket.copy();
  return await read(copy, "orders");
}

test("a start with the bucket of another cluster changes neither cluster", async () => {
  const [bucket, foreign] = [newBucket(), newBucket()];
  await (await startTiered(foreign, ["foreign"])).stop(1);
  await using cluster = await startTiered(bucket, ["a", "b"]);
  const before = objectsOf(foreign);
  await restart(cluster, () => swap(bucket, foreign));
  await write(cluster, "orders", "c");
  expect(await afterRounds(cluster)).toMatchObject({ state: "fenced", fenceReason: "foreign" });
  expect((await cli(cluster, "doctor")).out).toContain("has the copy of another cluster");
  expect((await cli(cluster, "bucket take-over --yes")).error).toContain("unrelated cluster");
  expect(objectsOf(bucket)).toEqual(before);
  swap(bucket, foreign);
  await writeToBucket(cluster, "d");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b", "2:c", "3:d"]);
});

test("a mount that changes under a running cluster gets no manifest, and loses none", async () => {
  const [bucket, foreign] = [newBucket(), newBucket()];
  await using other = await foreign.start();
  await copyAll(other);
  await using cluster = await startTiered(bucket, ["a"]);
  await writeToBucket(cluster, "b");
  const before = foreign.files("manifests").length;
  swap(bucket, foreign);
  await write(cluster, "orders", "c");
  expect(await afterRounds(cluster)).toMatchObject({ state: "fenced", fenceReason: "foreign" });
  swap(bucket, foreign);
  expect(foreign.files("manifests")).toHaveLength(before);
  await writeToBucket(cluster, "d");
  expect(await recordsInBucket(bucket)).toEqual(["0:a", "1:b", "2:c", "3:d"]);
});

test("after a start with an empty mount, the cluster continues its real bucket by itself", async () => {
  const [bucket, empty] = [newBucket(), newBucket()];
  await using cluster = await bucket.start({}, withOrders);
  for (const value of ["a", "b", "c"]) await write(cluster, "orders", value).then(() => copyAll(cluster));
  await restart(cluster, () => swap(bucket, empty));
  await write(cluster, "orders", "d");
  await copyAll(cluster);
  await restart(cluster, () => swap(bucket, empty));
  await copyAll(cluster);
  expect(await recordsInBucket(bucket)).toEqual(["0:a", "1:b", "2:c", "3:d"]);
});

test("no record leaves the disk for an empty mount, even if none has left it before", async () => {
  const [bucket, empty] = [newBucket(), newBucket()];
  await using cluster = await startTiered(bucket, []);
  await copyAll(cluster, () => replicaOn(cluster, 1).uploadedEnd === 0);
  await restart(cluster, () => swap(bucket, empty));
  await write(cluster, "orders", "a");
  expect((await afterRounds(cluster)).problem).toContain("it has no manifests");
  await restart(cluster, () => swap(bucket, empty));
  await writeToBucket(cluster, "b");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b"]);
});

test("a cluster writes nothing to a new bucket before its copy has finished", async () => {
  const [bucket, target] = [newBucket(), newBucket()];
  await using cluster = await startTiered(bucket, ["a"]);
  const copyFiles = (kind: string) => cpSync(join(bucket.folder, kind), join(target.folder, kind), { recursive: true });
  await restart(cluster, () => copyFiles("manifests"), { "bucket.url": target.url });
  const before = objectsOf(target);
  await write(cluster, "orders", "b");
  expect((await afterRounds(cluster)).problem).toContain(`First copy all objects from "${bucket.url}"`);
  expect(objectsOf(target)).toEqual(before);
  copyFiles("packs");
  await writeToBucket(cluster, "c");
  expect(await recordsInBucket(target)).toEqual(["0:a", "1:b", "2:c"]);
});

test("no record leaves the disk for an unfinished copy behind the usual URL", async () => {
  const [bucket, half] = [newBucket(), newBucket()];
  await using cluster = await startTiered(bucket, ["a"]);
  await restart(cluster, () => {
    cpSync(join(bucket.folder, "manifests"), join(half.folder, "manifests"), { recursive: true });
    swap(bucket, half);
  });
  await write(cluster, "orders", "b");
  expect(await afterRounds(cluster)).toMatchObject({ lackingTopicCount: 1, problem: expect.stringContaining("that a copy to there has") });
  await restart(cluster, () => swap(bucket, half));
  await writeToBucket(cluster, "c");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b", "2:c"]);
});

test.each(["runs", "starts"])("no record leaves the disk for an outdated copy of the bucket while the cluster %s", async (when) => {
  const [bucket, outdated] = [newBucket(), newBucket()];
  await using cluster = await startTiered(bucket, ["a"]);
  await output(cluster, "config set topic/orders local.retention.bytes=-2");
  cpSync(bucket.folder, outdated.folder, { recursive: true });
  await writeRounds(cluster, "orders", "b");
  await output(cluster, "config set topic/orders local.retention.bytes=0");
  const [manifests, change] = [outdated.files("manifests").length, () => swap(bucket, outdated)];
  if (when === "runs") change();
  else {
    destroy(cluster);
    change();
    await cluster.start(1);
  }
  await write(cluster, "orders", "c");
  expect(await afterRounds(cluster)).toMatchObject({ lackingTopicCount: 1, problem: expect.stringContaining("leads to the right place") });
  change();
  expect(outdated.files("manifests")).toHaveLength(manifests);
  await writeToBucket(cluster, "d");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b", "2:c", "3:d"]);
});

test.each(["restore", "clone"])("the bucket of a %s that has begun with a copy of this bucket is a foreign one", async (how) => {
  const [bucket, ofStaging] = [newBucket(), newBucket()];
  await using cluster = await startTiered(bucket, ["a"]);
  {
    const clone = how === "clone" ? await cloneOf(cluster) : null;
    cpSync(bucket.folder, ofStaging.folder, { recursive: true });
    await clone?.start(1, { "bucket.url": ofStaging.url });
    await using staging = clone ?? await ofStaging.start({ "bucket.restore": "true", ...ADMIN });
    await output(staging, "bucket confirm --yes");
    for (const value of "stuvw") await writeToBucket(staging, value);
  }
  await writeToBucket(cluster, "b");
  const before = objectsOf(ofStaging);
  await restart(cluster, () => swap(bucket, ofStaging));
  expect(await afterRounds(cluster)).toMatchObject({ state: "fenced", fenceReason: "foreign" });
  expect((await cli(cluster, "bucket take-over --yes")).code).toBe(1);
  await restart(cluster, () => swap(bucket, ofStaging));
  expect(objectsOf(ofStaging)).toEqual(before);
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b"]);
});

test("a cluster takes its bucket back from a node that has restored it again and again", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, []);
  for (const value of "abcde") await writeToBucket(cluster, value);
  for (let count = 0; count < 20; count++) await (await bucket.restore())[Symbol.asyncDispose]();
  await takeOver(cluster);
  await writeToBucket(cluster, "f");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b", "2:c", "3:d", "4:e", "5:f"]);
});

test("a cluster says how to get its bucket back from a restore that has missed its last manifest", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  await write(cluster, "orders", "b");
  await copyAll(cluster);
  const lost = bucket.files("manifests").at(-1)!;
  rmSync(lost);
  await (await bucket.restore())[Symbol.asyncDispose]();
  await write(cluster, "orders", "c");
  const { fenceReason, problem } = await afterRounds(cluster);
  expect([fenceReason, problem]).toEqual(["foreign", expect.stringContaining(`begins with "manifests/${basename(lost)}"`)]);
  remove(bucket.files("manifests").filter((path) => path >= lost));
  await writeToBucket(cluster, "d");
  expect(await recordsInBucket(bucket)).toEqual(["0:a", "1:b", "2:c", "3:d"]);
});

/** Returns a bucket with "a", "b" and "c", and a copy of it that has the objects of "a", but only those of these kinds. */
async function unfinishedCopy(kinds: readonly ("packs" | "manifests")[]) {
  const [bucket, half] = [newBucket(), newBucket()];
  await using old = await bucket.start({}, withOrders);
  await writeRounds(old, "orders", "a");
  for (const kind of kinds) cpSync(join(bucket.folder, kind), join(half.folder, kind), { recursive: true });
  await writeRounds(old, "orders", "bc");
  destroy(old);
  return { half, finish: (force: boolean) => cpSync(bucket.folder, half.folder, { recursive: true, force }) };
}

test.each(["bucket.restore", "bucket.restore.copy"])("%s changes nothing in a copy that still lacks packs", async (setting) => {
  const { half, finish } = await unfinishedCopy(["manifests"]);
  await using cluster = await newBucket().start();
  await cluster.stop(1);
  cluster.replaceDisk(1);
  const [before, settings] = [objectsOf(half), { "bucket.url": half.url, [setting]: "true" }];
  await expect(cluster.start(1, settings)).rejects.toThrow("that a copy to there has finished");
  expect(objectsOf(half)).toEqual(before);
  finish(false);
  await cluster.start(1, settings);
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b", "2:c"]);
});

test("the manifest of an early restore counts as damage when the copy has finished around it", async () => {
  const { half, finish } = await unfinishedCopy(["manifests", "packs"]);
  const ofOriginal = half.files("manifests").length;
  {
    await using early = await half.restore();
    destroy(early);
  }
  const [ofRestore, ...later] = half.files("manifests").slice(ofOriginal);
  remove(later);
  finish(false);
  const verified = await runWith({ isReal: true }, "bucket", "verify", "--bucket", half.url);
  expect(verified).toMatchObject({ code: 1, out: expect.stringContaining(`manifests/${basename(ofRestore!)}`) });
  await using copy = await half.copy({ "bucket.restore.skip.damaged": "true" });
  expect(await read(copy, "orders")).toEqual(["0:a", "1:b", "2:c"]);
});

test("a restore stops if a copy to its bucket replaces its manifest", async () => {
  const { half, finish } = await unfinishedCopy(["manifests", "packs"]);
  await using cluster = await newBucket().start();
  await cluster.stop(1);
  cluster.replaceDisk(1);
  // The copy is in the middle of this pack.
  const pack = half.files("packs")[0]!;
  writeFileSync(pack, readFileSync(pack).fill(0));
  const settings = { "bucket.url": half.url, "bucket.restore": "true" };
  await expect(cluster.start(1, settings)).rejects.toThrow("is damaged or missing");
  finish(true);
  await expect(cluster.start(1, settings)).rejects.toThrow("restore again on other, empty disks");
});

test.each(["fenced", "without a bucket"])("a rescue of old disks that have run %s keeps the records that only they have", async (how) => {
  const [bucket, empty] = [newBucket(), newBucket()];
  await using cluster = await startTiered(bucket, ["a"], 3);
  const changeMount = () => how === "fenced" || swap(bucket, empty);
  const restartAll = async <T>(meanwhile: () => Promise<T> | T): Promise<T> => {
    destroy(cluster);
    const result = await meanwhile();
    await Promise.all([1, 2, 3].map((id) => cluster.start(id)));
    return result;
  };
  const useOldDisks = await restartAll(() => Promise.all([1, 2, 3].map((id) => cluster.copyDisk(id))));
  await writeToBucket(cluster, "b", "c");
  await restartAll(() => {
    for (const useOldDisk of useOldDisks) useOldDisk();
    changeMount();
  });
  await afterRounds(cluster);
  await write(cluster, "orders", "x", "y", "z");
  const survivor = cluster.node(cluster.controllerId).controller.image.topics.get("orders")!.partitions[0]!.leader;
  await cluster.until(({ index }) => index >= cluster.node(cluster.controllerId).controller.image.index);
  destroy(cluster);
  changeMount();
  const io = { ...createMemoryIo({ onFatal: (_, why) => void cluster.failures.push(why) }), disk: cluster.disk(survivor) };
  expect((await planRescue(io, DIRECTORY)).bucketUrl).toStartWith("file://");
  await rescue(io, DIRECTORY);
  await cluster.start(survivor);
  expect(await afterRounds(cluster)).toMatchObject({ state: "fenced", fenceReason: "ahead" });
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:x", "2:y", "3:z"]);
  await takeOver(cluster);
  await copyAll(cluster);
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:x", "2:y", "3:z"]);
  await restoreTopic(cluster, { topic: "orders", as: "newer" });
  expect(await read(cluster, "newer")).toEqual(["0:a", "1:b", "2:c"]);
});

test("an old disk is fenced although it has announced the number of the latest manifest", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  {
    using _ = spyOn(DirectoryStore.prototype, "create").mockRejectedValue(new IoFailed("write", "manifests", "EIO"));
    await write(cluster, "orders", "b");
    await cluster.stop(1);
  }
  const [useOldDisk, countBefore] = [await cluster.copyDisk(1), bucket.files("manifests").length];
  await cluster.start(1);
  await copyAll(cluster, () => bucket.files("manifests").length > countBefore);
  destroy(cluster);
  remove(bucket.files("manifests").slice(countBefore + 1));
  useOldDisk();
  await cluster.start(1);
  expect(await afterRounds(cluster)).toMatchObject({ state: "fenced", fenceReason: "ahead" });
});

test("records that a restore has skipped in an unfinished copy can be restored when the copy has finished", async () => {
  const bucket = newBucket();
  await using old = await bucket.start({}, withOrders);
  for (const value of ["a", "b", "c"]) await write(old, "orders", value).then(() => copyAll(old));
  destroy(old);
  const [late, aside] = [bucket.files("packs")[1]!, join(bucket.folder, "aside")];
  renameSync(late, aside);
  await using cluster = await bucket.start({ "bucket.restore": "true", "bucket.restore.skip.damaged": "true" });
  await copyAll(cluster);
  await passHours(cluster, 30);
  expect(bucketOf(cluster).health.lostTopicCount).toBe(1);
  renameSync(aside, late);
  await restoreTopic(cluster, { topic: "orders", as: "whole" });
  expect(await read(cluster, "whole")).toEqual(["0:a", "1:b", "2:c"]);
});

test("doctor notices at once that the packs of an idle cluster cannot be read", async () => {
  await using cluster = await startTiered(newBucket(), ["a"]);
  const { get } = DirectoryStore.prototype;
  using _ = spyOn(DirectoryStore.prototype, "get").mockImplementation(function (this: DirectoryStore, key, ...rest) {
    return key.startsWith("packs/") ? Promise.reject(new IoFailed("read", key, "EACCES")) : get.call(this, key, ...rest);
  });
  expect(await afterRounds(cluster)).toMatchObject({ readProblem: null });
  await cli(cluster, "doctor");
  expect(await afterRounds(cluster)).toMatchObject({ readProblem: expect.stringContaining("packs/") });
});

test("verify misses the latest manifests in an outdated copy of the bucket", async () => {
  const [bucket, outdated] = [newBucket(), newBucket()];
  await using cluster = await startTiered(bucket, ["a"]);
  cpSync(bucket.folder, outdated.folder, { recursive: true });
  await writeToBucket(cluster, "b");
  await restart(cluster, () => swap(bucket, outdated));
  await afterRounds(cluster);
  expect((await cli(cluster, "bucket verify")).out).toContain("is damaged or missing");
});

test("an old snapshot of the disk writes nothing, and the right disk continues", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  const useOldDisk = await cluster.copyDisk(1);
  await writeToBucket(cluster, "b");
  await cluster.stop(1);
  const useRightDisk = await cluster.copyDisk(1);
  const before = objectsOf(bucket);
  await restart(cluster, useOldDisk);
  await write(cluster, "orders", "on the old disk");
  expect(await afterRounds(cluster)).toMatchObject({ state: "fenced", fenceReason: "ahead" });
  expect((await cli(cluster, "doctor")).out).toContain("is newer than the disks");
  await restart(cluster, () => {});
  await restart(cluster, useRightDisk);
  expect(objectsOf(bucket).filter((name) => name.startsWith("packs"))).toEqual(before.filter((name) => name.startsWith("packs")));
  await writeToBucket(cluster, "c");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b", "2:c"]);
  expect(bucketOf(cluster).health).toMatchObject({ state: "copying", lostTopicCount: 0 });
});

test("the right disk takes the bucket back after an old one has taken it over", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  const useOldDisk = await cluster.copyDisk(1);
  await writeToBucket(cluster, "b");
  await cluster.stop(1);
  const useRightDisk = await cluster.copyDisk(1);
  await restart(cluster, useOldDisk);
  await takeOver(cluster);
  await writeToBucket(cluster, "on the old disk");
  await restart(cluster, useRightDisk);
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b"]);
  await takeOver(cluster);
  await writeToBucket(cluster, "c");
  expect(await recordsInBucket(bucket)).toEqual(["0:a", "1:b", "3:c"]);
  await restoreTopic(cluster, { topic: "orders", as: "theirs" });
  expect(await read(cluster, "theirs")).toEqual(["0:a", "1:on the old disk"]);
});

test("a cluster whose records were replaced and have expired reads none of the other cluster", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  const useOldDisk = await cluster.copyDisk(1);
  await writeToBucket(cluster, "b");
  await using copy = await bucket.copy();
  await cluster.stop(1);
  const useRightDisk = await cluster.copyDisk(1);
  await restart(cluster, useOldDisk);
  await takeOver(cluster);
  await writeToBucket(cluster, "on the old disk");
  expect(await afterRounds(copy)).toMatchObject({ lackingTopicCount: 1 });
  valueOf(await bucketOf(cluster).confirm(null, deadlineOf(cluster)));
  await passHours(cluster, 30);
  await restart(cluster, useRightDisk);
  await afterRounds(cluster);
  const request = { fetchOffset: 1, maxBytes: 1_000, atLeastOne: true, reader: "consumer" } as const;
  await expect(replicaOn(cluster, 1).read(request, deadlineOf(cluster))).rejects.toThrow("has changes that these disks lack");
  expect(await bucketOf(cluster).takeOver(deadlineOf(cluster))).toMatchObject({ message: expect.stringContaining("lacks the offsets") });
  expect(await afterRounds(cluster)).toMatchObject({ state: "copying", lackingTopicCount: 1 });
});

test("a clone that obeys the advice of its start leaves the original alone", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  await using clone = await cloneOf(cluster);
  const advice = `Start with "--bucket ${bucket.url} --restore-copy"`;
  await expect(clone.start(1, { "bucket.url": "" })).rejects.toThrow(advice);
  await clone.start(1, { "bucket.url": bucket.url, "bucket.restore.copy": "true" });
  expect(await read(clone, "orders")).toEqual(["0:a"]);
  await output(clone, "topic delete orders --yes");
  expect(await afterRounds(clone)).toMatchObject({ state: "fenced", fenceReason: "copy-flag" });
  expect((await cli(clone, "bucket take-over --yes")).error).toContain("Restart the nodes without that flag");
  await writeToBucket(cluster, "b");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b"]);
});

test("the original takes the bucket back from a clone that was faster, also after a failed attempt", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  await cluster.stop(1);
  await using clone = await newBucket().start(ADMIN);
  await clone.stop(1);
  clone.replaceDisk(1);
  await copyFolder(cluster.disk(1), clone.disk(1), "");
  await clone.start(1, { "bucket.url": bucket.url });
  await output(clone, "topic delete orders --yes");
  await copyAll(clone);
  await cluster.start(1);
  expect(await afterRounds(cluster)).toMatchObject({ state: "fenced", fenceReason: "ahead" });
  {
    using _ = spyOn(DirectoryStore.prototype, "create").mockRejectedValue(new IoFailed("write", "a manifest", "EIO"));
    expect(await bucketOf(cluster).takeOver(deadlineOf(cluster))).toMatchObject({ ok: false });
  }
  expect(await afterRounds(cluster)).toMatchObject({ state: "fenced", fenceReason: "ahead" });
  await takeOver(cluster);
  await writeToBucket(cluster, "b");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b"]);
});

test("one confirmed command takes the bucket back from a restore, whatever that cluster has deleted", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a", "b"]);
  await using intruder = await bucket.restore();
  await writeToBucket(intruder, "of the intruder");
  await using admin = await adminOf(intruder);
  await admin.deleteRecords([{ topic: "orders", partition: 0, offset: 2 }]);
  await copyAll(intruder);
  await write(cluster, "orders", "c", "d");
  expect(await afterRounds(cluster)).toMatchObject({ state: "fenced", fenceReason: "taken-over" });
  expect((await cli(cluster, "doctor")).out).toContain("barnabas bucket take-over");
  expect(await cli(cluster, "bucket take-over")).toMatchObject({ code: 64, error: expect.stringContaining("Any other cluster") });
  expect(await output(cluster, "bucket take-over --yes")).toContain("writes to");

  await writeToBucket(cluster, "e");
  const expected = ["0:a", "1:b", "2:c", "3:d", "4:e"];
  expect(await recordsInBucket(bucket)).toEqual(expected);
  await write(intruder, "orders", "late");
  expect(await afterRounds(intruder)).toMatchObject({ state: "fenced", fenceReason: "taken-over" });
  destroy(intruder);
  await restoreTopic(cluster, { topic: "orders", as: "theirs" });
  expect(await read(cluster, "theirs")).toEqual(["0:a", "1:b", "2:of the intruder"]);
  valueOf(await bucketOf(cluster).confirm(null, deadlineOf(cluster)));
  await passHours(cluster, 30);
  expect(await read(cluster, "orders")).toEqual(expected);
});

test.each([false, true])("the packs of a fenced cluster raise no warning after its takeover (seen by the other: %p)", async (isSeen) => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  await using intruder = await bucket.restore({ tuningOf: () => ({ bucket: isSeen ? { sweepMs: 0 } : {} }) });
  await copyAll(intruder);
  await write(cluster, "orders", "b");
  await afterRounds(cluster);
  expect(await afterRounds(intruder)).toMatchObject({ strayObjectCount: Number(isSeen) });
  await takeOver(cluster);
  expect(await afterRounds(cluster)).toMatchObject({ state: "copying", strayObjectCount: 0, lostTopicCount: 0 });
});

test("a recovery reads past a takeover", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, {
    topics: ["first", "orders"].map((name) => ({ name, partitions: 1, configs: new Map() })),
  });
  for (const [topic, ...values] of [["orders", "a", "b", "c"], ["first", "x"]] as const) {
    await write(cluster, topic, ...values).then(() => copyAll(cluster));
  }
  const missing = bucket.files("manifests").at(-2)!;
  await using intruder = await bucket.restore();
  destroy(intruder);
  const count = bucket.files("manifests").length;
  await takeOver(cluster);
  destroy(cluster);
  for (const path of [missing, ...bucket.files("manifests").slice(count + 1)]) rmSync(path);
  await using copy = await bucket.copy({ "bucket.restore.skip.damaged": "true" });
  expect(await read(copy, "orders")).toEqual(["0:a", "1:b", "2:c"]);
});

test("doctor notices that an idle cluster has lost its bucket", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  await using _intruder = await bucket.restore();
  expect(await afterRounds(cluster)).toMatchObject({ state: "copying" });
  await cli(cluster, "doctor");
  await round(cluster);
  expect((await cli(cluster, "doctor")).out).toContain("Another cluster has taken over the bucket");
});

test("a cluster takes the bucket back after its own manifests have expired", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  await write(cluster, "orders", "b");
  const ownManifest = bucket.files("manifests").at(-1)!;
  await using intruder = await bucket.restore();
  await writeToBucket(intruder, "of the intruder");
  await passHours(intruder, 30);
  expect(bucket.files("manifests")).not.toContain(ownManifest);
  await takeOver(cluster);
  await writeToBucket(cluster, "c");
  expect(await recordsInBucket(bucket)).toEqual(["0:a", "1:b", "2:c"]);
});

test("a read-only copy keeps its records while its URL leads elsewhere, and gives them up only when asked", async () => {
  const [bucket, foreign] = [newBucket(), newBucket()];
  await (await startTiered(foreign, ["foreign"])).stop(1);
  await (await startTiered(bucket, ["a"])).stop(1);
  await using copy = await bucket.copy(ADMIN);
  await restart(copy, () => swap(bucket, foreign));
  expect(await afterRounds(copy)).toMatchObject({ state: "read-only", lackingTopicCount: 1 });
  swap(bucket, foreign);
  expect(await afterRounds(copy)).toMatchObject({ lackingTopicCount: 0 });
  expect(await read(copy, "orders")).toEqual(["0:a"]);
  swap(bucket, foreign);
  await afterRounds(copy);
  await output(copy, "bucket confirm --yes");
  expect(await read(copy, "orders")).toEqual([]);
});

test.each([-2 * DAY_MS, 2 * DAY_MS])("a clock that is wrong by %d ms for a moment does not end the undo time", async (errorMs) => {
  await using cluster = await newBucket().start();
  await using admin = await adminOf(cluster);
  await admin.createTopics([{ name: "orders", partitions: 1 }]);
  await write(cluster, "orders", "a");
  await copyAll(cluster);
  await admin.deleteTopics(["orders"]);
  await passHours(cluster, 2);
  for (const [at, aheadMs] of [errorMs, 0, errorMs, 0].entries()) {
    if (at < 2) cluster.setClockAhead(1, aheadMs);
    else await restart(cluster, () => cluster.setClockAhead(1, aheadMs));
    await admin.createTopics([{ name: `causes-manifest-${at}`, partitions: 1 }]);
    for (let count = 0; count < 2; count++) await copyAll(cluster);
  }
  await restoreTopic(cluster, { topic: "orders", as: "orders" });
  expect(await read(cluster, "orders")).toEqual(["0:a"]);
});

/** Gives all directories a clock, as if they were servers. */
function withServerTime(serverTime: () => number): Disposable {
  const stores: ObjectStore = DirectoryStore.prototype;
  stores.serverTime = serverTime;
  return { [Symbol.dispose]: () => delete stores.serverTime };
}

/** Restarts the node with another clock, and lets its retention work. */
async function restartWithClock(cluster: TestCluster, aheadMs: number): Promise<void> {
  await restart(cluster, () => cluster.setClockAhead(1, aheadMs));
  await passHours(cluster, 1);
  await afterRounds(cluster);
}

test("records that a clock in the future has let expire are reported, and stay until a confirmation", async () => {
  await using cluster = await startTiered(newBucket(), ["a"]);
  await restartWithClock(cluster, 365 * DAY_MS);
  expect(replicaOn(cluster, 1).logStartOffset).toBe(1);
  await restartWithClock(cluster, 2 * HOUR_MS);
  expect((await cli(cluster, "doctor")).out).toContain("that the cluster has lost without a deletion");

  await passHours(cluster, 30);
  await restoreTopic(cluster, { topic: "orders", as: "restored" });
  expect(await read(cluster, "restored")).toEqual(["0:a"]);
  await output(cluster, "bucket confirm --yes");
  expect(await afterRounds(cluster)).toMatchObject({ lostTopicCount: 0 });
});

test("such records are also reported if the bucket fails while the clock is wrong", async () => {
  await using cluster = await newBucket().start({}, withOrders);
  await writeRounds(cluster, "orders", "a");
  {
    using _ = spyOn(DirectoryStore.prototype, "get").mockRejectedValue(new IoFailed("read", "manifests", "EIO"));
    await restart(cluster, () => cluster.setClockAhead(1, 365 * DAY_MS));
    while (replicaOn(cluster, 1).logStartOffset === 0) await cluster.passTime(HOUR_MS).then(() => round(cluster));
    await cluster.stop(1);
  }
  cluster.setClockAhead(1, 0);
  await cluster.start(1);
  expect(await afterRounds(cluster)).toMatchObject({ lostTopicCount: 1 });
  await restoreTopic(cluster, { topic: "orders", as: "restored" });
  expect(await read(cluster, "restored")).toEqual(["0:a"]);

  valueOf(await bucketOf(cluster).confirm(null, deadlineOf(cluster)));
  await using admin = await adminOf(cluster);
  await writeRounds(cluster, "orders", "b");
  expect(await admin.deleteRecords([{ topic: "orders", partition: 0, offset: 2 }])).toMatchObject([{ ok: true }]);
  expect(await afterRounds(cluster)).toMatchObject({ lostTopicCount: 0 });
});

test("nothing expires by a clock that is ahead of the clock of the store", async () => {
  let storeAheadMs = 0;
  using _ = withServerTime(() => Date.now() + storeAheadMs);
  await using cluster = await newBucket().start({}, withOrders);
  await using admin = await adminOf(cluster);
  await write(cluster, "orders", "a");
  await admin.alterGroupOffsets("idle", [{ topic: "orders", partition: 0, offset: 1 }]);
  const leftAfterAnHour = async () => {
    for (let count = 0; count < 6; count++) await cluster.passTime(HOUR_MS / 6).then(() => copyAll(cluster));
    return { recordCount: 1 - replicaOn(cluster, 1).logStartOffset, offsetCount: (await admin.listGroupOffsets("idle")).length };
  };
  await restart(cluster, () => cluster.setClockAhead(1, 365 * DAY_MS));
  expect(await leftAfterAnHour()).toEqual({ recordCount: 1, offsetCount: 1 });
  storeAheadMs = 366 * DAY_MS;
  expect(await leftAfterAnHour()).toEqual({ recordCount: 0, offsetCount: 0 });
});

test("a clock in the past does not make a deletion look like a loss", async () => {
  await using cluster = await startTiered(newBucket(), ["a"]);
  await using admin = await adminOf(cluster);
  await passHours(cluster, 6);
  expect(await admin.deleteRecords([{ topic: "orders", partition: 0, offset: 1 }])).toMatchObject([{ ok: true }]);
  await copyAll(cluster);
  await restartWithClock(cluster, 2 * HOUR_MS);
  expect((await statusOf(cluster)).contents!.deletions).toMatchObject([{ topic: "orders", kind: "records" }]);
});

test("records that were deleted while the clock was in the future leave the bucket in time", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({ "log.retention.ms": "-1" }, withOrders);
  await using admin = await adminOf(cluster);
  await admin.createTopics([{ name: "private", partitions: 1 }]);
  await Promise.all([write(cluster, "orders", "a"), write(cluster, "private", "secret")]);
  await copyAll(cluster);
  cluster.setClockAhead(1, 365 * DAY_MS);
  await admin.deleteTopics(["private"]);
  await copyAll(cluster);
  cluster.setClockAhead(1, 0);
  await passHours(cluster, 31);
  expect([bucket.has("secret"), await read(cluster, "orders")]).toEqual([false, ["0:a"]]);
});

test("deleted records expire in an idle cluster that restarts every few hours", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start({}, withOrders);
  await using admin = await adminOf(cluster);
  await write(cluster, "orders", "secret");
  await copyAll(cluster);
  await admin.deleteTopics(["orders"]);
  for (let count = 0; count < 5; count++) {
    await copyAll(cluster);
    await passHours(cluster, 6);
    cluster.kill(1);
    await cluster.start(1);
  }
  await copyAll(cluster);
  expect([bucket.has("secret"), (await statusOf(cluster)).contents!.deletions]).toEqual([false, []]);
});

test("a manifest that takes the place of a vanished one is not trusted", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  // The first attempt fails, and arrives only after its successor has been removed.
  let late: { readonly key: string; readonly bytes: Uint8Array } | undefined;
  {
    using _ = spyOn(DirectoryStore.prototype, "create").mockImplementation((key, bytes) => {
      late = { key, bytes };
      return Promise.reject(new IoFailed("write", key, "EIO"));
    });
    await write(cluster, "orders", "b");
    await round(cluster);
  }
  await writeToBucket(cluster, "c");
  const path = join(bucket.folder, late!.key);
  expect(bucket.files("manifests").at(-1)).toBe(path);
  destroy(cluster);
  const original = readFileSync(path);
  writeFileSync(path, late!.bytes);
  await cluster.start(1);
  await afterRounds(cluster);
  writeFileSync(path, original);
  await writeToBucket(cluster, "d");
  expect(await read(cluster, "orders")).toEqual(["0:a", "1:b", "2:c", "3:d"]);
});
