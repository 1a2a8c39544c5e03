/** A node that is away for longer than `delete.retention.ms` or loses its disk, while the others compact their logs. */
import { expect, spyOn, test } from "bun:test";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { expiryTime, unpooled } from "../../../lib/io/mod.ts";
import { batchSize, nodeId } from "../../../lib/protocol/mod.ts";
import { LocalPartition, type ReplicaSet } from "../../../lib/replication/mod.ts";
import type { MetadataImage } from "../../../lib/state/mod.ts";
import type { NodeStorage } from "../../../lib/storage/mod.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { TestCluster } from "../../support/cluster.ts";

const PARTITION = { topic: "users", partition: 0 };
const CONFIGS = { "cleanup.policy": "compact", "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0", "segment.ms": "1" };
const stateOf = ({ topics }: MetadataImage) => topics.get("users")!.partitions[0]!;

async function createTopic(cluster: TestCluster, replicas = [3, 1, 2], configs = {}): Promise<void> {
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "users", assignments: new Map([[0, replicas]]), configs: { ...CONFIGS, ...configs } }]);
}

/** Compacts the partition on these nodes often enough to remove every tombstone and marker that may be removed. */
async function compact(cluster: TestCluster, ids: readonly number[]): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  for (let round = 0; round < 4; round++) {
    // The old timestamp closes the segment at the next compaction.
    await producer.send({ topic: "users", key: "filler", value: "x", timestamp: 1 });
    for (const id of ids) {
      const { io: { clock, timers }, storage } = cluster.node(id).services;
      // The time for expiry is behind by the delay of the latest pings.
      for (const nowMs = clock.wall(); expiryTime(clock) < nowMs;) await new Promise<void>((resolve) => timers.after(1, resolve));
      await (storage as NodeStorage).maintain();
    }
  }
}

/** Starts node 3 again, and waits until it leads the partition. */
async function bringBack(cluster: TestCluster): Promise<void> {
  await cluster.start(3);
  await cluster.until((image) => stateOf(image).isr.length === 3);
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.electLeaders([PARTITION]);
  await cluster.until((image) => stateOf(image).leader === 3);
}

/** Keeps all changes of the metadata from the partitions of a node, until the returned function is called. */
function delayMetadata(cluster: TestCluster, id: number): () => void {
  const partitions = cluster.node(id).services.partitions as ReplicaSet;
  const apply = spyOn(partitions, "apply").mockImplementation(() => {});
  return () => {
    const changes = [...apply.mock.calls];
    apply.mockRestore();
    for (const [delta, image] of changes) partitions.apply(delta, image);
  };
}

/** Starts node 3 with a new disk, and lets it copy only the first batch. Followers copy nothing more until the result is disposed. */
async function copyFirstBatch(cluster: TestCluster): Promise<Disposable> {
  await cluster.stop(3);
  cluster.replaceDisk(3);
  const { copy } = LocalPartition.prototype;
  const copied = Promise.withResolvers<void>();
  const spy = spyOn(LocalPartition.prototype, "copy").mockImplementation(
    function (this: LocalPartition, epoch, committed, leader, bufferRef) {
      if (this.topic !== "users") return copy.call(this, epoch, committed, leader, bufferRef);
      if (this.logEndOffset > 0) return { result: "busy", endOffset: -1, epoch: -1 };
      if (leader.records.length === 0) return copy.call(this, epoch, committed, leader, bufferRef);
      const result = copy.call(
        this,
        epoch,
        committed,
        { ...leader, records: leader.records.subarray(0, batchSize(leader.records, 0)) },
        bufferRef,
      );
      if (result.result === "copied") this.whenCopied(result.endOffset, 0, () => copied.resolve());
      return result;
    },
  );
  await cluster.start(3);
  await copied.promise;
  return spy;
}

/** Stops node 2 as soon as node 3 has copied the rest from it. Node 3 then leads. */
async function finishCopy(cluster: TestCluster): Promise<void> {
  await cluster.until((image) => stateOf(image).leader === 2 && stateOf(image).isr.includes(nodeId(3)));
  await cluster.stop(2);
}

/** Returns the committed records as "key=value", without the fillers. */
async function read(cluster: TestCluster): Promise<string[]> {
  const { bootstrapServers } = cluster;
  await using producer = await Producer.connect({ bootstrapServers });
  const { offset: end } = await producer.send({ topic: "users", key: "filler", value: "x", timestamp: 1 });
  await using consumer = await Consumer.connect({ bootstrapServers, autoOffsetReset: "earliest", isolation: "read_committed" });
  consumer.assign([PARTITION]);
  const text = (bytes: Uint8Array | null) => bytes && new TextDecoder().decode(bytes);
  const records: string[] = [];
  for await (const { key, value, offset } of consumer) {
    if (offset === end) break;
    if (text(key) !== "filler") records.push(`${text(key)}=${text(value)}`);
  }
  return records;
}

test("a tombstone stays until a node that was away has copied it", async () => {
  await using cluster = await TestCluster.start();
  await createTopic(cluster);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "users", key: "ada", value: "secret", timestamp: 1 });
  await cluster.stop(3);
  await producer.send({ topic: "users", key: "ada", value: null, timestamp: 1 });
  await compact(cluster, [1, 2]);
  expect(await read(cluster)).toEqual(["ada=null"]);

  await bringBack(cluster);
  expect(await read(cluster)).toEqual(["ada=secret", "ada=null"]);
  await compact(cluster, [1, 2, 3]);
  expect(await read(cluster)).toEqual([]);
});

test("a follower with outdated metadata keeps a tombstone for a node that was away", async () => {
  await using cluster = await TestCluster.start({ nodes: 5 });
  await createTopic(cluster, [1, 2, 3], { "min.insync.replicas": "1" });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "users", key: "ada", value: "secret", timestamp: 1 });
  const deliverMetadata = delayMetadata(cluster, 2);
  await cluster.stop(3);
  await producer.send({ topic: "users", key: "ada", value: null, timestamp: 1 });
  await compact(cluster, [2]);
  deliverMetadata();

  // Node 3 copies the missing records from node 2, and then leads.
  await cluster.stop(1);
  await cluster.start(3);
  await cluster.until((image) => stateOf(image).isr.length === 2);
  await cluster.stop(2);
  expect(await read(cluster)).toEqual(["ada=secret", "ada=null"]);
});

test("an abort marker stays until a node that was away has copied it", async () => {
  await using cluster = await TestCluster.start();
  await createTopic(cluster);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId: "signup" });
  const aborted = producer.transaction(async (transaction) => {
    await transaction.send({ topic: "users", key: "ada", value: "aborted", timestamp: 1 });
    await cluster.stop(3);
    throw new Error("Give up");
  });
  await expect(aborted).rejects.toThrow("Give up");
  // Without the abort marker, this commit would also cover the first record.
  await producer.transaction((transaction) => transaction.send({ topic: "users", key: "bob", value: "committed", timestamp: 1 }));
  await compact(cluster, [1, 2]);

  await bringBack(cluster);
  expect(await read(cluster)).toEqual(["bob=committed"]);
});

test.each(["keeps running", "restarts", "crashes"])("a node with a new disk that %s gets no deleted key from two leaders", async (fate) => {
  await using cluster = await TestCluster.start({ nodes: 5 });
  await createTopic(cluster, [1, 2, 3], { "min.insync.replicas": "1" });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "users", key: "ada", value: "secret", timestamp: 1 });
  await producer.send({ topic: "users", key: "ada", value: null, timestamp: 1 });
  await compact(cluster, [2]);
  {
    using _paused = await copyFirstBatch(cluster);
    if (fate === "restarts") await cluster.stop(3);
    if (fate === "crashes") cluster.kill(3);
    if (fate !== "keeps running") await cluster.start(3);
    await cluster.stop(1);
  }
  await finishCopy(cluster);
  expect(await read(cluster)).toEqual([]);
});

test("a node with a new disk gets no aborted record without its marker from two leaders", async () => {
  await using cluster = await TestCluster.start({ nodes: 5 });
  await createTopic(cluster, [1, 2, 3], { "min.insync.replicas": "1" });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId: "signup" });
  const aborted = producer.transaction(async (transaction) => {
    await transaction.send({ topic: "users", key: "ada", value: "aborted", timestamp: 1 });
    throw new Error("Give up");
  });
  await expect(aborted).rejects.toThrow("Give up");
  await producer.transaction((transaction) => transaction.send({ topic: "users", key: "bob", value: "committed", timestamp: 1 }));
  await compact(cluster, [2]);
  // Node 2 must still know after a crash that it has removed the marker.
  cluster.kill(2);
  await cluster.start(2);
  await cluster.until((image) => stateOf(image).isr.length === 3);
  {
    using _paused = await copyFirstBatch(cluster);
    await cluster.stop(1);
  }
  await finishCopy(cluster);
  expect(await read(cluster)).toEqual(["bob=committed"]);
});

test("a former leader forgets an open transaction if it has another record in place of the deleted marker", async () => {
  await using cluster = await TestCluster.start();
  await createTopic(cluster, [3, 1, 2], { "cleanup.policy": "delete" });
  const partitionOn = (id: number) => cluster.node(id).services.partitions.byName("users", 0)!;
  const deadline = () => cluster.node(1).services.io.deadlines.in("test", 30_000);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId: "signup" });
  await producer.transaction(async (transaction) => {
    await transaction.send({ topic: "users", key: "ada", value: "deleted" });
    // Only node 3 gets this record. The other nodes get the marker at its offset.
    cluster.isolate(3);
    expect(partitionOn(3).append(batch(1), unpooled, { acks: 1, internal: true }).ok).toBe(true);
    await new Promise((acknowledged) => partitionOn(3).whenAcknowledged(1, 1, deadline(), { acknowledged }, 0));
    cluster.kill(3);
  });
  await using other = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await new Promise<void>((resolve) => {
    const check = () => partitionOn(1).lastStableOffset === 2 && resolve();
    partitionOn(1).subscribe(check);
    check();
  });
  await other.send({ topic: "users", key: "bob", value: "committed" });
  await partitionOn(1).advanceLogStart(2, deadline());

  await bringBack(cluster);
  expect(partitionOn(3).lastStableOffset).toBe(3);
  expect(await read(cluster)).toEqual(["bob=committed"]);
});
