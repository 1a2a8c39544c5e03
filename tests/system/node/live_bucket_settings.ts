/** The part of `live_settings_test.ts` that needs a bucket. Each test starts with a value that prevents what it then waits for. */
import { expect } from "bun:test";
import { rmSync } from "node:fs";
import { adminOf, bucketOf, copyAll, deadlineOf, statusOf, TestBucket, valueOf, write } from "../bucket/clusters.ts";
import { output, replicaOn } from "../bucket/tiered_topic.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { removeFolder } from "../../support/own_folder.ts";
import { set } from "./live_cluster_settings.ts";

/** The bucket has one record of `orders`. */
const withBucket = (body: (cluster: TestCluster, bucket: TestBucket) => Promise<void>) => async () => {
  const bucket = new TestBucket();
  try {
    await using cluster = await bucket.start({}, { topics: [{ name: "orders", partitions: 1, configs: new Map() }] });
    await write(cluster, "orders", "a");
    await copyAll(cluster);
    await body(cluster, bucket);
  } finally {
    removeFolder(bucket.folder);
  }
};

/** Checks that a record leaves the disk only after a change of the cluster's defaults. */
const evictsAfter = (change: string, earlier: string) =>
  withBucket(async (cluster) => {
    await output(cluster, `config set broker ${earlier}`);
    cluster.setClockAhead(1, 7_200_000);
    for (let count = 0; count < 3; count++) await copyAll(cluster);
    expect(replicaOn(cluster, 1).localStartOffset).toBe(0);
    await output(cluster, `config set broker ${change}`);
    await copyAll(cluster, () => replicaOn(cluster, 1).localStartOffset === 1);
  });

export const BUCKET_BEHAVIOURS: Readonly<Record<string, () => Promise<void>>> = {
  "log.remote.storage.enable": evictsAfter("log.remote.storage.enable=true", "log.local.retention.bytes=0"),
  "log.local.retention.bytes": evictsAfter("log.local.retention.bytes=0", "log.remote.storage.enable=true"),
  "log.local.retention.ms": evictsAfter("log.local.retention.ms=1h", "log.remote.storage.enable=true"),
  "bucket.lag.ms": withBucket(async (cluster, bucket) => {
    await set(cluster, "bucket.lag.ms", "100");
    await copyAll(cluster);
    // Only the timer starts the next round.
    await write(cluster, "orders", "later");
    for (let count = 0; !bucket.has("later"); count++) {
      expect(count).toBeLessThan(10_000);
      await write(cluster, "orders", "lets time pass");
    }
  }),
  "bucket.undo.ms": withBucket(async (cluster) => {
    await using admin = await adminOf(cluster);
    await admin.deleteTopics(["orders"]);
    const deletionsAfter = async (minutes: number) => {
      for (let count = 0; count < minutes; count++) {
        await cluster.passTime(60_000);
        await copyAll(cluster);
      }
      return (await statusOf(cluster)).contents!.deletions;
    };
    expect(await deletionsAfter(3)).toHaveLength(1);
    await set(cluster, "bucket.undo.ms", "1000");
    expect(await deletionsAfter(3)).toEqual([]);
  }),
  "bucket.restore.skip.damaged": withBucket(async (cluster, bucket) => {
    await using admin = await adminOf(cluster);
    await admin.deleteTopics(["orders"]);
    rmSync(bucket.files("packs")[0]!);
    const wanted = { topic: "orders", as: "orders", topicId: null, withDeletedRecords: false };
    valueOf(await bucketOf(cluster).restoreTopic(wanted, deadlineOf(cluster)));
    await copyAll(cluster, async () => (await statusOf(cluster)).restores[0]!.problem?.includes("damaged or missing") === true);
    await set(cluster, "bucket.restore.skip.damaged", "true");
    await cluster.until(({ topics }) => topics.get("orders")!.restore?.source === null);
  }),
};
