/** The session of a member with the consumer protocol, and static members against an embedded broker. */
import { describe, expect, test } from "bun:test";
import { Admin, Consumer } from "../../../../lib/connect.ts";
import { ConsumerGroupSession } from "../../../../lib/client/consumer/group/consumer_group_session.ts";
import type { PartitionsByTopic } from "../../../../lib/client/consumer/assignors/types.ts";
import { Broker } from "../../../../mod.ts";
import { consumer, pollUntil, readTogether, RebalanceLog } from "../../../support/client/consumer_setup.ts";

const of = (...partitions: number[]): PartitionsByTopic => new Map([["t", partitions]]);

/** Returns the session of a member that has `partitions`. */
function member(partitions: PartitionsByTopic): ConsumerGroupSession {
  const session = new ConsumerGroupSession();
  session.start(["t"]);
  session.next();
  session.revoked(session.stateVersion);
  session.accepted(session.heartbeat()!, 1);
  session.assigned(session.membershipId, partitions);
  session.next();
  session.applied(session.stateVersion);
  session.accepted(session.heartbeat()!, 1);
  return session;
}

describe("ConsumerGroupSession", () => {
  test("joins inside a read, and reports its topics and partitions once", () => {
    const session = new ConsumerGroupSession();
    session.start(["t"]);
    expect([session.heartbeat(), session.needsPoll]).toEqual([null, true]);
    expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: new Map() });
    session.revoked(session.stateVersion);
    const joining = session.heartbeat()!;
    expect(joining).toMatchObject({ epoch: 0, topics: ["t"], owned: new Map() });
    session.accepted(joining, 3);
    expect(session.heartbeat()).toMatchObject({ epoch: 3, topics: null, owned: null });
    session.assigned(session.membershipId, of(0, 1));
    expect(session.next()).toEqual({ do: "apply", revoked: new Map(), added: of(0, 1) });
    session.applied(session.stateVersion);
    expect([session.hasNews, session.heartbeat()!.owned]).toEqual([true, of(0, 1)]);
  });

  test("repeats all values after a heartbeat without an answer", () => {
    const session = member(of(0));
    session.unanswered(session.heartbeat()!);
    expect(session.heartbeat()).toMatchObject({ epoch: 1, topics: ["t"], owned: of(0) });
  });

  test("applies an assignment that arrives while callbacks run afterwards", () => {
    const session = member(of(0, 1));
    session.assigned(session.membershipId, of(0));
    session.next();
    session.assigned(session.membershipId, of(0, 2));
    session.applied(session.stateVersion);
    expect(session.next()).toEqual({ do: "apply", revoked: new Map(), added: of(2) });
  });

  test("confirms an assignment that takes back partitions before the application has got them", () => {
    const session = member(of(0));
    session.assigned(session.membershipId, of(0, 1));
    session.assigned(session.membershipId, of(0));
    expect([session.needsPoll, session.hasNews, session.heartbeat()!.owned]).toEqual([false, true, of(0)]);
  });

  test("loses also the partitions whose callbacks were running when the membership ended", () => {
    const session = member(of(0));
    session.assigned(session.membershipId, of(0, 1));
    session.next();
    session.refused(session.membershipId, "FENCED_MEMBER_EPOCH");
    session.applied(session.stateVersion);
    expect(session.next()).toEqual({ do: "revoke", revoked: new Map(), lost: of(0, 1) });
    session.revoked(session.stateVersion);
    expect(session.heartbeat()).toMatchObject({ epoch: 0, topics: ["t"], owned: new Map() });
  });

  test("ignores responses to requests of an earlier membership", () => {
    const session = member(of(0));
    const old = session.heartbeat()!;
    session.leaveUntilNextPoll();
    session.revoked(session.stateVersion);
    expect(session.accepted(old, 9)).toBe(false);
    session.refused(old.membershipId, "UNKNOWN_MEMBER_ID");
    session.assigned(old.membershipId, of(5));
    expect([session.epoch, session.needsPoll]).toEqual([0, false]);
  });

  test("fails with an error that a new attempt does not solve", () => {
    const session = member(of(0));
    session.refused(session.membershipId, "GROUP_MAX_SIZE_REACHED", "the group is full");
    expect(session.next()).toEqual({ do: "fail", error: "GROUP_MAX_SIZE_REACHED", why: "the group is full", lost: of(0) });
  });
});

test("a static member gets its old partitions back, and a duplicate waits until the instance id is free", async () => {
  const settings = {
    "group.consumer.min.heartbeat.interval.ms": "50",
    "group.consumer.heartbeat.interval.ms": "50",
    "group.consumer.assignment.interval.ms": "0",
  };
  await using broker = await Broker.start({ storage: "memory", topics: [{ name: "t", partitions: 4 }], settings });
  const log = new RebalanceLog();
  const open = (groupInstanceId: string, callbacks = {}) =>
    consumer(broker, { groupId: "g", groupProtocol: "consumer", groupInstanceId, ...callbacks });
  const a = open("one");
  await using b = open("two", log.callbacks);
  a.subscribe(["t"]);
  b.subscribe(["t"]);
  await readTogether([a, b], () => a.assignment.length === 2 && b.assignment.length === 2);
  const before = a.assignment;
  const events = log.events.length;
  await a.close();
  const again = open("one");
  again.subscribe(["t"]);
  await readTogether([again, b], () => again.assignment.length === 2);
  expect(again.assignment).toEqual(before);
  expect(log.events.length).toBe(events);
  await using duplicate = open("one");
  duplicate.subscribe(["t"]);
  await duplicate.poll(100);
  expect(duplicate.assignment).toEqual([]);
  await again.close();
  await pollUntil(duplicate, () => duplicate.assignment.length === 2);
});

test("connect chooses the consumer protocol, unless an option needs a classic group", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: [{ name: "t" }] });
  const options = { bootstrapServers: broker.bootstrapServers, autoCommitIntervalMs: null };
  await using modern = await Consumer.connect({ ...options, groupId: "modern" });
  await using classic = await Consumer.connect({ ...options, groupId: "classic", assignors: ["range"] });
  for (const one of [modern, classic]) {
    one.subscribe(["t"]);
    await pollUntil(one, () => one.assignment.length === 1);
  }
  await using admin = await Admin.connect(options);
  const groups = await admin.listGroups();
  expect(groups.map(({ groupId, type }) => `${groupId}: ${type}`).sort()).toEqual(["classic: classic", "modern: consumer"]);
});

test("a read explains why the consumer cannot join a group of the other protocol", async () => {
  const settings = { "group.consumer.migration.policy": "disabled" };
  await using broker = await Broker.start({ storage: "memory", topics: [{ name: "t" }], settings });
  await using classic = consumer(broker, { groupId: "g", groupProtocol: "classic" });
  classic.subscribe(["t"]);
  await pollUntil(classic, () => classic.assignment.length === 1);
  await using modern = consumer(broker, { groupId: "g", groupProtocol: "consumer" });
  modern.subscribe(["t"]);
  await expect(pollUntil(modern, () => false)).rejects.toThrow("Group g uses the classic protocol");
  await expect(modern.poll(0)).rejects.toThrow(`set "groupProtocol" to "classic"`);
});
