/**
 * Reads a copy of a partition from any Kafka cluster, and writes a copy to a partition of Barnabas. Both directions follow changes of the
 * leader, and know nothing about files. `protocol/records/copies.ts` describes the form of a copy.
 */
import type { Deadline, Io } from "../../io/mod.ts";
import {
  AbortedTransactions,
  baseOffsetOf,
  type ConvertedBatches,
  convertToCopy,
  COPY_OFFSETS_MAX,
  CorruptRecords,
  errorName,
  Fetch,
  gapBatches,
  ImportRecords,
  isControl,
  isRemainderOf,
  lastOffsetOf,
  readBatchHeader,
  type Uuid,
  wholeBatchAt,
} from "../../protocol/mod.ts";
import {
  AdminContext,
  atLeaders,
  type Cluster,
  expectNoError,
  failureOf,
  KafkaError,
  listOffsets,
  partitionKey,
  succeeded,
  type TopicPartition,
} from "../../client/mod.ts";
import { BackupFailed } from "./types.ts";
import { valueOf } from "./work.ts";

export const FETCH_BYTES = 2 * 1024 * 1024;
/** Time for a request with all its retries, in request timeouts. One timeout can pass at a leader that has lost power. */
const TIMEOUTS_MAX = 4;
/** Maximum number of attempts that find the log end in an unexpected place, without progress between them. */
const RESUMES_MAX = 10;
export const READ_COMMITTED = 1;

export type Place = TopicPartition & { readonly topicId: string };

/** The end of a copy. */
export interface CopyEnd {
  readonly endOffset: number;
  /** Leader epoch of the last batch. -1 if the copy has none. */
  readonly leaderEpoch: number;
}

/**
 * Yields the committed batches from `from` to `wantedEnd`, and where each part begins. Always asks the leader at least once.
 * @returns false if the partition no longer continues the copy: retention has passed its end, or an unclean election has lost records.
 */
export async function* exportPartition(
  io: Io,
  cluster: Cluster,
  place: Place,
  from: CopyEnd,
  wantedEnd: number,
): AsyncGenerator<ConvertedBatches & { readonly baseOffset: number }, boolean> {
  let { endOffset: offset, leaderEpoch } = from;
  let end = wantedEnd;
  do {
    const row = await fetchAt(new AdminContext(io, cluster), place, offset, leaderEpoch, offset < end ? READ_COMMITTED : null);
    if (row === null) return false;
    if (offset >= end) break;
    // The log start may lie inside the first batch.
    const baseOffset = leaderEpoch < 0 ? Math.min(offset, baseOffsetOf(row.records)) : offset;
    const part = converted(place, row.records, baseOffset, end, new AbortedTransactions(row.abortedTransactions ?? []));
    // Compaction may have removed a value because of a newer one after `end`. Without that one, the copy would lack the key.
    if (part.isCompacted) end = Math.max(end, row.lastStableOffset);
    ({ endOffset: offset, leaderEpoch } = part);
    yield { ...part, baseOffset };
  } while (offset < end);
  return true;
}

export function converted({ topic, partition }: Place, ...args: Parameters<typeof convertToCopy>): ConvertedBatches {
  try {
    return convertToCopy(...args);
  } catch (error) {
    throw error instanceof CorruptRecords ? failureOf("CORRUPT_MESSAGE", `read "${topic}-${partition}"`, error.message) : error;
  }
}

/**
 * Returns at least one batch from `fetchOffset` on, or null if the log does not have this offset after `lastFetchedEpoch` (KIP-595).
 * @param isolationLevel null to check the offset only.
 */
export function fetchAt(
  admin: AdminContext,
  place: Place,
  fetchOffset: number,
  lastFetchedEpoch: number,
  isolationLevel: number | null,
  maxBytes = FETCH_BYTES,
) {
  const { topic, topicId, partition } = place;
  const partitions = [{ partition, fetchOffset, lastFetchedEpoch, partitionMaxBytes: isolationLevel === null ? 1 : maxBytes }];
  const request = {
    maxWaitMs: 0,
    minBytes: 1,
    isolationLevel: isolationLevel ?? 0,
    topics: [{ topic, topicId: topicId as Uuid, partitions }],
  };
  const action = `read "${topic}-${partition}" at offset ${fetchOffset}`;
  return atLeader(admin, place, "read", async (node, deadline) => {
    const { errorCode, responses } = await admin.cluster.call(node, Fetch, request, { deadline });
    expectNoError(errorCode, action);
    const row = responses[0]?.partitions[0];
    if (row === undefined) throw failureOf("UNKNOWN_SERVER_ERROR", action, "it is missing in the broker's response");
    if (errorName(row.errorCode) === "OFFSET_OUT_OF_RANGE" || row.divergingEpoch.endOffset >= 0) return null;
    expectNoError(row.errorCode, action);
    const records = row.records ?? new Uint8Array(0);
    // A new leader needs a moment to learn which records are committed.
    if (isolationLevel !== null && wholeBatchAt(records, 0) === 0) throw failureOf("OFFSET_NOT_AVAILABLE", action);
    return { ...row, records };
  });
}

/** Calls `attempt` with the partition's leader, and retries. @throws {KafkaError} */
async function atLeader<T>(
  admin: AdminContext,
  place: TopicPartition,
  action: string,
  attempt: (node: number, deadline: Deadline) => Promise<T>,
): Promise<T> {
  const { requestTimeoutMs } = admin.cluster.options;
  const first = admin.deadline(action);
  const deadline = { op: action, at: first.at + (TIMEOUTS_MAX - 1) * requestTimeoutMs };
  const [outcome] = await atLeaders(admin.cluster, deadline, action, [place], async (node) => {
    return new Map([[partitionKey(place), succeeded(await attempt(node, admin.within(deadline, requestTimeoutMs)))]]);
  });
  return valueOf<T>(outcome!);
}

/** A copy of a partition that can be read more than once. */
export interface CopySource {
  /** Offset of the first batch. At most `startOffset`. */
  readonly baseOffset: number;
  readonly startOffset: number;
  readonly endOffset: number;
  /** Yields chunks of whole batches, from the batch that contains `offset` or from an earlier one. */
  chunksFrom(offset: number): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

/**
 * Returns the offsets of a partition into which `source` can be imported. Its log is empty, or is what an earlier import has written.
 * @throws {BackupFailed} if the partition has other records.
 */
export async function importedRange(io: Io, cluster: Cluster, place: Place, source: CopySource) {
  const admin = new AdminContext(io, cluster);
  // Retention can delete the last batch between the two requests, but only once.
  for (let isRepeated = false;; isRepeated = true) {
    const rows = await listOffsets(admin, [{ ...place, position: "earliest" }, { ...place, position: "latest" }]);
    const [start, end] = rows.map((row) => valueOf<number | null>(row)!) as [number, number];
    const stored = start < end ? await fetchAt(admin, place, end - 1, -1, 0) : undefined;
    if (stored === null && !isRepeated) continue;
    if (stored !== null && await endsWith(source, end, stored?.records)) return { start, end };
    const name = `"${place.topic}-${place.partition}"`;
    throw new BackupFailed(`Cannot restore ${name}: it has other records, up to offset ${end}. Stop its producers, and delete the topic`);
  }
}

/**
 * Returns whether the copy has a batch that ends at `end`, and `stored` is that batch. An import appends only at the expected offset, so a
 * foreign record is always the last one.
 * @param stored undefined if the log has no records.
 */
async function endsWith(source: CopySource, end: number, stored: Uint8Array | undefined): Promise<boolean> {
  if (end <= source.baseOffset) return stored === undefined || isControl(readBatchHeader(stored)) && readBatchHeader(stored).producerId < 0;
  for await (const chunk of appendsOf(source, end - 1)) {
    return lastOffsetOf(chunk.records) === end - 1 && (stored === undefined || isRemainderOf(stored, chunk.records));
  }
  return false;
}

/**
 * Appends the rest of a copy to a partition, and sets its log start. Can be called again after a failure.
 * @param from the log end that the caller expects.
 * @param appended called with each part that is committed.
 * @throws {BackupFailed} if the partition has other records. @throws {KafkaError}
 */
export async function importPartition(
  io: Io,
  cluster: Cluster,
  place: Place,
  source: CopySource,
  from: number,
  appended: (records: Uint8Array) => void,
): Promise<void> {
  const admin = new AdminContext(io, cluster);
  const send = (offset: number, records: Uint8Array) =>
    appendAt(admin, place, "restore", { offset, records, logStartOffset: source.startOffset });
  for (let offset = from, resumes = 0;;) {
    try {
      for await (const { records, endOffset } of appendsOf(source, offset)) {
        await send(offset, records);
        [offset, resumes] = [endOffset, 0];
        appended(records);
      }
      // The response to an earlier request may have been lost before the log start had moved on all replicas.
      return await send(offset, new Uint8Array(0));
    } catch (error) {
      if (!(error instanceof KafkaError) || error.error !== "OFFSET_OUT_OF_RANGE" || ++resumes > RESUMES_MAX) throw error;
      // A request was repeated, a new leader has only a part of it, or a producer has written to the partition.
      const { end } = await importedRange(io, cluster, place, source);
      if (end > offset) resumes = 0;
      offset = end;
    }
  }
}

/** Sends one ImportRecords request. @throws {KafkaError} `OFFSET_OUT_OF_RANGE` if the log does not end at `offset`. */
export function appendAt(
  admin: AdminContext,
  place: Place,
  action: string,
  part: { offset: number; records: Uint8Array; logStartOffset: number },
): Promise<void> {
  return atLeader(admin, place, action, async (node, deadline) => {
    const request = { ...place, ...part, timeoutMs: admin.brokerTimeoutMs(deadline) };
    const { errorCode, errorMessage } = await admin.cluster.call(node, ImportRecords, request, { deadline });
    expectNoError(errorCode, `${action} "${place.topic}-${place.partition}"`, errorMessage);
  });
}

/** Yields the batches of a copy in parts that fit one append, from the batch that contains `offset`. Gaps stand for the offsets before it. */
export async function* appendsOf(
  source: CopySource,
  offset: number,
): AsyncIterable<{ readonly records: Uint8Array; readonly endOffset: number }> {
  for (const records of gapBatches(offset, source.baseOffset)) yield { records, endOffset: lastOffsetOf(records) + 1 };
  if (offset >= source.endOffset) return;
  for await (const chunk of source.chunksFrom(offset)) {
    let [first, endOffset] = [0, 0];
    for (let at = 0, size; (size = wholeBatchAt(chunk, at)) > 0; at += size) {
      const last = lastOffsetOf(chunk, at);
      if (last < offset) first = at + size;
      else if (at > first && last - baseOffsetOf(chunk, first) >= COPY_OFFSETS_MAX) {
        yield { records: chunk.subarray(first, at), endOffset };
        first = at;
      }
      endOffset = last + 1;
    }
    if (first < chunk.length) yield { records: chunk.subarray(first), endOffset };
  }
}
