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
}

export interface ReadBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  /** A copy of the batch. Null if consumers skip the batch: it is a transaction marker, or hidden by `isCommittedOnly`. */
  readonly bytes: Uint8Array | null;
}

/** Returns the next batches, or none at the end of the readable log. @throws {DeadlineExceeded} */
export async function readBatches(services: Services, range: BatchRange, call: Call): Promise<Row<readonly ReadBatch[]>> {
  const { topic, partition, from } = range;
  const row = await fetchBatches(services, range, call);
  if (!row.ok || row.value.length > 0 || from >= (services.partitions.byName(topic, partition)?.localStartOffset ?? 0)) return row;
  const why = 'the records are only in the bucket, which has not sent them in time. Try again, or check "barnabas bucket status"';
  return refused("KAFKA_STORAGE_ERROR", `Cannot read partition ${partition} of "${topic}" at offset ${from}: ${why}`);
}

function fetchBatches(services: Services, range: BatchRange, call: Call): Promise<Row<readonly ReadBatch[]>> {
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
    maxWaitMs: WAIT_MS,
    minBytes: 0,
    maxBytes,
    isolationLevel: isCommittedOnly ? 1 : 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic, topicId: ZERO_UUID, partitions: [{ ...unused, partition, fetchOffset: from, partitionMaxBytes: maxBytes }] }],
    forgottenTopicsData: [],
    rackId: "",
  };
  return services.execute(Fetch, FETCH_VERSION, request, call, (response) => batchesOf(response, range));
}

function batchesOf(
  { errorCode: requestError, responses }: FetchResponse,
  { topic, partition, from }: BatchRange,
): Row<readonly ReadBatch[]> {
  const row = responses[0]?.partitions[0];
  const error = errorName(requestError || row!.errorCode);
  if (error !== "NONE") {
    const action = `Cannot read partition ${partition} of "${topic}" at offset ${from}`;
    // For a user, CORRUPT_MESSAGE would mean that the request is damaged.
    if (error === "CORRUPT_MESSAGE") return refused("KAFKA_STORAGE_ERROR", `${action}: the log is damaged, see the broker's log`);
    return refused(error, `${action}: ${kafkaError(error).text}`);
  }
  const { records, abortedTransactions } = row!;
  // Copies the records, because the log reuses its buffers.
  const whole = new Uint8Array(records instanceof Uint8Array ? records : Buffer.concat(records ?? []));
  const aborted = new AbortedTransactions(abortedTransactions ?? []);
  const batches: ReadBatch[] = [];
  forEachBatch(whole, (at) => {
    const bytes = aborted.isVisible(whole, at) ? whole.subarray(at, at + batchSize(whole, at)) : null;
    batches.push({ baseOffset: readBatchHeader(whole, at).baseOffset, nextOffset: lastOffsetOf(whole, at) + 1, bytes });
  });
  return { ok: true, value: batches };
}
