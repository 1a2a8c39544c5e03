import { expect, test } from "bun:test";
import { consumerGroupDescribe } from "../../../../lib/broker/handlers/consumer_group_describe.ts";
import { consumerGroupHeartbeat } from "../../../../lib/broker/handlers/consumer_group_heartbeat.ts";
import { deleteGroups } from "../../../../lib/broker/handlers/delete_groups.ts";
import { describeGroups } from "../../../../lib/broker/handlers/describe_groups.ts";
import { listGroups } from "../../../../lib/broker/handlers/list_groups.ts";
import { offsetCommit } from "../../../../lib/broker/handlers/offset_commit.ts";
import { offsetDelete } from "../../../../lib/broker/handlers/offset_delete.ts";
import { offsetFetch } from "../../../../lib/broker/handlers/offset_fetch.ts";
import { errorName } from "../../../../lib/protocol/mod.ts";
import { GroupClient, ORDERS, versionsOf } from "./groups_setup.ts";

const beat = (more: object = {}) => ({ groupId: "g", memberId: "a", memberEpoch: 1, ...more });
const join = (more: object = {}) =>
  beat({ memberEpoch: 0, rebalanceTimeoutMs: 60_000, subscribedTopicNames: ["orders"], topicPartitions: [], ...more });
const commit = (epoch: number, more: object = {}) => ({
  groupId: "g",
  generationIdOrMemberEpoch: epoch,
  memberId: "a",
  topics: [{
    name: "orders",
    topicId: ORDERS.topicId,
    partitions: [{ partitionIndex: 0, committedOffset: 5, committedLeaderEpoch: 4, committedMetadata: "" }],
  }],
  ...more,
});

async function commitError(client: GroupClient, version: number, request: object): Promise<string> {
  const { topics } = await client.ask(offsetCommit, version, request);
  return errorName(topics[0]!.partitions[0]!.errorCode) ?? "";
}

for (const version of versionsOf(consumerGroupHeartbeat)) {
  test(`consumerGroupHeartbeat v${version} joins a group, and assigns all partitions`, async () => {
    const client = new GroupClient();
    const reply = await client.ask(consumerGroupHeartbeat, version, join());
    expect(reply).toMatchObject({ errorCode: 0, memberId: "a", memberEpoch: 1, heartbeatIntervalMs: 5_000 });
    expect(reply.assignment).toEqual({ topicPartitions: [{ topicId: ORDERS.topicId, partitions: [0, 1, 2] }] });
    expect((await client.ask(consumerGroupHeartbeat, version, beat())).assignment).toBeNull();
    expect(await client.ask(consumerGroupHeartbeat, version, beat({ memberEpoch: -1 }))).toMatchObject({ errorCode: 0, memberEpoch: -1 });
  });
}

test("consumerGroupHeartbeat refuses invalid requests, and says why", async () => {
  const client = new GroupClient();
  const refusal = async (version: number, request: object) => {
    const { errorCode, errorMessage } = await client.ask(consumerGroupHeartbeat, version, request);
    return [errorName(errorCode), errorMessage];
  };
  expect(await refusal(1, join({ memberId: "" }))).toEqual(["INVALID_REQUEST", "The member id is empty"]);
  expect(await refusal(1, join({ groupId: "" }))).toEqual(["INVALID_REQUEST", "The group id is empty"]);
  expect(await refusal(1, join({ topicPartitions: null }))).toEqual(["INVALID_REQUEST", "A joining member must own no partitions"]);
  expect(await refusal(1, join({ subscribedTopicNames: null }))).toEqual([
    "INVALID_REQUEST",
    "A joining member must send its subscription",
  ]);
  expect(await refusal(1, beat({ memberEpoch: -3 }))).toEqual(["INVALID_REQUEST", "The member epoch -3 is invalid"]);
  expect(await refusal(1, join({ serverAssignor: "mine" }))).toEqual([
    "UNSUPPORTED_ASSIGNOR",
    'Assignor "mine" is not supported. Supported are uniform and range',
  ]);
  expect(await refusal(1, join({ subscribedTopicRegex: "(" }))).toEqual([
    "INVALID_REGULAR_EXPRESSION",
    '"(" is not a valid regular expression',
  ]);
  expect((await client.ask(consumerGroupHeartbeat, 0, join({ memberId: "" }))).memberId).toMatch(/^me-.{36}$/);
});

test("consumerGroupHeartbeat does not serve the protocol while the feature group.version is off", async () => {
  const client = new GroupClient();
  Object.defineProperty(client.node, "image", { value: { ...client.node.image, features: new Map([["group.version", 0]]) } });
  expect(errorName((await client.ask(consumerGroupHeartbeat, 1, join())).errorCode)).toBe("UNSUPPORTED_VERSION");
});

test("a regular expression in RE2 syntax selects topics", async () => {
  const client = new GroupClient();
  const reply = await client.ask(consumerGroupHeartbeat, 1, join({ subscribedTopicNames: null, subscribedTopicRegex: "(?i)ORD\\pL+" }));
  expect(reply.assignment?.topicPartitions).toHaveLength(1);
});

test("offset commits and fetches need the current epoch of the member", async () => {
  const client = new GroupClient();
  await client.ask(consumerGroupHeartbeat, 1, join());
  expect(await commitError(client, 9, commit(1))).toBe("NONE");
  expect(await commitError(client, 9, commit(2))).toBe("STALE_MEMBER_EPOCH");
  expect(await commitError(client, 9, commit(0))).toBe("STALE_MEMBER_EPOCH");
  expect(await commitError(client, 9, commit(1, { memberId: "b" }))).toBe("UNKNOWN_MEMBER_ID");
  expect(await commitError(client, 9, commit(-1, { memberId: "" }))).toBe("UNKNOWN_MEMBER_ID");
  expect(await commitError(client, 8, commit(1))).toBe("UNSUPPORTED_VERSION");
  const fetch = async (memberId: string | null, memberEpoch: number) => {
    const topics = [{ name: "orders", partitionIndexes: [0] }];
    const { groups } = await client.ask(offsetFetch, 9, { groups: [{ groupId: "g", memberId, memberEpoch, topics }] });
    return errorName(groups![0]!.errorCode ?? 0);
  };
  expect([await fetch("a", 1), await fetch("a", 0), await fetch("b", 1), await fetch(null, -1)])
    .toEqual(["NONE", "STALE_MEMBER_EPOCH", "UNKNOWN_MEMBER_ID", "NONE"]);
});

test("a member may commit with an earlier epoch while it keeps the partition", async () => {
  const client = new GroupClient();
  await client.ask(consumerGroupHeartbeat, 1, join());
  await client.ask(consumerGroupHeartbeat, 1, join({ memberId: "b" }));
  client.node.time.advance(1_000);
  await client.ask(consumerGroupHeartbeat, 1, beat({ memberId: "b", memberEpoch: 1 }));
  const owned = [{ topicId: ORDERS.topicId, partitions: [0, 1] }];
  expect((await client.ask(consumerGroupHeartbeat, 1, beat({ topicPartitions: owned }))).memberEpoch).toBe(2);
  expect(await commitError(client, 9, commit(1))).toBe("NONE");
});

test("each new assignment is reported as a rebalance", async () => {
  const client = new GroupClient();
  const reported: unknown[] = [];
  client.node.groups.onRebalanced((group) => reported.push(group));
  await client.ask(consumerGroupHeartbeat, 1, join());
  await client.ask(consumerGroupHeartbeat, 1, beat());
  expect(reported).toEqual([{ groupId: "g", generation: 1, protocolType: "consumer", protocolName: "uniform", members: ["a"] }]);
});

test("groups are listed, described and deleted", async () => {
  const client = new GroupClient();
  await client.ask(consumerGroupHeartbeat, 1, join());
  expect((await client.ask(listGroups, 5, { typesFilter: ["consumer"] })).groups).toEqual([
    { groupId: "g", protocolType: "consumer", groupState: "Stable", groupType: "consumer" },
  ]);
  const { groups: [described, missing] } = await client.ask(consumerGroupDescribe, 1, {
    groupIds: ["g", "x"],
    includeAuthorizedOperations: true,
  });
  const assignment = { topicPartitions: [{ topicId: ORDERS.topicId, topicName: "orders", partitions: [0, 1, 2] }] };
  expect(described).toMatchObject({ groupState: "Stable", groupEpoch: 1, assignmentEpoch: 1, assignorName: "uniform" });
  expect(described!.members[0]).toMatchObject({ memberId: "a", memberEpoch: 1, memberType: 1, assignment, targetAssignment: assignment });
  expect([errorName(missing!.errorCode), missing!.errorMessage]).toEqual(["GROUP_ID_NOT_FOUND", "Group x not found."]);
  expect(errorName((await client.ask(describeGroups, 6, { groups: ["g"] })).groups[0]!.errorCode)).toBe("GROUP_ID_NOT_FOUND");

  const remove = async () => errorName((await client.ask(deleteGroups, 2, { groupsNames: ["g"] })).results[0]!.errorCode);
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 0 }] }];
  const { topics: [row] } = await client.ask(offsetDelete, 0, { groupId: "g", topics });
  expect(errorName(row!.partitions[0]!.errorCode)).toBe("GROUP_SUBSCRIBED_TO_TOPIC");
  expect(await remove()).toBe("NON_EMPTY_GROUP");
  await client.ask(consumerGroupHeartbeat, 1, beat({ memberEpoch: -1 }));
  expect(await remove()).toBe("NONE");
  expect((await client.ask(listGroups, 5, {})).groups).toEqual([]);
});

test("consumerGroupDescribe finds no classic group, and the message says so", async () => {
  const client = new GroupClient();
  await client.ask(offsetCommit, 8, commit(-1, { memberId: "", groupId: "classic" }));
  const { groups } = await client.ask(consumerGroupDescribe, 1, { groupIds: ["classic"] });
  expect(groups[0]!.errorMessage).toBe("Group classic is not a consumer group.");
});
