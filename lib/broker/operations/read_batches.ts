/** Reads the batches of one partition through the Fetch handler. Does not wait for new records. */
import {
  AbortedTransactions,
  batchSize,
  errorName,
  Fetch,
  type FetchResponse,
  forEachBatch,
  INT64_MAX,
  kafkaError,
  lastOffsetOf,
  readBatchHeader,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { refused, type Row } from "../../state/mod.ts";
import type { Call } from "../call.ts";
import type { Services } from "../services.ts";
import type { PartitionName } from "./led_partition.ts";

/** The last version of Fetch that has topic names. */
const FETCH_VERSION = 12;
/** Maximum time to wait for the memory of the response, or for the bucket. The deadline of the call usually ends the wait earlier. */
const WAIT_MS = 600_000;

export interface BatchRange extends PartitionName {
  /** Offset to read. The first batch may begin before it. */
  readonly from: number;
  /** Size limit, which the first batch may exceed. */
  readonly maxBytes: number;
  /** Whether to hide aborted transactions and stop before the first open one. */
  readonly isCommittedOnly: boolean;
  /** Ends the wait for memory or for the bucket before the deadline. */
  readonly waitMs?: number;
}

export interface ReadBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  /** A copy of the batch. Null if consumers skip the batch: it is a transaction marker, or hidden by `isCommittedOnly`. */
  readonly bytes: Uint8Array | null;
}

/** Returns the next batches, or none at the end of the readable log. @throws {DeadlineExceeded} */
export function readBatches(services: Services, range: BatchRange, call: Call): Promise<Row<readonly ReadBatch[]>> {
  const { topic, partition, from, maxBytes, isCommittedOnly } = range;
  const unused = {
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    logStartOffset: -1,
    replicaDirectoryId: ZERO_UUID,
    highWatermark: INT64_MAX,
  };
  const request = {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    maxWaitMs: range.waitMs ?? WAIT_MS,
    minBytes: 0,
    maxBytes,
    isolationLevel: isCommittedOnly ? 1 : 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic, topicId: ZERO_UUID, partitions: [{ ...unused, partition, fetchOffset: from, partitionMaxBytes: maxBytes }] }],
    forgottenTopicsData: [],
    rackId: "",
  };
  return services.execute(Fetch, FETCH_VERSION, request, call, (response) => batchesOf(services, response, range));
}

/** Returns whether an empty result may be due to the bucket. Only the leader knows which records have left its disk. */
function mayBeInBucket({ partitions, controller }: Services, { topic, partition, from }: BatchRange): boolean {
  const replica = partitions.byName(topic, partition);
  return replica?.isLeader ? from < replica.localStartOffset : controller.image.topics.get(topic)?.tiers !== undefined;
}

function batchesOf(
  services: Services,
  { errorCode: requestError, responses }: FetchResponse,
  range: BatchRange,
): Row<readonly ReadBatch[]> {
  const action = `Cannot read partition ${range.partition} of "${range.topic}" at offset ${range.from}`;
  const row = responses[0]?.partitions[0];
  const error = errorName(requestError || row!.errorCode);
  if (error !== "NONE") {
    // For a user, CORRUPT_MESSAGE would mean that the request is damaged.
    if (error === "CORRUPT_MESSAGE") return refused("KAFKA_STORAGE_ERROR", `${action}: the log is damaged, see the broker's log`);
    return refused(error, `${action}: ${kafkaError(error).text}`);
  }
  const { records, abortedTransactions, lastStableOffset = -1 } = row!;
  // Copies the records, because the log reuses its buffers.
  const whole = new Uint8Array(records instanceof Uint8Array ? records : Buffer.concat(records ?? []));
  if (whole.length === 0 && range.from < lastStableOffset && mayBeInBucket(services, range)) {
    return refused(
      "KAFKA_STORAGE_ERROR",
      `${action}: the bucket has not sent the records in time. Try again, or check "barnabas bucket status"`,
    );
  }
  const aborted = new AbortedTransactions(abortedTransactions ?? []);
  const batches: ReadBatch[] = [];
  forEachBatch(whole, (at) => {
    const bytes = aborted.isVisible(whole, at) ? whole.subarray(at, at + batchSize(whole, at)) : null;
    batches.push({ baseOffset: readBatchHeader(whole, at).baseOffset, nextOffset: lastOffsetOf(whole, at) + 1, bytes });
  });
  return { ok: true, value: batches };
}
