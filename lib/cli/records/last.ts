/**
 * Finds the offset at which the last N records of a partition begin. Subtracting N from the end offset would be wrong, because transaction
 * markers use up offsets and compaction leaves gaps. The search therefore reads the log backwards.
 */
import { type ConsumerApi, type ConsumerOptions, CorruptBatch, type IncomingRecord, type TopicPartition } from "../../client/mod.ts";
import type { Context } from "../framework/context.ts";
import { CommandFailed } from "../framework/exit.ts";
import { durationText } from "../../base/mod.ts";

export type Isolation = NonNullable<ConsumerOptions["isolation"]>;

/** A range of offsets in a partition, from `start` (inclusive) to `end` (exclusive). */
interface Range extends TopicPartition {
  readonly start: number;
  readonly end: number;
}

/** Lower and upper bound on the number of offsets to read from a partition in one search step. */
const STEP_MIN = 100;
const STEP_MAX = 100_000;
/** Timeout of each `poll` call. Kept short, because `poll` waits out the full timeout when a range ends in transaction markers. */
const WAIT_MS = 20;

/** Returns, for each range, the offset at which its last `count` records begin. Returns the range's start if it has fewer records. */
export async function startsOfLast(
  context: Context,
  ranges: readonly Range[],
  count: number,
  isolation: Isolation,
): Promise<readonly number[]> {
  // Each search moves its `end` backwards, until no records are missing after it.
  const searches = ranges.map((range) => ({ ...range, missing: count }));
  const consumer = await context.clients.consumer({ isolation, autoOffsetReset: "earliest", fetchMaxWaitMs: WAIT_MS });
  consumer.assign(ranges);
  consumer.pause(ranges);
  for (let step = Math.max(count, STEP_MIN);; step *= 2) {
    const open = searches.filter(({ start, end, missing }) => missing > 0 && end - start > missing);
    if (open.length === 0) break;
    const parts = open.map((search) => ({ ...search, start: Math.max(search.start, search.end - Math.min(step, STEP_MAX)) }));
    const found = await recordOffsets(context, consumer, parts);
    for (const [row, search] of open.entries()) {
      search.end = found[row]!.at(-search.missing) ?? parts[row]!.start;
      search.missing -= found[row]!.length;
    }
  }
  await consumer.close();
  return searches.map(({ start, end, missing }) => missing > 0 ? start : end);
}

const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`;

/** Returns the offsets of the records in each range. */
async function recordOffsets(
  { io, clients, interrupted }: Context,
  consumer: ConsumerApi,
  ranges: readonly Range[],
): Promise<readonly number[][]> {
  const found = new Map(ranges.map((range) => [nameOf(range), { end: range.end, offsets: [] as number[] }]));
  await Promise.all(ranges.map((range) => consumer.seek(range, range.start)));
  consumer.resume(ranges);
  let movedAt = io.clock.mono();
  for (let open = ranges; open.length > 0;) {
    if (interrupted.aborted) throw new CommandFailed("");
    if (io.clock.mono() - movedAt > clients.timeoutMs) {
      throw new CommandFailed(
        `Cannot find the last records of "${nameOf(open[0]!)}": no records arrived for ${durationText(clients.timeoutMs)}`,
      );
    }
    const records = await readable(consumer);
    if (records.length > 0) movedAt = io.clock.mono();
    for (const record of records) {
      const { end, offsets } = found.get(nameOf(record))!;
      if (record.offset < end) offsets.push(record.offset);
    }
    // With read_committed, the lag is 0 at the first record of an open transaction.
    const isRead = (range: Range) => (consumer.position(range) ?? -1) >= range.end || consumer.lag(range) === 0;
    consumer.pause(open.filter(isRead));
    open = open.filter((range) => !isRead(range));
  }
  return ranges.map((range) => found.get(nameOf(range))!.offsets);
}

/** Returns the next records. Skips an unreadable batch, so its records do not count. */
async function readable(consumer: ConsumerApi): Promise<readonly IncomingRecord[]> {
  try {
    return await consumer.poll(WAIT_MS);
  } catch (error) {
    if (!(error instanceof CorruptBatch)) throw error;
    await consumer.seek(error, error.nextOffset);
    return [];
  }
}
