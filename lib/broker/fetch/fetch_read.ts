/**
 * Reads the partitions of a fetch request in order, within the size limits for each partition and for the whole response. The first batch
 * is always returned whole, even if it exceeds these limits (KIP-74).
 */
import type { BufferRef } from "../../io/buffers.ts";
import type { Deadline } from "../../io/deadline.ts";
import { type FetchRequest, type KafkaErrorName, ZERO_UUID } from "../../protocol/mod.ts";
import type { Partition, PartitionRead, Reader } from "../../replication/types.ts";
import type { EpochEnd } from "../../storage/types.ts";
import { forEachBatch, lastOffsetOf } from "../../protocol/records/mod.ts";
import { type Caller, NODE_CALLER } from "../call.ts";
import { kafkaErrorOf } from "../error_mapping.ts";
import { GRANT_BYTES_MIN } from "./fetch_budget.ts";
import type { FetchOutcome, FetchTarget } from "./fetch_session.ts";
import { type Leadership, leadershipOf } from "../operations/leadership.ts";
import type { Services } from "../services.ts";

/** Maximum number of concurrent reads of one fetch. More reads would occupy the I/O threads that other requests need. */
const CONCURRENT_READS_MAX = 4;
const READ_COMMITTED = 1;
/** Many topics allow far larger batches than they have. Reserving that much would let only one fetch read at a time. */
const BATCH_RESERVATION_BYTES_MAX = 8 * 1024 * 1024;

export interface FetchCandidate {
  readonly target: FetchTarget;
  readonly partition: Partition;
  /** Whether an in-sync follower may serve the consumer, because both are in the same rack. */
  readonly allowsFollower?: boolean;
}

/** Result for one requested partition: records or an error. */
export interface FetchRow extends FetchOutcome {
  /** The replica and its leader epoch at the time of the read. Used to detect a leader change. Null if this result is an error. */
  readonly led: Leadership | null;
  readonly lastStableOffset: number;
  readonly divergingEpoch: EpochEnd | null;
  readonly abortedTransactions: PartitionRead["abortedTransactions"];
  readonly chunks: readonly Uint8Array[];
}

export interface FetchResult {
  /** One result per requested partition, in request order. */
  readonly rows: FetchRow[];
  readonly byteLength: number;
  /** References that keep the buffers of the fetched records allocated. The caller must release each one exactly once. */
  readonly bufferRefs: BufferRef[];
  /** True if the response must be sent without waiting for more records, because it contains an error or a diverging epoch. */
  readonly urgent: boolean;
}

/** A `partition_max_bytes` with which a forwarding node asks the leader only for offsets and errors (`forwarding/local_reads.ts`). */
export const WITHOUT_RECORDS = -1;

const NO_CHUNKS: readonly Uint8Array[] = [];

/** Returns this node's replica of the requested partition, or null if it has none. */
export const replicaOf = ({ topic, topicId, partition }: FetchTarget, partitions: Services["partitions"]): Partition | null =>
  topicId === ZERO_UUID ? partitions.byName(topic, partition) : partitions.byId(topicId, partition);

export function errorRow(target: FetchTarget, error: KafkaErrorName): FetchRow {
  return {
    target,
    led: null,
    error,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    byteLength: 0,
    diverging: false,
    divergingEpoch: null,
    abortedTransactions: null,
    chunks: NO_CHUNKS,
  };
}

/** Returns a result for each partition that has an error or no new records, and null for each partition whose log must be read. */
function rowsWithoutRecords(candidates: readonly FetchCandidate[], reader: Reader): (FetchRow | null)[] {
  return candidates.map((candidate) => {
    const { target, partition } = candidate;
    const { fetchOffset } = target;
    const refused = partition.checkEpoch(target.currentLeaderEpoch, candidate.allowsFollower);
    if (refused !== null) return errorRow(target, refused);
    if (target.lastFetchedEpoch >= 0) {
      const end = partition.epochEnd(target.lastFetchedEpoch);
      if (end.endOffset < 0 || end.leaderEpoch < 0 || fetchOffset < partition.logStartOffset) {
        return errorRow(target, "OFFSET_OUT_OF_RANGE");
      }
      if (end.leaderEpoch < target.lastFetchedEpoch || end.endOffset < fetchOffset) return emptyRow(candidate, reader, end);
    }
    if (fetchOffset < partition.logStartOffset || fetchOffset > partition.logEndOffset) return errorRow(target, "OFFSET_OUT_OF_RANGE");
    return wantedBytes(candidate, reader) > 0 ? null : emptyRow(candidate, reader, null);
  });
}

/** Returns how much memory to reserve for reading a partition. Returns 0 if there is nothing to read, or if it is not downloaded yet. */
export function wantedBytes({ target, partition }: FetchCandidate, reader: Reader): number {
  if (target.maxBytes === WITHOUT_RECORDS || partition.availableBytes(target.fetchOffset, reader) === 0) return 0;
  if (!partition.prepareRead(target.fetchOffset)) return 0;
  return Math.max(1, Math.min(target.maxBytes, readableSize(partition)));
}

const readableSize = (partition: Partition): number =>
  partition.logStartOffset < partition.localStartOffset ? Infinity : partition.sizeBytes;

/** Returns whether the records of a fetch are being downloaded from the bucket. */
export const isDownloading = ({ target, partition }: FetchCandidate): boolean =>
  target.maxBytes !== WITHOUT_RECORDS && !partition.prepareRead(target.fetchOffset);

/** Estimates the size of a batch that is read whole, however little memory the fetch has got. */
export function firstBatchBytes(partition: Partition): number {
  return Math.min(
    readableSize(partition),
    BATCH_RESERVATION_BYTES_MAX,
    Math.max(GRANT_BYTES_MIN, partition.settings.batch.maxMessageBytes),
  );
}

export const readerOf = ({ isolationLevel }: FetchRequest): Reader => isolationLevel === READ_COMMITTED ? "committed" : "consumer";

/** Returns a result without records. Used when there is not enough memory to read any. */
export function emptyResult(candidates: readonly FetchCandidate[], reader: Reader): FetchResult {
  const rows = rowsWithoutRecords(candidates, reader).map((row, at) => row ?? emptyRow(candidates[at]!, reader, null));
  return { rows, byteLength: 0, bufferRefs: [], urgent: rows.some(isUrgent) };
}

/**
 * Reads up to `maxBytes` of records in total. A failed read becomes an error for that partition. The caller must release the `bufferRefs` of
 * the result.
 * @param rows the results that are known without a read, and null for each partition to read.
 */
export async function readRecords(
  candidates: readonly FetchCandidate[],
  reader: Reader,
  maxBytes: number,
  deadline: Deadline,
  rows = rowsWithoutRecords(candidates, reader),
): Promise<FetchResult> {
  const bufferRefs: BufferRef[] = [];
  let left = maxBytes;
  let byteLength = 0;
  const unread: number[] = [];
  for (let at = 0; at < rows.length; at++) if (rows[at] === null) unread.push(at);

  for (let next = 0; next < unread.length;) {
    if (left === 0 && byteLength > 0) {
      // The response is full. The next request of the fetch session reads the remaining partitions first.
      for (const at of unread.slice(next)) rows[at] = emptyRow(candidates[at]!, reader, null);
      break;
    }
    // Reads partitions concurrently only if the response has room for the maximum size of each. The result is then the same as with
    // sequential reads.
    const reads: Promise<FetchRow>[] = [];
    const from = next;
    let reserved = 0;
    while (next < unread.length && reads.length < CONCURRENT_READS_MAX) {
      const candidate = candidates[unread[next]!]!;
      const { target } = candidate;
      const bytes = Math.min(target.maxBytes, left - reserved);
      if (reads.length > 0 && bytes < target.maxBytes) break;
      const atLeastOne = byteLength === 0 && reads.length === 0;
      reads.push(readRow(candidate, reader, Math.max(0, bytes), atLeastOne, bufferRefs, deadline));
      reserved += bytes;
      next++;
    }
    for (const [index, row] of (await Promise.all(reads)).entries()) {
      rows[unread[from + index]!] = row;
      byteLength += row.byteLength;
      left = Math.max(0, left - row.byteLength);
    }
    // Only the first read was allowed to exceed the size limits. If no read returned records, the next partition gets this right.
    if (byteLength === 0) next = from + 1;
  }
  const complete = rows as FetchRow[];
  return { rows: complete, byteLength, bufferRefs, urgent: complete.some(isUrgent) };
}

/**
 * Returns true if any partition has more records than the read returned, for example because of a size limit. The fetch should then respond
 * without waiting for new records.
 */
export function hasMore(result: FetchResult, candidates: readonly FetchCandidate[], reader: Reader): boolean {
  return result.byteLength > 0 && result.rows.some((row, at) => candidates[at]!.partition.availableBytes(nextOffsetOf(row), reader) > 0);
}

/** Returns the offset after the last record of `row`, or the fetch offset if `row` has no records. */
export function nextOffsetOf({ target, chunks }: FetchRow): number {
  let next = target.fetchOffset;
  for (const chunk of chunks) forEachBatch(chunk, (at) => next = lastOffsetOf(chunk, at) + 1);
  return next;
}

/** Adds fetched records to the traffic. Counts offsets as records. Ignores the reads with which a node finds the age of a record. */
export function countFetched(rows: readonly FetchRow[], { traffic }: Services, { principal }: Caller): void {
  for (const row of rows) {
    if (row.byteLength === 0 || principal === NODE_CALLER.principal) continue;
    traffic.bytesOut += row.byteLength;
    traffic.recordsOut += nextOffsetOf(row) - row.target.fetchOffset;
  }
}

function isUrgent(row: FetchRow): boolean {
  return row.error !== null || row.diverging;
}

async function readRow(
  { target, partition, allowsFollower }: FetchCandidate,
  reader: Reader,
  maxBytes: number,
  atLeastOne: boolean,
  bufferRefs: BufferRef[],
  deadline: Deadline,
): Promise<FetchRow> {
  const led = leadershipOf(partition, allowsFollower);
  try {
    const read = await partition.read({ fetchOffset: target.fetchOffset, maxBytes, atLeastOne, reader }, deadline);
    if (read.records.byteLength > 0) bufferRefs.push(read.records.bufferRef);
    return {
      target,
      led,
      error: null,
      highWatermark: read.highWatermark,
      lastStableOffset: read.lastStableOffset,
      logStartOffset: read.logStartOffset,
      byteLength: read.records.byteLength,
      diverging: false,
      divergingEpoch: null,
      abortedTransactions: read.abortedTransactions,
      chunks: read.records.chunks,
    };
  } catch (error) {
    return errorRow(target, kafkaErrorOf(error, "fetch"));
  }
}

function emptyRow({ target, partition, allowsFollower }: FetchCandidate, reader: Reader, diverging: EpochEnd | null): FetchRow {
  return {
    target,
    led: leadershipOf(partition, allowsFollower),
    error: null,
    highWatermark: partition.highWatermark,
    lastStableOffset: partition.lastStableOffset,
    logStartOffset: partition.logStartOffset,
    byteLength: 0,
    diverging: diverging !== null,
    divergingEpoch: diverging,
    abortedTransactions: reader === "committed" ? [] : null,
    chunks: NO_CHUNKS,
  };
}

/** Returns the size of the `records` field of a request or response. */
export const byteLengthOf = (records: Uint8Array | readonly Uint8Array[] | null): number =>
  records === null ? 0 : records instanceof Uint8Array ? records.length : records.reduce((sum, { length }) => sum + length, 0);
