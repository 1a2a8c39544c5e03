/** Copies records: fetches many partitions of the source in one request, and imports each into the target. */
import {
  baseOffsetOf,
  errorCode as codeOf,
  errorName,
  Fetch,
  isReplaced,
  LOG_OVERHEAD_BYTES,
  MAGIC_V2,
  offsetOfAnchor,
  partitionKey,
  readMagic,
  type Uuid,
  wholeBatchAt,
} from "../../protocol/mod.ts";
import { type AdminContext, atLeaders, byTopic, type Outcome, outcomeOf } from "../../client/mod.ts";
import { batchAt, converted, FETCH_BYTES, type Fetched, READ_COMMITTED, topicsIn } from "../copy/export.ts";
import { appendAt, appendsOf, isAtOtherOffset } from "../copy/import.ts";
import { sumOf } from "../../base/mod.ts";
import { nameOf, valueOf } from "../copy/types.ts";
import { slicesOf } from "../copy/work.ts";
import { DIFFERENT, OWN_RECORDS_ADVICE } from "./positions.ts";
import { attempt, type Copy, type Round, stop } from "./round.ts";

/** Limits of a slice: the partitions that are fetched together. `Work` limits the number of slices in memory. */
const SLICE_PARTITIONS = 64;
const SLICE_BYTES = 8 * 1024 * 1024;
/** The records exist, but a broker that may not wait returns none while other responses use its memory. */
const FETCH_WAIT_MS = 2_000;
const MAGIC_AT = 16;
const NOTHING = new Uint8Array(0);

/** The part of a fetch request for one partition. */
type Read = (copy: Copy) => { readonly fetchOffset: number; readonly lastFetchedEpoch?: number; readonly partitionMaxBytes: number };

const nextRecords: Read = ({ position, start, anchor }) => ({
  fetchOffset: Math.max(position!, start),
  lastFetchedEpoch: position! > start ? anchor?.partitionLeaderEpoch ?? -1 : -1,
  partitionMaxBytes: FETCH_BYTES,
});
const anchorAgain: Read = ({ anchor }) => ({
  fetchOffset: offsetOfAnchor(anchor!),
  partitionMaxBytes: LOG_OVERHEAD_BYTES + anchor!.batchLength,
});

const isBehind = ({ position, stableEnd, failure }: Copy) => failure === null && position !== null && position < stableEnd;

/** Copies each partition to its last stable offset, or until the monotonic time `until`. */
export async function copyRecords(round: Round, copies: readonly Copy[], until: number): Promise<void> {
  const { io, work } = round.target;
  let behind = copies.filter(isBehind);
  do {
    const slices = slicesOf(behind.sort((a, b) => a.servedAt - b.servedAt), SLICE_PARTITIONS);
    behind = (await work.map(slices, (slice) => copySlice(round, slice))).flat().filter(isBehind);
  } while (behind.length > 0 && io.clock.mono() < until);
}

/** Returns the copies that can continue in this round. */
async function copySlice(round: Round, slice: readonly Copy[]): Promise<readonly Copy[]> {
  const { requests } = round.source;
  const rows = await fetchSlice(requests, slice, nextRecords);
  const hasRecords = (row: Outcome<Fetched>) => row.ok && (row.value.records?.length ?? 0) > 0;
  const anchored = slice.filter((copy) => hasRecords(rows.get(copy)!) && copy.anchor !== null && copy.position! > copy.start);
  const anchors = await fetchSlice(requests, anchored, anchorAgain);
  const results = await Promise.all(slice.map((copy) =>
    attempt(round, async () => {
      if (anchors.has(copy)) await checkAnchor(requests, copy, anchors.get(copy)!);
      return await store(round, copy, valueOf(rows.get(copy)!));
    })
  ));
  const healthy = slice.filter((_, at) => results[at] !== null);
  // A full response has no room for the later partitions.
  if (results.some((result) => result !== false)) return healthy;
  for (const copy of healthy) round.problems.add(`The source has returned no records of "${nameOf(copy)}" at offset ${copy.position}`);
  return [];
}

/** Stops the copy if the source has another batch where the copy ends. */
async function checkAnchor(requests: AdminContext, copy: Copy, row: Outcome<Fetched>): Promise<void> {
  const anchor = copy.anchor!;
  const fetched = row.ok ? row.value.records ?? NOTHING : NOTHING;
  // The response has no room for a batch that is larger than the anchor.
  const found = wholeBatchAt(fetched, 0) > 0 ? fetched : await batchAt(requests, copy, offsetOfAnchor(anchor));
  if (found !== null && isReplaced(anchor, found)) stop(copy, DIFFERENT, OWN_RECORDS_ADVICE);
}

async function fetchSlice(requests: AdminContext, slice: readonly Copy[], read: Read): Promise<ReadonlyMap<Copy, Outcome<Fetched>>> {
  if (slice.length === 0) return new Map();
  const deadline = requests.deadline("read the source");
  const outcomes = await atLeaders<Copy, Fetched>(requests.cluster, deadline, "read", slice, async (node, copies) => {
    const topics = byTopic(copies).map(([topic, rows]) => ({
      topic,
      topicId: rows[0]!.topicId as Uuid,
      partitions: rows.map((copy) => ({ partition: copy.partition, ...read(copy) })),
    }));
    const maxBytes = Math.ceil(SLICE_BYTES * copies.length / slice.length);
    const request = { maxWaitMs: FETCH_WAIT_MS, minBytes: 1, maxBytes, isolationLevel: READ_COMMITTED, topics };
    const responses = topicsIn(await requests.cluster.call(node, Fetch, request, { deadline }), "read the source");
    return new Map(responses.flatMap(({ topic: name, topicId, partitions }) => {
      const topic = name || (topics.find((one) => one.topicId === topicId)?.topic ?? "");
      return partitions.map((row) => {
        // The id of a deleted topic stays unknown. The other error ends the retries sooner.
        const code = errorName(row.errorCode) === "UNKNOWN_TOPIC_ID" ? codeOf("UNKNOWN_TOPIC_OR_PARTITION") : row.errorCode;
        const partition = row.partitionIndex;
        return [partitionKey({ topic, partition }), outcomeOf(code, `read "${topic}-${partition}"`, null, () => row)] as const;
      });
    }));
  });
  return new Map(slice.map((copy, at) => [copy, outcomes[at]!]));
}

/** Imports the fetched batches. Returns false if there was nothing to import, and null if the copy cannot continue in this round. */
async function store(round: Round, copy: Copy, row: Fetched): Promise<boolean | null> {
  const { io, requests } = round.target;
  const [from, bytes] = [copy.position!, row.records ?? NOTHING];
  const startOffset = Math.max(from, copy.start);
  if (row.divergingEpoch.endOffset >= 0) stop(copy, `the source has lost its records from offset ${row.divergingEpoch.endOffset} on`);
  if (bytes.length > MAGIC_AT && readMagic(bytes) < MAGIC_V2) {
    const why = `offset ${startOffset} has the message format of Kafka 0.10 or older`;
    stop(copy, why, "Delete the old records in the source, or copy this topic with a consumer and a producer");
  }
  if (copy.failure !== null) return null;
  const isEmpty = wholeBatchAt(bytes, 0) === 0;
  if (isEmpty && copy.start < copy.stableEnd) return false;
  // The log start may lie inside the first batch.
  const hasBatch = !isEmpty && startOffset < copy.stableEnd;
  const part = converted(copy, row, hasBatch ? Math.min(startOffset, baseOffsetOf(bytes)) : startOffset, copy.stableEnd);
  if (from > 0 && from < copy.start) {
    round.gaps.push(`The source deleted the offsets ${from} to ${copy.start - 1} of "${nameOf(copy)}" before they were copied`);
  }
  const fetched = { startOffset, endOffset: part.endOffset, chunksFrom: () => [joined(part.chunks)] };
  // Only a new copy takes over the log start, so that the mirror never deletes records.
  const logStartOffset = from === 0 ? copy.start : 0;
  copy.needsKeyCheck ||= part.isCompacted && from > 0;
  // If an append fails, the next round compares the target with the source again.
  copy.position = null;
  let offset = from;
  try {
    for await (const records of appendsOf(fetched, from)) {
      offset = await appendAt(requests, copy, "write to", { offset, records, logStartOffset });
    }
  } catch (error) {
    if (isAtOtherOffset(error)) return null;
    throw error;
  }
  Object.assign(copy, { position: offset, anchor: part.lastHeader, servedAt: io.clock.mono() });
  round.recordCount += part.recordCount;
  return true;
}

/** Joins the chunks. Otherwise each transaction would need two requests. */
function joined(chunks: readonly Uint8Array[]): Uint8Array {
  if (chunks.length === 1) return chunks[0]!;
  const bytes = new Uint8Array(sumOf(chunks, ({ length }) => length));
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}
