/**
 * Compares a follower's log with the records from the partition's leader, and decides what the follower does with them. Does no I/O and
 * changes nothing. Sources: KIP-101, KIP-279 (comparing logs by leader epochs), Raft's thesis 3.5 (log matching).
 */
import { baseOffsetOf, batchSize, forEachBatch, hasValidCrc, lastOffsetOf, leaderEpochOf, wholeBatchAt } from "../../protocol/mod.ts";
import type { PartitionLog } from "../../storage/types.ts";
import type { LeaderRecords } from "../messages.ts";

/** A read-only view of the follower's log. */
export type LogView = Readonly<
  Pick<
    PartitionLog,
    | "logStartOffset"
    | "logEndOffset"
    | "highWatermark"
    | "purgeOffset"
    | "uncleanEpoch"
    | "isCompacted"
    | "unverified"
    | "latestEpoch"
    | "epochAt"
    | "epochEnd"
  >
>;

type CopyAction =
  /** Append the leader's records from the byte position `at` on. The log already has the earlier ones. */
  | { readonly kind: "append"; readonly at: number }
  /** The log already has all the records. It matches the leader's log below `endOffset`. */
  | { readonly kind: "present"; readonly endOffset: number }
  /** The logs differ before the records. `COPY_RESULTS` describes the fields. */
  | { readonly kind: "differs"; readonly epoch: number; readonly endOffset: number }
  /** Remove the local records from `offset` on. */
  | { readonly kind: "truncate"; readonly offset: number }
  /** Empty the log and continue at `offset`, which is after its end. */
  | { readonly kind: "reset"; readonly offset: number }
  /** Empty the log and continue at offset 0. */
  | { readonly kind: "startAgain" }
  /** The leader's records are incomplete or have a wrong CRC. */
  | { readonly kind: "damaged" };

/** If the plan has a `purgeOffset`, the follower sets it on its log before the action. */
export type CopyPlan = CopyAction & { readonly purgeOffset?: number };

const APPEND_ALL: CopyAction = { kind: "append", at: 0 };
const START_AGAIN: CopyAction = { kind: "startAgain" };
const DAMAGED: CopyAction = { kind: "damaged" };

/**
 * Returns what the follower must do with the leader's records. The order of the rules matters: the first one that applies decides.
 * @param mayEmpty whether this replica may discard its log and copy the partition again. False if it may become leader.
 * @param uncleanEpoch the leader epoch that began with the partition's latest unclean election. 0 if there was none.
 */
export function planCopy(log: LogView, leader: LeaderRecords, mayEmpty: boolean, uncleanEpoch = 0): CopyPlan {
  if (mayEmpty && (mustStartAgain(log, leader) || isOutdatedByElection(log, leader, uncleanEpoch))) return START_AGAIN;
  const difference = differenceBefore(log, leader);
  if (difference !== null) return difference;
  const action = areIntact(leader.records) ? compareRecords(log, leader, mayEmpty) : DAMAGED;
  if (!isEmpty(log)) return action;
  // The log's deleted records are from a later epoch, so an unclean election has lost them. The log could not store the earlier epoch.
  if (mayEmpty && action.kind === "append" && leaderEpochOf(leader.records, action.at) < log.latestEpoch) return START_AGAIN;
  return { ...action, purgeOffset: leader.purgeOffset ?? 0 };
}

/** Returns whether an unclean election has happened since the log has last matched that of a leader. */
export const precedesElection = (log: LogView, uncleanEpoch: number): boolean => Math.max(log.uncleanEpoch, log.latestEpoch) < uncleanEpoch;

/** Returns whether the leader certainly lacks records below the local high watermark, for example because of an old disk. */
export function lacksCommitted(log: LogView, { startOffset, startEpoch = -1, records }: LeaderRecords): boolean {
  let isLacking = startOffset < log.highWatermark && endsBeforeEpoch(log, startEpoch);
  forEachBatch(records, (at) => {
    const [offset, epoch] = [baseOffsetOf(records, at), leaderEpochOf(records, at)];
    // A compacted log may merely lack the batch, and does not know its epoch then.
    const differs = log.isCompacted ? endsBeforeEpoch(log, epoch) : log.epochAt(offset) !== epoch;
    isLacking ||= differs && offset >= log.logStartOffset && offset < log.highWatermark;
  });
  return isLacking;
}

/** Returns whether the log is from before the latest unclean election, and leader epochs cannot show that it matches (decision 34). */
function isOutdatedByElection(log: LogView, { startOffset, logStartOffset }: LeaderRecords, uncleanEpoch: number): boolean {
  if (!precedesElection(log, uncleanEpoch)) return false;
  // Only one of the two logs may have removed an old value, because of a newer record that the election has lost.
  if (log.isCompacted && !isEmpty(log)) return true;
  // The leader has deleted all records that the logs might have in common. The local ones may have left other epochs and producer states.
  return startOffset > 0 && startOffset === logStartOffset && log.latestEpoch >= 0;
}

/** Returns whether it is unsafe to continue the local log with this leader's records, even if the leader epochs match. */
function mustStartAgain(log: LogView, { logStartOffset, purgeOffset = 0 }: LeaderRecords): boolean {
  const { purgeOffset: ownPurgeOffset, logEndOffset, unverified } = log;
  if (unverified === "records" && !isEmpty(log) || unverified === "start" && logStartOffset < log.logStartOffset) return true;
  // One log may still have a value or an aborted record, while the other has already removed its tombstone or marker (decision 32).
  if (!isEmpty(log)) return purgeOffset !== ownPurgeOffset && logEndOffset < Math.max(purgeOffset, ownPurgeOffset);
  // A log that was emptied has no epochs. It cannot tell if a leader has written new records below its start after an unclean election.
  return log.latestEpoch < 0 && logStartOffset < log.logStartOffset;
}

/** Returns null if the local log matches the leader's log below `startOffset`. Otherwise returns the follower's action. */
function differenceBefore(log: LogView, { startOffset, previousEpoch, logStartOffset, records }: LeaderRecords): CopyAction | null {
  const { logEndOffset, logStartOffset: ownStart } = log;
  // `startOffset` may be in the middle of a batch, because the log start can be there. The first batch then begins earlier.
  const firstOffset = records.length === 0 ? startOffset : Math.min(startOffset, baseOffsetOf(records));
  if (firstOffset > logEndOffset && startOffset === logStartOffset) return { kind: "reset", offset: firstOffset };
  // The leader has deleted records that this log never had. The local records in their place have left wrong producer states, such as a
  // transaction that never ends. Shorten the log, so that the next request empties it.
  if (firstOffset > 0 && startOffset === logStartOffset) {
    const hasLaterEpoch = records.length > 0 && log.epochAt(firstOffset - 1) > leaderEpochOf(records, 0);
    if (hasLaterEpoch || endsBeforeEpoch(log, previousEpoch)) return { kind: "truncate", offset: firstOffset - 1 };
  }
  // Other records below the log start of either node count as equal. But after an unclean election, the leader may have written new
  // records below this node's log start.
  const wasDeleted = startOffset <= logStartOffset || startOffset <= ownStart && mayPrecedeStart(log, previousEpoch);
  if (firstOffset <= logEndOffset && wasDeleted) return null;
  if (startOffset <= logEndOffset && log.epochAt(startOffset - 1) === previousEpoch) return null;
  const { leaderEpoch, endOffset } = log.epochEnd(previousEpoch);
  // A copy of a compacted log may have a gap before `startOffset`, where its epoch is too low or unknown. It still matches if it has
  // `previousEpoch` after the gap, or no records before it. After `differs`, the leader would only repeat its request.
  if (leaderEpoch === previousEpoch && endOffset >= startOffset) return null;
  return { kind: "differs", epoch: leaderEpoch, endOffset: Math.min(endOffset, startOffset, logEndOffset) };
}

/** Compares the logs from `startOffset` on, and returns the action for the first batch that the local log does not have. */
function compareRecords(log: LogView, { startOffset, startEpoch = -1, records }: LeaderRecords, mayEmpty: boolean): CopyAction {
  const { logEndOffset, highWatermark } = log;
  // The leader may have no batch to compare at `startOffset`, because its log ends there or was compacted. After an unclean election,
  // the local records there may even be below the high watermark.
  if (startOffset < logEndOffset && endsBeforeEpoch(log, startEpoch)) return { kind: "truncate", offset: startOffset };
  let endOffset = startOffset;
  for (let at = 0; at < records.length; at += batchSize(records, at)) {
    const baseOffset = baseOffsetOf(records, at);
    const unknown = Math.max(endOffset, highWatermark);
    // The leader has no records between `unknown` and this batch, because compaction has removed them. This log still has records there.
    // Remove them unless they are committed: they may come from an earlier leader.
    if (unknown < Math.min(baseOffset, logEndOffset)) return { kind: "truncate", offset: unknown };
    const endsInGap = endOffset < logEndOffset && baseOffset >= logEndOffset;
    if (endsInGap && !mayKeepEnd(log, leaderEpochOf(records, at), mayEmpty)) return { kind: "truncate", offset: endOffset };
    if (baseOffset >= logEndOffset) return at === 0 ? APPEND_ALL : { kind: "append", at };
    if (lastOffsetOf(records, at) >= logEndOffset || !hasBatch(log, records, at)) return { kind: "truncate", offset: baseOffset };
    endOffset = lastOffsetOf(records, at) + 1;
  }
  return { kind: "present", endOffset };
}

/**
 * Returns whether the log may keep committed records at its end, where the leader's log has a gap. An unclean election may have lost them.
 * The leader has certainly had them only if its next batch is from their epoch. A replica that may become leader keeps them in doubt.
 */
function mayKeepEnd({ latestEpoch }: LogView, nextEpoch: number, mayEmpty: boolean): boolean {
  return mayEmpty ? latestEpoch === nextEpoch : latestEpoch <= nextEpoch;
}

/**
 * Returns whether the local log already contains the leader's batch, that is, whether it has the same leader epoch at that offset.
 *
 * If the batch is below the local log start, there is no local epoch to compare. The batch then counts as present if its epoch is at
 * most that of the first local record.
 */
function hasBatch(log: LogView, records: Uint8Array, at: number): boolean {
  const offset = baseOffsetOf(records, at);
  const epoch = leaderEpochOf(records, at);
  if (offset >= log.logStartOffset) return log.epochAt(offset) === epoch;
  // The batch may reach past the local log start. If the local record there is from a later epoch, an unclean election has lost it.
  if (lastOffsetOf(records, at) >= log.logStartOffset && epoch < log.epochAt(log.logStartOffset)) return false;
  return mayPrecedeStart(log, epoch);
}

/**
 * Returns whether all local records are from epochs before `epoch`. Returns false if the log knows no epoch.
 * Uses only the latest epoch: in a copy of a compacted log, the epoch of an offset without a record may be too low.
 */
function endsBeforeEpoch({ latestEpoch }: LogView, epoch: number): boolean {
  return latestEpoch >= 0 && latestEpoch < epoch;
}

/** Returns whether the records that the local log has deleted may include some of this leader epoch. */
function mayPrecedeStart(log: LogView, epoch: number): boolean {
  const firstEpoch = log.epochAt(log.logStartOffset);
  return firstEpoch < 0 || epoch <= firstEpoch;
}

function isEmpty(log: LogView): boolean {
  return log.logStartOffset === log.logEndOffset;
}

/** Returns whether all batches are complete and have valid CRCs. TCP's own checksum misses some transmission errors. */
function areIntact(records: Uint8Array): boolean {
  let at = 0;
  for (let size; (size = wholeBatchAt(records, at)) > 0; at += size) if (!hasValidCrc(records, at)) return false;
  return at === records.length;
}
