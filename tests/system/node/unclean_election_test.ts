/** The return of a former leader after an administrator has elected a replica that lacks records. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import { baseOffsetOf } from "../../../lib/protocol/mod.ts";
import type { MetadataImage } from "../../../lib/state/mod.ts";
import type { NodeStorage } from "../../../lib/storage/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

const KEY = { topic: "orders", partition: 0 };
const stateOf = ({ topics }: MetadataImage) => topics.get("orders")!.partitions[0]!;
const deadlineIn = (cluster: TestCluster) => cluster.node(3).services.io.deadlines.in("test", 30_000);
const partitionOn = (cluster: TestCluster, id: number) => cluster.node(id).services.partitions.byName("orders", 0)!;

/** Starts a cluster in which nodes 1 and 2 have the partition, and node 1 leads it. */
async function start(configs = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start({ settings: { "min.insync.replicas": "1" } });
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [1, 2]]]), configs }]);
  return cluster;
}

/** Sends one batch for each key. Their old timestamps close the segment at the next compaction. */
async function send({ bootstrapServers }: TestCluster, keys: readonly string[]): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers });
  for (const key of keys) await producer.send({ topic: "orders", key, value: "v", timestamp: 1 });
}

/** Starts node 2, and makes it the leader by an unclean election. Both replicas must be down. */
async function electSecond(cluster: TestCluster): Promise<void> {
  await cluster.start(2);
  await cluster.until((image) => stateOf(image).leader === -1);
  await cluster.node(3).controller.electLeaders([KEY], true, deadlineIn(cluster));
  await cluster.until((image) => stateOf(image).leader === 2);
}

async function bringBackFirst(cluster: TestCluster): Promise<void> {
  await cluster.start(1);
  await cluster.until((image) => stateOf(image).isr.length === 2);
}

/** Returns the base offsets of the batches on a node. */
async function batchesOn(cluster: TestCluster, id: number): Promise<number[]> {
  const log = (cluster.node(id).services.storage as NodeStorage).log(partitionOn(cluster, id).topicId, 0)!;
  const offsets: number[] = [];
  for (let next = 0; next < log.logEndOffset; next = offsets.at(-1)! + 1) {
    const { chunks, bufferRef } = await log.read(next, log.logEndOffset, 1, true, deadlineIn(cluster));
    offsets.push(baseOffsetOf(chunks[0]!));
    bufferRef.release();
  }
  return offsets;
}

test("a former leader whose log starts after the new leader's end copies the records written since an unclean election", async () => {
  await using cluster = await start();
  await cluster.stop(2);
  await send(cluster, ["a", "b", "c", "d", "e"]);
  await partitionOn(cluster, 1).advanceLogStart(4, deadlineIn(cluster));

  cluster.kill(1);
  await electSecond(cluster);
  await send(cluster, ["x", "y"]);
  // In its next epoch, the leader begins to compare the logs after these two records.
  cluster.kill(2);
  await cluster.start(2);

  await bringBackFirst(cluster);
  const { logStartOffset, logEndOffset } = partitionOn(cluster, 1);
  expect({ logStartOffset, logEndOffset }).toEqual({ logStartOffset: 0, logEndOffset: 2 });
});

test.each([2, 7])("an empty follower whose log starts after the new leader's end copies all %d records written since", async (count) => {
  await using cluster = await TestCluster.start({ nodes: 5, settings: { "min.insync.replicas": "1" } });
  const deadline = () => cluster.node(4).services.io.deadlines.in("test", 30_000);
  const partitionOn = (id: number) => cluster.node(id).services.partitions.byName("orders", 0)!;
  const send = async (count: number) => {
    await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
    for (let sent = 0; sent < count; sent++) await producer.send({ topic: "orders", value: "x" });
  };
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [1, 2, 3]]]) }]);
  await cluster.stop(2);
  await cluster.stop(3);
  await send(5);
  await partitionOn(1).advanceLogStart(5, deadline());
  // After a restart, the leader no longer has the deleted records in memory. Node 3 continues at offset 5, and knows no leader epoch.
  await cluster.stop(1);
  await cluster.start(1);
  await cluster.start(3);
  await cluster.until((image) => stateOf(image).isr.length === 2);
  await cluster.stop(3);

  cluster.kill(1);
  await cluster.start(2);
  await cluster.until((image) => stateOf(image).leader === -1);
  await cluster.node(4).controller.electLeaders([KEY], true, deadline());
  await send(count);

  await cluster.start(3);
  await cluster.until((image) => stateOf(image).isr.length === 2);
  const { logStartOffset, logEndOffset } = partitionOn(3);
  expect({ logStartOffset, logEndOffset }).toEqual({ logStartOffset: 0, logEndOffset: count });
});

test("a former leader removes the lost records even if the new leader has written nothing", async () => {
  await using cluster = await start();
  await send(cluster, ["kept"]);
  await cluster.stop(2);
  await send(cluster, ["lost", "lost"]);
  await cluster.stop(1);
  await electSecond(cluster);

  await bringBackFirst(cluster);
  const { highWatermark, logEndOffset } = partitionOn(cluster, 1);
  expect({ highWatermark, logEndOffset }).toEqual({ highWatermark: 1, logEndOffset: 1 });
});

test("a former leader removes the lost records at offsets that the new leader has compacted", async () => {
  await using cluster = await start({ "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1" });
  await send(cluster, ["kept"]);
  await cluster.stop(2);
  await send(cluster, ["lost", "also lost"]);
  await cluster.stop(1);
  await electSecond(cluster);
  await send(cluster, ["x", "x", "x", "x"]);
  await (cluster.node(2).services.storage as NodeStorage).maintain();
  expect(await batchesOn(cluster, 2)).toEqual([0, 4]);

  await bringBackFirst(cluster);
  expect(await batchesOn(cluster, 1)).toEqual([0, 4]);
});

test("a former leader copies a value again that it has compacted in favour of a lost one", async () => {
  await using cluster = await start({ "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1" });
  await send(cluster, ["ada", "bob"]);
  await cluster.stop(2);
  await send(cluster, ["ada"]);
  await (cluster.node(1).services.storage as NodeStorage).maintain();
  await cluster.stop(1);
  await electSecond(cluster);

  await bringBackFirst(cluster);
  expect(await batchesOn(cluster, 1)).toEqual([0, 1]);
});
