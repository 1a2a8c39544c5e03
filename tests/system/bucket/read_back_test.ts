/** The store must prove that it has what was written, or `doctor` says why it cannot (decision 97). */
import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { DirectoryStore } from "../../../lib/io/real/objects/directory.ts";
import { FakeS3 } from "../../support/io/fake_s3.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { adminOf, bucketOf, copyAll, read, round, useBuckets, write } from "./clusters.ts";
import { cli, output, replicaOn, startTiered, writeToBucket } from "./tiered_topic.ts";

setDefaultTimeout(60_000);

const newBucket = useBuckets();
const ORDERS = { name: "orders", partitions: 1, configs: new Map() };
const ADMIN = { "admin.listener": "127.0.0.1:0" };
const doctor = async (cluster: TestCluster) => (await cli(cluster, "doctor")).out.replace(/\s+/g, " ");

/** Lets all stores acknowledge the objects below `prefix`, but keep nothing or zeros. */
function breakWrites(how: "drops" | "garbles", prefix: "packs/" | "manifests/") {
  const method = prefix === "packs/" ? "put" : "create";
  const original: (...args: Parameters<DirectoryStore["put"]>) => Promise<unknown> = DirectoryStore.prototype[method];
  return spyOn(DirectoryStore.prototype, method).mockImplementation(
    function (this: DirectoryStore, ...[key, bytes, deadline]: Parameters<typeof original>) {
      return how === "drops" ? Promise.resolve(true) : original.call(this, key, new Uint8Array(bytes.length), deadline);
    } as never,
  );
}

test.each([["drops", "packs/"], ["garbles", "packs/"], ["drops", "manifests/"], ["garbles", "manifests/"]] as const)(
  "no record leaves the disk while the store %s %s",
  async (how, prefix) => {
    const bucket = newBucket();
    await using cluster = await startTiered(bucket, ["a"]);
    {
      using _ = breakWrites(how, prefix);
      await write(cluster, "orders", "b");
      for (let count = 0; count < 3; count++) expect(await round(cluster)).toBe(false);
      expect(replicaOn(cluster, 1).localStartOffset).toBe(1);
      expect(bucketOf(cluster).health.problem).toContain("does not keep what it acknowledges");
      if (prefix === "packs/") expect(await doctor(cluster)).toContain("[bucket-unreadable]");
    }
    await writeToBucket(cluster);
    expect(await doctor(cluster)).not.toContain("[bucket-");
    await using copy = await bucket.copy();
    expect(await read(copy, "orders")).toEqual(["0:a", "1:b"]);
  },
);

test("a merged pack replaces the only copy only after it was read back", async () => {
  const configs = new Map([["remote.storage.enable", "true"], ["local.retention.bytes", "0"]]);
  const bucket = newBucket();
  await using cluster = await bucket.start({}, { topics: [{ ...ORDERS, configs }], tuningOf: () => ({ bucket: { mergeCount: 5 } }) });
  for (const value of "abcd") await writeToBucket(cluster, value);
  const { store } = bucketOf(cluster);
  const put = store.putPack.bind(store);
  const isMerged = (bytes: Uint8Array) => bytes.length > readFileSync(bucket.files("packs")[0]!).length + 100;
  using _ = spyOn(store, "putPack").mockImplementation((name, bytes) => put(name, isMerged(bytes) ? new Uint8Array(bytes.length) : bytes));
  await writeToBucket(cluster, "e");
  await round(cluster);
  expect(bucketOf(cluster).health.readProblem).toContain("other bytes");
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:a", "1:b", "2:c", "3:d", "4:e"]);
});

test("the packs from before tiering are read back once, and a damaged one is replaced", async () => {
  const bucket = newBucket();
  await using cluster = await bucket.start(ADMIN, { topics: [ORDERS] });
  // Only the first pack after the first sweep is a sample.
  await copyAll(cluster);
  for (const value of "ab") {
    await write(cluster, "orders", value);
    await copyAll(cluster);
  }
  const second = bucket.files("packs")[1]!;
  writeFileSync(second, readFileSync(second).fill(7, 20, 24));
  await output(cluster, "config set topic/orders remote.storage.enable=true local.retention.bytes=0 --yes");
  await writeToBucket(cluster);
  expect([...(await bucket.catalog()).packs.values()].map(({ isChecked, isDamaged }) => isChecked ?? !isDamaged)).toEqual([
    true,
    false,
    true,
  ]);
  await using copy = await bucket.copy();
  expect(await read(copy, "orders")).toEqual(["0:a", "1:b"]);
});

test.each([true, false])("doctor names a node that sees another directory, if it leads a partition: %j", async (leads) => {
  const bucket = newBucket();
  await using cluster = await bucket.start(ADMIN, { nodes: 3 });
  await using admin = await adminOf(cluster);
  const odd = cluster.ids.find((id) => id !== cluster.controllerId)!;
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [leads ? odd : cluster.controllerId]]]) }]);
  await copyAll(cluster);
  await round(cluster);
  if (!leads) {
    await cluster.stop(odd);
    await cluster.start(odd);
  }
  {
    const { store } = cluster.node(odd).bucket!;
    using put = spyOn(store, "putPack").mockResolvedValue();
    using _ = spyOn(store, "getManifest").mockResolvedValue(null);
    await write(cluster, "orders", "a");
    for (let count = 0; count < 3; count++) expect(await round(cluster)).toBe(!leads);
    expect(put).toHaveBeenCalledTimes(Number(leads));
    expect(await doctor(cluster)).toMatch(new RegExp(`Node ${odd} does not find .* mount the same directory`));
  }
  await copyAll(cluster);
  expect(await doctor(cluster)).not.toContain("[bucket-");
});

test("doctor reports archived packs, and gives nothing up", async () => {
  const s3 = await FakeS3.start();
  const before = process.env;
  process.env = { ...before, ...s3.env };
  try {
    const configs = new Map([["remote.storage.enable", "true"], ["local.retention.bytes", "0"]]);
    const options = { topics: [{ ...ORDERS, configs }], tuningOf: () => ({ bucket: { sweepMs: 0 } }) };
    await using cluster = await newBucket().start({ ...ADMIN, "bucket.url": "s3://bucket/shop" }, options);
    for (const value of "abc") await writeToBucket(cluster, value);
    s3.archived.add([...s3.objects.keys()].find((key) => key.includes("packs/"))!);
    await copyAll(cluster);
    const findings = await doctor(cluster);
    expect(findings.match(/\[(?:bucket|tiered)-[a-z-]+\]/g)).toEqual(["[bucket-unreadable]"]);
    expect(findings).toContain("Remove the lifecycle rule");
    s3.archived.clear();
    await copyAll(cluster);
    expect(bucketOf(cluster).health).toMatchObject({ readProblem: null, damagedObjectCount: 0 });
    expect(await read(cluster, "orders")).toEqual(["0:a", "1:b", "2:c"]);
  } finally {
    process.env = before;
    s3.stop();
  }
});

test("a report that arrives late does not make the copy look newer", async () => {
  await using cluster = await newBucket().start({}, { nodes: 3 });
  await copyAll(cluster);
  const other = cluster.ids.find((id) => id !== cluster.controllerId)!;
  // A negative age stands for the time that the report has travelled.
  const report = { problem: null, counts: null, isFenced: false, ageMs: -60_000 };
  expect(await bucketOf(cluster).call(cluster.node(other).services.nodeId, "report", report, 10_000)).toMatchObject({ ok: true });
  expect(cluster.node(other).bucket!.health.ageMs).toBeGreaterThanOrEqual(0);
});
