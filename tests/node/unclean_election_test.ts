/** The return of a former leader after an administrator has elected a replica that lacks records. */
import { expect, test } from "bun:test";
import { Admin, Producer } from "../../lib/connect.ts";
import type { MetadataImage } from "../../lib/state/mod.ts";
import { TestCluster } from "../support/cluster.ts";

const KEY = { topic: "orders", partition: 0 };
const stateOf = ({ topics }: MetadataImage) => topics.get("orders")!.partitions[0]!;

test("a former leader whose log starts after the new leader's end copies the records written since an unclean election", async () => {
  await using cluster = await TestCluster.start({ settings: { "min.insync.replicas": "1" } });
  const deadline = () => cluster.node(3).services.io.deadlines.in("test", 30_000);
  const partitionOn = (id: number) => cluster.node(id).services.partitions.byName("orders", 0)!;
  const send = async (values: readonly string[]) => {
    await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
    for (const value of values) await producer.send({ topic: "orders", value });
  };
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [1, 2]]]) }]);
  await cluster.stop(2);
  await send(["a", "b", "c", "d", "e"]);
  await partitionOn(1).deleteRecords(4, deadline());

  cluster.kill(1);
  await cluster.start(2);
  await cluster.until((image) => stateOf(image).leader === -1);
  await cluster.node(3).controller.electLeaders([KEY], true, deadline());
  await send(["x", "y"]);
  // In its next epoch, the leader begins to compare the logs after these two records.
  cluster.kill(2);
  await cluster.start(2);

  await cluster.start(1);
  await cluster.until((image) => stateOf(image).isr.length === 2);
  const { logStartOffset, logEndOffset } = partitionOn(1);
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
  await partitionOn(1).deleteRecords(5, deadline());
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
