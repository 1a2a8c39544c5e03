/** Finds where each copy continues, and checks that the target's records come from the source. */
import { AbortedTransactions, baseOffsetOf, isControl, isRemainderOf, lastOffsetOf, readBatchHeader } from "../../protocol/mod.ts";
import { AdminContext, failureOf, listOffsets } from "../../client/mod.ts";
import type { Session } from "../backup/cluster_parts.ts";
import { converted, fetchAt, type Place } from "../backup/partitions.ts";
import { attemptEach, type Copy, type MirroredTopic, nameOf, note, type Round, stop } from "./round.ts";

/** Maximum number of gaps at the end of a log that the search for its last records passes. */
const GAPS_MAX = 100;
const DIFFERENT =
  "the target has records that the source lacks. A producer wrote to the target, or the source was truncated or created again";

/** Updates the offsets of the copies. Returns the copies that can continue. */
export async function locate(round: Round, topics: readonly MirroredTopic[]): Promise<readonly Copy[]> {
  const { source, target } = round;
  const targetIds = new Map(topics.map(({ target }) => [target.name, target.topicId]));
  const copies = topics.flatMap(({ copies }) => copies).filter(({ failure }) => failure === null);
  const offsets = async (side: Session, position: "earliest" | "latest", isolation?: "read_committed") => {
    const lookups = copies.map(({ topic, partition }) => ({ topic, partition, position }));
    return (await listOffsets(new AdminContext(side.io, side.cluster), lookups, isolation)).map((row) => {
      if (!row.ok) round.problems.add(`${side === source ? "Source" : "Target"}: ${row.error.message}`);
      return row.ok ? row.value : null;
    });
  };
  // The target comes first, so that a true copy never seems to be ahead of the source.
  const columns = [
    ...await Promise.all([offsets(target, "earliest"), offsets(target, "latest")]),
    ...await Promise.all([offsets(source, "earliest"), offsets(source, "latest", "read_committed"), offsets(source, "latest")]),
  ];
  const located: Copy[] = [];
  await attemptEach(round, [...copies.entries()], async ([at, copy]) => {
    const row = columns.map((column) => column[at]);
    if (row.includes(null)) return;
    const [targetStart, position, start, stableEnd, end] = row as [number, number, number, number, number];
    Object.assign(copy, { targetStart, start, stableEnd: Math.max(start, stableEnd), end });
    if (position > end) return stop(copy, DIFFERENT);
    if (position !== copy.position) {
      copy.position = null;
      const last = await lastRecords(target, { ...copy, topicId: targetIds.get(copy.topic)! }, position);
      if (last !== null && !await isFromSource(round, copy, last)) return stop(copy, DIFFERENT);
      [copy.position, copy.leaderEpoch] = [position, -1];
    }
    located.push(copy);
  });
  return located;
}

/** Returns bytes that begin with the last batch that is not a gap, or null if there is none. */
async function lastRecords({ io, cluster }: Session, place: Place, end: number): Promise<Uint8Array | null> {
  for (let offset = end - 1, gaps = 0; offset >= 0 && gaps < GAPS_MAX; gaps++) {
    const row = await fetchAt(new AdminContext(io, cluster), place, offset, -1, 0, 1);
    if (row === null) break;
    const header = readBatchHeader(row.records);
    if (header.baseOffset > offset) break;
    if (!isControl(header) || header.producerId >= 0) return row.records;
    offset = header.baseOffset - 1;
  }
  return null;
}

/** Returns false if the source contradicts a batch of the target. Either side may have compacted the batch. */
async function isFromSource(round: Round, copy: Copy, stored: Uint8Array): Promise<boolean> {
  if (readBatchHeader(stored).producerId >= 0) return false;
  const offset = lastOffsetOf(stored);
  if (offset >= copy.start) {
    const row = await fetchAt(new AdminContext(round.source.io, round.source.cluster), copy, offset, -1, 0, 1);
    if (row === null) throw failureOf("OFFSET_OUT_OF_RANGE", `compare "${nameOf(copy)}" with the source`);
    const base = baseOffsetOf(row.records);
    if (base <= offset && readBatchHeader(row.records).recordCount > 0) {
      const original = converted(copy, row.records, base, base + 1, new AbortedTransactions([])).chunks[0]!;
      return isRemainderOf(stored, original) || isRemainderOf(original, stored);
    }
  }
  note(round, "Continued without a comparison, because the source no longer has the target's last records", nameOf(copy));
  return true;
}
