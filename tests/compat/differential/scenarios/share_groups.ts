/** The members and offsets of share groups (KIP-932), and requests that are meant for another type of group. */
import {
  AlterShareGroupOffsets,
  ConsumerGroupDescribe,
  ConsumerGroupHeartbeat,
  DeleteGroups,
  DeleteShareGroupOffsets,
  DescribeGroups,
  DescribeShareGroupOffsets,
  Heartbeat,
  JoinGroup,
  LeaveGroup,
  ListGroups,
  OffsetCommit,
  OffsetDelete,
  OffsetFetch,
  ShareGroupDescribe,
  ShareGroupHeartbeat,
  SyncGroup,
} from "../../../../lib/protocol/mod.ts";
import { type Peer, type Reply, until } from "../peer.ts";
import { batch } from "./batches.ts";
import { configure, offsetsAtLag, queueOf, range, Worker, write } from "./queue.ts";
import { made } from "./topics.ts";

const LEAVE = -1;
/** Kafka otherwise waits a second between two assignments. */
const AT_ONCE = { "share.assignment.interval.ms": "0" };

const joining = (groupId: string, memberId: string, topic = groupId) => ({
  groupId,
  memberId,
  memberEpoch: 0,
  subscribedTopicNames: [topic],
});
const describing = (groupId: string) => ({ groupIds: [groupId], includeAuthorizedOperations: true });
const committing = (groupId: string, name: string) => ({
  groupId,
  generationIdOrMemberEpoch: -1,
  memberId: "",
  topics: [{ name, partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }] }],
});
const resetting = (groupId: string, topicName: string, startOffset: number, partitionIndex = 0) => ({
  groupId,
  topics: [{ topicName, partitions: [{ partitionIndex, startOffset }] }],
});

/** Repeats heartbeats until the member has `count` partitions. Kafka assigns a partition only after it has stored its start offset. */
async function assigned(peer: Peer, groupId: string, memberId: string, count: number) {
  let memberEpoch = 0;
  await until(peer.bootstrap, `"${memberId}" has ${count} partitions`, async (other) => {
    const { groups: [group] } = await other.ask("", ShareGroupDescribe, 1, describing(groupId));
    const member = group.members.find((one: Reply) => one.memberId === memberId);
    ({ memberEpoch } = await other.ask("", ShareGroupHeartbeat, 1, { groupId, memberId, memberEpoch: member.memberEpoch }));
    return memberEpoch === member.memberEpoch &&
      member.assignment.topicPartitions.flatMap((topic: Reply) => topic.partitions).length === count;
  });
  return { groupId, memberId, memberEpoch };
}

async function members(peer: Peer): Promise<void> {
  const groupId = "workers";
  await configure(peer, groupId, AT_ONCE);
  const queue = { peer, groupId, topicId: await made(peer, groupId) };
  await made(peer, "more-work", 2);
  await write(queue, batch({ count: 3 }));
  const beat = (what: string, request: object) => peer.ask(what, ShareGroupHeartbeat, 1, request);
  const describe = (what: string) => peer.ask(what, ShareGroupDescribe, 1, describing(groupId));
  const list = (what: string) => peer.ask(what, ListGroups, 5, { statesFilter: [], typesFilter: ["share"] });
  await beat("first join", { ...joining(groupId, "a"), rackId: "east" });
  let a = await assigned(peer, groupId, "a", 1);
  await beat("no change", a);
  await beat("the same subscription", { ...a, subscribedTopicNames: [groupId] });
  await beat("epoch too high", { ...a, memberEpoch: 99 });
  await beat("unknown member", { ...a, memberId: "nobody" });
  await describe("one member");
  await list("with a member");
  await peer.ask("starts at the end", DescribeShareGroupOffsets, 1, { groups: [{ groupId, topics: null }] });
  await beat("second member", joining(groupId, "b"));
  const b = await assigned(peer, groupId, "b", 1);
  a = await assigned(peer, groupId, "a", 1);
  await describe("two members share a partition");
  await beat("join again", joining(groupId, "b"));
  await peer.ask("with members", DeleteGroups, 2, { groupsNames: [groupId] });
  await peer.ask("with members", AlterShareGroupOffsets, 0, resetting(groupId, groupId, 0));
  await peer.ask("with members", DeleteShareGroupOffsets, 0, { groupId, topics: [{ topicName: groupId }] });
  await beat("leave", { ...b, memberEpoch: LEAVE });
  await beat("leave twice", { ...b, memberEpoch: LEAVE });
  await beat("first subscription to a topic", { ...a, subscribedTopicNames: ["more-work", "no-such-work"] });
  a = await assigned(peer, groupId, "a", 2);
  await describe("another subscription");
  await beat("empty subscription", { ...a, subscribedTopicNames: [] });
  await beat("last member leaves", { ...a, memberEpoch: LEAVE });
  await describe("empty");
  await list("without members");
  await peer.ask("a share group", DeleteGroups, 2, { groupsNames: [groupId] });
  await describe("deleted");
  await peer.ask("deleted", DescribeShareGroupOffsets, 1, { groups: [{ groupId, topics: null }] });
}

async function invalidHeartbeats(peer: Peer): Promise<void> {
  const changes = {
    "empty group": { groupId: "" },
    "blank group": { groupId: " " },
    "empty member": { memberId: "" },
    "long member": { memberId: "m".repeat(37) },
    "empty rack": { rackId: "" },
    "no subscription": { subscribedTopicNames: null },
    "empty subscription": { subscribedTopicNames: [] },
    "epoch -2": { memberEpoch: -2 },
    "unknown group": { memberEpoch: 1 },
    "leave an unknown group": { memberEpoch: LEAVE },
  };
  for (const [what, change] of Object.entries(changes)) {
    await peer.ask(`invalid, ${what}`, ShareGroupHeartbeat, 1, { ...joining("no-workers", "a"), ...change });
  }
}

async function offsets(peer: Peer): Promise<void> {
  const queue = await queueOf(peer, "resets", [5, 5], {}, 2);
  const { groupId } = queue;
  const describe = (what: string, topics: unknown, id = groupId) =>
    peer.every(what, DescribeShareGroupOffsets, () => ({ groups: [{ groupId: id, topics }] }));
  const alter = (what: string, request: object) => peer.ask(what, AlterShareGroupOffsets, 0, request);
  const remove = (what: string, names: readonly string[], id = groupId) =>
    peer.ask(what, DeleteShareGroupOffsets, 0, { groupId: id, topics: names.map((topicName) => ({ topicName })) });
  await made(peer, "never-read");
  await describe("all of a queue", null);
  await describe("no topics", []);
  await describe("a topic without offsets", [{ topicName: "never-read", partitions: [0] }]);
  await describe("unknown topic", [{ topicName: "no-such-work", partitions: [0] }]);
  await describe("empty id", null, "");
  await alter("forward", resetting(groupId, groupId, 7));
  await offsetsAtLag(queue, "after a reset", 3);
  using a = await Worker.connect(queue, "a");
  await a.fetch("after a reset");
  await a.acknowledge("accept and close", [range(7, 9, "accept")], { shareSessionEpoch: -1 });
  await offsetsAtLag(queue, "at the end", 0);
  await alter("beyond the end", resetting(groupId, groupId, 99, 1));
  await describe("beyond the end", [{ topicName: groupId, partitions: [1] }]);
  await alter("unknown topic", resetting(groupId, "no-such-work", 0));
  await alter("unknown partition", resetting(groupId, groupId, 0, 9));
  await alter("empty id", resetting("", groupId, 0));
  await alter("no topics", { groupId, topics: [] });
  await alter("creates a group", resetting("made-by-reset", groupId, 2));
  await peer.ask("made by a reset", ShareGroupDescribe, 1, describing("made-by-reset"));
  await remove("empty id", [groupId], "");
  await remove("no topics", []);
  await remove("a topic without offsets", ["never-read"]);
  await remove("unknown topic", ["no-such-work"]);
  await remove("a topic", [groupId]);
  await describe("after their deletion", null);
}

async function otherTypes(peer: Peer): Promise<void> {
  const { groupId } = await queueOf(peer, "only-shared", [1], AT_ONCE);
  const classic = { groupId, generationId: 1, memberId: "a" };
  const protocols = [{ name: "range", metadata: new Uint8Array() }];
  const join = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000, memberId: "", protocolType: "consumer", protocols };
  const consumer = (id: string) => ({ ...joining(id, "a", groupId), rebalanceTimeoutMs: 30_000, topicPartitions: [] });
  const what = "to a share group";
  await peer.ask(what, JoinGroup, 9, { groupId, ...join });
  await peer.ask(what, SyncGroup, 5, { ...classic, assignments: [] });
  await peer.ask(what, Heartbeat, 4, classic);
  await peer.ask(what, LeaveGroup, 5, { groupId, members: [{ memberId: "a", groupInstanceId: null }] });
  await peer.ask(what, ConsumerGroupHeartbeat, 1, consumer(groupId));
  await peer.ask(what, ConsumerGroupDescribe, 1, describing(groupId));
  await peer.every(what, DescribeGroups, () => ({ groups: [groupId], includeAuthorizedOperations: false }), { from: 5 });
  await peer.ask(what, OffsetCommit, 9, committing(groupId, groupId));
  await peer.ask(what, OffsetFetch, 9, { groups: [{ groupId, topics: [{ name: groupId, partitionIndexes: [0] }] }] });
  await peer.ask(`${what}, all topics`, OffsetFetch, 9, { groups: [{ groupId, topics: null }] });
  await peer.ask(what, OffsetDelete, 0, { groupId, topics: [{ name: groupId, partitions: [{ partitionIndex: 0 }] }] });

  await peer.ask("not shared", OffsetCommit, 9, committing("only-offsets", groupId));
  await peer.ask("not shared", ConsumerGroupHeartbeat, 1, { ...consumer("only-consumers"), subscribedTopicNames: [] });
  for (const id of ["only-offsets", "only-consumers"]) {
    await peer.ask(id, ShareGroupHeartbeat, 1, joining(id, "b", groupId));
    await peer.ask(id, ShareGroupDescribe, 1, describing(id));
    await peer.ask(id, DescribeShareGroupOffsets, 1, { groups: [{ groupId: id, topics: null }] });
    await peer.ask(id, AlterShareGroupOffsets, 0, resetting(id, groupId, 0));
    await peer.ask(id, DeleteShareGroupOffsets, 0, { groupId: id, topics: [{ topicName: groupId }] });
  }
}

export const scenarios = {
  "members of share groups": members,
  "invalid heartbeats of share groups": invalidHeartbeats,
  "offsets of share groups": offsets,
  "share groups and other types of groups": otherTypes,
};
