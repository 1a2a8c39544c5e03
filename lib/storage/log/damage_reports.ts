/** Reports damaged logs to the operator. */
import type { Deadline } from "../../io/mod.ts";
import { CorruptLog } from "../errors.ts";
import type { LogDependencies } from "./log_dependencies.ts";
import type { LogState } from "./log_state.ts";
import type { Segment } from "./segment.ts";

const SINGLE_BROKER_ADVICE = "restore its files from a backup and restart, or delete the topic";
/** A node of a cluster must not start with old files. An empty directory loses the records that no other node has. */
const CLUSTER_ADVICE = "if all partitions of this node have an in-sync replica on another node, restart it with an empty data directory. " +
  "Do not restore a backup";
/** Maximum number of damaged places that are logged for one segment. */
const REPORTS_MAX = 100;

export function reportOffline(dependencies: LogDependencies, log: LogState, reason: string): void {
  dependencies.wentOffline();
  const isInCluster = (dependencies.settings.voters?.length ?? 1) > 1;
  log.report("error", `A partition is offline: ${isInCluster ? CLUSTER_ADVICE : SINGLE_BROKER_ADVICE}`, {
    topicId: log.topicId,
    partition: log.partition,
    directory: log.store.directory,
    reason,
  });
}

/** Logs that the read at `offset` has failed, and where reads work again. Logs only once, although every read of the damaged part fails. */
export async function reportDamage(log: LogState, segment: Segment, offset: number, error: CorruptLog, deadline: Deadline): Promise<void> {
  if (isReported(segment, offset)) return;
  const search = { start: 0, end: Infinity }; // Concurrent reads must not start another search.
  segment.reportedDamage = [...segment.reportedDamage, search];
  const nextOffset = await nextReadable(log, segment, offset, deadline).catch((cause: unknown) => {
    log.report("warn", "Cannot find the offset after damaged records", {
      partition: log.partition,
      topicId: log.topicId,
      cause: String(cause),
    });
    return null;
  });
  segment.reportedDamage = segment.reportedDamage.filter((range) => range !== search);
  writeLine(log, segment, offset, nextOffset, error);
}

/** Logs once that the records from `offset` to `nextOffset` (exclusive) are missing. */
export function reportGap(log: LogState, segment: Segment, offset: number, nextOffset: number, error: CorruptLog): void {
  if (!isReported(segment, offset)) writeLine(log, segment, offset, nextOffset, error);
}

function isReported({ reportedDamage }: Segment, offset: number): boolean {
  return reportedDamage.length >= REPORTS_MAX || reportedDamage.some(({ start, end }) => start <= offset && offset < end);
}

function writeLine(log: LogState, segment: Segment, offset: number, nextOffset: number | null, error: CorruptLog): void {
  segment.reportedDamage = [...segment.reportedDamage, { start: offset, end: nextOffset ?? Infinity }];
  const { topicId, partition } = log;
  const advice = 'See "A file is damaged" in docs/operations.md';
  log.report("error", "Cannot serve damaged records", { partition, offset, nextOffset, topicId, cause: error.message, advice });
}

/**
 * Returns an offset after `damaged` at which reads work again, at most the offset after the segment's file. Tries real reads, because the
 * header of a damaged batch may be wrong. Doubles the distance until a read works, then bisects.
 */
async function nextReadable(log: LogState, segment: Segment, damaged: number, deadline: Deadline): Promise<number> {
  const bounds = log.boundsOf(segment);
  // If the index cannot be loaded, stop here. Otherwise every read would scan the segment again.
  await log.store.index.load(segment, bounds.isDense);
  const isReadable = async (offset: number): Promise<boolean> => {
    try {
      const read = await log.store.reader.read(segment, bounds, offset, bounds.end, 1, true, deadline);
      read?.lease.release();
      return read !== null;
    } catch (error) {
      if (error instanceof CorruptLog) return false;
      throw error;
    }
  };
  let low = damaged;
  let high = Math.max(damaged + 1, Math.min(bounds.end, log.tail.start));
  for (let step = 1; high - low > 1; step *= 2) {
    const offset = low + Math.min(step, Math.floor((high - low) / 2));
    if (await isReadable(offset)) high = offset;
    else low = offset;
  }
  return high;
}
