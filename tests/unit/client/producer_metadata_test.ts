/** A producer whose cached metadata is out of date. */
import { expect, test } from "bun:test";
import { openAdmin, openCluster, openProducer } from "../../../lib/client/mod.ts";
import { ApiVersions, errorCode, Metadata, Produce } from "../../../lib/protocol/mod.ts";
import { Broker } from "../../../mod.ts";
import { type Script, ScriptedBroker, served, stored, topicRow } from "../../support/client/scripted_broker.ts";
import { io, soon } from "../../support/client/setup.ts";

const fast = { retryBackoffMs: 1, retryBackoffMaxMs: 2, idempotent: false };
const [OLD_ID, NEW_ID] = ["AAAAAAAAAAAAAAAAAAAAAQ", "AAAAAAAAAAAAAAAAAAAAAg"] as const;
/** Number of Produce requests to the old leader after which a test gives up. */
const MISDIRECTED_MAX = 20;

/**
 * Starts two brokers. Node 1 leads the partition until it gets a Produce request, and node 2 from then on. Produce names topics by name.
 * @param onProduce returns the answer of node 1.
 */
async function startMove(before: { readonly topicId: string; readonly leaderEpoch: number }, after: typeof before, onProduce: Script) {
  const common: Script = (asked, broker) => {
    if (asked.api === ApiVersions) return broker.reply(asked, { errorCode: 0, apiKeys: served({ Produce: [3, 12] }) });
    if (asked.api !== Metadata) return undefined;
    const hasMoved = first.of(Produce).length > 0;
    const { topicId, leaderEpoch } = hasMoved ? after : before;
    const row = topicRow({ name: "t", topicId });
    return broker.reply(asked, {
      brokers: [first, second].map(({ port }, i) => ({ nodeId: i + 1, host: "127.0.0.1", port, rack: null })),
      ...{ clusterId: "c", controllerId: 1 },
      topics: [{ ...row, partitions: [{ ...row.partitions[0], leaderId: hasMoved ? 2 : 1, leaderEpoch }] }],
    });
  };
  const first: ScriptedBroker = await ScriptedBroker.start((asked, broker) => (asked.api === Produce ? onProduce : common)(asked, broker));
  const second: ScriptedBroker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api !== Produce) return common(asked, broker);
    return asked.request.acks === 0 ? null : broker.reply(asked, stored(asked.request, 42));
  });
  return { first, second, [Symbol.dispose]: () => [first, second].forEach((broker) => broker[Symbol.dispose]()) };
}

for (const oldEpoch of [0, 3]) {
  test(`a producer finds the leader of a topic that was deleted at leader epoch ${oldEpoch} and created again`, async () => {
    using move = await startMove({ topicId: OLD_ID, leaderEpoch: oldEpoch }, { topicId: NEW_ID, leaderEpoch: 0 }, (asked, broker) => {
      const error = broker.of(Produce).length < MISDIRECTED_MAX ? "NOT_LEADER_OR_FOLLOWER" : "INVALID_REQUEST";
      const row = { index: 0, errorCode: errorCode(error), baseOffset: -1, currentLeader: { leaderId: 2, leaderEpoch: 0 } };
      return broker.reply(asked, { responses: [{ name: "t", partitionResponses: [row] }] });
    });
    await using producer = openProducer(io, { bootstrapServers: move.first.address, ...fast });
    expect(await producer.send({ topic: "t", value: "v" })).toMatchObject({ offset: 42 });
  });
}

test("with acks 0, a producer sends no more records to a former leader after it has closed the connection", async () => {
  using move = await startMove({ topicId: OLD_ID, leaderEpoch: 0 }, { topicId: OLD_ID, leaderEpoch: 1 }, () => "close");
  const { first, second } = move;
  const cluster = openCluster(io, { bootstrapServers: first.address, ...fast });
  await using producer = openProducer(io, { bootstrapServers: first.address, ...fast, acks: 0 }, cluster);
  await producer.send({ topic: "t", value: "dropped" });
  // This request follows on the same connection, so it ends only after the client has seen the connection close.
  await Promise.allSettled([cluster.call(1, Metadata, { topics: [], allowAutoTopicCreation: false }, { deadline: soon() })]);
  await producer.send({ topic: "t", value: "v" });
  await Promise.race([first.until(() => first.of(Produce).length > 1), second.until(() => second.of(Produce).length > 0)]);
  expect([first.of(Produce).length, second.of(Produce).length]).toEqual([1, 1]);
});

test("a producer sends to a partition that was added after it loaded the metadata", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: [{ name: "t", partitions: 1 }] });
  const { bootstrapServers } = broker;
  await using producer = openProducer(io, { bootstrapServers });
  await using admin = openAdmin(io, { bootstrapServers });
  await producer.send({ topic: "t", value: "v" });
  await admin.createPartitions({ t: 2 });
  const sent = await Promise.allSettled([1, 2, 1].map((partition) => producer.send({ topic: "t", partition, value: "v" })));
  expect(sent).toMatchObject([{ value: { offset: 0 } }, { reason: { error: "UNKNOWN_TOPIC_OR_PARTITION" } }, { value: { offset: 1 } }]);
});
