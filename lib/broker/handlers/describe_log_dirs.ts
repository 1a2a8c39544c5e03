/**
 * DescribeLogDirs, versions 1-5: the data directory of this node, the size of its volume, and the size of the requested logs (null means
 * all). As in Kafka, the response leaves out logs that this node does not host.
 */
import { DescribeLogDirs, type DescribeLogDirsRequest, type DescribeLogDirsResponse, errorCode } from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { handler, type RequestContext } from "../handler.ts";

type TopicResponse = DescribeLogDirsResponse["results"][number]["topics"][number];
type PartitionResponse = TopicResponse["partitions"][number];

export const describeLogDirs = handler<DescribeLogDirsRequest, DescribeLogDirsResponse>({
  api: DescribeLogDirs,

  async handle(request, context) {
    const { path, totalBytes, usableBytes } = await context.services.storage.usage(context.deadline);
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      results: [{ errorCode: 0, logDir: path, topics: describeTopics(request, context), totalBytes, usableBytes, isCordoned: false }],
    };
  },

  refuse: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error), results: [] }),
});

function describeTopics(request: DescribeLogDirsRequest, { services }: RequestContext): TopicResponse[] {
  const topics = new Map<string, PartitionResponse[]>();
  for (const partition of requestedPartitions(request, services.partitions)) {
    const rows = topics.get(partition.topic) ?? [];
    rows.push({
      partitionIndex: partition.partition,
      partitionSize: partition.sizeBytes,
      // Number of records that this replica still lacks up to the leader's high watermark. 0 on the leader.
      offsetLag: Math.max(0, partition.highWatermark - partition.logEndOffset),
      isFutureKey: false,
    });
    topics.set(partition.topic, rows);
  }
  return [...topics].map(([name, partitions]) => ({ name, partitions }));
}

function* requestedPartitions(request: DescribeLogDirsRequest, partitions: RequestContext["services"]["partitions"]): Iterable<Partition> {
  if (request.topics === null) return yield* partitions.all();
  const seen = new Set<Partition>();
  for (const { topic, partitions: indexes } of request.topics) {
    for (const index of indexes) {
      const partition = partitions.byName(topic, index);
      if (partition === null || seen.has(partition)) continue;
      seen.add(partition);
      yield partition;
    }
  }
}
