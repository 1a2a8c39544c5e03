/**
 * Reads a copy of a partition from any Kafka cluster, and follows changes of the leader. `protocol/records/copies.ts` describes the form of
 * a copy.
 */
import {
  AbortedTransactions,
  baseOffsetOf,
  type BatchHeader,
  type ConvertedBatches,
  convertToCopy,
  CorruptRecords,
  errorName,
  Fetch,
  type Infer,
  isReplaced,
  offsetOfAnchor,
  originOf,
  partitionKey,
  readBatchHeader,
  type Uuid,
  wholeBatchAt,
} from "../../protocol/mod.ts";
import {
  type AdminContext,
  atLeaders,
  expectNoError,
  failureOf,
  KafkaError,
  listOffsets,
  succeeded,
  type TopicPartition,
} from "../../client/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import { type Log, nameOf, type Place, valueOf } from "./types.ts";

export const FETCH_BYTES = 2 * 1024 * 1024;
export const READ_UNCOMMITTED = 0;
export const READ_COMMITTED = 1;
/** Time for a request with all its retries, in request timeouts. One timeout can pass at a leader that has lost power. */
const TIMEOUTS_MAX = 4;
/** The records exist, but the leader may have to download them from its bucket. */
const FETCH_WAIT_MS = 500;
const NO_RECORDS = "the leader has sent no records. It may have just been elected, or be unable to read its bucket";

export type Fetched = Infer<typeof Fetch.response>["responses"][number]["partitions"][number];

/**
 * The header of the source's batch at which a copy ends, or null if there is none. After each fetch, this batch is read again: a node that
 * returns with an old data directory writes other records at the same offsets, and with the same leader epoch.
 */
export type Anchor = BatchHeader | null;

/** Returns the anchor of a copy that ends at `endOffset`. Call this before the copy is compared with the source. */
export async function anchorAt(requests: AdminContext, place: Place, endOffset: number): Promise<Anchor> {
  const batch = endOffset > 0 ? await batchAt(requests, place, endOffset - 1) : null;
  return batch !== null && baseOffsetOf(batch) < endOffset ? readBatchHeader(batch) : null;
}

/**
 * Yields the committed batches from `from` to `wantedEnd`, and where each part begins. Without an anchor, the first part may begin earlier.
 * @returns false if the partition no longer continues the copy: retention has passed its end, or it has lost records.
 */
export async function* exportPartition(
  requests: AdminContext,
  place: Place,
  from: { readonly endOffset: number; readonly anchor: Anchor },
  wantedEnd: number,
): AsyncGenerator<ConvertedBatches & { readonly baseOffset: number }, boolean> {
  let { endOffset: offset, anchor } = from;
  for (let end = wantedEnd; offset < end;) {
    const row = await fetchAt(requests, place, offset, READ_COMMITTED, { lastFetchedEpoch: anchor?.partitionLeaderEpoch ?? -1 });
    if (row === null) return false;
    const atAnchor = anchor && await batchAt(requests, place, offsetOfAnchor(anchor));
    if (atAnchor !== null && isReplaced(anchor!, atAnchor)) return false;
    const baseOffset = anchor === null ? Math.min(offset, baseOffsetOf(row.records)) : offset;
    const part = converted(place, row, baseOffset, end);
    // Compaction may have removed a value because of a newer one after `end`. Without that one, the copy would lack the key.
    if (part.isCompacted) end = Math.max(end, row.lastStableOffset);
    ({ endOffset: offset, lastHeader: anchor } = part);
    yield { ...part, baseOffset };
  }
  return true;
}

/** Returns a partition of a cluster as a `Log`. Reading throws a `KafkaError` if the records are deleted meanwhile. */
export function logOf(requests: AdminContext, place: Place, startOffset: number, endOffset: number): Log {
  return {
    startOffset,
    endOffset,
    async *chunksFrom(offset) {
      const parts = exportPartition(requests, place, { endOffset: offset, anchor: null }, endOffset);
      let next = await parts.next();
      for (; !next.done; next = await parts.next()) yield* next.value.chunks;
      if (!next.value) throw failureOf("OFFSET_OUT_OF_RANGE", `compare "${nameOf(place)}"`, "its records were deleted meanwhile");
    },
  };
}

/** Converts fetched batches to the part of a copy that begins at `from`. @throws {KafkaError} if they are damaged. */
export function converted(place: Place, { records, abortedTransactions }: Fetched, from: number, end: number): ConvertedBatches {
  try {
    const aborted = new AbortedTransactions(abortedTransactions ?? []);
    return convertToCopy(records ?? new Uint8Array(0), from, end, aborted, originOf(place.topicId));
  } catch (error) {
    throw error instanceof CorruptRecords ? failureOf("CORRUPT_MESSAGE", `read "${nameOf(place)}"`, error.message) : error;
  }
}

/** Returns one offset for each partition. @throws {KafkaError} */
export async function offsetsAt(
  requests: AdminContext,
  partitions: readonly TopicPartition[],
  position: "earliest" | "latest",
  isolation?: "read_committed",
): Promise<readonly number[]> {
  const rows = await listOffsets(requests, partitions.map(({ topic, partition }) => ({ topic, partition, position })), isolation);
  return rows.map((row) => valueOf<number | null>(row)!);
}

/** Returns bytes that begin with the batch at `offset`, or with the next one after compaction. Null if the log lacks this offset. */
export async function batchAt(requests: AdminContext, place: Place, offset: number): Promise<Uint8Array | null> {
  return (await fetchAt(requests, place, offset, READ_UNCOMMITTED, { partitionMaxBytes: 1 }))?.records ?? null;
}

/** Returns at least one batch from `fetchOffset` on, or null if the log does not have this offset after `lastFetchedEpoch` (KIP-595). */
export function fetchAt(
  requests: AdminContext,
  place: Place,
  fetchOffset: number,
  isolationLevel: number,
  { lastFetchedEpoch = -1, partitionMaxBytes = FETCH_BYTES } = {},
) {
  const { topic, topicId, partition } = place;
  const partitions = [{ partition, fetchOffset, lastFetchedEpoch, partitionMaxBytes }];
  const maxWaitMs = Math.min(FETCH_WAIT_MS, Math.floor(requests.cluster.options.requestTimeoutMs / 2));
  const request = { maxWaitMs, minBytes: 1, isolationLevel, topics: [{ topic, topicId: topicId as Uuid, partitions }] };
  const action = `read "${nameOf(place)}" at offset ${fetchOffset}`;
  let noRecords: KafkaError | null = null;
  return atLeader(requests, place, "read", async (node, deadline) => {
    const row = topicsIn(await requests.cluster.call(node, Fetch, request, { deadline }), action)[0]?.partitions[0];
    if (row === undefined) throw failureOf("UNKNOWN_SERVER_ERROR", action, "it is missing in the broker's response");
    if (errorName(row.errorCode) === "OFFSET_OUT_OF_RANGE" || row.divergingEpoch.endOffset >= 0) return null;
    expectNoError(row.errorCode, action);
    const records = row.records ?? new Uint8Array(0);
    if (wholeBatchAt(records, 0) === 0) throw noRecords = failureOf("OFFSET_NOT_AVAILABLE", action, NO_RECORDS);
    return { ...row, records };
  }).catch((error: unknown) => {
    // The time usually ends during the wait of the last attempt.
    throw error instanceof KafkaError && error.error === "REQUEST_TIMED_OUT" ? noRecords ?? error : error;
  });
}

/** Returns the topics of a response. Apache Kafka returns none to a client above its quota. @throws {KafkaError} then retriable. */
export function topicsIn({ errorCode, throttleTimeMs, responses }: Infer<typeof Fetch.response>, action: string) {
  expectNoError(errorCode, action);
  if (responses.length === 0 && throttleTimeMs > 0) throw failureOf("THROTTLING_QUOTA_EXCEEDED", action);
  return responses;
}

/** Calls `attempt` with the partition's leader, and retries. @throws {KafkaError} */
export async function atLeader<T>(
  requests: AdminContext,
  place: TopicPartition,
  action: string,
  attempt: (node: number, deadline: Deadline) => Promise<T>,
): Promise<T> {
  const { requestTimeoutMs } = requests.cluster.options;
  const first = requests.deadline(action);
  const deadline = { op: action, at: first.at + (TIMEOUTS_MAX - 1) * requestTimeoutMs };
  const [outcome] = await atLeaders(requests.cluster, deadline, action, [place], async (node) => {
    return new Map([[partitionKey(place), succeeded(await attempt(node, requests.within(deadline, requestTimeoutMs)))]]);
  });
  return valueOf<T>(outcome!);
}
