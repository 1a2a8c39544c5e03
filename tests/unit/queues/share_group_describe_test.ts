import { expect, test } from "bun:test";
import { errorName, ShareGroupDescribe } from "../../../lib/protocol/mod.ts";
import { GROUP, Queues, TOPIC } from "../../support/queues/setup.ts";

test("ShareGroupDescribe shows the members with their subscriptions and partitions", async () => {
  await using queues = await Queues.start({ partitions: 2 });
  const member = await queues.member("one");
  const { memberEpoch } = await member.heartbeat(0, ["missing", TOPIC]);
  const { groups } = await member.client.call(ShareGroupDescribe, { groupIds: [GROUP, "other", ""], includeAuthorizedOperations: false });
  expect(groups.map(({ errorCode }) => errorName(errorCode))).toEqual(["NONE", "GROUP_ID_NOT_FOUND", "INVALID_GROUP_ID"]);
  const assignment = { topicPartitions: [{ topicName: TOPIC, partitions: [0, 1] }] };
  expect(groups[0]).toMatchObject({
    groupState: "Stable",
    members: [{ memberId: "one", memberEpoch, clientId: "test", subscribedTopicNames: [TOPIC, "missing"], assignment }],
  });
});
