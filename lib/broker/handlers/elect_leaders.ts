/**
 * ElectLeaders, versions 0-2 (KIP-460).
 * - A preferred election makes the partition's first replica the leader.
 * - An unclean election picks the running replica with the best log for a leaderless partition, and may lose records.
 * - A null topic list selects all partitions that need an election. The response still has an entry for every topic.
 */
import { ElectLeaders, type ElectLeadersRequest, type ElectLeadersResponse, errorCode } from "../../protocol/mod.ts";
import type { Election, PartitionImage } from "../../state/mod.ts";
import { onCluster } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

const PREFERRED = 0;
const UNCLEAN = 1;

export const electLeaders = handler<ElectLeadersRequest, ElectLeadersResponse>({
  api: ElectLeaders,
  access: onCluster("alter"),
  budgetMs: ({ timeoutMs }) => timeoutMs,

  async handle(request, { services: { controller }, deadline }) {
    const { electionType, topicPartitions } = request;
    if (electionType !== PREFERRED && electionType !== UNCLEAN) {
      return { errorCode: errorCode("INVALID_REQUEST"), replicaElectionResults: [] };
    }
    const needsElection = ({ leader, replicas }: PartitionImage): boolean =>
      electionType === UNCLEAN ? leader === -1 : leader !== replicas[0];
    const requested = topicPartitions ?? [...controller.image.topics.values()].map(({ name, partitions }) => ({
      topic: name,
      partitions: partitions.filter(needsElection).map(({ partition }) => partition),
    }));
    const keys = requested.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })));
    const elections = keys.length === 0 ? [] : await controller.electLeaders(keys, electionType === UNCLEAN, deadline);
    let next = 0;
    return {
      errorCode: 0,
      replicaElectionResults: requested.map(({ topic, partitions }) => ({
        topic,
        partitionResult: partitions.map(() => resultOf(elections[next++]!)),
      })),
    };
  },

  // v0 has no error for the whole response.
  refuse: ({ topicPartitions }, error, errorMessage) => ({
    errorCode: errorCode(error),
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map((partitionId) => ({ partitionId, errorCode: errorCode(error), errorMessage })),
    })),
  }),
});

function resultOf({ partition, row }: Election) {
  return { partitionId: partition, errorCode: row.ok ? 0 : errorCode(row.error), errorMessage: row.ok ? null : row.message };
}
