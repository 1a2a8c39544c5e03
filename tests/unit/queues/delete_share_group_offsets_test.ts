import { expect, test } from "bun:test";
import { DeleteShareGroupOffsets, errorName } from "../../../lib/protocol/mod.ts";
import { GROUP, Queues, TOPIC } from "../../support/queues/setup.ts";

test("a group starts again after the deletion of its offsets, and after its own deletion", async () => {
  await using queues = await Queues.start();
  await queues.produce(["a"]);
  const member = await queues.member("one");
  const finish = async () => [await member.jobs(), await member.acknowledge(["accept", 0])];
  const remove = async (topicName: string) => {
    const reply = await member.client.call(DeleteShareGroupOffsets, { groupId: GROUP, topics: [{ topicName }] });
    return errorName(reply.errorCode || reply.responses[0]!.errorCode);
  };
  await member.heartbeat(0);
  await finish();
  expect([await remove(TOPIC), (await queues.admin.deleteGroups([GROUP])).get(GROUP)!.ok]).toEqual(["NON_EMPTY_GROUP", false]);
  await member.heartbeat(-1);
  expect([await remove("other"), await remove(TOPIC), await queues.offsets()]).toEqual(["UNKNOWN_TOPIC_OR_PARTITION", "NONE", []]);
  expect(await finish()).toEqual([["a#1"], "NONE"]);
  await queues.admin.deleteGroups([GROUP]);
  expect([await remove(TOPIC), await queues.admin.listGroups()]).toEqual(["GROUP_ID_NOT_FOUND", []]);
  expect(await finish()).toEqual([["a#1"], "NONE"]);
});

test("the deletion of a topic deletes the positions in it", async () => {
  await using queues = await Queues.start();
  const member = await queues.member("one");
  await member.fetch();
  await queues.admin.deleteTopics([TOPIC]);
  // This write follows the tombstones.
  await member.heartbeat(0);
  const { groups, shares } = queues.cluster.node(1).services;
  const { progress } = groups.shareProgress(GROUP);
  expect([progress!.topics, progress!.windowOf(member.topicId, 0), shares.stats().openPartitions]).toEqual([[], null, 0]);
});
