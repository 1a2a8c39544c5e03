import { expect, test } from "bun:test";
import { STANDARD_AUTHORIZER } from "../../../lib/config/mod.ts";
import { Producer } from "../../../lib/connect.ts";
import { api, array, errorName, message, uuid } from "../../../lib/protocol/mod.ts";
import { PATIENT, Queues, TOPIC } from "../../support/queues/setup.ts";

test("ShareFetch gives each record to one member, and a released one to the next", async () => {
  await using queues = await Queues.start();
  await queues.produce(["a", "b", "c"]);
  const [one, two] = [await queues.member("one"), await queues.member("two")];
  expect([await one.jobs({ maxRecords: 2 }), await two.jobs(), await two.jobs()]).toEqual([["a#1", "b#1"], ["c#1"], []]);
  const waiting = two.jobs(PATIENT);
  expect((await one.fetch({ maxRecords: 0 }, ["accept", 0], ["release", 1])).rows[0]!.acknowledgeErrorCode).toBe(0);
  expect(await waiting).toEqual(["b#2"]);
});

test("ShareFetch acquires a whole batch unless it has a record limit, and then sends only the acquired records", async () => {
  await using queues = await Queues.start();
  await queues.produce(Array.from({ length: 100 }, (_, at) => String(at).padEnd(200)));
  const member = await queues.member("one");
  await member.fetch({ maxRecords: 3 });
  const { jobs, rows } = await member.fetch({ maxRecords: 2 });
  expect(jobs.map((job) => parseInt(job))).toEqual([3, 4]);
  expect(rows[0]!.records.length).toBeLessThan(600);
  expect(await member.jobs({ maxRecords: 1, shareAcquireMode: 0 })).toHaveLength(95);
});

test("ShareFetch always returns one batch, and no second one beyond max_bytes", async () => {
  await using queues = await Queues.start();
  for (const value of ["a", "b"]) await queues.produce([value]);
  expect(await (await queues.member("one")).jobs({ maxBytes: 1 })).toEqual(["a#1"]);
});

test("waiting fetches get new records in turn, and a free lock wakes one", async () => {
  await using queues = await Queues.start({ group: { "share.partition.max.record.locks": "2" } });
  const members = await Promise.all(["one", "two", "three"].map((id) => queues.member(id)));
  for (const member of members) await member.fetch();
  const fetches = members.map(async (member) => ({ member, jobs: await member.jobs({ ...PATIENT, maxRecords: 1 }) }));
  await queues.produce(["a", "b", "c"]);
  const { member, jobs } = await Promise.race(fetches);
  expect(await member.acknowledge(["accept", jobs[0] === "a#1" ? 0 : 1])).toBe("NONE");
  expect((await Promise.all(fetches)).flatMap(({ jobs }) => jobs).sort()).toEqual(["a#1", "b#1", "c#1"]);
});

test("a record returns when its lock expires, and when the connection of its member closes", async () => {
  await using queues = await Queues.start({ group: { "share.record.lock.duration.ms": "1" } });
  await queues.produce(["a"]);
  const [one, two, three] = [await queues.member("one"), await queues.member("two"), await queues.member("three")];
  await one.fetch();
  await queues.configure({ "share.record.lock.duration.ms": "3600000" });
  expect([await two.jobs(PATIENT), await one.acknowledge(["accept", 0])]).toEqual([["a#2"], "INVALID_RECORD_STATE"]);
  two.client.raw.close();
  expect(await three.jobs(PATIENT)).toEqual(["a#3"]);
});

for (const compression of ["none", "gzip"] as const) {
  test(`a delayed record waits for its timestamp, and lets those in its batch pass (${compression})`, async () => {
    await using queues = await Queues.start({ group: { "share.delayed.delivery.enable": "true" } });
    await queues.produce(["a", { value: Buffer.from("later"), timestamp: Date.now() + 600_000 }, "b"], 0, { compression });
    const member = await queues.member("one");
    expect([await member.jobs(), await member.jobs()]).toEqual([["a#1", "b#1"], []]);
    await member.acknowledge(["accept", 0], ["accept", 2]);
    queues.cluster.setClockAhead(1, 600_000);
    expect(await member.jobs()).toEqual(["later#1"]);
  });
}

test("a released record waits for its back-off, also after a restart", async () => {
  await using queues = await Queues.start({ group: { "share.retry.backoff.ms": "600000" } });
  await queues.produce(["a", "b", "c"]);
  const before = await queues.member("one");
  await before.fetch();
  await before.acknowledge(["release", 0], ["accept", 1]);
  queues.cluster.kill(1);
  await queues.cluster.start(1);
  const after = await queues.member("one");
  expect(await after.jobs(PATIENT)).toEqual(["c#1"]);
  queues.cluster.setClockAhead(1, 600_001);
  expect(await after.jobs()).toEqual(["a#2"]);
});

test("a stop of the node uses up no delivery", async () => {
  await using queues = await Queues.start({ group: { "share.delivery.count.limit": "1" } });
  await queues.produce(["a"]);
  await (await queues.member("one")).fetch();
  await queues.cluster.stop(1);
  await queues.cluster.start(1);
  expect(await (await queues.member("one")).jobs({ maxWaitMs: 5_000 })).toEqual(["a#1"]);
});

test("with read_committed, a group waits for an open transaction, and gets neither aborted records nor markers", async () => {
  await using queues = await Queues.start({ group: { "share.isolation.level": "read_committed" } });
  await using producer = await Producer.connect({ bootstrapServers: queues.cluster.bootstrapServers, transactionalId: "t" });
  const member = await queues.member("one");
  const aborted = producer.transaction(async (transaction) => {
    await transaction.send({ topic: TOPIC, value: "aborted" });
    await queues.produce(["plain"]);
    expect(await member.jobs()).toEqual([]);
    throw new Error("abort");
  });
  await expect(aborted).rejects.toThrow("abort");
  expect(await member.jobs(PATIENT)).toEqual(["plain#1"]);
  await producer.transaction((transaction) => transaction.send({ topic: TOPIC, value: "committed" }));
  expect(await member.jobs(PATIENT)).toEqual(["committed#1"]);
});

test("deleted records leave the window", async () => {
  await using queues = await Queues.start();
  await queues.produce(["a", "b", "c", "d"]);
  const member = await queues.member("one");
  await member.fetch({ maxRecords: 2 });
  await member.acknowledge(["release", 0]);
  await queues.admin.deleteRecords([{ topic: TOPIC, partition: 0, offset: 3 }]);
  expect([await member.jobs(), await member.acknowledge(["accept", 1])]).toEqual([["d#1"], "NONE"]);
  expect(await queues.offsets()).toEqual([[3, 1]]);
});

test("ShareFetch refuses wrong epochs, bad requests and too many sessions", async () => {
  await using queues = await Queues.start({ broker: { "group.share.max.share.sessions": "1" } });
  const member = await queues.member("one");
  const errorOf = async (...request: Parameters<typeof member.fetch>) => (await member.fetch(...request)).error;
  expect(await errorOf({ shareSessionEpoch: 5 })).toBe("SHARE_SESSION_NOT_FOUND");
  expect(await errorOf({ shareSessionEpoch: 0 }, ["accept", 0])).toBe("INVALID_REQUEST");
  for (const wrong of [{ memberId: "" }, { groupId: null }, { shareAcquireMode: 2 }, { isRenewAck: true }]) {
    expect(await errorOf({ shareSessionEpoch: 0, ...wrong })).toBe("INVALID_REQUEST");
  }
  expect(await errorOf({ shareSessionEpoch: 0 })).toBe("NONE");
  expect(await errorOf({ shareSessionEpoch: 2 })).toBe("INVALID_SHARE_SESSION_EPOCH");
  expect(await errorOf({ shareSessionEpoch: 0, memberId: "two" })).toBe("SHARE_SESSION_LIMIT_REACHED");
  expect(await errorOf({ shareSessionEpoch: -1 })).toBe("NONE");
  const partitions = Array.from({ length: 1_002 }, (_, partitionIndex) => ({ partitionIndex, acknowledgementBatches: [] }));
  expect(await errorOf({ shareSessionEpoch: 0, topics: [{ topicId: member.topicId, partitions }] })).toBe("SHARE_SESSION_LIMIT_REACHED");
  expect(queues.cluster.node(1).services.shareSessions.size).toBe(0);
});

test("ShareFetch counts for the quota of consumers", async () => {
  await using queues = await Queues.start();
  await queues.admin.alterQuotas({ clientId: "test" }, { consumer_byte_rate: 100 });
  await queues.produce(["a".repeat(100_000)]);
  await (await queues.member("one")).fetch();
  expect(queues.cluster.node(1).services.quotas.exceeded.get("consumer_byte_rate")).toBe(1);
});

test("another node names the leader, and the next leader delivers what was not accepted", async () => {
  await using queues = await Queues.start({ nodes: 3 });
  await queues.produce(["a", "b", "c"]);
  const leader = queues.leader();
  const { rows: [row] } = await (await queues.member("lost", leader % 3 + 1)).fetch(PATIENT);
  expect([errorName(row!.errorCode), row!.currentLeader.leaderId]).toEqual(["NOT_LEADER_OR_FOLLOWER", leader]);
  const before = await queues.member("one");
  await before.fetch(PATIENT);
  expect(await before.acknowledge(["accept", 1])).toBe("NONE");
  await queues.cluster.stop(leader);
  await queues.cluster.until(({ topics }) => ![leader, -1].includes(topics.get(TOPIC)!.partitions[0]!.leader));
  expect(await (await queues.member("one")).jobs(PATIENT)).toEqual(["a#1", "c#1"]);
});

test("a forwarding listener waits at all leaders, takes acknowledgements, and passes a disconnect on", async () => {
  await using queues = await Queues.start({ nodes: 3, partitions: 3, broker: { "forwarding.listeners": "PLAINTEXT" } });
  const node = queues.leader() % 3 + 1;
  const [one, two] = [await queues.member("one", node), await queues.member("two", node)];
  for (const partition of [0, 1, 2]) {
    const waiting = one.jobs(PATIENT);
    await queues.produce([`p${partition}`], partition);
    expect(await waiting).toEqual([`p${partition}#1`]);
  }
  expect(await one.acknowledge(["accept", 0])).toBe("NONE");
  one.client.raw.close();
  expect([...await two.jobs({ ...PATIENT, maxRecords: 1 }), ...await two.jobs(PATIENT)].sort()).toEqual(["p1#2", "p2#2"]);
});

test("a session loses a topic with the permission to read it", async () => {
  const broker = { "authorizer.class.name": STANDARD_AUTHORIZER, "allow.everyone.if.no.acl.found": "true" };
  await using queues = await Queues.start({ broker });
  await queues.produce(["a", "b"]);
  const member = await queues.member("one");
  await member.fetch({ maxRecords: 1 });
  await queues.admin.createAcls([{ principal: "User:other", operation: "read", resourceType: "topic", resourceName: TOPIC }]);
  const { jobs, rows } = await member.fetch({ topics: [] });
  const denied = "TOPIC_AUTHORIZATION_FAILED";
  expect([jobs, errorName(rows[0]!.errorCode), await member.acknowledge(["accept", 0])]).toEqual([[], denied, denied]);
});

test("a client cannot send the requests that nodes send each other", async () => {
  await using queues = await Queues.start({ nodes: 3 });
  const client = await queues.connect(1);
  const head = { apiKey: 10_107, versions: [0, 0], flexible: 0 } as const;
  const fence = api(
    "Fence",
    message({ ...head, name: "a", fields: { writers: array(uuid) } }),
    message({ ...head, name: "b", fields: {} }),
  );
  await expect(client.call(fence, { writers: [] })).rejects.toThrow("the connection is closed");
});
