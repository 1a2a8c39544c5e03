/** Reads the batches of one partition through the Fetch handler. Does not wait for new records. */
import {
  AbortedTransactions,
  batchSize,
  errorName,
  Fetch,
  type FetchResponse,
  forEachBatch,
  INT64_MAX,
  isControl,
  isTransactional,
  kafkaError,
  lastOffsetOf,
  readBatchHeader,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { CorruptLog } from "../../storage/mod.ts";
import { refused, type Result } from "../../state/mod.ts";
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
  /** Provides the memory for the batches. Default: a new buffer. */
  readonly allocate?: (length: number) => Uint8Array;
}

/** Null for records without a transaction. `open` also stands for an outcome that is not known. */
export type TransactionOutcome = "committed" | "aborted" | "open" | null;

export interface ReadBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  /** A copy of the batch. Null if consumers skip the batch: it is a transaction marker, or hidden by `isCommittedOnly`. */
  readonly bytes: Uint8Array | null;
  readonly transaction: TransactionOutcome;
}

/** Returns the next batches, or none at the end of the readable log. @throws {DeadlineExceeded} */
export function readBatches(services: Services, range: BatchRange, call: Call): Promise<Result<readonly ReadBatch[]>> {
  return fetchBatches(services, range, range.isCommittedOnly, call);
}

/** Like `readBatches`, and finds the outcomes of transactions if `local` is the leader. */
export async function readWithTransactions(
  services: Services,
  local: Partition | null,
  range: BatchRange,
  call: Call,
): Promise<Result<readonly ReadBatch[]>> {
  if (range.isCommittedOnly || !local?.isLeader) return await readBatches(services, range, call);
  // The bucket has only ended transactions, and only a fetch returns their outcomes.
  if (range.from < local.localStartOffset) return await fetchBatches(services, range, true, call);
  const { leaderEpoch } = local;
  const read = await readBatches(services, range, call);
  if (!read.ok || read.value.every(({ transaction }) => transaction === null)) return read;
  const batches = await withOutcomes(local, range.from, read.value);
  // Deleted or truncated segments take their aborted transactions with them.
  if (range.from < local.localStartOffset) return await fetchBatches(services, range, true, call);
  return local.leaderEpoch === leaderEpoch ? { ok: true, value: batches } : read;
}

/** A marker counts even above the high watermark, because the coordinator writes it only after its final decision. */
async function withOutcomes(local: Partition, from: number, batches: readonly ReadBatch[]): Promise<readonly ReadBatch[]> {
  const end = batches.at(-1)!.nextOffset;
  // The open transactions come first. Otherwise a transaction that aborts in between would seem committed.
  const open = end <= local.lastStableOffset ? [] : local.producers().filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0);
  const openFrom = new Map(open.map(({ producerId, currentTxnStartOffset }) => [producerId, currentTxnStartOffset]));
  const aborted = await local.abortedTransactions(from, end).catch((error: unknown) => {
    // With a damaged index, the outcomes are unknown, but the records are still readable.
    if (error instanceof CorruptLog) return null;
    throw error;
  });
  if (aborted === null) return batches;
  // The next aborted transaction of each producer is the last of its list.
  const abortedBy = Map.groupBy(aborted.toReversed(), ({ producerId }) => producerId);
  return batches.map((batch) => {
    if (batch.transaction === null) return batch;
    const { producerId } = readBatchHeader(batch.bytes!);
    const offset = batch.nextOffset - 1;
    if (offset >= (openFrom.get(producerId) ?? Infinity)) return batch;
    const ranges = abortedBy.get(producerId) ?? [];
    while (ranges.length > 0 && ranges.at(-1)!.lastOffset < offset) ranges.pop();
    return { ...batch, transaction: offset >= (ranges.at(-1)?.firstOffset ?? Infinity) ? "aborted" : "committed" };
  });
}

/** @param isStable whether to stop at the last stable offset. Only such a fetch lists the aborted transactions. */
function fetchBatches(services: Services, range: BatchRange, isStable: boolean, call: Call): Promise<Result<readonly ReadBatch[]>> {
  const { topic, partition, from, maxBytes } = range;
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
    isolationLevel: isStable ? 1 : 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic, topicId: ZERO_UUID, partitions: [{ ...unused, partition, fetchOffset: from, partitionMaxBytes: maxBytes }] }],
    forgottenTopicsData: [],
    rackId: "",
  };
  return services.execute(Fetch, FETCH_VERSION, request, call, (response) => batchesOf(services, response, range, isStable));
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
  isStable: boolean,
): Result<readonly ReadBatch[]> {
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
  const chunks = records instanceof Uint8Array ? [records] : records ?? [];
  const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  const whole = range.allocate?.(length) ?? new Uint8Array(length);
  let copied = 0;
  for (const chunk of chunks) {
    whole.set(chunk, copied);
    copied += chunk.length;
  }
  if (whole.length === 0 && range.from < lastStableOffset && mayBeInBucket(services, range)) {
    return refused(
      "KAFKA_STORAGE_ERROR",
      `${action}: the bucket has not sent the records in time. Try again, or check "barnabas bucket status"`,
    );
  }
  const aborted = new AbortedTransactions(abortedTransactions ?? []);
  const batches: ReadBatch[] = [];
  forEachBatch(whole, (at) => {
    const header = readBatchHeader(whole, at);
    const isVisible = aborted.isVisible(whole, at);
    const isShown = range.isCommittedOnly ? isVisible : !isControl(header);
    const outcome = !isStable ? "open" : isVisible ? "committed" : "aborted";
    batches.push({
      baseOffset: header.baseOffset,
      nextOffset: lastOffsetOf(whole, at) + 1,
      bytes: isShown ? whole.subarray(at, at + batchSize(whole, at)) : null,
      transaction: isShown && isTransactional(header) ? outcome : null,
    });
  });
  return { ok: true, value: batches };
}
