import { expect, test } from "bun:test";
import { ConsumerGroupHeartbeat, errorName, JoinGroup, OffsetCommit, ShareGroupDescribe } from "../../../lib/protocol/mod.ts";
import { GROUP, Queues, TOPIC } from "../../support/queues/setup.ts";

const LATEST = { "share.auto.offset.reset": "latest" };

test("each member gets all partitions with its first heartbeat, and again only after a change or a lost reply", async () => {
  await using queues = await Queues.start({ partitions: 3 });
  const [one, two] = [await queues.member("one"), await queues.member("two")];
  const joined = await one.heartbeat(0);
  expect([joined.partitions, (await two.heartbeat(0)).partitions]).toEqual([[[0, 1, 2]], [[0, 1, 2]]]);
  expect(await one.heartbeat(joined.memberEpoch)).toMatchObject({ error: "NONE", assignment: null, memberEpoch: joined.memberEpoch });
  await queues.admin.createPartitions({ [TOPIC]: 4 });
  const grown = await one.heartbeat(joined.memberEpoch);
  expect([grown.partitions, (await one.heartbeat(joined.memberEpoch)).partitions]).toEqual([[[0, 1, 2, 3]], [[0, 1, 2, 3]]]);
  expect((await one.heartbeat(grown.memberEpoch + 1)).error).toBe("FENCED_MEMBER_EPOCH");
  expect([(await one.heartbeat(-1)).error, (await one.heartbeat(1)).error]).toEqual(["NONE", "UNKNOWN_MEMBER_ID"]);
});

test("the members divide a topic with many partitions, so that each partition has two of them", async () => {
  await using queues = await Queues.start({ partitions: 100, broker: { "group.share.max.size": "7" } });
  const members = await Promise.all(Array.from({ length: 8 }, (_, at) => queues.member(`m${at}`)));
  const errors = [];
  for (const member of members) errors.push((await member.heartbeat(0)).error);
  expect(errors.slice(6)).toEqual(["NONE", "GROUP_MAX_SIZE_REACHED"]);
  const { groups } = await members[0]!.client.call(ShareGroupDescribe, { groupIds: [GROUP], includeAuthorizedOperations: false });
  const assigned = groups[0]!.members.map(({ assignment }) => assignment.topicPartitions[0]!.partitions);
  expect(assigned.map(({ length }) => length)).toEqual(Array(7).fill(32));
  for (let partition = 0; partition < 100; partition++) expect(assigned.filter((own) => own.includes(partition)).length).toBeGreaterThan(1);
});

test("with the start `latest`, a member gets what is written after its heartbeat, and all of a later partition or topic", async () => {
  await using queues = await Queues.start({ group: LATEST });
  await queues.produce(["old"]);
  const member = await queues.member("one");
  const { memberEpoch } = await member.heartbeat(0, [TOPIC, "later"]);
  await queues.produce(["new"]);
  await queues.admin.createPartitions({ [TOPIC]: 2 });
  await queues.produce(["added"], 1);
  await queues.admin.createTopics([{ name: "later", partitions: 1 }]);
  await queues.produce(["created"], 0, {}, "later");
  await member.heartbeat(memberEpoch);
  expect(await queues.offsets()).toEqual([[1, 1], [0, 1], [0, 1]]);
});

test("a topic that a member has waited for is read in full, even if a new member sees it first", async () => {
  await using queues = await Queues.start({ group: LATEST });
  await (await queues.member("one")).heartbeat(0, ["later"]);
  await queues.admin.createTopics([{ name: "later", partitions: 1 }]);
  await queues.produce(["created"], 0, {}, "later");
  await (await queues.member("two")).heartbeat(0, ["later"]);
  expect(await queues.offsets()).toEqual([[0, 1]]);
});

test("with a duration as its start, a group begins at the first record that is this new", async () => {
  await using queues = await Queues.start({ partitions: 2, group: { "share.auto.offset.reset": "by_duration:PT1H30M" } });
  const hoursAgo = (hours: number) => ({ timestamp: Date.now() - hours * 3_600_000 });
  await queues.produce([hoursAgo(2), hoursAgo(1), hoursAgo(0)]);
  await queues.produce([hoursAgo(2)], 1);
  await (await queues.member("one")).heartbeat(0);
  expect(await queues.offsets()).toEqual([[1, 2], [1, 0]]);
});

test("a member stays through a restart, and is removed when its heartbeats end", async () => {
  const broker = { "group.share.min.session.timeout.ms": "2", "group.share.min.heartbeat.interval.ms": "1" };
  await using queues = await Queues.start({ broker });
  const { memberEpoch } = await (await queues.member("one")).heartbeat(0);
  queues.cluster.kill(1);
  await queues.cluster.start(1);
  const member = await queues.member("one");
  let reply;
  do reply = await member.heartbeat(memberEpoch); while (reply.error === "COORDINATOR_LOAD_IN_PROGRESS");
  expect(reply).toMatchObject({ error: "NONE", partitions: [[0]] });
  await queues.configure({ "share.session.timeout.ms": "2", "share.heartbeat.interval.ms": "1" });
  await member.heartbeat(reply.memberEpoch);
  await member.fetch({ maxWaitMs: 100 });
  expect(await queues.admin.listGroups()).toMatchObject([{ groupId: GROUP, type: "share", state: "Empty" }]);
});

test("a group id belongs to one type of group", async () => {
  await using queues = await Queues.start();
  const member = await queues.member("one");
  await member.heartbeat(0);
  const { client } = member;
  const topics = [{ ...queues.topic(), partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: "" }] }];
  const commit = async () =>
    (await client.call(OffsetCommit, { groupId: GROUP, memberId: "", topics })).topics[0]!.partitions[0]!.errorCode;
  const protocols = [{ name: "range", metadata: new Uint8Array() }];
  const joined = await client.call(JoinGroup, {
    groupId: GROUP,
    memberId: "",
    sessionTimeoutMs: 10_000,
    protocolType: "consumer",
    protocols,
  });
  const modern = {
    groupId: GROUP,
    memberId: "m",
    memberEpoch: 0,
    rebalanceTimeoutMs: 1,
    subscribedTopicNames: [TOPIC],
    topicPartitions: [],
  };
  const codes = [await commit(), joined.errorCode, (await client.call(ConsumerGroupHeartbeat, modern)).errorCode];
  expect(codes.map(errorName)).toEqual(["GROUP_ID_NOT_FOUND", "INCONSISTENT_GROUP_PROTOCOL", "GROUP_ID_NOT_FOUND"]);
  await member.heartbeat(-1);
  await queues.admin.deleteGroups([GROUP]);
  expect([await commit(), (await member.heartbeat(0)).error]).toEqual([0, "GROUP_ID_NOT_FOUND"]);
});
