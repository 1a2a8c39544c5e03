/** Consumer groups that use the protocol of KIP-848: members, assignments, offsets and errors. */
import {
  ConsumerGroupDescribe,
  ConsumerGroupHeartbeat,
  DeleteGroups,
  DescribeGroups,
  Heartbeat,
  IncrementalAlterConfigs,
  JoinGroup,
  LeaveGroup,
  ListGroups,
  OffsetCommit,
  OffsetDelete,
  OffsetFetch,
  SyncGroup,
  TxnOffsetCommit,
} from "../../../../lib/protocol/mod.ts";
import { type Peer, type Reply, until } from "../peer.ts";
import { FOREIGN_ID, made } from "./topics.ts";
import { transactionsReady } from "./transactions.ts";

/** Resource type of settings. */
const GROUP = 32;
const LEAVE = -1;
const LEAVE_TEMPORARILY = -2;

interface Member {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
}

const joining = (groupId: string, memberId: string, topic: string, more: object = {}) => ({
  groupId,
  memberId,
  memberEpoch: 0,
  rebalanceTimeoutMs: 30_000,
  subscribedTopicNames: [topic],
  topicPartitions: [],
  ...more,
});

/**
 * Waits until the coordinator of a group can assign a new topic. Kafka's coordinators learn of topics one after the other. Turns off the shortest time
 * between two assignments, so that the results do not depend on the speed of the brokers.
 */
async function knownTo(peer: Peer, groupId: string, topic: string): Promise<void> {
  await peer.ask(`settings of ${groupId}`, IncrementalAlterConfigs, 1, {
    resources: [{
      resourceType: GROUP,
      resourceName: groupId,
      configs: [{ name: "consumer.assignment.interval.ms", configOperation: 0, value: "0" }],
    }],
    validateOnly: false,
  });
  await until(peer.bootstrap, `group "${groupId}" knows topic "${topic}"`, async (other) => {
    const joined: Reply = await other.ask("", ConsumerGroupHeartbeat, 1, joining(groupId, "first", topic));
    await other.ask("", ConsumerGroupHeartbeat, 1, { groupId, memberId: "first", memberEpoch: LEAVE });
    const deleted: Reply = await other.ask("", DeleteGroups, 2, { groupsNames: [groupId] });
    return joined?.assignment?.topicPartitions.length === 1 && deleted?.results[0].errorCode === 0;
  });
}

/** Repeats heartbeats until the member has `count` partitions. Kafka computes assignments in the background. */
async function assigned(peer: Peer, { groupId, memberId }: Member, count: number): Promise<Member> {
  let memberEpoch = 0;
  await until(peer.bootstrap, `"${memberId}" has ${count} partitions`, async (other) => {
    const { groups: [group] }: Reply = await other.ask("", ConsumerGroupDescribe, 1, {
      groupIds: [groupId],
      includeAuthorizedOperations: false,
    });
    const member = group.members.find((one: Reply) => one.memberId === memberId);
    if (member === undefined) return false;
    memberEpoch = member.memberEpoch;
    const partitions = member.assignment.topicPartitions.flatMap((topic: Reply) => topic.partitions);
    if (partitions.length === count && memberEpoch === group.groupEpoch) return true;
    await other.ask("", ConsumerGroupHeartbeat, 1, { groupId, memberId, memberEpoch });
    return false;
  });
  return { groupId, memberId, memberEpoch };
}

async function consumerMembers(peer: Peer): Promise<void> {
  const topicId = await made(peer, "modern", 3);
  const all = [{ topicId, partitions: [0, 1, 2] }];
  for (const version of [0, 1]) {
    const groupId = `modern-${version}`;
    await knownTo(peer, groupId, "modern");
    const beat = (what: string, more: object) => peer.ask(what, ConsumerGroupHeartbeat, version, { groupId, memberId: "a", ...more });
    const { memberId }: Reply = await beat("join", joining(groupId, version === 0 ? "" : "a", "modern"));
    await assigned(peer, { groupId, memberId, memberEpoch: 0 }, 3);
    await beat("other subscription", joining(groupId, memberId, "modern-no"));
    await beat("first subscription", joining(groupId, memberId, "modern"));
    const member = await assigned(peer, { groupId, memberId, memberEpoch: 0 }, 3);
    await beat("heartbeat", member);
    await beat("heartbeat with partitions", { ...member, topicPartitions: all });
    await beat("heartbeat of the previous epoch", { ...member, memberEpoch: member.memberEpoch - 1 });
    await beat("heartbeat of the next epoch", { ...member, memberEpoch: member.memberEpoch + 1 });
    await beat("heartbeat of an unknown member", { ...member, memberId: "nobody" });
    await beat("heartbeat in an unknown group", { ...member, groupId: "nowhere" });
    await peer.ask("described", ConsumerGroupDescribe, version, { groupIds: [groupId, "nowhere"], includeAuthorizedOperations: true });
    await peer.ask("of a consumer group", DescribeGroups, 5 + version, { groups: [groupId], includeAuthorizedOperations: false });
    await peer.ask("while it has members", DeleteGroups, 2, { groupsNames: [groupId] });
    await beat("leave in the wrong epoch", { ...member, memberEpoch: LEAVE, memberId: "nobody" });
    await beat("leave", { ...member, memberEpoch: LEAVE });
    await peer.ask("empty", ConsumerGroupDescribe, version, { groupIds: [groupId], includeAuthorizedOperations: false });
    await peer.ask("consumer groups", ListGroups, 5, { statesFilter: [], typesFilter: ["consumer"] });
    await peer.ask("empty", DeleteGroups, 2, { groupsNames: [groupId] });
  }
}

async function invalidHeartbeats(peer: Peer): Promise<void> {
  await made(peer, "strict");
  const valid = joining("strict", "a", "strict");
  const refused = (what: string, more: object) => peer.every(what, ConsumerGroupHeartbeat, () => ({ ...valid, ...more }));
  await refused("empty group", { groupId: "" });
  await refused("blank group", { groupId: " " });
  await refused("no rebalance timeout", { rebalanceTimeoutMs: -1 });
  await refused("no subscription", { subscribedTopicNames: null });
  await refused("with partitions", { topicPartitions: [{ topicId: FOREIGN_ID, partitions: [0] }] });
  await refused("partitions null", { topicPartitions: null });
  await refused("unknown assignor", { serverAssignor: "sticky" });
  await refused("empty instance", { instanceId: "" });
  await refused("empty rack", { rackId: "" });
  await refused("epoch -3", { memberEpoch: -3 });
  await refused("temporary leave without an instance", { memberEpoch: LEAVE_TEMPORARILY });
  await refused("leave an unknown group", { memberEpoch: LEAVE });
  await peer.ask("no member id", ConsumerGroupHeartbeat, 1, { ...valid, memberId: "" });
  for (const subscribedTopicRegex of ["(", "a++", "(?=a)"]) {
    await peer.ask(`regex ${subscribedTopicRegex}`, ConsumerGroupHeartbeat, 1, {
      ...valid,
      subscribedTopicNames: null,
      subscribedTopicRegex,
    });
  }
}

async function staticConsumers(peer: Peer): Promise<void> {
  await made(peer, "kept-instance");
  const instance = { instanceId: "one" };
  const groupId = "instances";
  await knownTo(peer, groupId, "kept-instance");
  const beat = (what: string, more: object) => peer.ask(what, ConsumerGroupHeartbeat, 1, { groupId, ...instance, ...more });
  await beat("join", joining(groupId, "a", "kept-instance", instance));
  const first = await assigned(peer, { groupId, memberId: "a", memberEpoch: 0 }, 1);
  await beat("join while the instance is in use", joining(groupId, "b", "kept-instance", instance));
  await beat("heartbeat of another member with the instance", { ...first, memberId: "b" });
  await beat("leave temporarily", { ...first, memberEpoch: LEAVE_TEMPORARILY });
  await beat("return", joining(groupId, "b", "kept-instance", instance));
  await beat("heartbeat of the old member", first);
  await beat("leave of the old member", { ...first, memberEpoch: LEAVE });
  await peer.ask("described", ConsumerGroupDescribe, 1, { groupIds: [groupId], includeAuthorizedOperations: false });
  await beat("leave", { memberId: "b", memberEpoch: LEAVE });
}

async function consumerOffsets(peer: Peer): Promise<void> {
  await transactionsReady(peer);
  const topicId = await made(peer, "fenced", 2);
  const groupId = "fenced";
  await knownTo(peer, groupId, "fenced");
  await peer.ask("join", ConsumerGroupHeartbeat, 1, joining(groupId, "a", "fenced"));
  const { memberEpoch } = await assigned(peer, { groupId, memberId: "a", memberEpoch: 0 }, 2);
  const partitions = [{ partitionIndex: 0, committedOffset: 5, committedLeaderEpoch: -1, committedMetadata: "" }];
  const topics = [{ name: "fenced", topicId, partitions }];
  const cases = [["current", memberEpoch, "a"], ["earlier", memberEpoch - 1, "a"], ["future", memberEpoch + 1, "a"], ["unknown", 1, "b"], [
    "no",
    -1,
    "",
  ]] as const;
  for (const [what, epoch, memberId] of cases) {
    await peer.every(`${what} member epoch`, OffsetCommit, () => ({ groupId, generationIdOrMemberEpoch: epoch, memberId, topics }));
    const wanted = [{ name: "fenced", topicId, partitionIndexes: [0] }];
    await peer.every(`${what} member epoch`, OffsetFetch, () => ({
      groups: [{ groupId, memberId: memberId === "" ? null : memberId, memberEpoch: epoch, topics: wanted }],
      requireStable: false,
    }), { from: 9 });
    await peer.ask(`${what} member epoch`, TxnOffsetCommit, 3, {
      transactionalId: "t",
      groupId,
      producerId: 4242,
      producerEpoch: 0,
      generationIdOrMemberEpoch: epoch,
      memberId,
      groupInstanceId: null,
      topics,
    });
  }
  await peer.ask("of a subscribed topic", OffsetDelete, 0, { groupId, topics: [{ name: "fenced", partitions: [{ partitionIndex: 0 }] }] });
  await peer.ask("in a consumer group", Heartbeat, 4, { groupId, generationId: memberEpoch, memberId: "a" });
  await peer.ask("in a consumer group", SyncGroup, 5, { groupId, generationId: memberEpoch, memberId: "a", assignments: [] });
  await peer.ask("in a consumer group", LeaveGroup, 5, { groupId, members: [{ memberId: "b", groupInstanceId: null }] });
  await peer.ask("leave", ConsumerGroupHeartbeat, 1, { groupId, memberId: "a", memberEpoch: LEAVE });
  await peer.ask("with offsets", DeleteGroups, 2, { groupsNames: [groupId] });
}

/** Members of both protocols in one group. */
async function mixedGroup(peer: Peer): Promise<void> {
  await made(peer, "mixed", 2);
  const groupId = "mixed";
  await knownTo(peer, groupId, "mixed");
  await peer.ask("join", ConsumerGroupHeartbeat, 1, joining(groupId, "a", "mixed"));
  const alone = await assigned(peer, { groupId, memberId: "a", memberEpoch: 0 }, 2);
  const join = (what: string, more: object = {}) =>
    peer.ask(what, JoinGroup, 9, {
      groupId,
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 30_000,
      memberId: "",
      protocolType: "consumer",
      // A subscription in version 1 to the topic "mixed", without partitions.
      protocols: [{ name: "range", metadata: Buffer.from("0001" + "00000001" + "00056d69786564" + "ffffffff" + "00000000", "hex") }],
      ...more,
    });
  await join("join with another protocol type", { protocolType: "connect", protocols: [{ name: "x", metadata: new Uint8Array() }] });
  const { memberId }: Reply = await join("join with the classic protocol");
  const { generationId }: Reply = await join("to a consumer group", { memberId });
  const classic = { groupId, generationId, memberId };
  const syncing = { ...classic, protocolType: "consumer", protocolName: "range", assignments: [] };
  await peer.ask("while the partitions have another owner", SyncGroup, 5, syncing);
  await peer.ask("of a classic member", Heartbeat, 4, classic);
  await peer.ask("of a classic member, old generation", Heartbeat, 4, { ...classic, generationId: generationId - 1 });
  await peer.ask("of the new member", ConsumerGroupHeartbeat, 1, { groupId, memberId, memberEpoch: generationId });
  await peer.ask("of a mixed group", DescribeGroups, 6, { groups: [groupId], includeAuthorizedOperations: false });
  const revoking: Reply = await peer.ask("gives up a partition", ConsumerGroupHeartbeat, 1, alone);
  await peer.ask("has given up a partition", ConsumerGroupHeartbeat, 1, {
    ...alone,
    topicPartitions: revoking?.assignment?.topicPartitions ?? [],
  });
  await peer.ask("after that", Heartbeat, 4, classic);
  await join("to a consumer group again", { memberId });
  await peer.ask("classic member leaves", LeaveGroup, 5, { groupId, members: [{ memberId, groupInstanceId: null }] });
  await peer.ask("leave", ConsumerGroupHeartbeat, 1, { groupId, memberId: "a", memberEpoch: LEAVE });
}

/** A client with the classic protocol takes over the instance id of the last member with the consumer protocol. */
async function replacedByClassic(peer: Peer): Promise<void> {
  await made(peer, "taken", 2);
  const groupId = "taken-over";
  const instance = { instanceId: "one" };
  await knownTo(peer, groupId, "taken");
  await peer.ask("join", ConsumerGroupHeartbeat, 1, joining(groupId, "a", "taken", instance));
  const { memberEpoch } = await assigned(peer, { groupId, memberId: "a", memberEpoch: 0 }, 2);
  const { memberId, generationId }: Reply = await peer.ask("to a consumer group, replaces its last consumer", JoinGroup, 9, {
    groupId,
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: 30_000,
    memberId: "",
    groupInstanceId: "one",
    protocolType: "consumer",
    // A subscription in version 1 to the topic "taken", without partitions.
    protocols: [{ name: "range", metadata: Buffer.from("0001" + "00000001" + "000574616b656e" + "ffffffff" + "00000000", "hex") }],
  });
  const classic = { groupId, generationId, memberId, groupInstanceId: "one" };
  await peer.ask("after the replacement", ListGroups, 5, { statesFilter: [], typesFilter: ["classic"] });
  await peer.ask("after the replacement", Heartbeat, 4, classic);
  await peer.ask("after the replacement", SyncGroup, 5, { ...classic, protocolType: "consumer", protocolName: "range", assignments: [] });
  await peer.ask("after the replacement", DescribeGroups, 6, { groups: [groupId], includeAuthorizedOperations: false });
  await peer.ask("of the replaced member", ConsumerGroupHeartbeat, 1, { groupId, memberId: "a", memberEpoch, ...instance });
  await peer.ask("leave", LeaveGroup, 5, { groupId, members: [{ memberId, groupInstanceId: "one" }] });
}

export const scenarios = {
  "members of consumer groups": consumerMembers,
  "invalid heartbeats of consumer groups": invalidHeartbeats,
  "static members of consumer groups": staticConsumers,
  "offsets of consumer groups": consumerOffsets,
  "members of both protocols in one group": mixedGroup,
  "a classic member replaces the last consumer of a group": replacedByClassic,
};
