/** Describes the cluster: its brokers, their log directories, and the Raft quorum of the metadata. Changes the voters. */
import { AddRaftVoter, DescribeCluster, DescribeLogDirs, DescribeQuorum, RemoveRaftVoter, type Uuid } from "../../protocol/mod.ts";
import { expectNoError, failureOf, KafkaError } from "../errors.ts";
import type { AdminApi, LogDir, QuorumDescription } from "../admin_types.ts";
import type { AdminContext } from "./context.ts";

const METADATA_TOPIC = "__cluster_metadata";

export async function describeCluster(admin: AdminContext, fenced: boolean): ReturnType<AdminApi["describeCluster"]> {
  const { cluster } = admin;
  const deadline = admin.deadline("describe the cluster");
  return await cluster.retry(deadline, async () => {
    const includeFencedBrokers = fenced && await cluster.versionOf("any", DescribeCluster, deadline) === DescribeCluster.maxVersion;
    const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers };
    const minVersion = includeFencedBrokers ? DescribeCluster.maxVersion : DescribeCluster.minVersion;
    const reply = await cluster.call("any", DescribeCluster, request, { deadline, minVersion });
    expectNoError(reply.errorCode, "describe the cluster", reply.errorMessage);
    return {
      clusterId: reply.clusterId,
      controller: reply.controllerId < 0 ? null : reply.controllerId,
      nodes: reply.brokers.map(({ brokerId: id, host, port, rack, isFenced }) => ({ id, host, port, rack, isFenced })).sort((a, b) =>
        a.id - b.id
      ),
    };
  });
}

/** Describes the log directories of all brokers. A broker that does not respond gets an entry with an error. */
export async function describeLogDirs(admin: AdminContext): Promise<readonly LogDir[]> {
  const { cluster } = admin;
  const deadline = admin.deadline("describe log dirs");
  const nodes = await cluster.retry(deadline, () => cluster.nodes(deadline));
  const lists = await Promise.all(nodes.map(async ({ id }): Promise<readonly LogDir[]> => {
    try {
      return await cluster.retry(deadline, () => logDirsOf(admin, id, deadline));
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return [{ node: id, path: "", error, totalBytes: -1, usableBytes: -1, replicas: [] }];
    }
  }));
  return lists.flat();
}

async function logDirsOf({ cluster }: AdminContext, node: number, deadline: { readonly op: string; readonly at: number }) {
  const reply = await cluster.call(node, DescribeLogDirs, { topics: null }, { deadline });
  expectNoError(reply.errorCode, `describe the log directories of node ${node}`);
  return reply.results.map(({ errorCode: code, logDir: path, topics, totalBytes, usableBytes }): LogDir => ({
    node,
    path,
    error: code === 0 ? null : failureOf(code, `read log directory "${path}" of node ${node}`),
    totalBytes,
    usableBytes,
    replicas: topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, partitionSize, offsetLag, isFutureKey }) => ({
        topic,
        partition,
        sizeBytes: partitionSize,
        offsetLag,
        isFuture: isFutureKey,
      }))
    ),
  }));
}

/** Names the node by the directory id that DescribeQuorum reports (KIP-853). */
export async function changeVoter(admin: AdminContext, id: number, isVoter: boolean): Promise<void> {
  const { cluster } = admin;
  const action = `${isVoter ? "add" : "remove"} voter ${id}`;
  const deadline = admin.deadline(action);
  let isRetry = false;
  await cluster.retry(deadline, async () => {
    const { voters, observers } = await describeQuorum(admin, deadline);
    const node = [...voters, ...observers].find((each) => each.id === id);
    if (node === undefined) throw failureOf(isVoter ? "INVALID_REQUEST" : "VOTER_NOT_FOUND", action, "the cluster has no such node");
    if (isRetry && voters.includes(node) === isVoter) return;
    isRetry = true;
    const voter = { clusterId: null, voterId: id, voterDirectoryId: node.directoryId as Uuid };
    const added = { ...voter, timeoutMs: admin.brokerTimeoutMs(deadline), listeners: [], ackWhenCommitted: true };
    const reply =
      await (isVoter ? cluster.call("any", AddRaftVoter, added, { deadline }) : cluster.call("any", RemoveRaftVoter, voter, { deadline }));
    expectNoError(reply.errorCode, action, reply.errorMessage);
  });
}

export async function describeQuorum(admin: AdminContext, deadline = admin.deadline("describe the quorum")): Promise<QuorumDescription> {
  const { cluster } = admin;
  return await cluster.retry(deadline, async () => {
    const reply = await cluster.call("any", DescribeQuorum, {
      topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }],
    }, {
      deadline,
    });
    expectNoError(reply.errorCode, "describe the quorum", reply.errorMessage);
    const row = reply.topics[0]?.partitions[0];
    if (row === undefined) throw failureOf("UNKNOWN_SERVER_ERROR", "describe the quorum", "the broker left the metadata's partition out");
    expectNoError(row.errorCode, "describe the quorum", row.errorMessage);
    const { leaderId, leaderEpoch, highWatermark, currentVoters, observers } = row;
    return { leaderId, leaderEpoch, highWatermark, voters: currentVoters.map(voterOf), observers: observers.map(voterOf) };
  });
}

const voterOf = (row: {
  readonly replicaId: number;
  readonly replicaDirectoryId: string;
  readonly logEndOffset: number;
  readonly lastFetchTimestamp: number;
  readonly lastCaughtUpTimestamp: number;
}) => ({
  id: row.replicaId,
  directoryId: row.replicaDirectoryId,
  logEndOffset: row.logEndOffset,
  lastFetchTimestamp: row.lastFetchTimestamp,
  lastCaughtUpTimestamp: row.lastCaughtUpTimestamp,
});
