/**
 * DescribeQuorum, versions 0-2: the state of the metadata quorum (KIP-595).
 * - Every broker reports the Raft leader's view, because only the leader tracks the progress of the followers.
 * - Only partition 0 of `__cluster_metadata` exists. As in Kafka, naming any other partition fails every partition in the request.
 * - Offsets are Raft indexes. The log end offset is the index after the last entry.
 * - Directory ids (v2, KIP-853) are zero, because a node has only one directory.
 */
import {
  DescribeQuorum,
  type DescribeQuorumRequest,
  type DescribeQuorumResponse,
  errorCode,
  kafkaError,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import type { QuorumStatus } from "../../controller/types.ts";
import { onCluster } from "../access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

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
    const topics = request.topics.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(({ partitionIndex }) => isValid ? quorumRow(quorum) : unknownRow(partitionIndex)),
    }));
    return { errorCode: 0, errorMessage: "", topics, nodes: isValid ? voterNodes(services, quorum) : [] };
  },

  refuse: (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage, topics: [], nodes: [] }),
});

function isForMetadata({ topics }: DescribeQuorumRequest): boolean {
  const [topic] = topics;
  return topics.length === 1 && topic!.topicName === METADATA_TOPIC && topic!.partitions.length === 1 &&
    topic!.partitions[0]!.partitionIndex === 0;
}

function voterNodes({ controller }: RequestContext["services"], quorum: QuorumStatus): DescribeQuorumResponse["nodes"] {
  const voters = new Set<number>(quorum.voters.map(({ id }) => id));
  return [...controller.image.brokers.values()].filter(({ id }) => voters.has(id)).map(({ id, endpoints }) => ({
    nodeId: id,
    listeners: endpoints.map(({ listener, host, port }) => ({ name: listener, host, port })),
  }));
}

function quorumRow({ leader, term, highWatermark, voters }: QuorumStatus): PartitionRow {
  return {
    partitionIndex: 0,
    errorCode: 0,
    errorMessage: "",
    leaderId: leader ?? -1,
    leaderEpoch: term,
    highWatermark: highWatermark + 1,
    currentVoters: voters.map(({ id, logEndOffset, lastFetchMs, lastCaughtUpMs }) => ({
      replicaId: id,
      replicaDirectoryId: ZERO_UUID,
      logEndOffset: logEndOffset === UNKNOWN ? UNKNOWN : logEndOffset + 1,
      lastFetchTimestamp: lastFetchMs,
      lastCaughtUpTimestamp: lastCaughtUpMs,
    })),
    observers: [],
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
