/** Tests fetches on a forwarding listener that the node serves from its own replicas. */
import { expect, spyOn, test } from "bun:test";
import { CreateTopics, DeleteRecords, errorName, Fetch, type FetchRequest, Produce } from "../../../lib/protocol/mod.ts";
import { baseOffsetOf, forEachBatch } from "../../../lib/protocol/records/mod.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { TestCluster } from "../../support/cluster.ts";
import { TestClient } from "../../support/node/client.ts";

const BATCHES = 4;
const BATCH_BYTES = batch(1).length;

type FetchPartition = FetchRequest["topics"][number]["partitions"][number];

/** Starts a cluster and a client of node 1. Node 2 leads a partition with `BATCHES` records, and node 1 follows it. */
async function setUp(configs: { name: string; value: string }[] = []) {
  const cluster = await TestCluster.start({ settings: { "forwarding.listeners": "PLAINTEXT" } });
  const client = await TestClient.connect({ address: cluster.address(1) });
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 1] }];
  const topics = [{ name: "orders", numPartitions: -1, replicationFactor: -1, assignments, configs }];
  const { topicId } = (await client.call(CreateTopics, { topics, timeoutMs: 10_000 })).topics[0]!;
  const topicData = [{ name: "", topicId, partitionData: [{ index: 0, records: batch(1) }] }];
  for (let sent = 0; sent < BATCHES; sent++) await client.call(Produce, { acks: -1, timeoutMs: 10_000, topicData });

  const [follower, leader] = [1, 2].map((id) => cluster.node(id).services.partitions.byName("orders", 0)!);
  await new Promise<void>((resolve) => {
    const check = () => follower!.highWatermark === BATCHES && resolve();
    follower!.subscribe(check);
    check();
  });
  const fetch = async (partition: Partial<FetchPartition> = {}, request: Partial<FetchRequest> = {}) => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20, ...partition }];
    const response = await client.call(Fetch, { maxWaitMs: 0, minBytes: 1, topics: [{ topic: "", topicId, partitions }], ...request });
    const row = response.responses[0]!.partitions[0]!;
    const records = row.records as Uint8Array;
    const offsets: number[] = [];
    forEachBatch(records, (at) => void offsets.push(baseOffsetOf(records, at)));
    return { ...row, error: errorName(row.errorCode), offsets };
  };
  return {
    cluster,
    client,
    fetch,
    follower: follower!,
    leader: leader!,
    followerReads: spyOn(follower!, "read"),
    leaderReads: spyOn(leader!, "read"),
    async [Symbol.asyncDispose]() {
      client[Symbol.dispose]();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

test("a node returns the records of its follower without a read on the leader", async () => {
  await using setup = await setUp();
  expect(await setup.fetch({}, { maxWaitMs: 600_000 })).toMatchObject({ error: "NONE", offsets: [0, 1, 2, 3], highWatermark: BATCHES });
  expect(setup.leaderReads).not.toHaveBeenCalled();
});

test("the response has the leader's high watermark if the follower's is lower", async () => {
  await using setup = await setUp();
  Object.defineProperty(setup.follower, "highWatermark", { value: 2 });
  expect(await setup.fetch()).toMatchObject({ offsets: [0, 1], highWatermark: BATCHES });
  expect(await setup.fetch({ fetchOffset: 2 })).toMatchObject({ offsets: [2, 3], highWatermark: BATCHES });
});

test("a follower's records are not returned if the leader is unreachable", async () => {
  await using setup = await setUp();
  // Without a majority, the metadata cannot name a new leader.
  for (const id of [2, 3]) setup.cluster.kill(id);
  expect(await setup.fetch()).toMatchObject({ error: "NOT_LEADER_OR_FOLLOWER", offsets: [] });
});

test("a follower's records are not returned if the leader has another epoch", async () => {
  await using setup = await setUp();
  Object.defineProperty(setup.follower, "leaderEpoch", { value: setup.leader.leaderEpoch + 1 });
  expect(await setup.fetch()).toMatchObject({ error: "NOT_LEADER_OR_FOLLOWER", offsets: [] });
  expect(setup.followerReads).toHaveBeenCalled();
});

test("a follower's records are not returned if the leader has fewer, as after the topic was created again", async () => {
  await using setup = await setUp();
  Object.defineProperty(setup.leader, "highWatermark", { value: 1 });
  expect(await setup.fetch()).toMatchObject({ error: "NONE", offsets: [] });
});

test("the leader sends the records if the local read fails", async () => {
  await using setup = await setUp();
  setup.followerReads.mockRejectedValue(new Error("The disk is broken"));
  expect(await setup.fetch()).toMatchObject({ error: "NONE", offsets: [0, 1, 2, 3] });
});

test("the leader sends the records if the local ones are fewer than min_bytes", async () => {
  await using setup = await setUp();
  expect(await setup.fetch({}, { minBytes: 1 << 20 })).toMatchObject({ offsets: [0, 1, 2, 3] });
  expect(setup.leaderReads).toHaveBeenCalled();
});

test("the leader sends the records of a compacted topic", async () => {
  await using setup = await setUp([{ name: "cleanup.policy", value: "compact" }]);
  expect(await setup.fetch()).toMatchObject({ offsets: [0, 1, 2, 3] });
  expect(setup.followerReads).not.toHaveBeenCalled();
});

test("a client cannot ask for a response without records", async () => {
  await using setup = await setUp([{ name: "cleanup.policy", value: "compact" }]);
  expect(await setup.fetch({ partitionMaxBytes: -1 })).toMatchObject({ offsets: [0] });
});

test("a node reads ahead for a client with a backlog", async () => {
  await using setup = await setUp();
  const readAhead = Promise.withResolvers<void>();
  const read = Object.getPrototypeOf(setup.follower).read.bind(setup.follower);
  setup.followerReads.mockImplementation((request, deadline) => {
    if (request.fetchOffset === 1) readAhead.resolve();
    return read(request, deadline);
  });
  expect((await setup.fetch({ partitionMaxBytes: BATCH_BYTES })).offsets).toEqual([0]);
  await readAhead.promise;
  expect((await setup.fetch({ partitionMaxBytes: BATCH_BYTES, fetchOffset: 1 })).offsets).toEqual([1]);
  // A client that seeks does not get the records that were read ahead.
  expect((await setup.fetch({ partitionMaxBytes: BATCH_BYTES, fetchOffset: 0 })).offsets).toEqual([0]);
  expect((await setup.fetch({ partitionMaxBytes: 2 * BATCH_BYTES, fetchOffset: 1 })).offsets).toEqual([1, 2]);
});

test("records that were read ahead are not returned after their deletion", async () => {
  await using setup = await setUp();
  await setup.fetch({ partitionMaxBytes: BATCH_BYTES });
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, offset: 3 }] }];
  await setup.client.call(DeleteRecords, { topics, timeoutMs: 10_000 });
  expect(await setup.fetch({ partitionMaxBytes: BATCH_BYTES, fetchOffset: 1 })).toMatchObject({
    error: "OFFSET_OUT_OF_RANGE",
    offsets: [],
  });
});
