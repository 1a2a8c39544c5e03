/** Builds a page of a search from one step on each leader. */
import { type Call, clientOf } from "../../broker/mod.ts";
import type { MemoryBudget } from "../../io/mod.ts";
import type { TopicImage } from "../../state/mod.ts";
import { Refused } from "../../http/api/mod.ts";
import { decodeCursor, encodeCursor, initialRanges, type Range } from "./cursor.ts";
import { rankOf } from "./partition_scan.ts";
import { matchBytesOf, type Scanned, type Scanner } from "./scanner.ts";
import { type FoundRecord, type FoundRecords, LIMIT, type SearchPage, type SearchQuery } from "./search_schemas.ts";

/** @throws {Refused} */
export async function search(
  memory: MemoryBudget,
  scanner: Scanner,
  topic: TopicImage,
  query: SearchQuery,
  call: Call,
): Promise<SearchPage> {
  await scanner.checkFilter(query, call);
  const all = query.cursor === undefined ? initialRanges(topic, query.partitions) : decodeCursor(topic, query.cursor);
  const leaders = [...scanner.byLeader(topic, all)];
  const bytes = leaders.reduce((sum, [, ranges]) => sum + matchBytesOf(ranges.length), 0);
  const steps = () => Promise.all(leaders.map(([node, ranges]) => scanner.scanOn(node, { topic, query, ranges, waitMs: 0 }, call)));
  const results = await memory.searchResults.run(clientOf(call.caller), bytes, call.deadline, steps);
  const rows = results.flat().sort((a, b) => a.before.partition - b.before.partition);
  const { records, rests } = merge(rows, query, query.limit ?? LIMIT, (row) => row.failure === null && sizeOf(row.after) > 0);
  const searchedOffsets = rows.reduce((sum, { before }, at) => sum + sizeOf(before) - sizeOf(rests[at]!), 0);
  const isThrottled = rows.some(({ failure }) => failure?.isThrottled);
  if (isThrottled && searchedOffsets === 0) {
    throw new Refused("THROTTLING_QUOTA_EXCEEDED", "The user's quota for reading is used up: repeat the request in a moment");
  }
  const isAvailable = (at: number) => {
    const { failure, after } = rows[at]!;
    return failure === null || failure.isThrottled || sizeOf(rests[at]!) > sizeOf(after);
  };
  const remainingOffsets = rests.reduce((sum, rest, at) => sum + (isAvailable(at) ? sizeOf(rest) : 0), 0);
  const open = rests.filter((rest) => rest.end === undefined || sizeOf(rest) > 0);
  return { records, ...notesOf(rows), searchedOffsets, remainingOffsets, cursor: remainingOffsets > 0 ? encodeCursor(topic, open) : null };
}

const sizeOf = ({ start = 0, end = start }: Range): number => end - start;

/** Maximum number of warnings about the filter in one page, or in a whole tail. */
const WARNINGS_MAX = 10;

/** @param warned the warnings that the client already has. The new ones are added. */
export function notesOf(rows: readonly Scanned[], warned = new Set<string>()): Omit<FoundRecords, "records"> {
  const isNew = (warning: string) => warned.size < WARNINGS_MAX && !warned.has(warning) && warned.add(warning);
  return {
    unavailable: rows.flatMap(({ before: { partition }, failure }) =>
      failure === null || failure.isThrottled ? [] : { partition, detail: failure.detail }
    ),
    skipped: rows.flatMap(({ before: { partition }, skipped }) => skipped.map((detail) => ({ partition, detail }))),
    warnings: rows.flatMap(({ warnings }) => warnings).filter(isNew),
  };
}

/**
 * Merges the matches of the partitions by timestamp. Returns them with the range that remains of each partition.
 * @param mayHaveMore whether a partition can have further matches. The merge stops where one of them could be next.
 */
export function merge(rows: readonly Scanned[], query: SearchQuery, limit: number, mayHaveMore: (row: Scanned) => boolean) {
  const queues = rows.map((row) => ({ row, records: row.records.toReversed() }));
  const records: FoundRecord[] = [];
  while (records.length < limit) {
    let next: FoundRecord[] | null = null;
    let nextRank = Infinity;
    for (const queue of queues) {
      const head = queue.records.at(-1);
      const rank = head !== undefined ? rankOf(head.timestamp, query) : mayHaveMore(queue.row) ? queue.row.rank : Infinity;
      if (rank < nextRank || rank === nextRank && head !== undefined && next?.length === 0) [next, nextRank] = [queue.records, rank];
    }
    const record = next?.pop();
    if (record === undefined) break;
    records.push(record);
  }
  const rests = queues.map(({ row: { after }, records }): Range => {
    const offset = records.at(-1)?.offset;
    return offset === undefined ? after : query.order === "oldest" ? { ...after, start: offset } : { ...after, end: offset + 1 };
  });
  return { records, rests };
}
