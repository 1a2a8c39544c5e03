/** The checks of groups fire for wrong decisions, and for no request. */
import { expect, test } from "bun:test";
import { Draws } from "../../../../lib/sim/mod.ts";
import { NOT_JOINED } from "../../../../lib/state/groups/consumer/assignment.ts";
import { writeAssignment } from "../../../../lib/state/groups/consumer/classic_protocol.ts";
import { checkStep, checkTarget } from "../../../../lib/state/groups/consumer/invariants.ts";
import { ClassicGroup } from "../../../../lib/state/groups/classic/group.ts";
import { type Command, type Effects, type GroupAppend, GroupsMachine } from "../../../../lib/state/groups/mod.ts";
import { OffsetTable, offsetTombstone } from "../../../../lib/state/groups/offsets/offset_table.ts";
import { ConsumerGroups, topicId } from "./consumer/consumer_groups.ts";
import { SETTINGS } from "./scenario.ts";

const T = topicId("t");
/** ConsumerProtocolSubscription v0 to topic `t`. */
const SUBSCRIPTION = new Uint8Array([0, 0, 0, 0, 0, 1, 0, 1, 0x74, 0xff, 0xff, 0xff, 0xff]);

test("group.moveTo() throws for a change that breaks a rule", () => {
  const group = new ClassicGroup("g", 0);
  expect(() => group.moveTo("Stable", 0)).toThrow("from Empty to Stable");
  group.moveTo("PreparingRebalance", 0);
  expect(() => group.moveTo("CompletingRebalance", 0)).toThrow("the leader of a generation");
  group.add({ memberId: "a", clientId: "", instanceId: null, protocols: [], awaitingJoin: null } as never, "consumer");
  expect(() => group.moveTo("Empty", 0)).toThrow("an empty group has no members");
});

test("offsets.failed() throws for a write that has not started", () => {
  expect(() => new OffsetTable().failed(offsetTombstone("g", "t", 0))).toThrow("ends once");
});

test.each<[string, Record<string, number[]>]>([
  ["each of them once", { a: [0, 1], b: [1] }],
  ["only existing partitions", { a: [0], b: [2] }],
  ["all partitions", { a: [0] }],
  ["to which it subscribes", { a: [0], c: [1] }],
])("checkTarget() throws for an assignment that breaks a rule: %s", (rule, assigned) => {
  const member = (name: string) => [name, { name, topics: new Set(name === "c" ? [] : [T]), previous: new Map() }] as const;
  const input = { members: new Map(["a", "b", "c"].map(member)), partitionCounts: new Map([[T, 2]]) };
  const target = new Map(Object.entries(assigned).map(([name, numbers]) => [name, new Map([[T, new Set(numbers)]])]));
  expect(() => checkTarget(input, target)).toThrow(rule);
});

test("checkStep() throws if a member gets a partition of another member, or a new epoch before it has revoked", () => {
  const first = new Map([[T, new Map([[0, 1]])]]);
  expect(() => checkStep(NOT_JOINED, { ...NOT_JOINED, assigned: first }, () => true)).toThrow("after its owner has given it up");
  expect(() => checkStep(NOT_JOINED, { ...NOT_JOINED, epoch: 1, revoking: first }, () => false)).toThrow("before it gets a new epoch");
});

test("a member cannot join again with the instance id of no member or of another one", () => {
  const groups = new ConsumerGroups();
  groups.topic("t", 2);
  const [dynamic, left] = [groups.member("a"), groups.member("b", { instanceId: "x" })];
  expect([dynamic.beat(), left.beat(), left.leave(-2)]).toEqual(["t0 t1", "", "NONE"]);
  expect(["x", "y"].map((instanceId) => groups.member("a", { instanceId }).beat())).toEqual(["INVALID_REQUEST", "INVALID_REQUEST"]);
});

/** Returns any command for the group `g`, mostly with the ids and epochs that the group has. Assignments may overlap or be out of range. */
function anyCommand(draws: Draws, machine: GroupsMachine, topics: ConsumerGroups, epochs: Map<string, number>, requestId: number): Command {
  const { clusterTopics } = topics;
  const members = machine.describe("g")?.members ?? machine.describeConsumerGroup("g")?.members ?? [];
  const { memberId, instanceId } = draws.pick([...members, { memberId: "", instanceId: draws.pick([null, null, "x", "y"]) }]);
  const epoch = epochs.get(memberId) ?? -1;
  const sender = { requestId, groupId: "g", memberId, instanceId, generation: epoch, clusterTopics, clientId: "c", clientHost: "/h" };
  const anyPartitions = () => [{ topicId: T, partitions: Array.from({ length: draws.below(4) }, () => draws.below(6) - 1) }];
  const join: Command = {
    ...sender,
    kind: "join",
    memberId: draws.chance(0.8) ? memberId : "",
    newMemberId: `m${requestId}`,
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: 20_000,
    protocolType: "consumer",
    protocols: draws.pick([["range"], ["range", "sticky"], ["sticky"]]).map((name) => ({ name, metadata: SUBSCRIPTION })),
    requireKnownMemberId: draws.chance(0.1),
    canSkipAssignment: true,
  };
  const assignments = members.map(({ memberId }) => ({
    memberId,
    assignment: writeAssignment(anyPartitions(), SUBSCRIPTION, clusterTopics),
  }));
  const sync: Command = { ...sender, kind: "sync", protocolType: null, protocolName: null, assignments };
  const offsets = [{ topic: "t", topicId: T, partitions: [{ partition: 0, offset: 1, leaderEpoch: 0, metadata: "" }] }];
  const producer = { producerId: 1, producerEpoch: 0 };
  const commit = { ...sender, kind: "commit", knowsEpochErrors: true, retentionMs: -1, topics: offsets } as const;
  return draws.pick<Command>([
    join,
    join,
    sync,
    sync,
    commit,
    { ...commit, producer },
    {
      ...sender,
      kind: "consumerHeartbeat",
      memberId: memberId || draws.pick(["a", "b"]),
      memberEpoch: draws.pick([epoch, epoch, 0, -1, instanceId === null ? 0 : -2]),
      rackId: null,
      rebalanceTimeoutMs: 20_000,
      topicNames: draws.pick([["t"], ["t"], ["t", "u"], []]),
      topicRegex: draws.pick([null, null, "", "u", ".*"]),
      assignor: draws.pick([null, "range"] as const),
      owned: draws.pick([null, [], anyPartitions()]),
    },
    draws.pick<Command>([
      { ...sender, kind: "heartbeat" },
      { ...sender, kind: "leave", members: [sender] },
      { kind: "deleteGroups", requestId, groupIds: ["g", "g"] },
      { kind: "endTransaction", requestId, marker: { ...producer, coordinatorEpoch: 0, isCommit: draws.chance(0.5), isNewEpoch: true } },
      { kind: "cleanUp" },
    ]),
  ]);
}

test("no sequence of requests, failed writes and restarts breaks an invariant", () => {
  const draws = new Draws(Number(process.env["PROPERTY_SEED"] ?? 1), "groups");
  const topics = new ConsumerGroups();
  topics.topic("t", 4);
  topics.topic("u", 1);
  const states = new Set<string>();
  for (let run = 0; run < 300; run++) {
    let machine = new GroupsMachine(SETTINGS);
    let now = { mono: 0, wall: 0 };
    const log: GroupAppend[] = [], appends: GroupAppend[] = [];
    const epochs = new Map<string, number>();
    const perform = ({ append, replies }: Effects): void => {
      if (append !== null) appends.push(append);
      for (const { reply } of replies) {
        if ("memberId" in reply) epochs.set(reply.memberId, "generation" in reply ? reply.generation : reply.memberEpoch);
      }
    };
    for (let step = 0; step < 100; step++) {
      perform(machine.step(anyCommand(draws, machine, topics, epochs, step), now));
      while (appends.length > 0 && draws.chance(0.7)) {
        const append = appends.shift()!;
        const isWritten = draws.chance(0.9);
        if (isWritten) log.push(append);
        perform(machine.appended(append.token, isWritten ? null : "NOT_ENOUGH_REPLICAS", now));
      }
      if (draws.chance(0.05)) topics.topic("u", draws.below(3));
      if (draws.chance(0.05)) now = { mono: now.mono + 21_000, wall: now.wall + 21_000 };
      perform(machine.tick(now));
      for (const { type, state } of machine.list()) states.add(`${type} ${state}`);
      if (!draws.chance(0.02)) continue;
      machine = new GroupsMachine(SETTINGS);
      appends.length = 0;
      for (const { records, producer } of log) for (const record of records) machine.replay(record, producer?.producerId ?? null);
      perform(machine.loaded(now));
    }
  }
  expect(states.size).toBe(8);
});
