/**
 * DescribeQuorum, versions 0-2: the state of the metadata quorum (KIP-595).
 * - Every broker reports the Raft leader's view, because only the leader tracks the progress of the followers.
 * - Only partition 0 of `__cluster_metadata` exists. As in Kafka, naming any other partition fails every partition in the request.
 * - Offsets are Raft indexes. The log end offset is the index after the last entry.
 * - The endpoint of a voter (v2, KIP-853) is its address for other nodes. Without a list of nodes, it has its listeners for clients instead.
 */
import { DescribeQuorum, type DescribeQuorumRequest, type DescribeQuorumResponse, errorCode, kafkaError } from "../../protocol/mod.ts";
import type { QuorumReplica, QuorumStatus } from "../../controller/types.ts";
import { directoryIdOf, type MetadataImage } from "../../state/mod.ts";
import { onCluster } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

type PartitionRow = DescribeQuorumResponse["topics"][number]["partitions"][number];

/** Reported as the log end offset and timestamps of a voter that has not yet responded to the Raft leader. */
const UNKNOWN = -1;
const METADATA_TOPIC = "__cluster_metadata";

export const describeQuorum = handler<DescribeQuorumRequest, DescribeQuorumResponse>({
  api: DescribeQuorum,
  access: onCluster("describe"),

  async handle(request, { services, deadline }) {
    const isValid = isForMetadata(request);
    const quorum = await services.controller.leaderQuorum(deadline);
    const { image } = services.controller;
    const topics = request.topics.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(({ partitionIndex }) => isValid ? quorumRow(quorum, image) : unknownRow(partitionIndex)),
    }));
    return { errorCode: 0, errorMessage: "", topics, nodes: isValid ? voterNodes(image, quorum) : [] };
  },

  refuse: (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage, topics: [], nodes: [] }),
});

function isForMetadata({ topics }: DescribeQuorumRequest): boolean {
  const [topic] = topics;
  return topics.length === 1 && topic!.topicName === METADATA_TOPIC && topic!.partitions.length === 1 &&
    topic!.partitions[0]!.partitionIndex === 0;
}

function voterNodes({ nodes, brokers }: MetadataImage, { voters }: QuorumStatus): DescribeQuorumResponse["nodes"] {
  return voters.map(({ id }) => {
    const address = nodes.get(id)?.address;
    const endpoints = address === undefined ? brokers.get(id)?.endpoints ?? [] : [{ listener: "CONTROLLER", ...address }];
    return { nodeId: id, listeners: endpoints.map(({ listener, host, port }) => ({ name: listener, host, port })) };
  });
}

function quorumRow({ leader, term, highWatermark, voters, observers }: QuorumStatus, image: MetadataImage): PartitionRow {
  const replicaRow = ({ id, logEndOffset, lastFetchMs, lastCaughtUpMs }: QuorumReplica) => ({
    replicaId: id,
    replicaDirectoryId: directoryIdOf(image, id),
    logEndOffset: logEndOffset === UNKNOWN ? UNKNOWN : logEndOffset + 1,
    lastFetchTimestamp: lastFetchMs,
    lastCaughtUpTimestamp: lastCaughtUpMs,
  });
  return {
    partitionIndex: 0,
    errorCode: 0,
    errorMessage: "",
    leaderId: leader ?? -1,
    leaderEpoch: term,
    highWatermark: highWatermark + 1,
    currentVoters: voters.map(replicaRow),
    observers: observers.map(replicaRow),
  };
}

function unknownRow(partitionIndex: number): PartitionRow {
  const { code, text } = kafkaError("UNKNOWN_TOPIC_OR_PARTITION");
  return {
    partitionIndex,
    errorCode: code,
    errorMessage: text,
    leaderId: 0,
    leaderEpoch: 0,
    highWatermark: 0,
    currentVoters: [],
    observers: [],
  };
}
