/** Copies records: fetches many partitions of the source in one request, and imports each into the target. */
import {
  AbortedTransactions,
  errorCode as codeOf,
  errorName,
  Fetch,
  type Infer,
  MAGIC_V2,
  readMagic,
  type Uuid,
  wholeBatchAt,
} from "../../protocol/mod.ts";
import { AdminContext, atLeaders, byTopic, expectNoError, KafkaError, outcomeOf, partitionKey } from "../../client/mod.ts";
import { appendAt, appendsOf, converted, FETCH_BYTES, READ_COMMITTED } from "../backup/partitions.ts";
import { sumOf } from "../backup/types.ts";
import { valueOf } from "../backup/work.ts";
import { attempt, type Copy, nameOf, note, type Round, slicesOf, stop } from "./round.ts";

/** Limits of a slice: the partitions that are fetched together. `Work` limits the number of slices in memory. */
const SLICE_PARTITIONS = 64;
const SLICE_BYTES = 8 * 1024 * 1024;
const MAGIC_AT = 16;

type Fetched = Infer<typeof Fetch.response>["responses"][number]["partitions"][number];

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
  const rows = await fetchSlice(new AdminContext(round.source.io, round.source.cluster), slice);
  const results = await Promise.all(slice.map((copy, at) => attempt(round, () => store(round, copy, valueOf<Fetched>(rows[at]!)))));
  const healthy = slice.filter((_, at) => results[at] !== null);
  // A full response has no room for the later partitions.
  if (results.some((result) => result !== false)) return healthy;
  for (const copy of healthy) round.problems.add(`The source has returned no records of "${nameOf(copy)}" at offset ${copy.position}`);
  return [];
}

function fetchSlice(admin: AdminContext, slice: readonly Copy[]) {
  const deadline = admin.deadline("read the source");
  return atLeaders<Copy, Fetched>(admin.cluster, deadline, "read", slice, async (node, copies) => {
    const topics = byTopic(copies).map(([topic, rows]) => ({
      topic,
      topicId: rows[0]!.topicId as Uuid,
      partitions: rows.map(({ partition, position, start, leaderEpoch }) => ({
        partition,
        fetchOffset: Math.max(position!, start),
        lastFetchedEpoch: position! > start ? leaderEpoch : -1,
        partitionMaxBytes: FETCH_BYTES,
      })),
    }));
    const maxBytes = Math.ceil(SLICE_BYTES * copies.length / slice.length);
    const request = { maxWaitMs: 0, minBytes: 1, maxBytes, isolationLevel: READ_COMMITTED, topics };
    const { errorCode, responses } = await admin.cluster.call(node, Fetch, request, { deadline });
    expectNoError(errorCode, "read the source");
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
}

/** Imports the fetched batches. Returns false if there was nothing to import, and null if the copy cannot continue in this round. */
async function store(round: Round, copy: Copy, row: Fetched): Promise<boolean | null> {
  const { io, cluster } = round.target;
  const [from, bytes] = [copy.position!, row.records ?? new Uint8Array(0)];
  if (row.divergingEpoch.endOffset >= 0) stop(copy, `the source has lost its records from offset ${row.divergingEpoch.endOffset} on`);
  if (bytes.length > MAGIC_AT && readMagic(bytes) < MAGIC_V2) {
    const why = `offset ${Math.max(from, copy.start)} has the message format of Kafka 0.10 or older`;
    stop(copy, why, "Delete the old records in the source, or copy this topic with a consumer and a producer");
  }
  if (copy.failure !== null) return null;
  const isEmpty = wholeBatchAt(bytes, 0) === 0;
  if (isEmpty && copy.start < copy.stableEnd) return false;
  const baseOffset = isEmpty ? copy.start : from;
  const part = converted(copy, bytes, baseOffset, copy.stableEnd, new AbortedTransactions(row.abortedTransactions ?? []));
  // Only a new copy takes over the log start, so that the mirror never deletes records.
  const startOffset = from === 0 ? copy.start : 0;
  if (from > 0 && from < copy.start) {
    note(round, "The source deleted records before they were copied", `${nameOf(copy)} (offsets ${from} to ${copy.start - 1})`);
  }
  const fetched = { baseOffset, startOffset, endOffset: part.endOffset, chunksFrom: () => [joined(part.chunks)] };
  try {
    for await (const { records, endOffset } of appendsOf(fetched, from)) {
      await appendAt(new AdminContext(io, cluster), copy, "write to", { offset: copy.position!, records, logStartOffset: startOffset });
      copy.position = endOffset;
    }
  } catch (error) {
    if (!(error instanceof KafkaError) || error.error !== "OFFSET_OUT_OF_RANGE") throw error;
    // A request was repeated, or a producer has written to the target. The next round finds out which.
    return copy.position = null;
  }
  [copy.leaderEpoch, copy.servedAt] = [part.leaderEpoch, io.clock.mono()];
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
