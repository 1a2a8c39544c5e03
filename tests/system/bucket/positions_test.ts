/** A position of a group reaches the bucket only with the records that were committed before it (decision 97). */
import { expect, spyOn, test } from "bun:test";
import { rmSync } from "node:fs";
import { Producer } from "../../../lib/connect.ts";
import { IoFailed } from "../../../lib/io/mod.ts";
import { OFFSETS_TOPIC } from "../../../lib/protocol/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import type { ClusterOptions, TestCluster } from "../../support/cluster.ts";
import { openTransaction } from "../../support/open_transaction.ts";
import { adminOf, bucketOf, copyAll, read, round, statusOf, type TestBucket, useBuckets, write } from "./clusters.ts";

const newBucket = useBuckets();
const TOPICS = ["jobs", "results"].map((name) => ({ name, partitions: 1, configs: new Map() }));

/** A round waits a twelfth of `bucket.lag.ms` for open transactions. */
async function start(bucket: TestBucket, settings: Record<string, string> = {}, options: ClusterOptions = {}): Promise<TestCluster> {
  const cluster = await bucket.start({ "bucket.lag.ms": "120", ...settings }, { topics: TOPICS, ...options });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.sendAll(Array.from({ length: 100 }, () => ({ topic: "jobs", partition: 0, value: "job" })));
  await finish(cluster, 1);
  await copyAll(cluster);
  return cluster;
}

/** Writes the result of a job, and commits the position after it. */
async function finish(cluster: TestCluster, job: number): Promise<void> {
  await write(cluster, "results", `result ${job}`);
  await using admin = await adminOf(cluster);
  expect(await admin.alterGroupOffsets("workers", [{ topic: "jobs", partition: 0, offset: job }])).toMatchObject([{ ok: true }]);
}

async function rounds(cluster: TestCluster, count = 5): Promise<void> {
  while (count-- > 0) await round(cluster);
}

async function restored(bucket: TestBucket) {
  await using copy = await bucket.copy();
  await using admin = await adminOf(copy);
  const results = (await admin.listTopics()).some(({ name }) => name === "results") ? await read(copy, "results") : [];
  const position = (await admin.listGroupOffsets("workers"))[0]?.offset;
  return { position, resultCount: results.filter((text) => text.includes("result")).length };
}

test("a position waits for the results behind an open transaction, also with a new controller", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket);
  await using open = await openTransaction(cluster, "results");
  await finish(cluster, 2);
  await rounds(cluster);
  expect(await restored(bucket)).toEqual({ position: 1, resultCount: 1 });
  await cluster.stop(1);
  await cluster.start(1);
  await rounds(cluster);
  expect(await restored(bucket)).toEqual({ position: 1, resultCount: 1 });
  await open.commit();
  await copyAll(cluster);
  expect(await restored(bucket)).toEqual({ position: 2, resultCount: 2 });
});

test("a position waits for a node that cannot upload, while the other records are cleaned up", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket, {}, { nodes: 3 });
  await using admin = await adminOf(cluster);
  const leaderOf = (topic: string) => cluster.node(1).controller.image.topics.get(topic)!.partitions.map(({ leader }) => leader);
  const broken = cluster.ids.find((id) => !leaderOf(OFFSETS_TOPIC).includes(id))!;
  const working = cluster.ids.find((id) => id !== broken)!;
  await admin.createTopics(
    [["slow", broken] as const, ["users", working] as const].map(([name, id]) => ({ name, assignments: new Map([[0, [id]]]) })),
  );
  await write(cluster, "users", "secret", "kept");
  await copyAll(cluster);
  const put = spyOn(cluster.node(broken).bucket!.store, "putPack").mockRejectedValue(new IoFailed("write to", bucket.url, "EACCES"));
  await write(cluster, "slow", "result 2");
  await admin.alterGroupOffsets("workers", [{ topic: "jobs", partition: 0, offset: 2 }]);
  await admin.deleteRecords([{ topic: "users", partition: 0, offset: 1 }]);
  await rounds(cluster);
  for (const id of cluster.ids) cluster.setClockAhead(id, 7_200_000);
  const isCleanedUp = async () => [...(await bucket.catalog()).packs.values()].some(({ retiredIn }) => retiredIn !== undefined);
  for (let count = 0; !await isCleanedUp(); count++) expect([await round(cluster), count < 200]).toEqual([false, true]);
  expect(await restored(bucket)).toMatchObject({ position: 1 });
  put.mockRestore();
  await copyAll(cluster);
  expect(await restored(bucket)).toMatchObject({ position: 2 });
});

test("positions advance and their chunks are merged although some transaction is always open", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket, {}, { tuningOf: () => ({ bucket: { mergeCount: 4 } }) });
  let open = await openTransaction(cluster, "results");
  for (let job = 2; job <= 12; job++) {
    await finish(cluster, job);
    await rounds(cluster, 2);
    const next = await openTransaction(cluster, "results");
    await open.commit();
    open = next;
  }
  await rounds(cluster);
  const { position, resultCount } = await restored(bucket);
  expect(position).toBeWithin(11, resultCount + 1);
  const catalog = await bucket.catalog();
  const offsets = [...catalog.topics.values()].find(({ metadata }) => metadata.name === OFFSETS_TOPIC)!;
  expect(offsets.partitions.flatMap(({ chunks }) => chunks).length).toBeLessThan(8);
  await open.commit();
});

test.each(["deleted", "left out"])("a topic that is %s no longer holds positions back", async (how) => {
  const bucket = newBucket();
  await using cluster = await start(bucket);
  await using _ = await openTransaction(cluster, "results");
  await finish(cluster, 2);
  await rounds(cluster);
  await using admin = await adminOf(cluster);
  const changes = [{ name: "bucket.enable", operation: "set", value: "false" } as const];
  await (how === "deleted"
    ? admin.deleteTopics(["results"])
    : admin.alterConfigs([{ resource: { type: "topic", name: "results" }, changes }]));
  await copyAll(cluster);
  expect(await restored(bucket)).toEqual({ position: 2, resultCount: 0 });
});

test("a round without new positions does not let the next ones wait for a second transaction", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket);
  await using first = await openTransaction(cluster, "results");
  await rounds(cluster, 2);
  await finish(cluster, 2);
  await rounds(cluster, 2);
  await using _ = await openTransaction(cluster, "results");
  await first.commit();
  await rounds(cluster);
  expect(await restored(bucket)).toEqual({ position: 2, resultCount: 2 });
});

test.each(["outlast the undo time", "are uploaded again after their loss"])("waiting positions %s", async (what) => {
  const bucket = newBucket();
  await using cluster = await start(bucket, { "bucket.undo.ms": "30000" }, { tuningOf: () => ({ bucket: { sweepMs: 0 } }) });
  await using first = await openTransaction(cluster, "results");
  await finish(cluster, 2);
  await rounds(cluster);
  const isLost = what.includes("loss");
  if (isLost) rmSync(bucket.files("packs").at(-1)!);
  for (let minutes = 1; minutes <= 4; minutes++) {
    if (!isLost) await cluster.passTime(60_000);
    await write(cluster, "jobs", "job");
    await rounds(cluster, 2);
  }
  await using _ = await openTransaction(cluster, "results");
  await first.commit();
  await rounds(cluster);
  expect(await restored(bucket)).toEqual({ position: 2, resultCount: 2 });
});

test("the bucket alone shows up to which time the copy is complete", async () => {
  const bucket = newBucket();
  await using cluster = await start(bucket);
  const stored = async () => {
    const { out } = await runWith({ isReal: true }, "bucket", "status", "--bucket", bucket.url, "--json");
    return JSON.parse(out).contents.completeAtMs as number;
  };
  const now = () => cluster.node(1).services.io.clock.wall();
  await using open = await openTransaction(cluster, "results");
  await write(cluster, "results", "behind it");
  await rounds(cluster, 2);
  const blockedAt = now();
  cluster.setClockAhead(1, 60_000);
  await write(cluster, "jobs", "copied");
  await rounds(cluster);
  expect(await stored()).toBeWithin(1, blockedAt + 1);

  await open.commit();
  await copyAll(cluster);
  const idleAt = await stored();
  cluster.setClockAhead(1, 61_000);
  expect(idleAt).toBeGreaterThan(blockedAt);
  const { requests } = bucketOf(cluster).stats;
  await rounds(cluster);
  expect(bucketOf(cluster).stats.requests).toBe(requests);
  expect((await statusOf(cluster)).contents!.completeAtMs).toBeGreaterThan(idleAt);
  expect((await runWith({ isReal: true }, "bucket", "status", "--bucket", bucket.url)).out).toContain("Complete up to");
});
