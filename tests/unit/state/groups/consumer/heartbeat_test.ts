/** Members of consumer groups join, exchange partitions, and leave. */
import { expect, test } from "bun:test";
import { SETTINGS } from "../scenario.ts";
import { ConsumerGroups, topicId } from "./consumer_groups.ts";

function groupsWithTopic(partitions = 4): ConsumerGroups {
  const groups = new ConsumerGroups();
  groups.topic("t", partitions);
  return groups;
}

test("a new member receives all partitions of its topic with its first heartbeat", () => {
  const groups = groupsWithTopic();
  const a = groups.member("a");
  expect(a.beat()).toBe("t0 t1 t2 t3");
  expect(a.epoch).toBe(1);
  expect(a.beat()).toBe("t0 t1 t2 t3");
  expect(a.reply!.partitions).toBeNull();
});

test("a partition goes to another member only after its owner has given it up", () => {
  const groups = groupsWithTopic();
  const [a, b] = [groups.member("a"), groups.member("b")];
  a.beat();
  expect(b.beat()).toBe("");
  expect(b.epoch).toBe(2);
  // The first member learns that it must give up two partitions, and keeps its epoch until it has done so.
  expect(a.beat()).toBe("t0 t1");
  expect(a.epoch).toBe(1);
  expect(b.beat()).toBe("");
  expect(a.beat()).toBe("t0 t1");
  expect(a.epoch).toBe(2);
  expect(b.beat()).toBe("t2 t3");
});

test("a member that waits for partitions sends heartbeats more often", () => {
  const groups = groupsWithTopic();
  const [a, b] = [groups.member("a"), groups.member("b")];
  a.beat();
  b.beat();
  expect([a.reply!.heartbeatIntervalMs, b.reply!.heartbeatIntervalMs]).toEqual([5_000, 500]);
});

test("a new member of a large group interrupts only the partitions that it receives", () => {
  const groups = groupsWithTopic(1_000);
  const members = Array.from({ length: 100 }, (_, index) => groups.member(`m${index}`));
  const beatAll = () => members.map((member) => member.beat());
  for (let round = 0; round < 4; round++) beatAll();
  const before = members.map(({ owned }) => owned);
  expect(before.every((owned) => owned.length === 10)).toBe(true);
  const joined = groups.member("new");
  joined.beat();
  beatAll();
  beatAll();
  joined.beat();
  expect(joined.owned).toHaveLength(9);
  expect(before.flat().filter((partition) => !joined.owned.includes(partition))).toEqual(members.flatMap(({ owned }) => owned));
});

test("the partitions of a member that leaves go to the others", () => {
  const groups = groupsWithTopic();
  const [a, b] = [groups.member("a"), groups.member("b")];
  a.beat();
  b.beat();
  a.beat();
  a.beat();
  b.beat();
  expect(b.leave()).toBe("NONE");
  expect(a.beat()).toBe("t0 t1 t2 t3");
});

test("a member without heartbeats loses its partitions after the session timeout", () => {
  const groups = groupsWithTopic();
  const [a, b] = [groups.member("a"), groups.member("b")];
  a.beat();
  groups.advance(30_000);
  b.beat();
  groups.advance(20_000);
  expect(b.beat()).toBe("t0 t1 t2 t3");
  expect(a.beat()).toBe("UNKNOWN_MEMBER_ID");
});

test("a member that does not give up partitions is removed after the rebalance timeout", () => {
  const groups = groupsWithTopic();
  const [a, b] = [groups.member("a", { rebalanceTimeoutMs: 10_000 }), groups.member("b")];
  a.beat();
  b.beat();
  a.beat();
  groups.advance(9_000);
  // The member sends heartbeats, but still reports all partitions.
  a.owned = ["t0", "t1", "t2", "t3"];
  expect(groups.heartbeat({ memberId: "a", memberEpoch: a.epoch }).error).toBe("NONE");
  groups.advance(1_000);
  expect(groups.heartbeat({ memberId: "a", memberEpoch: a.epoch }).error).toBe("UNKNOWN_MEMBER_ID");
  expect(b.beat()).toBe("t0 t1 t2 t3");
});

test("a changed number of partitions, a new topic and a deleted topic change the assignment", () => {
  const groups = groupsWithTopic(1);
  const a = groups.member("a", { topicNames: ["t", "u"] });
  expect(a.beat()).toBe("t0");
  groups.topic("t", 2);
  expect(a.beat()).toBe("t0 t1");
  groups.topic("u", 1);
  expect(a.beat()).toBe("t0 t1 u0");
  groups.topic("t", 0);
  expect(a.beat()).toBe("u0");
  a.beat();
  const { epoch } = a;
  groups.topic("other", 5);
  a.beat();
  expect(a.epoch).toBe(epoch);
});

test("a regular expression subscribes to all matching topics, also to later ones", () => {
  const groups = groupsWithTopic(1);
  const a = groups.member("a", { topicNames: null, topicRegex: "t.*" });
  expect(a.beat()).toBe("t0");
  groups.topic("tea", 1);
  expect(a.beat()).toBe("t0 tea0");
  expect(groups.member("b", { topicNames: null, topicRegex: "(" }).beat()).toBe("INVALID_REGULAR_EXPRESSION");
  expect(a.beat({ topicRegex: "tea" })).toBe("tea0");
});

test("a regular expression follows a member's new permissions after ten minutes, without a change of the metadata", () => {
  const groups = groupsWithTopic(1);
  groups.settings = { ...groups.settings, sessionTimeoutMs: 3_600_000 };
  const a = groups.member("a", { topicNames: null, topicRegex: "t.*" });
  expect([a.beat({ clusterTopics: { ...groups.clusterTopics, matching: () => [] } }), a.beat()]).toEqual(["", ""]);
  groups.advance(600_000);
  expect(a.beat()).toBe("t0");
});

test("a member loses the partitions of a topic as soon as it unsubscribes", () => {
  const groups = groupsWithTopic(1);
  groups.topic("u", 1);
  groups.settings = { ...groups.settings, assignmentIntervalMs: 1_000 };
  const a = groups.member("a", { topicNames: ["t", "u"] });
  a.beat();
  expect(a.beat({ topicNames: ["u"] })).toBe("u0");
});

test("a target assignment is computed at most once per interval", () => {
  const groups = groupsWithTopic();
  groups.settings = { ...groups.settings, assignmentIntervalMs: 1_000 };
  const [a, b] = [groups.member("a"), groups.member("b")];
  a.beat();
  b.beat();
  expect(a.beat()).toBe("t0 t1 t2 t3");
  groups.advance(1_000);
  expect(a.beat()).toBe("t0 t1");
});

test("a request with an outdated epoch is rejected, except after a lost reply", () => {
  const groups = groupsWithTopic();
  const [a, b] = [groups.member("a"), groups.member("b")];
  a.beat();
  b.beat();
  a.beat();
  const lost = { memberId: "a", memberEpoch: 1, owned: [{ topicId: topicId("t"), partitions: [0, 1] }] };
  expect(groups.heartbeat(lost).memberEpoch).toBe(2);
  expect(groups.heartbeat(lost).memberEpoch).toBe(2);
  expect(groups.heartbeat({ ...lost, owned: null }).error).toBe("FENCED_MEMBER_EPOCH");
  expect(groups.heartbeat({ ...lost, memberEpoch: 3 }).error).toBe("FENCED_MEMBER_EPOCH");
  expect(groups.heartbeat({ memberId: "x", memberEpoch: 1 }).error).toBe("UNKNOWN_MEMBER_ID");
  expect(groups.heartbeat({ groupId: "other", memberId: "a", memberEpoch: 1 }).error).toBe("GROUP_ID_NOT_FOUND");
});

test("a static member that returns with a new member id keeps its partitions, and the others notice nothing", () => {
  const groups = groupsWithTopic();
  const [a, b] = [groups.member("a", { instanceId: "one" }), groups.member("b", { instanceId: "two" })];
  for (const member of [a, b, a, a, b]) member.beat();
  expect(a.leave(-2)).toBe("NONE");
  const { epoch } = b;
  expect(b.beat()).toBe("t2 t3");
  const returned = groups.member("a2", { instanceId: "one" });
  expect(returned.beat()).toBe("t0 t1");
  b.beat();
  expect([returned.epoch, b.epoch]).toEqual([epoch, epoch]);
  expect(groups.heartbeat({ memberId: "a", instanceId: "one", memberEpoch: epoch }).error).toBe("FENCED_INSTANCE_ID");
  expect(groups.member("a3", { instanceId: "one" }).beat()).toBe("UNRELEASED_INSTANCE_ID");
});

test("a change that does not affect the assignment starts no new epoch", () => {
  const groups = groupsWithTopic();
  const a = groups.member("a", { instanceId: "one" });
  a.beat();
  a.leave(-2);
  const returned = groups.member("a2", { instanceId: "one" });
  returned.beat();
  expect(returned.epoch).toBe(1);
  const { memberId, memberEpoch } = groups.heartbeat({ memberId: "a2", instanceId: "one", memberEpoch: 1, rebalanceTimeoutMs: 7_000 });
  groups.advance(5_000);
  expect(groups.heartbeat({ memberId, instanceId: "one", memberEpoch }).memberEpoch).toBe(1);
});

test("a group has at most as many members as allowed", () => {
  const groups = groupsWithTopic();
  groups.settings = { ...groups.settings, maxSize: 1 };
  const a = groups.member("a");
  a.beat();
  expect(groups.member("b").beat()).toBe("GROUP_MAX_SIZE_REACHED");
  expect(a.beat()).toBe("t0 t1 t2 t3");
});

test("after a restart of the coordinator, members continue where they were", () => {
  const groups = groupsWithTopic();
  const [a, b] = [groups.member("a"), groups.member("b", { topicNames: null, topicRegex: "t", assignor: "range" })];
  a.beat();
  b.beat();
  a.beat();
  groups.restart();
  expect(b.beat()).toBe("");
  expect(a.beat()).toBe("t0 t1");
  expect(b.beat()).toBe("t2 t3");
  expect([a.epoch, b.epoch]).toEqual([2, 2]);
  const { length } = groups.log;
  groups.restart();
  a.beat();
  b.beat();
  expect(groups.log.length).toBe(length);
});

test("changes whose append has failed are written with the next heartbeat", () => {
  const groups = groupsWithTopic();
  const a = groups.member("a");
  groups.appendError = "NOT_ENOUGH_REPLICAS";
  expect(a.beat()).toBe("NOT_ENOUGH_REPLICAS");
  groups.appendError = null;
  expect(a.beat()).toBe("t0 t1 t2 t3");
  groups.restart();
  expect(a.beat()).toBe("t0 t1 t2 t3");
});

test("the members of a group cannot exceed its memory, neither by joining nor by growing, and a member that leaves makes room", () => {
  const groups = groupsWithTopic();
  const rackId = "r".repeat(SETTINGS.groupBytesMax * 0.6);
  const [a, b, c] = [groups.member("a", { rackId }), groups.member("b"), groups.member("c", { rackId })];
  expect([a.beat(), b.beat(), c.beat()]).toEqual(["t0 t1 t2 t3", "", "GROUP_MAX_SIZE_REACHED"]);
  expect(b.beat({ topicNames: [rackId] })).toBe("GROUP_MAX_SIZE_REACHED");
  a.leave();
  expect(c.beat()).not.toBe("GROUP_MAX_SIZE_REACHED");
});

test("members with the same subscription need its memory only once", () => {
  const groups = groupsWithTopic();
  const topicNames = ["t", "x".repeat(SETTINGS.groupBytesMax / 8)];
  expect([..."abcdefgh"].map((id) => groups.member(id, { topicNames }).beat())).not.toContain("GROUP_MAX_SIZE_REACHED");
});

test("a member that gives up a shared subscription makes no room", () => {
  const groups = groupsWithTopic();
  const topicNames = ["t", "x".repeat(SETTINGS.groupBytesMax * 0.2)];
  const [a, b, c] = [groups.member("a", { topicNames }), groups.member("b", { topicNames }), groups.member("c", { topicNames })];
  expect([a.beat(), b.beat(), c.beat(), groups.member("d").beat()]).not.toContain("GROUP_MAX_SIZE_REACHED");
  const grown = { topicNames: ["t"], rackId: "r".repeat(SETTINGS.groupBytesMax * 0.35) };
  expect([b.beat(grown), c.beat(grown)]).toEqual(["", "GROUP_MAX_SIZE_REACHED"]);
});
