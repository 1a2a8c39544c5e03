/** Creates topics, and finds the leaders, with the project's own protocol module. Works with any Kafka cluster. */
import { ask, send } from "../processes/wire.ts";
import { CreateTopics, DescribeCluster, DescribeQuorum, errorName, ListOffsets, Metadata } from "../../../lib/protocol/mod.ts";
import { type Cluster, NODES } from "./nodes.ts";
import { eventually } from "../wait.ts";

interface Partition {
  readonly partitionIndex: number;
  readonly leaderId: number;
  readonly replicaNodes: readonly number[];
  readonly isrNodes: readonly number[];
}

const toAssignment = (brokerIds: readonly number[], partitionIndex: number) => ({ partitionIndex, brokerIds });

const isFullyInSync = ({ leaderId, isrNodes }: Partition): boolean => leaderId > 0 && isrNodes.length === NODES.length;

/**
 * Creates a topic.
 * @param partitions the number of partitions, each with three replicas of which two must be in sync. Or the replicas of each partition, with
 * the default settings.
 * @param node the node that receives the request.
 */
export async function createTopic(cluster: Cluster, name: string, partitions: number | readonly number[][], node = 1): Promise<void> {
  const topics = [
    typeof partitions === "number"
      ? { name, numPartitions: partitions, replicationFactor: 3, assignments: [], configs: [{ name: "min.insync.replicas", value: "2" }] }
      : { name, numPartitions: -1, replicationFactor: -1, assignments: partitions.map(toAssignment), configs: [] },
  ];
  let attempts = 0;
  await eventually(`topic ${name}`, async () => {
    const isRetry = attempts++ > 0;
    const request = { topics, timeoutMs: 5_000, validateOnly: false };
    const reply = await ask<{ topics: { errorCode: number; errorMessage: string }[] }>(cluster.address(node), CreateTopics, 7, request);
    const { errorCode, errorMessage } = reply.topics[0]!;
    // An earlier attempt may have timed out and still created the topic.
    if (isRetry && errorName(errorCode) === "TOPIC_ALREADY_EXISTS") return true;
    if (errorCode !== 0) throw new Error(errorMessage);
    return true;
  });
}

/** Returns the partitions of a topic as one node knows them. */
export async function partitionsOf(cluster: Cluster, node: number, topic: string): Promise<readonly Partition[]> {
  const request = { topics: [{ name: topic }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: false };
  const reply = await ask<{ topics: { errorCode: number; partitions: Partition[] }[] }>(cluster.address(node), Metadata, 9, request);
  return reply.topics[0]!.partitions;
}

/** Returns the ids of the brokers that are not fenced, as one node knows them. */
export async function brokersOf(cluster: Cluster, node: number): Promise<readonly number[]> {
  const request = { includeClusterAuthorizedOperations: false };
  const { brokers } = await ask<{ brokers: { brokerId: number }[] }>(cluster.address(node), DescribeCluster, 0, request);
  return brokers.map(({ brokerId }) => brokerId);
}

/** Waits until all replicas of the topics are in sync. Asks every node, because one that is still recovering may not know that it was left out. */
export async function allInSync(cluster: Cluster, topics: readonly string[]): Promise<void> {
  for (const topic of topics) {
    await eventually(`in-sync replicas of ${topic}`, async () => {
      const views = await Promise.all(NODES.map((node) => partitionsOf(cluster, node, topic)));
      return views.every((partitions) => partitions.length > 0 && partitions.every(isFullyInSync)) ? true : null;
    });
  }
}

interface Quorum {
  readonly leaderId: number;
  readonly highWatermark: number;
  readonly currentVoters: readonly { readonly logEndOffset: number }[];
}

async function quorumOf(cluster: Cluster): Promise<Quorum> {
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
  const reply = await ask<{ topics: { partitions: Quorum[] }[] }>(cluster.address(1), DescribeQuorum, 1, { topics });
  return reply.topics[0]!.partitions[0]!;
}

/** Returns the id of the controller. */
export async function metadataLeader(cluster: Cluster): Promise<number> {
  return await eventually("the controller", async () => {
    const { leaderId } = await quorumOf(cluster);
    return leaderId > 0 ? leaderId : null;
  });
}

/** Waits until all three nodes vote and have the whole metadata log, so that any one of them may stop. */
export async function allVote(cluster: Cluster): Promise<void> {
  await eventually("three voters", async () => {
    const { highWatermark, currentVoters } = await quorumOf(cluster);
    return currentVoters.filter(({ logEndOffset }) => logEndOffset === highWatermark).length === 3 ? true : null;
  });
}

export interface PartitionEnd {
  /** 0 if the node answers as the leader of the partition. */
  readonly errorCode: number;
  readonly offset: number;
}

/** Asks one node for the ends of the first partitions, even if it is frozen. Resolves with a function that waits for the response. */
export async function askForEnds(
  cluster: Cluster,
  node: number,
  topic: string,
  count: number,
): Promise<() => Promise<readonly PartitionEnd[]>> {
  const partitions = Array.from({ length: count }, (_, partitionIndex) => ({ partitionIndex, currentLeaderEpoch: -1, timestamp: -1 }));
  const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: topic, partitions }] };
  const response = await send<{ topics: { partitions: PartitionEnd[] }[] }>(cluster.address(node), ListOffsets, 7, request);
  return async () => (await response()).topics[0]!.partitions;
}

/** Waits until the first replica of each partition leads it. */
export async function preferredLeaders(cluster: Cluster, topic: string): Promise<void> {
  await eventually(`the preferred leaders of ${topic}`, async () => {
    const partitions = await partitionsOf(cluster, 1, topic);
    return partitions.every(({ leaderId, replicaNodes }) => leaderId === replicaNodes[0]) ? true : null;
  });
}
