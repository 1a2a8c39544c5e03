/**
 * ListOffsets, versions 1-11: finds the first offset with at least the given timestamp.
 * - Special timestamps: -1 is the end of the log (the last stable offset with `read_committed`), -2 the start, -3 the record with the
 *   largest timestamp (KIP-734), -4 the start on the local disk. -5 is the last offset in the bucket, and -6 the next one. Without
 *   tiered storage, these two return offset -1 (KIP-1005, KIP-1023).
 * - A new leader returns OFFSET_NOT_AVAILABLE until it knows which records are committed (KIP-207). Otherwise the end of the log could go
 *   backwards.
 * - A partition that occurs twice gets a single INVALID_REQUEST result. If the request version is too old for a special timestamp, the
 *   error is UNSUPPORTED_VERSION.
 */
import { nextTurn, timestampSearchBytes } from "../../io/mod.ts";
import {
  errorCode,
  type Int64,
  type KafkaErrorName,
  ListOffsets,
  type ListOffsetsRequest,
  type ListOffsetsResponse,
} from "../../protocol/mod.ts";
import { mapBounded } from "../bounded.ts";
import { clientOf } from "../call.ts";
import { kafkaErrorOf } from "../error_mapping.ts";
import { perTopic } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";
import { confirmLeadership, leadershipOf } from "../operations/leadership.ts";
import { missingPartition } from "../operations/led_partition.ts";
import {
  EARLIEST,
  EARLIEST_LOCAL,
  EARLIEST_PENDING_UPLOAD,
  LATEST,
  LATEST_TIERED,
  MAX_TIMESTAMP,
  offsetAt,
} from "../operations/offset_lookup.ts";

/** Maps each special timestamp to the first ListOffsets version that supports it. */
const SINCE: ReadonlyMap<Int64, number> = new Map([
  [LATEST, 1],
  [EARLIEST, 1],
  [MAX_TIMESTAMP, 7],
  [EARLIEST_LOCAL, 8],
  [LATEST_TIERED, 9],
  [EARLIEST_PENDING_UPLOAD, 11],
]);

const CONSUMER = -1;
const READ_COMMITTED = 1;
const CONCURRENT_LOOKUPS_MAX = 8;

type PartitionRequest = ListOffsetsRequest["topics"][number]["partitions"][number];
type PartitionResponse = ListOffsetsResponse["topics"][number]["partitions"][number];

export const listOffsets = handler<ListOffsetsRequest, ListOffsetsResponse>({
  api: ListOffsets,
  access: perTopic("describe", "topics"),

  async handle(request, context) {
    const { topics, repeated } = groupByTopic(request);
    const lookups = topics.flatMap(([topic, partitions]) => Array.from(partitions.values(), (at) => ({ topic, at })));
    const led = lookups.map(({ topic, at }) => {
      const partition = context.services.partitions.byName(topic, at.partitionIndex);
      return partition === null ? null : leadershipOf(partition);
    });
    const found = await mapBounded(lookups, CONCURRENT_LOOKUPS_MAX, ({ topic, at }) => {
      if (repeated.has(at)) return Promise.resolve(errorRow(at, "INVALID_REQUEST"));
      return lookUp(topic, at, request, context);
    });
    const isStillLed = await confirmLeadership(led.flatMap((one) => one ?? []), context);
    const rows = found.map((row, at) => {
      // Null if the partition was created on this node during the request.
      const one = led[at] ?? null;
      return row.errorCode !== 0 || one !== null && isStillLed(one) ? row : errorRow(lookups[at]!.at, "NOT_LEADER_OR_FOLLOWER");
    });
    let next = 0;
    return {
      throttleTimeMs: 0,
      topics: topics.map(([name, partitions]) => ({ name, partitions: Array.from(partitions, () => rows[next++]!) })),
    };
  },

  refuse: (request, error) => ({
    throttleTimeMs: 0,
    topics: request.topics.map((topic) => ({ name: topic.name, partitions: topic.partitions.map((at) => errorRow(at, error)) })),
  }),
});

/** Queues the searches of all clients. Each decodes a whole batch, so many in one turn of the event loop would delay Raft's heartbeats. */
function inTurn<T>(search: () => Promise<T>, { services: { io, memory }, connection, deadline }: RequestContext): Promise<T> {
  const client = clientOf(connection);
  return memory.timestampSearches.run(client, timestampSearchBytes(memory.limitBytes), deadline, () => nextTurn(io).then(search));
}

/** Groups the requested partitions by topic and removes duplicates. `repeated` contains the partitions that occur more than once. */
function groupByTopic(request: ListOffsetsRequest) {
  const topics = new Map<string, Map<number, PartitionRequest>>();
  const repeated = new Set<PartitionRequest>();
  for (const { name, partitions } of request.topics) {
    const ofTopic = topics.get(name) ?? topics.set(name, new Map()).get(name)!;
    for (const at of partitions) {
      const first = ofTopic.get(at.partitionIndex);
      if (first === undefined) ofTopic.set(at.partitionIndex, at);
      else repeated.add(first);
    }
  }
  return { topics: [...topics], repeated };
}

async function lookUp(
  topic: string,
  at: PartitionRequest,
  request: ListOffsetsRequest,
  context: RequestContext,
): Promise<PartitionResponse> {
  const { partitionIndex, timestamp } = at;
  if (timestamp < 0 && context.apiVersion < (SINCE.get(timestamp) ?? Infinity)) return errorRow(at, "UNSUPPORTED_VERSION");
  const partition = context.services.partitions.byName(topic, partitionIndex);
  if (partition === null) return errorRow(at, missingPartition(context.services, topic, partitionIndex));
  const refused = partition.checkEpoch(at.currentLeaderEpoch);
  if (refused !== null) return errorRow(at, refused);
  // Consumers see offsets up to the high watermark or last stable offset. Followers and debugging tools see the whole log.
  const end = request.replicaId !== CONSUMER
    ? partition.logEndOffset
    : request.isolationLevel === READ_COMMITTED
    ? partition.lastStableOffset
    : partition.highWatermark;
  const isEndKnown = request.replicaId !== CONSUMER || partition.isHighWatermarkCurrent;
  try {
    const found = timestamp === LATEST && !isEndKnown
      ? null
      : await offsetAt(partition, timestamp, end, context.deadline, (search) => inTurn(search, context));
    // This node has just become leader, and may know a high watermark that is too low. The requested record may be above it.
    if (found === null && !isEndKnown && (timestamp >= 0 || timestamp === LATEST || timestamp === MAX_TIMESTAMP)) {
      return errorRow(at, context.apiVersion >= 5 ? "OFFSET_NOT_AVAILABLE" : "LEADER_NOT_AVAILABLE");
    }
    return {
      partitionIndex,
      errorCode: 0,
      timestamp: found?.timestamp ?? -1,
      offset: found?.offset ?? -1,
      leaderEpoch: found?.leaderEpoch ?? -1,
    };
  } catch (error) {
    return errorRow(at, kafkaErrorOf(error));
  }
}

function errorRow(at: PartitionRequest, error: KafkaErrorName): PartitionResponse {
  return { partitionIndex: at.partitionIndex, errorCode: errorCode(error), timestamp: -1, offset: -1, leaderEpoch: -1 };
}
