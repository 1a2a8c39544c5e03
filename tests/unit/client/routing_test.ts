/** Request routing: shared metadata requests, leaders and coordinators that move, and retries. */
import { expect, test } from "bun:test";
import { failureOf } from "../../../lib/client/errors.ts";
import { atCoordinator, KafkaError, openCluster, openProducer } from "../../../lib/client/mod.ts";
import { backoffMs } from "../../../lib/client/retry.ts";
import { errorCode, FindCoordinator, Heartbeat, InitProducerId, KAFKA_ERRORS, Metadata, Produce } from "../../../lib/protocol/mod.ts";
import { ScriptedBroker, stored, topicRow } from "../../support/client/scripted_broker.ts";
import { io, soon } from "../../support/client/setup.ts";

const fast = { retryBackoffMs: 1, retryBackoffMaxMs: 2 };

test("topics() calls of one event-loop turn share a request, and lookups in flight are not repeated", async () => {
  using broker = await ScriptedBroker.start();
  await using cluster = openCluster(io, { bootstrapServers: broker.address });
  const names = Array.from({ length: 50 }, (_, i) => `t${i}`);
  const found = await Promise.all(names.map((name) => cluster.topics([name], soon())));
  expect(found.map((one) => [...one.keys()])).toEqual(names.map((name) => [name]));
  expect(broker.of(Metadata)).toHaveLength(1);
  await cluster.topics(names, soon());
  expect(broker.of(Metadata)).toHaveLength(1);
  for (const name of names) cluster.forgetTopic(name);
  await Promise.all([cluster.topics(names, soon()), cluster.topics(["t1", "t2"], soon())]);
  expect(broker.of(Metadata)).toHaveLength(2);
});

test("a caller with a short deadline does not fail other callers of the same request", async () => {
  let release = () => {};
  const released = new Promise<void>((resolve) => release = resolve);
  using broker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api !== Metadata || broker.of(Metadata).length !== 2) return undefined;
    void released.then(() =>
      broker.later(asked, { brokers: [], clusterId: "c", controllerId: 1, topics: asked.request.topics.map(topicRow) })
    );
    return null;
  });
  await using cluster = openCluster(io, { bootstrapServers: broker.address });
  await cluster.nodes(soon());
  const shortCall = cluster.topics(["t"], soon(1)).catch((error: KafkaError) => error.error);
  const longCall = cluster.topics(["t"], soon());
  expect(await shortCall).toBe("REQUEST_TIMED_OUT");
  release();
  expect((await longCall).get("t")).toMatchObject({ name: "t" });
});

test("a producer switches to the leader named in a response without requesting metadata", async () => {
  using second = await ScriptedBroker.start((asked, broker) =>
    asked.api === Produce ? broker.reply(asked, stored(asked.request, 42)) : undefined
  );
  using first = await ScriptedBroker.start((asked, broker) => {
    if (asked.api === InitProducerId) return broker.reply(asked, { errorCode: 0, producerId: 1, producerEpoch: 0 });
    if (asked.api !== Produce) return undefined;
    const [{ name, topicId, partitionData: [{ index }] }] = asked.request.topicData;
    const row = { index, errorCode: 6, baseOffset: -1, currentLeader: { leaderId: 2, leaderEpoch: 5 } };
    return broker.reply(asked, {
      responses: [{ name, topicId, partitionResponses: [row] }],
      nodeEndpoints: [{ nodeId: 2, host: "127.0.0.1", port: second.port, rack: null }],
    });
  });
  await using producer = openProducer(io, { bootstrapServers: first.address, ...fast });
  expect(await producer.send({ topic: "t", value: "v" })).toMatchObject({ offset: 42 });
  expect([first.of(Produce).length, second.of(Produce).length, first.of(Metadata).length]).toEqual([1, 1, 1]);
});

test("a topic that is created again while a request is in flight does not fail the request", async () => {
  const ids = ["AAAAAAAAAAAAAAAAAAAAAQ", "AAAAAAAAAAAAAAAAAAAAAg"];
  const partition = topicRow({ name: "t", topicId: ids[0]! }).partitions[0]!;
  using broker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api === InitProducerId) return broker.reply(asked, { errorCode: 0, producerId: 1, producerEpoch: 0 });
    if (asked.api === Metadata && asked.request.topics?.length === 1) {
      const topicId = ids[Math.min(1, broker.of(Produce).length)]!;
      const topic = { ...topicRow({ name: "t", topicId }), partitions: [partition, { ...partition, partitionIndex: 1 }] };
      const brokers = [{ nodeId: 1, host: "127.0.0.1", port: broker.port, rack: null }];
      return broker.reply(asked, { brokers, clusterId: "c", controllerId: 1, topics: [topic] });
    }
    if (asked.api !== Produce) return undefined;
    const [first] = broker.of(Produce);
    if (asked === first) return null;
    const [{ name, topicId }] = asked.request.topicData;
    // The producer may repeat a request before it has the new id.
    if (topicId === ids[0]) {
      const row = { index: 1, errorCode: errorCode("UNKNOWN_TOPIC_ID"), baseOffset: -1 };
      return broker.reply(asked, { responses: [{ name, topicId, partitionResponses: [row] }] });
    }
    broker.later(first!, stored(first!.request, 42));
    return broker.reply(asked, stored(asked.request, 43));
  });
  await using producer = openProducer(io, { bootstrapServers: broker.address, ...fast });
  const first = producer.send({ topic: "t", partition: 0, value: "v" });
  await broker.until(() => broker.of(Produce).length === 1);
  const second = producer.send({ topic: "t", partition: 1, value: "v" });
  expect((await Promise.all([first, second])).map(({ offset }) => offset)).toEqual([42, 43]);
  const sent = broker.of(Produce).map(({ request }) => request.topicData[0].topicId);
  expect([sent.slice(0, 2), sent.at(-1)]).toEqual([[ids[0], ids[0]], ids[1]]);
});

test("atCoordinator() looks up the coordinator again if the group has moved, but not after errors of the group itself", async () => {
  let answers = [16, 14, 0];
  using broker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api === Heartbeat) return broker.reply(asked, { errorCode: answers.shift()! });
    if (asked.api !== FindCoordinator) return undefined;
    const rows = asked.request.coordinatorKeys.map((key: string) => ({
      key,
      nodeId: 1,
      host: "127.0.0.1",
      port: broker.port,
      errorCode: 0,
      errorMessage: null,
    }));
    return broker.reply(asked, { coordinators: rows });
  });
  await using cluster = openCluster(io, { bootstrapServers: broker.address, ...fast });
  const sendHeartbeat = () =>
    atCoordinator(cluster, "group", "g", soon(), async (node) => {
      const { errorCode } = await cluster.call(node, Heartbeat, { groupId: "g", generationId: 1, memberId: "m" }, { deadline: soon() });
      if (errorCode !== 0) throw failureOf(errorCode, "send a heartbeat");
    });
  await sendHeartbeat();
  // Only NOT_COORDINATOR means that the group has moved, not COORDINATOR_LOAD_IN_PROGRESS.
  expect([broker.of(Heartbeat).length, broker.of(FindCoordinator).length]).toEqual([3, 2]);
  answers = [25];
  expect(await sendHeartbeat().catch((error: KafkaError) => error.error)).toBe("UNKNOWN_MEMBER_ID");
  expect(broker.of(FindCoordinator)).toHaveLength(2);
});

test("failureOf() sets `retriable` as defined by Kafka and keeps the broker's message", () => {
  for (const { name, code, retriable, text } of KAFKA_ERRORS) {
    const error = failureOf(code, 'do "it"');
    expect(error).toMatchObject({ name: "KafkaError", error: name, retriable, isOutcomeUnknown: false });
    expect(error.message.toLowerCase()).toBe(`cannot do "it": ${text} (${name})`.toLowerCase());
  }
  expect(failureOf(36, "create", "Topic 'a' already exists.").message).toBe(
    "Cannot create: Topic 'a' already exists. (TOPIC_ALREADY_EXISTS)",
  );
  expect(failureOf(999, "create")).toMatchObject({
    error: "UNKNOWN_SERVER_ERROR",
    message: "Cannot create: error code 999 (UNKNOWN_SERVER_ERROR)",
  });
});

test("backoffMs() doubles up to its maximum, with 20 % jitter", () => {
  const backoff = { retryBackoffMs: 100, retryBackoffMaxMs: 1_000 };
  expect([1, 2, 3, 4, 5, 500].map((failures) => backoffMs(failures, backoff, 0.5))).toEqual([100, 200, 400, 800, 1_000, 1_000]);
  expect([backoffMs(1, backoff, 0), backoffMs(1, backoff, 1)].map(Math.round)).toEqual([80, 120]);
});
