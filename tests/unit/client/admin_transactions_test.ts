/** Transactions in `Admin`, against a fake cluster of two nodes. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { openAdmin } from "../../../lib/client/mod.ts";
import { errorCode, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { FakeCluster } from "./consumer/fake_cluster.ts";
import { io } from "../../support/client/setup.ts";

// A stall of the machine must not end a request's deadline.
let steadyClock: Disposable;
beforeAll(() => void (steadyClock = useSteadyClock()));
afterAll(() => steadyClock[Symbol.dispose]());

const HOUR_MS = 3_600_000;
const topic = "t";

/** A partition with three open transactions: one that hangs, one that its coordinator knows, and a recent one. */
function clusterWithHangingTransaction(): FakeCluster {
  const cluster = new FakeCluster(1);
  const now = io.clock.wall();
  const open = (producerId: number, lastTimestamp: number) => ({
    ...{ producerId, producerEpoch: 2, lastSequence: 0, lastTimestamp, coordinatorEpoch: 4, currentTxnStartOffset: producerId * 10 },
  });
  const activeProducers = [open(1, now - HOUR_MS), open(2, now - HOUR_MS), open(3, now), { ...open(4, 0), currentTxnStartOffset: -1 }];
  cluster.on["DescribeProducers"] = () => ({
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, errorCode: 0, activeProducers }] }],
  });
  cluster.on["ListTransactions"] = (_, node) => ({
    errorCode: 0,
    unknownStateFilters: [],
    transactionStates: [{ transactionalId: `id-${node}`, producerId: node, transactionState: "Ongoing" }],
  });
  cluster.on["DescribeTransactions"] = ({ transactionalIds }: { transactionalIds: readonly string[] }) => ({
    transactionStates: transactionalIds.map((transactionalId) => ({
      ...{
        errorCode: 0,
        transactionalId,
        transactionState: "Ongoing",
        transactionTimeoutMs: 1,
        transactionStartTimeMs: 5,
        producerEpoch: 2,
      },
      producerId: transactionalId === "id-1" ? 1 : 2,
      // The first producer has begun a new transaction elsewhere.
      topics: [{ topic: transactionalId === "id-1" ? "other" : topic, partitions: [0] }],
    })),
  });
  return cluster;
}

test("a transaction hangs if it is old and its coordinator does not know the partition", async () => {
  const cluster = clusterWithHangingTransaction();
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  const [found] = await admin.findHangingTransactions([{ topic, partition: 0 }]);
  if (!found?.ok) throw new Error("The partition has no result");
  expect(found.value).toMatchObject([{ topic, partition: 0, producerId: 1, producerEpoch: 2, coordinatorEpoch: 4, startOffset: 10 }]);
  expect(cluster.requestsOf("ListTransactions")[0]!.draft).toMatchObject({ producerIdFilters: [1, 2] });

  cluster.on["WriteTxnMarkers"] = () => ({
    markers: [{ producerId: 1, topics: [{ name: topic, partitions: [{ partitionIndex: 0, errorCode: 0 }] }] }],
  });
  expect(await admin.abortTransaction(found.value[0]!)).toMatchObject({ ok: true });
  expect(cluster.requestsOf("WriteTxnMarkers")).toMatchObject([{
    node: 1,
    draft: {
      markers: [{
        ...{ producerId: 1, producerEpoch: 2, coordinatorEpoch: 4, transactionResult: false },
        topics: [{ name: topic, partitionIndexes: [0] }],
      }],
    },
  }]);
});

test("transactions are listed from all nodes and described by their coordinator", async () => {
  const cluster = clusterWithHangingTransaction();
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  expect(await admin.listTransactions({ olderThanMs: 5 })).toEqual([
    { transactionalId: "id-1", producerId: 1, state: "Ongoing", coordinator: 1 },
    { transactionalId: "id-2", producerId: 2, state: "Ongoing", coordinator: 2 },
  ]);
  expect(cluster.requestsOf("ListTransactions")[0]!.draft).toMatchObject({ durationFilter: 5 });
  const described = (await admin.describeTransactions(["id-2"])).get("id-2");
  expect(described).toMatchObject({ ok: true, value: { state: "Ongoing", startTimestamp: 5, partitions: [{ topic, partition: 0 }] } });
  cluster.on["InitProducerId"] = () => ({
    errorCode: errorCode("TRANSACTIONAL_ID_AUTHORIZATION_FAILED"),
    producerId: -1,
    producerEpoch: -1,
  });
  expect((await admin.fenceProducers(["id-2"])).get("id-2")).toMatchObject({ error: { error: "TRANSACTIONAL_ID_AUTHORIZATION_FAILED" } });
});

/** Lets `__transaction_state` have one partition, whose leader and leader epoch `current` returns. */
function withCoordinator(cluster: FakeCluster, current: () => { readonly leader: number; readonly leaderEpoch: number }): void {
  const topics = cluster.topics.bind(cluster);
  const name = "__transaction_state";
  cluster.topics = async (names) => {
    const partitions = [{ partition: 0, replicas: [1, 2], isr: [1, 2], ...current() }];
    return new Map([...await topics(names), [name, { name, topicId: ZERO_UUID, isInternal: true, partitions }]]);
  };
}

test("no transaction counts as hanging while a coordinator is missing", async () => {
  const cluster = clusterWithHangingTransaction();
  withCoordinator(cluster, () => ({ leader: -1, leaderEpoch: 1 }));
  cluster.retry = (_deadline, attempt) => attempt();
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  await expect(admin.findHangingTransactions([{ topic, partition: 0 }])).rejects.toThrow('"__transaction_state-0" has no leader');
});

test("a transaction is listed although its coordinator moves to a node that has already responded", async () => {
  const cluster = new FakeCluster(1);
  let leader = 2;
  withCoordinator(cluster, () => ({ leader, leaderEpoch: 2 - leader }));
  cluster.on["ListTransactions"] = (_, node) => {
    if (node === 2) leader = 1;
    const transactionStates = node === leader ? [{ transactionalId: "moved", producerId: 1, transactionState: "Ongoing" }] : [];
    return { errorCode: 0, unknownStateFilters: [], transactionStates };
  };
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  expect(await admin.listTransactions()).toMatchObject([{ transactionalId: "moved", coordinator: 1 }]);
});

test("an unknown state is an error", async () => {
  const cluster = new FakeCluster(1);
  cluster.on["ListTransactions"] = () => ({ errorCode: 0, unknownStateFilters: ["Open"], transactionStates: [] });
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  await expect(admin.listTransactions({ states: ["Open"] })).rejects.toThrow('Cannot list transactions: there is no state "Open"');
});
