/** Faults for single requests, with single requests of a client that does not retry. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { openCluster } from "../../../lib/client/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import * as kafka from "../../../lib/protocol/mod.ts";
import { Broker, Cluster, type FaultOptions, Producer } from "../../../mod.ts";
import { nodeOf } from "../../support/node_of.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";

setDefaultTimeout(60_000);

let clock: Disposable;
beforeAll(() => void (clock = useSteadyClock()));
afterAll(() => clock[Symbol.dispose]());

// deno-lint-ignore no-explicit-any -- the tables below cover many APIs
type Message = any;

/** Values for the fields that requests must have. Each API takes those that it knows. */
const REQUIRED = {
  memberId: "",
  generationId: -1,
  memberEpoch: 0,
  sessionTimeoutMs: 10_000,
  protocolType: "consumer",
  protocols: [],
  assignments: [],
  members: [],
  timeoutMs: 5_000,
  validateOnly: false,
  transactionalId: "t",
  producerId: 1,
  producerEpoch: 0,
};

async function start() {
  const broker = await Broker.start({ storage: "memory", topics: [{ name: "a", partitions: 2 }, "b"] });
  const io = createRealIo({ onFatal() {} });
  const client = openCluster(io, { bootstrapServers: broker.bootstrapServers, clientId: "shop" });
  await client.nodes(io.deadlines.in("test", 10_000));
  return {
    broker,
    faults: broker.faults,
    idOf: (topic: string) => nodeOf(broker).controller.image.topics.get(topic)!.topicId,
    call: (api: kafka.AnyApi, request: Message, maxVersion = api.maxVersion): Promise<Message> =>
      client.call(1, api, { ...REQUIRED, ...request }, { deadline: io.deadlines.in("test", 10_000), maxVersion }),
    async [Symbol.asyncDispose]() {
      await client.close();
      await broker.close();
    },
  };
}

const ERROR = "POLICY_VIOLATION";

/** Counts the injected errors in a response. */
const injected = (response: Message): number => {
  const text = JSON.stringify(response, (_name, value) => typeof value === "bigint" ? 0 : value);
  return text.split(`rrorCode":${kafka.errorCode(ERROR)}`).length - 1;
};
const byName = (name: string) => ({ name, topicId: kafka.ZERO_UUID });
const values = async (broker: Broker, topic: string) => (await broker.records(topic)).map(({ value }) => value);

test("an error for one partition leaves the others of a Produce request working", async () => {
  await using t = await start();
  const fault = t.faults.add({ api: "Produce", topic: "a", partition: 1, error: ERROR });
  await t.broker.produce("a", [{ value: "helper", partition: 1 }]);
  await using producer = await Producer.connect({ bootstrapServers: t.broker.bootstrapServers, clientId: "p", idempotent: false });
  const sent = await Promise.allSettled([0, 1].map((partition) => producer.send({ topic: "a", partition, value: `${partition}` })));
  expect(sent.map(({ status }) => status)).toEqual(["fulfilled", "rejected"]);
  expect(await fault.wait()).toEqual([{ api: "Produce", apiVersion: 13, clientId: "p", node: 1 }]);
  await producer.send({ topic: "a", partition: 1, value: "again" });
  expect(await values(t.broker, "a")).toEqual(["0", "helper", "again"]);
});

test("an error reaches exactly the selected item, in the oldest and the newest version", async () => {
  await using t = await start();
  const topics = (list: string, row: (at: number) => unknown) =>
    [["a", [0, 1]] as const, ["b", [0]] as const].map(([name, all]) => ({
      name,
      topic: name,
      topicId: t.idOf(name),
      [list]: all.map(row),
    }));
  const fields = {
    timestamp: -1,
    committedOffset: 0,
    committedMetadata: "",
    offset: 0,
    leaderEpoch: 0,
    fetchOffset: 0,
    partitionMaxBytes: 9,
  };
  const rows = { topics: topics("partitions", (at) => ({ ...fields, partition: at, partitionIndex: at })) };
  const partition = { topic: "a", partition: 1 };
  const group = { groupId: "g" };
  const cases: readonly (readonly [kafka.AnyApi, FaultOptions, Message, number?])[] = [
    ...[kafka.Fetch, kafka.ListOffsets, kafka.OffsetForLeaderEpoch, kafka.DeleteRecords, kafka.OffsetCommit, kafka.TxnOffsetCommit]
      .map((api) => [api, partition, { groupId: "g", ...rows, replicaId: -1, maxWaitMs: 0, minBytes: 0 }] as const),
    [kafka.DescribeProducers, partition, { topics: topics("partitionIndexes", (at) => at) }],
    [kafka.AddPartitionsToTxn, partition, { v3AndBelowTransactionalId: "t", v3AndBelowTopics: topics("partitions", (at) => at) }, 3],
    [kafka.Metadata, { topic: "a" }, { topics: ["a", "b"].map(byName) }, 12],
    [kafka.CreateTopics, { topic: "c" }, {
      topics: ["c", "d"].map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] })),
    }],
    [kafka.CreatePartitions, { topic: "c" }, { topics: ["c", "d"].map((name) => ({ name, count: 2, assignments: null })) }],
    [kafka.DeleteTopics, { topic: "c" }, { topicNames: ["c", "d"], topics: ["c", "d"].map(byName) }],
    [kafka.FindCoordinator, group, { key: "g", coordinatorKeys: ["g", "h"] }],
    [kafka.OffsetFetch, group, {
      ...group,
      topics: [topics("partitionIndexes", (at) => at)[1]],
      groups: [{ ...group, topics: null }, { groupId: "h", topics: null }],
    }],
    [kafka.DescribeGroups, group, { groups: ["g", "h"] }],
    [kafka.ConsumerGroupDescribe, group, { groupIds: ["g", "h"] }],
    [kafka.DeleteGroups, group, { groupsNames: ["g", "h"] }],
    ...[kafka.JoinGroup, kafka.SyncGroup, kafka.Heartbeat, kafka.LeaveGroup, kafka.ConsumerGroupHeartbeat, kafka.AddOffsetsToTxn]
      .map((api) => [api, group, group] as const),
  ];
  for (const [api, selector, request, newest = api.maxVersion] of cases) {
    for (const version of [api.minVersion, newest]) {
      using fault = t.faults.add({ api: api.name, ...selector, error: ERROR });
      const errors = injected(await t.call(api, request, version));
      expect([api.name, version, errors, fault.hitCount]).toEqual([api.name, version, 1, 1]);
    }
  }
});

test("a fault finds a partition that only the fetch session names, and keeps the session valid", async () => {
  await using t = await start();
  const partitions = [0, 1].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1_000 }));
  const fetch = (more: Message) => t.call(kafka.Fetch, { maxWaitMs: 0, minBytes: 1, topics: [], ...more });
  const rows = ({ responses }: Message) => responses[0].partitions.map((row: Message) => [row.partitionIndex, injected(row)]);
  const { sessionId } = await fetch({ sessionEpoch: 0, topics: [{ topicId: t.idOf("a"), partitions }] });
  await t.broker.produce("a", [{ value: "x", partition: 0 }, { value: "y", partition: 1 }]);
  t.faults.add({ api: "Fetch", topic: "a", partition: 1, error: ERROR });
  expect(rows(await fetch({ sessionId, sessionEpoch: 1 }))).toEqual([[0, 0], [1, 1]]);
  expect(rows(await fetch({ sessionId, sessionEpoch: 2 }))).toEqual([[0, 0], [1, 0]]);
});

test("later requests of a connection do not overtake a delayed one", async () => {
  await using t = await start();
  await using producer = await Producer.connect({ bootstrapServers: t.broker.bootstrapServers, idempotent: false, batchBytes: 100 });
  const fault = t.faults.add({ api: "Produce", delayMs: 3_600_000 });
  const expected = ["1", "2", "3"].map((digit) => digit.repeat(200));
  const sent = producer.sendAll(expected.map((value) => ({ topic: "b", value })));
  await fault.wait();
  await t.call(kafka.Metadata, { topics: [] });
  expect(await values(t.broker, "b")).toEqual([]);
  fault.remove();
  await sent;
  expect(await values(t.broker, "b")).toEqual(expected);
});

test("the second batch of an idempotent producer does not overtake a refused first one", async () => {
  await using t = await start();
  await using producer = await Producer.connect({ bootstrapServers: t.broker.bootstrapServers, batchBytes: 100, retryBackoffMs: 1 });
  t.faults.add({ api: "Produce", error: "NOT_ENOUGH_REPLICAS", delayMs: 1 });
  const expected = ["1", "2", "3"].map((digit) => digit.repeat(200));
  await producer.sendAll(expected.map((value) => ({ topic: "b", value })));
  expect(await values(t.broker, "b")).toEqual(expected);
});

const CREATE = { topics: [{ name: "c", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }], timeoutMs: 5_000 };

for (const [close, isExecuted] of [["before", false], ["after", true]] as const) {
  test(`a fault closes the connection ${close} the request`, async () => {
    await using t = await start();
    t.faults.add({ topic: "c", close });
    await expect(t.call(kafka.CreateTopics, CREATE)).rejects.toThrow();
    expect(t.broker.topics.includes("c")).toBe(isExecuted);
  });
}

test("after a dropped response the connection is silent, and neither that nor a delay keeps the broker from closing", async () => {
  await using t = await start();
  const dropped = t.faults.add({ api: "CreateTopics", dropResponse: true });
  const calls = Promise.allSettled([t.call(kafka.CreateTopics, CREATE), t.call(kafka.DeleteTopics, { topics: [byName("b")] })]);
  await dropped.wait();
  const delay = t.faults.add({ api: "Produce", delayMs: 3_600_000 });
  await using producer = await Producer.connect({ bootstrapServers: t.broker.bootstrapServers });
  const sent = producer.send({ topic: "a", value: "late" });
  await delay.wait();
  expect([...t.broker.topics].sort()).toEqual(["a", "b", "c"]);
  const never = t.faults.add({ clientId: "nobody", close: "before" }).wait().catch((error) => error.name);
  await t.broker.close();
  await sent;
  expect((await calls).map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  expect(await never).toBe("Closed");
});

test("a wait that times out lists the other requests", async () => {
  await using t = await start();
  const fault = t.faults.add({ api: "Heartbeat", groupId: "billing", error: ERROR, count: "always" });
  for (const groupId of ["biling", "biling"]) await t.call(kafka.Heartbeat, { groupId });
  await expect(fault.wait({ timeoutMs: 0 })).rejects.toThrow('2 × Heartbeat for group "biling" from "shop" at node 1');
  expect(t.faults.list()).toEqual([fault]);
  t.faults.clear();
  await expect(fault.wait()).rejects.toThrow("removed after 0 of 1");
  expect(injected(await t.call(kafka.Heartbeat, { groupId: "billing" }))).toBe(0);
});

test("faults.add() refuses a fault that cannot happen", async () => {
  await using broker = await Broker.start({ storage: "memory" });
  const close = "before";
  const cases: readonly (readonly [unknown, string])[] = [
    [undefined, "expected an object"],
    [{ api: "produce", close }, 'did you mean "Produce"?'],
    [{ api: "Produce", error: "NOT_LEADER_FOR_PARTITION" }, 'did you mean "NOT_LEADER_OR_FOLLOWER"?'],
    [{ api: "Produce", error: "NONE" }, "unknown error"],
    [{ api: "Produce", error: 6 }, "expected a string"],
    [{ api: "Produce", groupId: "g", close }, '"groupId" cannot select Produce requests'],
    [{ api: "Heartbeat", topic: "a", close }, '"topic" cannot select Heartbeat requests'],
    [{ partition: 0, close }, '"partition" needs "topic"'],
    [{ topic: "a b", close }, "not a valid name"],
    [{ node: 2, close }, "there is no node 2"],
    [{ api: "Produce" }, "no effect"],
    [{ error: ERROR }, '"error" needs "api"'],
    [{ dropResponse: true, close }, "only one of"],
    [{ delay: 5 }, 'did you mean "delayMs"?'],
    [{ count: 0, close }, "at least 1"],
  ];
  for (const [options, message] of cases) expect(() => broker.faults.add(options as FaultOptions)).toThrow(message);
  expect(broker.faults.list()).toEqual([]);
});

test("the nodes of a cluster share the count of a fault, and a killed node does not execute a delayed request", async () => {
  await using cluster = await Cluster.start({ topics: [{ name: "a", partitions: 3 }] });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, idempotent: false, retryBackoffMs: 1 });
  const shared = cluster.faults.add({ api: "Produce", error: ERROR, count: 2 });
  await cluster.produce("a", [0, 1, 2].map((partition) => ({ partition, value: "helper" })));
  const sent = await Promise.allSettled([0, 1, 2].map((partition) => producer.send({ topic: "a", partition, value: "x" })));
  expect(sent.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected", "rejected"]);
  expect(new Set((await shared.wait()).map(({ node }) => node)).size).toBe(2);

  const leader = await cluster.leader("a", 0);
  const delay = cluster.faults.add({ api: "Produce", node: leader, delayMs: 3_600_000 });
  expect(delay.options.node).toBe(leader.id);
  const late = producer.send({ topic: "a", partition: 0, value: "late" });
  await delay.wait();
  await leader.kill();
  delay.remove();
  await late;
  expect((await cluster.records("a", { partition: 0 })).filter(({ value }) => value === "late")).toHaveLength(1);
});
