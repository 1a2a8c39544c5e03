/**
 * DescribeLogDirs, versions 1-5: the data directory of this node, the size of its volume, and the size of the requested logs (null means
 * all). As in Kafka, the response leaves out logs that this node does not host. It also has the damage that this node has found.
 */
import { DescribeLogDirs, type DescribeLogDirsRequest, type DescribeLogDirsResponse, errorCode } from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { onCluster } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

type TopicResponse = DescribeLogDirsResponse["results"][number]["topics"][number];
type PartitionResponse = TopicResponse["partitions"][number];

/** Maximum number of damaged places in a response. */
const DAMAGE_MAX = 20;

export const describeLogDirs = handler<DescribeLogDirsRequest, DescribeLogDirsResponse>({
  api: DescribeLogDirs,
  access: onCluster("describe"),

  async handle(request, context) {
    const { path, totalBytes, usableBytes } = await context.services.storage.usage(context.deadline);
    const topics = describeTopics(request, context);
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      results: [{ errorCode: 0, logDir: path, topics, totalBytes, usableBytes, isCordoned: false, ...describeDamage(context) }],
    };
  },

  refuse: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error), results: [] }),
});

function describeDamage({ services: { storage, controller } }: RequestContext) {
  const { found, repaired, current } = storage.damage;
  if (found === 0) return {};
  const unrepaired = current.slice(0, DAMAGE_MAX).map((place) => ({
    ...place,
    topic: controller.image.topicById(place.topicId)?.name ?? place.topicId,
  }));
  return { damage: { found, repaired, unrepaired } };
}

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
