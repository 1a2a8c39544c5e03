/** Consumers that read from a follower in their rack (KIP-392). */
import { expect, spyOn, test } from "bun:test";
import { Consumer, Producer } from "../../../lib/connect.ts";
import { errorName, Fetch, type FetchRequest, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { TestClient } from "../../support/node/client.ts";

/** Starts a cluster in which node N is in the rack "rN". Node 1 leads `orders`, which has one record. High watermarks never come by timer. */
async function setUp(configs: { name: string; value: string }[] = []) {
  const cluster = await TestCluster.start({
    settingsOf: (id) => ({ "broker.rack": `r${id}` }),
    tuningOf: () => ({ replication: { highWatermarkMs: 3_600_000 } }),
  });
  const { controller, services: { io } } = cluster.node(1);
  const topic = { name: "orders", partitions: -1, replicationFactor: -1, assignments: [{ partition: 0, replicas: [1, 2, 3] }], configs };
  await controller.createTopics([topic], false, io.deadlines.in("test", 10_000));
  const producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  const send = (value: string) => producer.send({ topic: "orders", partition: 0, key: "k", value });
  await send("first");
  const clients = await Promise.all(cluster.ids.map((id) => TestClient.connect({ address: cluster.address(id) })));
  const fetch = async (node: number, fetchOffset: number, request: Partial<FetchRequest> = {}) => {
    const topics = [{
      topic: "orders",
      topicId: ZERO_UUID,
      partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20, currentLeaderEpoch: 0 }],
    }];
    const { responses } = await clients[node - 1]!.call(Fetch, { maxWaitMs: 600_000, minBytes: 1, rackId: "r2", topics, ...request }, 12);
    const { errorCode, preferredReadReplica, records } = responses[0]!.partitions[0]!;
    return errorCode !== 0
      ? errorName(errorCode)
      : preferredReadReplica >= 0
      ? `ask ${preferredReadReplica}`
      : records?.length
      ? "records"
      : "nothing";
  };
  return {
    cluster,
    send,
    fetch,
    async [Symbol.asyncDispose]() {
      for (const client of clients) client[Symbol.dispose]();
      await producer.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

test("the leader redirects once, and the follower returns new records at once and leaves errors to the leader", async () => {
  await using setup = await setUp();
  const { fetch, send } = setup;
  expect([await fetch(1, 0, { rackId: "r1" }), await fetch(1, 0, { rackId: "other" }), await fetch(1, 5)]).toEqual([
    "records",
    "records",
    "OFFSET_OUT_OF_RANGE",
  ]);
  expect([await fetch(1, 0), await fetch(1, 0)]).toEqual(["ask 2", "records"]);
  expect([await fetch(2, 0, { rackId: "" }), await fetch(3, 0), await fetch(2, 5)]).toEqual([
    "NOT_LEADER_OR_FOLLOWER",
    "NOT_LEADER_OR_FOLLOWER",
    "ask 1",
  ]);
  await send("second");
  expect(await fetch(2, 0)).toBe("records");
  const waiting = fetch(2, 2, { isolationLevel: 1 });
  await send("third");
  // The high watermark of the second record may also end the wait.
  expect(await waiting === "records" || await fetch(2, 2) === "records").toBe(true);
});

test("compacted topics are read from the leader", async () => {
  await using setup = await setUp([{ name: "cleanup.policy", value: "compact" }]);
  expect([await setup.fetch(1, 0), await setup.fetch(2, 0)]).toEqual(["records", "ask 1"]);
});

test("a consumer reads from the follower, and from the leader when the follower is cut off", async () => {
  await using setup = await setUp();
  const { cluster, send, fetch } = setup;
  await fetch(2, 0, { maxWaitMs: 0 });
  await send("second");
  const [leader, follower] = [1, 2].map((id) => spyOn(cluster.node(id).services.partitions.byName("orders", 0)!, "read"));
  await using consumer = await Consumer.connect({ bootstrapServers: cluster.bootstrapServers, autoOffsetReset: "earliest", rackId: "r2" });
  consumer.assign([{ topic: "orders", partition: 0 }]);
  const values: string[] = [];
  for await (const { value } of consumer) {
    if (values.push(new TextDecoder().decode(value!)) === 3) break;
    if (values.length < 2) continue;
    expect([leader!.mock.calls.length, follower!.mock.calls.length > 0]).toEqual([0, true]);
    cluster.isolate(2);
    await send("third");
  }
  expect(values).toEqual(["first", "second", "third"]);
});
