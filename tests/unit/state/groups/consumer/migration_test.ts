/** Groups change their protocol while they have members, one member after the other. */
import { expect, test } from "bun:test";
import { readAssignment } from "../../../../../lib/state/groups/consumer/classic_protocol.ts";
import { encodeGroupRecord } from "../../../../../lib/state/groups/mod.ts";
import type { HeartbeatReply, JoinCommand, JoinReply, LeaveReply, SyncReply } from "../../../../../lib/state/groups/mod.ts";
import { ConsumerGroups, topicId } from "./consumer_groups.ts";

/** A member of the classic protocol that gives up all its partitions before it joins again. */
class ClassicTestMember {
  readonly #groups: ConsumerGroups;
  readonly #instanceId: string | null;
  memberId = "";
  generation = -1;
  leader = "";

  constructor(groups: ConsumerGroups, instanceId: string | null = null) {
    this.#groups = groups;
    this.#instanceId = instanceId;
  }

  join(more: Partial<JoinCommand> = {}): string {
    const reply: JoinReply = this.#groups.request({
      kind: "join",
      groupId: "g",
      clusterTopics: this.#groups.clusterTopics,
      memberId: this.memberId,
      newMemberId: this.#instanceId === null ? "classic" : `${this.#instanceId}-classic`,
      instanceId: this.#instanceId,
      clientId: "c",
      clientHost: "/127.0.0.1",
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 60_000,
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: SUBSCRIPTION }],
      requireKnownMemberId: false,
      canSkipAssignment: true,
      ...more,
    });
    [this.memberId, this.generation, this.leader] = [reply.memberId, reply.generation, reply.leader];
    return reply.error;
  }

  /** Returns the error, or the partitions of topic `t`. @param assignment sent by the leader of a classic group. */
  sync(assignment: Uint8Array | null = null): string {
    const { error, assignment: assigned } = this.#groups.request<SyncReply>({
      kind: "sync",
      ...this.#identity(),
      clusterTopics: this.#groups.clusterTopics,
      protocolType: "consumer",
      protocolName: "range",
      assignments: assignment === null ? [] : [{ memberId: this.memberId, assignment }],
    });
    if (error !== "NONE") return error;
    return (readAssignment(assigned, this.#groups.clusterTopics) ?? []).map(({ partitions }) => partitions.join(" ")).join();
  }

  beat(): string {
    return this.#groups.request<HeartbeatReply>({ kind: "heartbeat", ...this.#identity(), clusterTopics: this.#groups.clusterTopics })
      .error;
  }

  leave(): string {
    const members = [{ memberId: this.memberId, instanceId: null }];
    return this.#groups.request<LeaveReply>({ kind: "leave", groupId: "g", members }).members[0]!.error;
  }

  #identity() {
    return { groupId: "g", memberId: this.memberId, instanceId: this.#instanceId, generation: this.generation };
  }
}

/** ConsumerProtocolSubscription v0 to topic `t`. */
const SUBSCRIPTION = new Uint8Array([0, 0, 0, 0, 0, 1, 0, 1, 0x74, 0xff, 0xff, 0xff, 0xff]);
/** ConsumerProtocolAssignment v0 with partitions 0 and 1 of topic `t`. */
const ALL = new Uint8Array([0, 0, 0, 0, 0, 1, 0, 1, 0x74, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff]);

function classicGroup(): { groups: ConsumerGroups; classic: ClassicTestMember } {
  const groups = new ConsumerGroups();
  groups.topic("t", 2);
  const classic = new ClassicTestMember(groups);
  expect(classic.join()).toBe("NONE");
  expect(classic.sync(ALL)).toBe("0 1");
  return { groups, classic };
}

test("a consumer joins a classic group, shares the partitions, and leaves a classic group behind", () => {
  const { groups, classic } = classicGroup();
  const consumer = groups.member("consumer");
  expect(consumer.beat()).toBe("");
  expect(groups.machine.list()).toMatchObject([{ groupId: "g", type: "consumer" }]);

  // The classic member keeps its partitions until it joins again.
  expect(classic.beat()).toBe("REBALANCE_IN_PROGRESS");
  expect(classic.join()).toBe("NONE");
  expect(classic.sync()).toBe("0");
  expect(classic.beat()).toBe("NONE");
  expect(consumer.beat()).toBe("t1");
  groups.restart();
  expect([classic.beat(), consumer.beat()]).toEqual(["NONE", "t1"]);

  expect(consumer.leave()).toBe("NONE");
  expect(groups.machine.list()).toMatchObject([{ groupId: "g", type: "classic" }]);
  expect(classic.beat()).toBe("REBALANCE_IN_PROGRESS");
  expect(classic.join()).toBe("NONE");
  expect(classic.leader).toBe(classic.memberId);
  expect(classic.sync(ALL)).toBe("0 1");
  groups.restart();
  expect(groups.machine.list()).toMatchObject([{ groupId: "g", type: "classic", state: "Stable" }]);
});

test("the last classic member leaves, and the consumers receive its partitions", () => {
  const { groups, classic } = classicGroup();
  const consumer = groups.member("consumer");
  consumer.beat();
  expect(classic.leave()).toBe("NONE");
  expect(consumer.beat()).toBe("t0 t1");
});

test("a classic member joins a consumer group", () => {
  const groups = new ConsumerGroups();
  groups.topic("t", 2);
  const consumer = groups.member("consumer");
  consumer.beat();
  const classic = new ClassicTestMember(groups);
  expect(classic.join()).toBe("NONE");
  expect(classic.sync()).toBe("");
  expect(consumer.beat()).toBe("t0");
  expect(classic.beat()).toBe("NONE");
  consumer.beat();
  expect(classic.beat()).toBe("REBALANCE_IN_PROGRESS");
  classic.join();
  expect(classic.sync()).toBe("1");
  expect(groups.machine.refuseFetch("g", classic.memberId, classic.generation)).toBe("NONE");
  expect(groups.machine.describeConsumerGroup("g")!.members.map(({ target }) => target)).toEqual([
    [{ topicId: topicId("t"), partitions: [0] }],
    [{ topicId: topicId("t"), partitions: [1] }],
  ]);
});

test("a consumer group without members becomes a classic group when a classic member joins, even if migration is disabled", () => {
  const groups = new ConsumerGroups();
  groups.topic("t", 2);
  const consumer = groups.member("consumer");
  consumer.beat();
  consumer.leave();
  groups.settings = { ...groups.settings, migration: { upgrade: false, downgrade: false } };
  const classic = new ClassicTestMember(groups);
  expect(classic.join()).toBe("NONE");
  // The member itself assigns the partitions.
  expect(classic.leader).toBe(classic.memberId);
  expect(classic.sync(ALL)).toBe("0 1");
  expect(groups.machine.list()).toMatchObject([{ groupId: "g", type: "classic", state: "Stable" }]);
  groups.restart();
  expect(groups.machine.list()).toMatchObject([{ groupId: "g", type: "classic", state: "Stable" }]);
  expect(classic.beat()).toBe("NONE");
});

test("a classic member that does not join again in time is removed", () => {
  const { groups, classic } = classicGroup();
  const consumer = groups.member("consumer");
  consumer.beat();
  for (let elapsed = 0; elapsed < 60_000; elapsed += 20_000) {
    expect(classic.beat()).toBe("REBALANCE_IN_PROGRESS");
    consumer.beat();
    groups.advance(20_000);
  }
  expect(classic.beat()).toBe("UNKNOWN_MEMBER_ID");
  expect(consumer.beat()).toBe("t0 t1");
});

test("a disabled migration leaves the group as it is", () => {
  const { groups, classic } = classicGroup();
  groups.settings = { ...groups.settings, migration: { upgrade: false, downgrade: false } };
  const consumer = groups.member("consumer");
  expect(consumer.beat()).toBe("GROUP_ID_NOT_FOUND");
  expect(consumer.reply!.message).toContain("group.consumer.migration.policy");
  expect(classic.beat()).toBe("NONE");
});

test("a classic client replaces the last consumer: the group becomes classic, and all members keep their partitions", () => {
  const groups = new ConsumerGroups();
  groups.topic("t", 2);
  const consumer = groups.member("consumer", { instanceId: "one" });
  consumer.beat();
  const other = new ClassicTestMember(groups);
  other.join();
  expect(consumer.beat()).toBe("t0");
  consumer.beat();
  other.join();
  expect(other.sync()).toBe("1");
  expect(groups.machine.list()).toMatchObject([{ type: "consumer", state: "Stable" }]);

  const classic = new ClassicTestMember(groups, "one");
  expect(classic.join()).toBe("NONE");
  for (const after of ["replacement", "restart"]) {
    if (after === "restart") groups.restart();
    expect(groups.machine.list()).toMatchObject([{ type: "classic", state: "Stable" }]);
    expect([classic.beat(), other.beat()]).toEqual(["NONE", "NONE"]);
    expect([classic.sync(), other.sync()]).toEqual(["0", "1"]);
  }
  expect(consumer.beat()).toBe("GROUP_ID_NOT_FOUND");
});

test("a classic client with another subscription replaces the last consumer: the members join again", () => {
  const groups = new ConsumerGroups();
  groups.topic("t", 2);
  groups.topic("u", 1);
  groups.member("consumer", { instanceId: "one", topicNames: ["u"] }).beat();
  const classic = new ClassicTestMember(groups, "one");
  expect(classic.join()).toBe("NONE");
  expect(classic.leader).toBe(classic.memberId);
  expect(groups.machine.list()).toMatchObject([{ type: "classic", state: "CompletingRebalance" }]);
  expect(classic.sync(ALL)).toBe("0 1");
});

test("a classic client replaces a consumer, but another one remains: the group keeps its protocol", () => {
  const groups = new ConsumerGroups();
  groups.topic("t", 2);
  groups.member("consumer", { instanceId: "one" }).beat();
  groups.member("remaining").beat();
  expect(new ClassicTestMember(groups, "one").join()).toBe("NONE");
  expect(groups.machine.list()).toMatchObject([{ type: "consumer" }]);
});

test("a classic member of a consumer group needs a valid session timeout", () => {
  const groups = new ConsumerGroups();
  groups.topic("t", 2);
  groups.member("consumer").beat();
  expect(new ClassicTestMember(groups).join({ sessionTimeoutMs: 1 })).toBe("INVALID_SESSION_TIMEOUT");
});

test("a group that has become classic still rebalances if the coordinator changes before its members have joined again", () => {
  const { groups, classic } = classicGroup();
  const consumer = groups.member("consumer");
  consumer.beat();
  classic.join();
  expect([classic.sync(), consumer.beat()]).toEqual(["0", "t1"]);
  expect(consumer.leave()).toBe("NONE");
  groups.restart();
  // Without a rebalance, nobody would ever read partition 1.
  expect(classic.beat()).toBe("REBALANCE_IN_PROGRESS");
  expect(classic.join()).toBe("NONE");
  expect(classic.sync(ALL)).toBe("0 1");
});

test("a classic group that was upgraded writes no more records when the write of its last assignment fails", () => {
  const groups = new ConsumerGroups();
  groups.topic("t", 2);
  const classic = new ClassicTestMember(groups);
  classic.join();
  const { memberId, generation } = classic;
  const { append } = groups.machine.step({
    ...{ kind: "sync", requestId: -1, groupId: "g", memberId, instanceId: null, generation, clusterTopics: groups.clusterTopics },
    ...{ protocolType: null, protocolName: null, assignments: [{ memberId, assignment: ALL }] },
  }, groups.now);
  const consumer = groups.member("consumer");
  consumer.beat();
  groups.machine.appended(append!.token, "COORDINATOR_NOT_AVAILABLE", groups.now);
  for (let elapsed = 0; elapsed < 60_000; elapsed += 20_000) {
    classic.join();
    classic.sync();
    consumer.beat();
    groups.advance(20_000);
  }
  groups.restart();
  expect(groups.machine.list()).toMatchObject([{ type: "consumer" }]);
  expect(groups.machine.describeConsumerGroup("g")!.members).toHaveLength(2);
});

/** Returns the kinds of the records that remain after compaction. */
function compacted({ log }: ConsumerGroups): string[] {
  const latest = new Map(log.map((record) => [encodeGroupRecord(record).key.join(), record]));
  return [...latest.values()].filter(({ value }) => value !== null).map(({ kind }) => kind);
}

/** Returns a group that has become classic while the log refused all records. */
function refusedDowngrade(): { groups: ConsumerGroups; classic: ClassicTestMember } {
  const { groups, classic } = classicGroup();
  const consumer = groups.member("consumer");
  consumer.beat();
  groups.appendError = "NOT_ENOUGH_REPLICAS";
  consumer.leave();
  groups.appendError = null;
  expect(groups.machine.list()).toMatchObject([{ type: "classic" }]);
  return { groups, classic };
}

test("the refused tombstones of a downgrade are written with the next record of the classic group", () => {
  const { groups, classic } = refusedDowngrade();
  classic.join();
  groups.appendError = "NOT_ENOUGH_REPLICAS";
  expect(classic.sync(ALL)).toBe("NOT_ENOUGH_REPLICAS");
  groups.appendError = null;
  classic.join();
  expect(classic.sync(ALL)).toBe("0 1");
  expect(compacted(groups)).toEqual(["group"]);
  groups.restart();
  expect(classic.beat()).toBe("NONE");
});

test("a member that left during a refused downgrade does not return after the next upgrade", () => {
  const { groups, classic } = refusedDowngrade();
  groups.member("next").beat();
  groups.restart();
  expect(groups.machine.describeConsumerGroup("g")!.members.map(({ memberId }) => memberId).sort()).toEqual([classic.memberId, "next"]);
});

test("a deleted group leaves no records, even if the log has refused earlier tombstones", () => {
  const deleteGroup = (groups: ConsumerGroups) => groups.request({ kind: "deleteGroups", groupIds: ["g"] });
  const becomeClassic = (groups: ConsumerGroups) => {
    const classic = new ClassicTestMember(groups);
    classic.join();
    classic.leave();
  };
  for (const refused of [deleteGroup, becomeClassic]) {
    const groups = new ConsumerGroups();
    groups.topic("t", 2);
    const consumer = groups.member("consumer");
    consumer.beat();
    groups.appendError = "NOT_ENOUGH_REPLICAS";
    consumer.leave();
    refused(groups);
    groups.appendError = null;
    expect(deleteGroup(groups)).toEqual([{ groupId: "g", error: "NONE" }]);
    expect(compacted(groups)).toEqual([]);
  }
});

/** Returns a consumer group whose last consumer has left. It has only a classic member, which owns partition 0 of 2. */
function withoutDowngrade(): { groups: ConsumerGroups; classic: ClassicTestMember } {
  const { groups, classic } = classicGroup();
  groups.settings = { ...groups.settings, migration: { upgrade: true, downgrade: false } };
  const consumer = groups.member("consumer");
  consumer.beat();
  classic.join();
  expect([classic.sync(), consumer.beat(), consumer.leave()]).toEqual(["0", "t1", "NONE"]);
  return { groups, classic };
}

test("classic members receive the partitions of the last consumer if the group may not become classic", () => {
  const { classic } = withoutDowngrade();
  expect([classic.beat(), classic.join(), classic.sync(), classic.beat()]).toEqual(["REBALANCE_IN_PROGRESS", "NONE", "0 1", "NONE"]);
});

test("a consumer group with only classic members assigns new partitions", () => {
  const { groups, classic } = withoutDowngrade();
  expect([classic.join(), classic.sync()]).toEqual(["NONE", "0 1"]);
  groups.topic("t", 3);
  expect([classic.beat(), classic.join(), classic.sync(), classic.beat()]).toEqual(["REBALANCE_IN_PROGRESS", "NONE", "0 1 2", "NONE"]);
});

test("a classic member cannot exceed the memory of a consumer group", () => {
  const groups = new ConsumerGroups();
  groups.topic("t", 1);
  groups.member("a", { rackId: "r".repeat(1_200_000) }).beat();
  const protocols = [{ name: "range", metadata: SUBSCRIPTION }, { name: "other", metadata: new Uint8Array(1_200_000) }];
  expect(new ClassicTestMember(groups).join({ protocols })).toBe("GROUP_MAX_SIZE_REACHED");
  expect(new ClassicTestMember(groups).join()).toBe("NONE");
});
