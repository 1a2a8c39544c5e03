/**
 * OffsetForLeaderEpoch, versions 2-4: returns the end offset of a leader epoch, so that clients can detect log truncation.
 * - If the requested epoch is not in the log, the response describes the closest earlier epoch.
 * - If the requested epoch is newer than the current one, the returned epoch and offset are -1.
 * - Only the partition's leader answers. Other nodes return an error.
 * Source: KIP-101, KIP-279, KIP-320.
 */
import {
  errorCode,
  type KafkaErrorName,
  OffsetForLeaderEpoch,
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderEpochResponse,
} from "../../protocol/mod.ts";
import { hasOnCluster, perItem, topicDenial } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";
import { mapBounded } from "../bounded.ts";
import { kafkaErrorOf } from "../error_mapping.ts";
import { confirmLeadership, type Leadership, leadershipOf } from "../operations/leadership.ts";
import { missingPartition } from "../operations/led_partition.ts";

const CONCURRENT_LOOKUPS_MAX = 8;

type PartitionRequest = OffsetForLeaderEpochRequest["topics"][number]["partitions"][number];
type PartitionResponse = OffsetForLeaderEpochResponse["topics"][number]["partitions"][number];

export const offsetForLeaderEpoch = handler<OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse>({
  api: OffsetForLeaderEpoch,
  access: perItem(
    "topics",
    "topics",
    ({ topic }, context) => hasOnCluster(context, "cluster-action") ? null : topicDenial(context, "describe", topic),
  ),

  async handle(request, context) {
    const led = new Map<PartitionResponse, Leadership>();
    const lookups = request.topics.flatMap(({ topic, partitions }) => partitions.map((at) => ({ topic, at })));
    const rows = await mapBounded(lookups, CONCURRENT_LOOKUPS_MAX, ({ topic, at }) => endOf(topic, at, context, led));
    const isStillLed = await confirmLeadership([...led.values()], context);
    const confirmed = (row: PartitionResponse): PartitionResponse => {
      const one = led.get(row);
      return one === undefined || isStillLed(one) ? row : errorRow(row, "NOT_LEADER_OR_FOLLOWER");
    };
    let next = 0;
    const topics = request.topics.map(({ topic, partitions }) => ({ topic, partitions: partitions.map(() => confirmed(rows[next++]!)) }));
    return { throttleTimeMs: 0, topics };
  },

  refuse: (request, error) => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ topic, partitions }) => ({ topic, partitions: partitions.map((at) => errorRow(at, error)) })),
  }),
});

async function endOf(
  topic: string,
  at: PartitionRequest,
  { services, deadline }: RequestContext,
  led: Map<PartitionResponse, Leadership>,
): Promise<PartitionResponse> {
  const partition = services.partitions.byName(topic, at.partition);
  if (partition === null) return errorRow(at, missingPartition(services, topic, at.partition));
  const refused = partition.checkEpoch(at.currentLeaderEpoch);
  if (refused !== null) return errorRow(at, refused);
  const leadership = leadershipOf(partition);
  try {
    const row = { errorCode: 0, partition: at.partition, ...await partition.findEpochEnd(at.leaderEpoch, deadline) };
    led.set(row, leadership);
    return row;
  } catch (error) {
    return errorRow(at, kafkaErrorOf(error, "fetch"));
  }
}

function errorRow(at: Pick<PartitionRequest, "partition">, error: KafkaErrorName): PartitionResponse {
  return { errorCode: errorCode(error), partition: at.partition, leaderEpoch: -1, endOffset: -1 };
}
