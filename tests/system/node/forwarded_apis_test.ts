/** Tests each API that nodes forward, by sending all requests to one node of a cluster that leads only some of the partitions. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  CreateTopics,
  DeleteGroups,
  DeleteRecords,
  DescribeCluster,
  DescribeGroups,
  DescribeProducers,
  DescribeTopicPartitions,
  Fetch,
  FindCoordinator,
  ListGroups,
  ListOffsets,
  Metadata,
  OffsetCommit,
  OffsetFetch,
  OffsetForLeaderEpoch,
  Produce,
  type Uuid,
  WriteTxnMarkers,
  ZERO_UUID,
} from "../../../lib/protocol/mod.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { TestCluster } from "../../support/cluster.ts";
import { TestClient } from "../../support/node/client.ts";

const PARTITIONS = [0, 1, 2];
const GROUPS = Array.from({ length: 12 }, (_, at) => `group-${at}`);

let cluster: TestCluster;
let client: TestClient;
let topicId: Uuid;

beforeAll(async () => {
  cluster = await TestCluster.start({ settings: { "forwarding.listeners": "PLAINTEXT" } });
  client = await TestClient.connect({ address: cluster.address(2) });
  const assignments = [[1], [2], [3]].map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }));
  const topics = [{ name: "orders", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  const created = await client.call(CreateTopics, { topics, timeoutMs: 10_000 });
  topicId = created.topics[0]!.topicId;
  await cluster.until((image) => image.topics.has("orders"));
});
afterAll(async () => {
  client[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const produce = (partitions: readonly number[], acks = -1) =>
  client.call(Produce, {
    acks,
    timeoutMs: 10_000,
    topicData: [{ name: "", topicId, partitionData: partitions.map((index) => ({ index, records: batch(1) })) }],
  });

/** Fetches with a session. The result has the number of bytes by partition. */
async function fetch(session: { sessionId: number; sessionEpoch: number }, offsets: readonly number[], maxWaitMs = 0) {
  const partitions = offsets.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes: 1 << 20 }));
  const topics = offsets.length === 0 ? [] : [{ topic: "", topicId, partitions }];
  const { errorCode, sessionId, responses } = await client.call(Fetch, { maxWaitMs, minBytes: 1, topics, ...session });
  const rows = responses.flatMap((topic) => topic.partitions);
  const bytes = rows.map(({ partitionIndex, records }) => [partitionIndex, records?.length ?? 0] as const);
  return { errorCode, sessionId, errors: rows.map((row) => row.errorCode), bytes: new Map(bytes) };
}

test("the client sees one broker that leads all partitions and coordinates all groups", async () => {
  const address = { nodeId: 2, port: cluster.address(2).port };
  const { brokers, controllerId, topics } = await client.call(Metadata, { topics: [{ name: "orders", topicId: ZERO_UUID }] });
  expect([brokers.length, brokers[0], controllerId]).toEqual([1, expect.objectContaining(address), 2]);
  expect(topics[0]!.partitions.map(({ errorCode, leaderId }) => [errorCode, leaderId])).toEqual([[0, 2], [0, 2], [0, 2]]);
  expect((await client.call(DescribeCluster, { includeClusterAuthorizedOperations: false })).brokers).toMatchObject([{ brokerId: 2 }]);
  const request = { topics: [{ name: "orders" }], responsePartitionLimit: 10, cursor: null };
  const described = await client.call(DescribeTopicPartitions, request);
  expect(described.topics[0]!.partitions.map(({ leaderId }) => leaderId)).toEqual([2, 2, 2]);
  const { coordinators } = await client.call(FindCoordinator, { coordinatorKeys: GROUPS });
  expect(coordinators).toMatchObject(GROUPS.map(() => ({ errorCode: 0, ...address })));
});

test("requests for partitions of several leaders have one result for each partition", async () => {
  const produced = await produce(PARTITIONS);
  const rows = produced.responses[0]!.partitionResponses;
  expect(rows.map(({ index, errorCode }) => [index, errorCode]).sort()).toEqual([[0, 0], [1, 0], [2, 0]]);
  expect(produced.responses).toHaveLength(1);

  const partitions = PARTITIONS.map((partitionIndex) => ({ partitionIndex, timestamp: -1 }));
  const listed = await client.call(ListOffsets, { replicaId: -1, isolationLevel: 0, topics: [{ name: "orders", partitions }] });
  expect(listed.topics[0]!.partitions.map(({ errorCode, offset }) => [errorCode, offset])).toEqual(PARTITIONS.map(() => [0, 1]));

  const epochs = PARTITIONS.map((partition) => ({ partition, leaderEpoch: 0 }));
  const ends = await client.call(OffsetForLeaderEpoch, { replicaId: -1, topics: [{ topic: "orders", partitions: epochs }] });
  expect(ends.topics[0]!.partitions.map(({ errorCode, endOffset }) => [errorCode, endOffset])).toEqual(PARTITIONS.map(() => [0, 1]));

  const producers = await client.call(DescribeProducers, { topics: [{ name: "orders", partitionIndexes: PARTITIONS }] });
  expect(producers.topics[0]!.partitions.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0]);

  const offsets = PARTITIONS.map((partitionIndex) => ({ partitionIndex, offset: 1 }));
  const deleted = await client.call(DeleteRecords, { topics: [{ name: "orders", partitions: offsets }], timeoutMs: 10_000 });
  expect(deleted.topics[0]!.partitions.map(({ errorCode, lowWatermark }) => [errorCode, lowWatermark])).toEqual(
    PARTITIONS.map(() => [0, 1]),
  );
});

test("a fetch session covers partitions of several leaders, and the first new record ends the wait", async () => {
  const opened = await fetch({ sessionId: 0, sessionEpoch: 0 }, [1, 1, 1]);
  expect([opened.errorCode, opened.errors, [...opened.bytes.values()]]).toEqual([0, [0, 0, 0], [0, 0, 0]]);
  expect(opened.sessionId).toBeGreaterThan(0);
  using other = await TestClient.connect({ address: cluster.address(1) });
  let epoch = 1;
  for (const partition of PARTITIONS) {
    // Without the record, this request would exceed the time limit of the test.
    const waiting = fetch({ sessionId: opened.sessionId, sessionEpoch: epoch++ }, [], 600_000);
    const topicData = [{ name: "", topicId, partitionData: [{ index: partition, records: batch(1) }] }];
    await other.call(Produce, { acks: -1, timeoutMs: 10_000, topicData });
    const { errorCode, bytes } = await waiting;
    expect([errorCode, bytes.get(partition)! > 0]).toEqual([0, true]);
    // The next request of the session continues after the record.
    const offsets = PARTITIONS.map((at) => at <= partition ? 2 : 1);
    const next = await fetch({ sessionId: opened.sessionId, sessionEpoch: epoch++ }, offsets);
    expect([next.errorCode, [...next.bytes.values()].every((length) => length === 0)]).toEqual([0, true]);
  }
  expect((await fetch({ sessionId: opened.sessionId, sessionEpoch: 1 }, [])).errorCode).not.toBe(0);
});

test("groups of several coordinators are committed, listed, described and deleted", async () => {
  const topics = [{ name: "", topicId, partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }] }];
  for (const groupId of GROUPS) {
    const { topics: [row] } = await client.call(OffsetCommit, { groupId, generationIdOrMemberEpoch: -1, memberId: "", topics });
    expect(row!.partitions[0]!.errorCode).toBe(0);
  }
  const coordinators = new Set(cluster.ids.filter((id) => cluster.node(id).services.groups.list().groups.length > 0));
  expect(coordinators.size).toBeGreaterThan(1);
  expect((await client.call(ListGroups, {})).groups.map(({ groupId }) => groupId).sort()).toEqual(GROUPS.toSorted());
  const described = await client.call(DescribeGroups, { groups: GROUPS });
  expect(described.groups.map(({ errorCode, groupState }) => [errorCode, groupState])).toEqual(GROUPS.map(() => [0, "Empty"]));
  const fetched = await client.call(OffsetFetch, { groups: GROUPS.map((groupId) => ({ groupId, topics: null })) });
  expect(fetched.groups.map(({ topics }) => topics[0]!.partitions[0]!.committedOffset)).toEqual(GROUPS.map(() => 1));
  const deleted = await client.call(DeleteGroups, { groupsNames: GROUPS });
  expect(deleted.results.map(({ errorCode }) => errorCode)).toEqual(GROUPS.map(() => 0));
});

test("the leader frees the memory of a fetch when the client has its records, and ends the fetch when the client is gone", async () => {
  const { fetchBudget, delayedFetches } = cluster.node(3).services;
  const topics = [{ topic: "", topicId, partitions: [{ partition: 2, fetchOffset: 1, partitionMaxBytes: 1 << 20 }] }];
  const fetched = await client.call(Fetch, { maxWaitMs: 0, minBytes: 1, topics });
  expect(fetched.responses[0]!.partitions[0]!.records!.length).toBeGreaterThan(0);
  // The nodes exchange messages in order, so node 3 knows that the client has the records when it executes the next request.
  const end = await client.call(ListOffsets, {
    ...{ replicaId: -1, isolationLevel: 0 },
    topics: [{ name: "orders", partitions: [{ partitionIndex: 2, timestamp: -1 }] }],
  });
  expect(fetchBudget.usedBytes).toBe(0);

  const waiting = await TestClient.connect({ address: cluster.address(2) });
  const { offset: fetchOffset } = end.topics[0]!.partitions[0]!;
  const partitions = [{ partition: 2, fetchOffset, partitionMaxBytes: 1 << 20 }];
  const lost = waiting.call(Fetch, { maxWaitMs: 600_000, minBytes: 1, topics: [{ topic: "", topicId, partitions }] });
  const nextRequest = () => client.call(DescribeProducers, { topics: [{ name: "orders", partitionIndexes: [2] }] });
  while (delayedFetches.size === 0) await nextRequest();
  waiting[Symbol.dispose]();
  await expect(lost).rejects.toThrow("the connection is closed");
  while (delayedFetches.size > 0) await nextRequest();
});

test("markers that abort a hanging transaction reach the leaders of their partitions", async () => {
  const topics = [{ name: "orders", partitionIndexes: PARTITIONS }];
  const abort = (producerId: number) => ({ producerId, producerEpoch: 0, transactionResult: false, coordinatorEpoch: 0, topics });
  const { markers } = await client.call(WriteTxnMarkers, { markers: [abort(7), abort(8)] });
  const errors = markers.map(({ producerId, topics }) => [producerId, topics.map((topic) => topic.partitions.map((row) => row.errorCode))]);
  expect(errors).toEqual([[7, [[0, 0, 0]]], [8, [[0, 0, 0]]]]);
});

test("only the first batch of a fetch from several leaders exceeds max_bytes, and a session reads the partitions in turns", async () => {
  const produced = (await produce(PARTITIONS)).responses[0]!.partitionResponses;
  const partitions = produced
    .map(({ index, baseOffset }) => ({ partition: index, fetchOffset: baseOffset, partitionMaxBytes: 1 << 20 }))
    .sort((a, b) => a.partition - b.partition);
  const withRecords = async (maxBytes: number, session = { sessionId: 0, sessionEpoch: -1 }) => {
    const topics = [{ topic: "", topicId, partitions }];
    const { sessionId, responses } = await client.call(Fetch, { maxWaitMs: 0, minBytes: 1, maxBytes, topics, ...session });
    const rows = responses.flatMap((topic) => topic.partitions).filter(({ records }) => records!.length > 0);
    return { sessionId, indexes: rows.map(({ partitionIndex }) => partitionIndex) };
  };
  const { length } = batch(1);
  expect((await withRecords(3 * length)).indexes).toEqual([0, 1, 2]);
  expect((await withRecords(3 * length - 1)).indexes).toEqual([0, 1]);

  const { sessionId, indexes } = await withRecords(1, { sessionId: 0, sessionEpoch: 0 });
  for (const sessionEpoch of [1, 2, 3]) indexes.push(...(await withRecords(1, { sessionId, sessionEpoch })).indexes);
  expect(indexes).toEqual([0, 0, 1, 2]);
});
