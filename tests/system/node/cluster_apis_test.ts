/** Tests the APIs whose answers depend on other nodes, by asking each node of a cluster. Expected errors are those of Apache Kafka 4.4.0. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  type Api,
  ApiVersions,
  CreateTopics,
  DeleteRecords,
  DescribeCluster,
  DescribeGroups,
  DescribeProducers,
  DescribeQuorum,
  DescribeTopicPartitions,
  ElectLeaders,
  encodeBatch,
  errorName,
  Fetch,
  FindCoordinator,
  Heartbeat,
  InitProducerId,
  ListOffsets,
  Metadata,
  OffsetForLeaderEpoch,
  Produce,
  UnregisterBroker,
  type Uuid,
  ZERO_UUID,
} from "../../../lib/protocol/mod.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { TestCluster } from "../../support/cluster.ts";
import { TestClient } from "../../support/node/client.ts";

let cluster: TestCluster;
let topicId: Uuid;
const clients = new Map<number, TestClient>();

/** Sends a request to one node. */
async function ask<Draft, Read>(
  node: number,
  api: Api<unknown, never, Draft, Read>,
  request: NoInfer<Draft>,
  version?: number,
): Promise<Read> {
  let client = clients.get(node);
  if (client === undefined) clients.set(node, client = await TestClient.connect({ address: cluster.address(node) }));
  return await client.call(api, request, version);
}

const topicOf = (name: string, ...replicas: number[][]) => ({
  name,
  numPartitions: -1,
  replicationFactor: -1,
  assignments: replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
  configs: [],
});

beforeAll(async () => {
  cluster = await TestCluster.start();
  const topics = [topicOf("orders", [1, 2, 3], [2, 3, 1], [3, 1, 2]), topicOf("single", [3])];
  const created = await ask(1, CreateTopics, { topics, timeoutMs: 10_000 });
  expect(created.topics.map(({ errorCode }) => errorCode)).toEqual([0, 0]);
  topicId = created.topics[0]!.topicId;
  await cluster.until((image) => image.topics.has("single"));
});
afterAll(async () => {
  for (const client of clients.values()) client[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

test("every node describes the same cluster", async () => {
  const leader = cluster.controllerId;
  for (const node of cluster.ids) {
    const { brokers, controllerId, topics } = await ask(node, Metadata, { topics: [{ name: "orders", topicId: ZERO_UUID }] });
    expect([brokers.map(({ port }) => port), controllerId]).toEqual([cluster.ids.map((id) => cluster.address(id).port), leader]);
    expect(topics[0]!.partitions.map(({ leaderId }) => leaderId)).toEqual([1, 2, 3]);
    expect(await ask(node, DescribeCluster, { includeClusterAuthorizedOperations: false })).toMatchObject({
      controllerId: leader,
      brokers: [{}, {}, {}],
    });
    const quorum = await ask(node, DescribeQuorum, { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] });
    const { leaderId, currentVoters, highWatermark } = quorum.topics[0]!.partitions[0]!;
    expect([leaderId, currentVoters.length, quorum.nodes.length]).toEqual([leader, 3, 3]);
    // Only the leader knows the progress of the others, so this node must have asked it.
    for (const { logEndOffset, lastFetchTimestamp } of currentVoters) {
      expect([logEndOffset, lastFetchTimestamp > 0]).toEqual([highWatermark, true]);
    }
  }
});

test("a node that does not lead a partition returns NOT_LEADER_OR_FOLLOWER and names the leader", async () => {
  const partitions = [0, 1, 2];
  for (const node of cluster.ids) {
    const expected = partitions.map((partition) => partition === node - 1 ? "NONE" : "NOT_LEADER_OR_FOLLOWER");
    const hints = partitions.map((partition) => partition === node - 1 ? -1 : partition + 1);
    const others = cluster.ids.filter((id) => id !== node);
    const errors = (rows: readonly { readonly errorCode: number }[]) => rows.map(({ errorCode }) => errorName(errorCode));

    const produced = await ask(node, Produce, {
      acks: -1,
      timeoutMs: 10_000,
      topicData: [{ name: "", topicId, partitionData: partitions.map((index) => ({ index, records: batch(1) })) }],
    });
    const rows = produced.responses[0]!.partitionResponses;
    expect([errors(rows), rows.map(({ currentLeader }) => currentLeader.leaderId)]).toEqual([expected, hints]);
    expect(produced.nodeEndpoints.map(({ nodeId }) => nodeId).sort()).toEqual(others);

    const fetched = await ask(node, Fetch, {
      maxWaitMs: 0,
      minBytes: 1,
      topics: [{
        topic: "",
        topicId,
        partitions: partitions.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1_000 })),
      }],
    });
    const fetchedRows = fetched.responses[0]!.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex);
    expect([errors(fetchedRows), fetchedRows.map(({ currentLeader }) => currentLeader.leaderId)]).toEqual([expected, hints]);
    expect(fetched.nodeEndpoints.map(({ nodeId, port }) => [nodeId, port]).sort()).toEqual(
      others.map((id) => [id, cluster.address(id).port]),
    );

    const listed = await ask(node, ListOffsets, {
      replicaId: -1,
      isolationLevel: 0,
      topics: [{ name: "orders", partitions: partitions.map((partitionIndex) => ({ partitionIndex, timestamp: -1 })) }],
    });
    expect(errors(listed.topics[0]!.partitions)).toEqual(expected);
    const ends = await ask(node, OffsetForLeaderEpoch, {
      replicaId: -1,
      topics: [{ topic: "orders", partitions: partitions.map((partition) => ({ partition, leaderEpoch: 0 })) }],
    });
    expect(errors(ends.topics[0]!.partitions)).toEqual(expected);
    const deleted = await ask(node, DeleteRecords, {
      topics: [{ name: "orders", partitions: partitions.map((partitionIndex) => ({ partitionIndex, offset: 0 })) }],
      timeoutMs: 10_000,
    });
    expect(errors(deleted.topics[0]!.partitions)).toEqual(expected);
  }
});

test("every node finds the same coordinator, and only that one answers requests about the group", async () => {
  const { coordinators: [coordinator] } = await ask(1, FindCoordinator, { coordinatorKeys: ["g"] });
  await cluster.until((image) => image.topics.has("__consumer_offsets"));
  for (const node of cluster.ids) {
    expect((await ask(node, FindCoordinator, { coordinatorKeys: ["g"] })).coordinators).toEqual([coordinator!]);
    const isCoordinator = node === coordinator!.nodeId;
    const { errorCode } = await ask(node, Heartbeat, { groupId: "g", generationId: 1, memberId: "m" });
    expect(errorName(errorCode)).toBe(isCoordinator ? "UNKNOWN_MEMBER_ID" : "NOT_COORDINATOR");
    const { groups } = await ask(node, DescribeGroups, { groups: ["g"] });
    expect(errorName(groups[0]!.errorCode)).toBe(isCoordinator ? "GROUP_ID_NOT_FOUND" : "NOT_COORDINATOR");
  }
});

test("every replica describes the producers of its partition", async () => {
  const { topicId } = (await ask(1, CreateTopics, { topics: [topicOf("copied", [1, 2])], timeoutMs: 10_000 })).topics[0]!;
  await cluster.until((image) => image.topics.has("copied"));
  const records = encodeBatch({ producerId: 7, producerEpoch: 0, baseSequence: 0, records: [{ key: null, value: null, timestamp: 1 }] });
  await ask(1, Produce, { acks: -1, timeoutMs: 10_000, topicData: [{ name: "", topicId, partitionData: [{ index: 0, records }] }] });
  const described = [];
  for (const node of cluster.ids) {
    const [row] = (await ask(node, DescribeProducers, { topics: [{ name: "copied", partitionIndexes: [0] }] })).topics[0]!.partitions;
    described.push([errorName(row!.errorCode), row!.activeProducers.map(({ producerId }) => producerId)]);
  }
  expect(described).toEqual([["NONE", [7]], ["NONE", [7]], ["NOT_LEADER_OR_FOLLOWER", []]]);
});

test("a follower serves a fetch with the replica id of debugging tools", async () => {
  const { topicId } = (await ask(1, CreateTopics, { topics: [topicOf("compared", [1, 2])], timeoutMs: 10_000 })).topics[0]!;
  await ask(1, Produce, {
    acks: -1,
    timeoutMs: 10_000,
    topicData: [{ name: "", topicId, partitionData: [{ index: 0, records: batch(1) }] }],
  });
  const topics = [{ topic: "compared", topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] }];
  const request = { maxWaitMs: 30_000, minBytes: 1, topics };
  for (const [version, id] of [[12, { replicaId: -2 }], [18, { replicaState: { replicaId: -2, replicaEpoch: -1 } }]] as const) {
    const [row] = (await ask(2, Fetch, { ...request, ...id }, version)).responses[0]!.partitions;
    expect([row!.errorCode, row!.highWatermark, row!.records?.length]).toEqual([0, 1, batch(1).length]);
  }
});

test("all nodes together assign each producer id once", async () => {
  const ids = await Promise.all(
    [1, 2, 3, 1, 2, 3].map((node) => ask(node, InitProducerId, { transactionalId: null, transactionTimeoutMs: 1_000 })),
  );
  expect(new Set(ids.map(({ producerId }) => producerId)).size).toBe(6);
});

test("without a broker, its partitions have other leaders or none, and elections say why they are impossible", async () => {
  cluster.kill(3);
  clients.delete(3);
  await cluster.until(({ brokers }) => [...brokers.values()].some(({ fenced }) => fenced));
  const names = ["orders", "single"];
  const { brokers, topics } = await ask(1, Metadata, { topics: names.map((name) => ({ name, topicId: ZERO_UUID })) });
  expect(brokers.map(({ nodeId }) => nodeId)).toEqual(expect.arrayContaining([1, 2]));
  expect(topics[0]!.partitions[2]).toMatchObject({ leaderId: 1, isrNodes: [1, 2], offlineReplicas: [3] });
  expect(topics[1]!.partitions[0]).toMatchObject({ leaderId: -1, isrNodes: [], offlineReplicas: [3] });
  expect(errorName(topics[1]!.partitions[0]!.errorCode)).toBe("LEADER_NOT_AVAILABLE");
  const described = await ask(1, DescribeTopicPartitions, { topics: [{ name: "single" }], responsePartitionLimit: 10, cursor: null });
  expect(described.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, leaderId: -1, eligibleLeaderReplicas: [3] });

  const elect = async (electionType: number, topicPartitions: { topic: string; partitions: number[] }[] | null) => {
    const { replicaElectionResults } = await ask(2, ElectLeaders, { electionType, topicPartitions, timeoutMs: 10_000 });
    const rows = replicaElectionResults.filter(({ topic }) => names.includes(topic)).flatMap(({ partitionResult }) => partitionResult);
    return rows.map(({ partitionId, errorCode }) => `${partitionId} ${errorName(errorCode)}`);
  };
  expect(await elect(0, null)).toEqual(["2 PREFERRED_LEADER_NOT_AVAILABLE", "0 PREFERRED_LEADER_NOT_AVAILABLE"]);
  expect(await elect(1, null)).toEqual(["0 ELIGIBLE_LEADERS_NOT_AVAILABLE"]);
  expect(await elect(0, [{ topic: "orders", partitions: [0, 9] }])).toEqual(["0 ELECTION_NOT_NEEDED", "9 UNKNOWN_TOPIC_OR_PARTITION"]);
  expect(errorName((await ask(1, UnregisterBroker, { brokerId: 3 })).errorCode)).toBe("INVALID_REQUEST");

  await cluster.start(3);
  await cluster.until((image) => image.topics.get("orders")!.partitions.every(({ isr }) => isr.length === 3));
  expect(await elect(0, [{ topic: "orders", partitions: [2] }])).toEqual(["2 NONE"]);
  await cluster.until((image) => image.topics.get("orders")!.partitions[2]!.leader === 3);
});

test("a node that stops answers all requests without errors while others take over, and then closes the connection", async () => {
  using direct = await TestClient.connect({ address: cluster.address(3) });
  const assignments = [{ partitionIndex: 0, brokerIds: [3, 1, 2] }];
  const topics = [{ name: "moving", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  const { topicId } = (await direct.call(CreateTopics, { topics, timeoutMs: 10_000 })).topics[0]!;
  const topicData = [{ name: "", topicId, partitionData: [{ index: 0, records: batch(1) }] }];
  const errors = new Set<number>();
  let count = 0;
  const stopped = cluster.stop(3);
  try {
    for (;; count++) {
      const { responses } = await direct.call(Produce, { acks: -1, timeoutMs: 10_000, topicData });
      errors.add(responses[0]!.partitionResponses[0]!.errorCode);
    }
  } catch (error) {
    expect(String(error)).toContain("the connection is closed");
  }
  await stopped;
  clients.delete(3);
  expect([...errors]).toEqual([0]);
  const partitions = [{ partitionIndex: 0, timestamp: -1 }];
  const listed = await ask(1, ListOffsets, { replicaId: -1, isolationLevel: 0, topics: [{ name: "moving", partitions }] });
  expect(listed.topics[0]!.partitions[0]!.offset).toBeWithin(count, count + 2);
});

test("ApiVersions asks a client to bootstrap again if it expects another node or cluster", async () => {
  const own = cluster.node(2).controller.image.clusterId;
  const errorOf = async (clusterId: string | null, nodeId: number) =>
    errorName((await ask(2, ApiVersions, { clientSoftwareName: "test", clientSoftwareVersion: "1", clusterId, nodeId })).errorCode);
  expect([await errorOf(own, 2), await errorOf(null, -1)]).toEqual(["NONE", "NONE"]);
  expect([await errorOf(own, 1), await errorOf("other", 2)]).toEqual(["REBOOTSTRAP_REQUIRED", "REBOOTSTRAP_REQUIRED"]);
  expect([await errorOf(own, -1), await errorOf(null, 2)]).toEqual(["INVALID_REQUEST", "INVALID_REQUEST"]);
});

test("a topic refuses a compressed record above its max.decompressed.message.bytes", async () => {
  const topics = [{ ...topicOf("limited", [1]), configs: [{ name: "max.decompressed.message.bytes", value: "1000" }] }];
  const { topicId } = (await ask(1, CreateTopics, { topics, timeoutMs: 10_000 })).topics[0]!;
  for (const [size, error] of [[900, "NONE"], [1_000, "INVALID_RECORD"]] as const) {
    const records = encodeBatch({ compression: "gzip", records: [{ key: null, value: new Uint8Array(size), timestamp: 1 }] });
    const { responses } = await ask(1, Produce, {
      acks: -1,
      timeoutMs: 10_000,
      topicData: [{ name: "", topicId, partitionData: [{ index: 0, records }] }],
    });
    expect(errorName(responses[0]!.partitionResponses[0]!.errorCode)).toBe(error);
  }
});
