/** A member with the consumer protocol against a scripted coordinator. The clock moves only when a test advances it. */
import { expect, test } from "bun:test";
import { KafkaError, openConsumer } from "../../../../lib/client/mod.ts";
import type { ConsumerApi, ConsumerOptions, TopicView } from "../../../../lib/client/types.ts";
import { createDeadlines } from "../../../../lib/io/mod.ts";
import { type ConsumerGroupHeartbeat, type Draft, errorCode, type KafkaErrorName, uuidFromBytes } from "../../../../lib/protocol/mod.ts";
import { ManualTime } from "../../../support/io/manual_time.ts";
import { io } from "../../../support/client/setup.ts";
import { FakeCluster } from "./fake_cluster.ts";

const T0 = { topic: "t", partition: 0 };
const INTERVAL_MS = 5_000;
const idOf = (topic: string) => uuidFromBytes(new Uint8Array(16).fill(topic.charCodeAt(0)));

/** A new assignment, or an error. */
type Answer = Record<string, number[]> | KafkaErrorName;

/** Returns a member whose heartbeats get `answers`, and then responses without news. Its partitions have no records. */
function start(answers: Answer[], options: Partial<ConsumerOptions> = {}) {
  const time = new ManualTime();
  const manual = { ...io, clock: time.clock, timers: time.timers, deadlines: createDeadlines(time.clock, time.timers) };
  const cluster = new FakeCluster(2, time);
  const partitions = [0, 1].map((partition) => ({ partition, leader: 1, leaderEpoch: 0, replicas: [1], isr: [1] }));
  const viewOf = (name: string): TopicView => ({ name, topicId: idOf(name), isInternal: false, partitions });
  cluster.topics = (names) => Promise.resolve(new Map(names.map((name) => [name, viewOf(name)])));
  cluster.on["OffsetFetch"] = () => ({ errorCode: 0, topics: [], groups: [] });
  cluster.on["Fetch"] = () => new Promise(() => {});
  cluster.on["ConsumerGroupHeartbeat"] = () => {
    const answer = answers.shift() ?? "NONE";
    const common = { errorMessage: null, memberId: null, memberEpoch: 1, heartbeatIntervalMs: INTERVAL_MS };
    if (typeof answer === "string") return { ...common, errorCode: errorCode(answer), assignment: null };
    const topicPartitions = Object.entries(answer).map(([topic, partitions]) => ({ topicId: idOf(topic), partitions }));
    return { ...common, errorCode: 0, assignment: { topicPartitions } };
  };
  const common = { bootstrapServers: "fake:1", groupId: "g", groupProtocol: "consumer", autoCommitIntervalMs: null } as const;
  const reader: ConsumerApi = openConsumer(manual, { ...common, ...options }, cluster);
  const advance = async (ms: number): Promise<void> => {
    await time.settle();
    time.advance(ms);
    await time.settle();
  };
  return {
    cluster,
    reader,
    answers,
    advance,
    /** Runs one poll of 100 ms. */
    poll: () => Promise.all([reader.poll(100), advance(200)]),
    heartbeats: () => cluster.requestsOf<Draft<typeof ConsumerGroupHeartbeat.request>>("ConsumerGroupHeartbeat").map(({ draft }) => draft),
    [Symbol.asyncDispose]: () => reader.close(),
  };
}

test("a member reports the partitions of an unsubscribed topic until it has revoked them", async () => {
  await using member = start([{ t: [0] }]);
  member.reader.subscribe(["t"]);
  await member.poll();
  member.answers.push({}, "NOT_COORDINATOR");
  member.reader.subscribe(["u"]);
  await member.advance(INTERVAL_MS);
  // After the error, the member repeats all fields.
  await member.advance(1_000);
  expect(member.reader.assignment).toEqual([T0]);
  expect(member.heartbeats().at(-1)!.topicPartitions).toEqual([{ topicId: idOf("t"), partitions: [0] }]);
  await member.poll();
  expect(member.heartbeats().at(-1)!.topicPartitions).toEqual([]);
});

test("a waiting read joins again if the member is removed while its assignment has an unknown topic id", async () => {
  await using member = start([{ deleted: [0] }]);
  const { reader } = member;
  reader.subscribe(["t"]);
  await member.poll();
  await member.poll();
  void reader[Symbol.asyncIterator]().next();
  member.answers.push("UNKNOWN_MEMBER_ID", { t: [0] });
  await member.advance(INTERVAL_MS);
  await member.advance(INTERVAL_MS);
  expect(reader.assignment).toEqual([T0]);
});

test("assign() inside onRevoked replaces the rest of the rebalance", async () => {
  await using member = start([{ t: [0] }], { onRevoked: (): void => member.reader.assign([T0]) });
  member.reader.subscribe(["t"]);
  await member.poll();
  member.answers.push({ t: [1] });
  await member.advance(INTERVAL_MS);
  await member.poll();
  expect(member.reader.assignment).toEqual([T0]);
});

test("a member keeps its partitions if a broker does not know their topic yet", async () => {
  const revoked: unknown[] = [];
  await using member = start([{ t: [0] }], { onRevoked: (partitions) => void revoked.push(...partitions) });
  member.reader.subscribe(["t"]);
  await member.poll();
  const unknown = new KafkaError("UNKNOWN_TOPIC_OR_PARTITION", "Cannot find the topic");
  member.cluster.topics = () => Promise.resolve(new Map([["t", unknown]]));
  member.answers.push({ t: [0, 1] });
  await member.advance(INTERVAL_MS);
  await member.poll();
  expect(revoked).toEqual([]);
});

test("a member does not join if it has left during the lookup of the coordinator", async () => {
  await using member = start([]);
  const lookup = Promise.withResolvers<number>();
  member.cluster.coordinator = () => lookup.promise;
  member.reader.subscribe(["t"]);
  await member.poll();
  member.cluster.coordinator = () => Promise.resolve(1);
  member.reader.assign([]);
  await member.advance(0);
  lookup.resolve(1);
  await member.advance(0);
  expect(member.heartbeats()).toEqual([]);
});

test("a member that subscribes again after UNRELEASED_INSTANCE_ID waits for the instance id again", async () => {
  await using member = start(Array(3).fill("UNRELEASED_INSTANCE_ID"), { groupInstanceId: "i", sessionTimeoutMs: 10_000 });
  member.reader.subscribe(["t"]);
  await Promise.all([member.reader.poll(1), member.advance(20_000)]);
  await expect(member.poll()).rejects.toMatchObject({ error: "UNRELEASED_INSTANCE_ID" });
  member.answers.push({ t: [0] });
  member.reader.subscribe(["t"]);
  await member.poll();
  await member.poll();
  expect(member.reader.assignment).toEqual([T0]);
});
