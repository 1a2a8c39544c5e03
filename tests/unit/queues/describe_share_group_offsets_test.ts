import { expect, test } from "bun:test";
import { DescribeShareGroupOffsets } from "../../../lib/protocol/mod.ts";
import { GROUP, Queues, TOPIC } from "../../support/queues/setup.ts";

test("the lag counts the unfinished records, also before the leader has loaded the position", async () => {
  await using queues = await Queues.start();
  await queues.produce(["a", "b", "c", "d", "e"]);
  const member = await queues.member("one");
  await member.fetch({ maxRecords: 4 });
  await member.acknowledge(["accept", 0], ["accept", 2]);
  expect(await queues.offsets()).toEqual([[1, 3]]);
  await queues.cluster.stop(1);
  await queues.cluster.start(1);
  await queues.admin.listGroups();
  expect([await queues.offsets(), queues.cluster.node(1).services.shares.stats().openPartitions]).toEqual([[[1, 3]], 0]);
});

test("the offset of a partition without a position is -1", async () => {
  await using queues = await Queues.start();
  const member = await queues.member("one");
  await member.fetch();
  const topics = [{ topicName: TOPIC, partitions: [0, 1] }, { topicName: "missing", partitions: [0] }];
  const { groups } = await member.client.call(DescribeShareGroupOffsets, {
    groups: [GROUP, "missing"].map((groupId) => ({ groupId, topics })),
  });
  const offsets = groups.map((group) => group.topics.flatMap(({ partitions }) => partitions.map(({ startOffset }) => startOffset)));
  expect(offsets).toEqual([[0, -1, -1], [-1, -1, -1]]);
});
