/**
 * Writes the records that a follower receives from the partition's leader into its log. If the two logs differ, removes the follower's
 * records from the first difference on. Sources: KIP-101, KIP-279 (comparing logs by leader epochs), Raft's thesis 3.5 (log matching).
 */
import type { Io, Lease } from "../io/mod.ts";
import { baseOffsetOf, batchSize, hasValidCrc, lastOffsetOf, leaderEpochOf, wholeBatchAt } from "../protocol/mod.ts";
import type { PartitionLog } from "../storage/types.ts";
import { logOf } from "../telemetry/mod.ts";
import { appendRefusal } from "./errors.ts";
import type { CopyResult } from "./messages.ts";

export interface LeaderRecords {
  readonly startOffset: number;
  readonly previousEpoch: number;
  readonly startEpoch?: number;
  readonly logStartOffset: number;
  readonly records: Uint8Array;
  readonly outOfSyncEpoch?: number;
  readonly purgeOffset?: number;
}

const BUSY: CopyResult = { result: "busy", endOffset: -1, epoch: -1 };
const FAILED: CopyResult = { result: "failed", endOffset: -1, epoch: -1 };
const CHANGE_MS = 30_000;
const log = logOf("replication");

export class FollowerLog {
  readonly #io: Io;
  readonly #log: PartitionLog;
  /** Whether the log is being truncated, or emptied to restart at a later offset. Appends are refused meanwhile. */
  #isChanging = false;
  /** Whether the last attempt to truncate or empty the log failed. Cleared once the failure has been reported to the leader. */
  #hasFailed = false;
  readonly #onChanged: () => void;
  /** Pending deletion of records at the beginning of the log. Null if there is none. */
  #deletion: Promise<void> | null = null;

  /** @param onChanged called after each attempt to truncate or empty the log, even a failed one. `isChanging` is false by then. */
  constructor(io: Io, log: PartitionLog, onChanged: () => void) {
    this.#io = io;
    this.#log = log;
    this.#onChanged = onChanged;
  }

  get isChanging(): boolean {
    return this.#isChanging;
  }

  /**
   * Waits until the records below `endOffset` are durable, then deletes the records below `logStart` and calls `done`.
   * If the sync or the deletion fails, `done` receives the error and the outcome is unknown.
   * @param logStart the leader's log start offset. All records below it were committed.
   */
  complete(endOffset: number, logStart: number, done: (error: Error | null) => void): void {
    const synced = (error: Error | null): void => {
      if (error !== null) return done(error);
      const deletion = this.#deleteBefore(Math.min(logStart, endOffset));
      if (deletion === null) done(null);
      else deletion.then(() => done(null), done);
    };
    if (endOffset <= this.#log.durableEndOffset) synced(null);
    else this.#log.whenDurable(endOffset - 1, synced);
  }

  /**
   * Appends the leader's records, skipping those that the local log already has. Does not wait for the disk.
   * If the result is `copied`, the local log matches the leader's log up to the returned `endOffset`.
   * @param mayEmpty whether this replica may discard its log and copy the partition again. False if it may become leader.
   */
  copy(leader: LeaderRecords, lease: Lease, mayEmpty = false): CopyResult {
    if (this.#isChanging) return BUSY;
    // A damaged log may have lost records. The leader must not count this follower as a replica that has them.
    if (this.#hasFailed || this.#log.offlineReason !== null) {
      this.#hasFailed = false;
      return FAILED;
    }
    const { startOffset, records } = leader;
    if (mayEmpty && this.#mustStartAgain(leader)) return this.#startAgain();
    const difference = this.#differenceBefore(leader);
    if (difference !== null) return difference;
    if (this.#isEmpty) this.#log.purgeOffset = leader.purgeOffset ?? 0;
    if (!areIntact(records)) {
      const { topicId, partition, logEndOffset } = this.#log;
      log("error", "Received damaged records from the leader of a partition. The leader sends them again", {
        topicId,
        partition,
        logEndOffset,
      });
      return BUSY;
    }
    // The leader may have no batch to compare at `startOffset`, because its log ends there or was compacted. After an unclean election,
    // the local records there may even be below the high watermark.
    const hasStaleEnd = startOffset < this.#log.logEndOffset && this.#endsBeforeEpoch(leader.startEpoch ?? -1);
    if (hasStaleEnd) return this.#removeFrom(startOffset, mayEmpty);
    let endOffset = startOffset;
    for (let at = 0; at < records.length; at += batchSize(records, at)) {
      const baseOffset = baseOffsetOf(records, at);
      const { logEndOffset } = this.#log;
      const unknown = Math.max(endOffset, this.#log.highWatermark);
      // The leader has no records between `unknown` and this batch, because compaction has removed them. This log still has records there.
      // Remove them unless they are committed: they may come from an earlier leader.
      if (unknown < Math.min(baseOffset, logEndOffset)) return this.#removeFrom(unknown, mayEmpty);
      if (baseOffset >= logEndOffset) return this.#append(at === 0 ? records : records.subarray(at), lease);
      if (lastOffsetOf(records, at) >= logEndOffset || !this.#has(records, at)) return this.#removeFrom(baseOffset, mayEmpty);
      endOffset = lastOffsetOf(records, at) + 1;
    }
    return { result: "copied", endOffset, epoch: -1 };
  }

  get #isEmpty(): boolean {
    return this.#log.logStartOffset === this.#log.logEndOffset;
  }

  /** Returns whether it is unsafe to continue the local log with this leader's records, even if the leader epochs match. */
  #mustStartAgain({ logStartOffset, purgeOffset = 0 }: LeaderRecords): boolean {
    const { purgeOffset: ownPurgeOffset, logEndOffset } = this.#log;
    // One log may still have a value or an aborted record, while the other has already removed its tombstone or marker (decision 32).
    if (!this.#isEmpty) return purgeOffset !== ownPurgeOffset && logEndOffset < Math.max(purgeOffset, ownPurgeOffset);
    // A log that was emptied has no epochs. It cannot tell if a leader has written new records below its start after an unclean election.
    return this.#log.latestEpoch < 0 && logStartOffset < this.#log.logStartOffset;
  }

  /** Empties the log. Truncates to 0, because a truncation to the log start would keep the transactions that are open there. */
  #startAgain(): CopyResult {
    return this.#change(
      "Copying a partition again from its start, because the local log does not fit the log of the new leader",
      0,
      () => this.#log.truncateTo(0, this.#io.deadlines.in("replica.truncate", CHANGE_MS)),
    );
  }

  /** Returns null if the local log matches the leader's log below `startOffset`. Otherwise returns the response for the leader. */
  #differenceBefore({ startOffset, previousEpoch, logStartOffset, records }: LeaderRecords): CopyResult | null {
    const { logEndOffset, logStartOffset: ownStart } = this.#log;
    // `startOffset` may be in the middle of a batch, because the log start can be there. The first batch then begins earlier.
    const firstOffset = records.length === 0 ? startOffset : Math.min(startOffset, baseOffsetOf(records));
    if (firstOffset > logEndOffset && startOffset === logStartOffset) {
      return this.#change(
        "Copying a partition again from its start, because the leader has deleted the next records",
        firstOffset,
        () => this.#log.resetTo(firstOffset, this.#io.deadlines.in("replica.restart", CHANGE_MS)),
      );
    }
    // The leader has deleted records that this log never had. The local records in their place have left wrong producer states, such as a
    // transaction that never ends. Shorten the log, so that the next request empties it.
    if (firstOffset > 0 && startOffset === logStartOffset) {
      const hasLaterEpoch = records.length > 0 && this.#log.epochAt(firstOffset - 1) > leaderEpochOf(records, 0);
      if (hasLaterEpoch || this.#endsBeforeEpoch(previousEpoch)) return this.#truncateTo(firstOffset - 1);
    }
    // Other records below the log start of either node count as equal. But after an unclean election, the leader may have written new
    // records below this node's log start.
    const wasDeleted = startOffset <= logStartOffset || startOffset <= ownStart && this.#mayPrecedeStart(previousEpoch);
    if (firstOffset <= logEndOffset && wasDeleted) return null;
    if (startOffset <= logEndOffset && this.#log.epochAt(startOffset - 1) === previousEpoch) return null;
    const { leaderEpoch, endOffset } = this.#log.epochEnd(previousEpoch);
    return { result: "differs", epoch: leaderEpoch, endOffset: Math.min(endOffset, startOffset, logEndOffset) };
  }

  /**
   * Returns whether the local log already contains the leader's batch, that is, whether it has the same leader epoch at that offset.
   *
   * If the batch starts below the local log start, there is no local epoch to compare. The batch then counts as present if its epoch is at
   * most that of the first local record.
   */
  #has(records: Uint8Array, at: number): boolean {
    const offset = baseOffsetOf(records, at);
    const epoch = leaderEpochOf(records, at);
    return offset >= this.#log.logStartOffset ? this.#log.epochAt(offset) === epoch : this.#mayPrecedeStart(epoch);
  }

  /**
   * Returns whether all local records are from epochs before `epoch`. Returns false if the log knows no epoch.
   * Uses only the latest epoch: in a copy of a compacted log, the epoch of an offset without a record may be too low.
   */
  #endsBeforeEpoch(epoch: number): boolean {
    const { latestEpoch } = this.#log;
    return latestEpoch >= 0 && latestEpoch < epoch;
  }

  /** Returns whether the records that this log has deleted may include some of this leader epoch. */
  #mayPrecedeStart(epoch: number): boolean {
    const firstEpoch = this.#log.epochAt(this.#log.logStartOffset);
    return firstEpoch < 0 || epoch <= firstEpoch;
  }

  /** Deletes the records below `offset`. Returns null if they are already deleted. */
  #deleteBefore(offset: number): Promise<void> | null {
    if (offset <= this.#log.logStartOffset) return this.#deletion;
    const deletion = this.#deletion = this.#log.advanceLogStart(offset, this.#io.deadlines.in("replica.logStart", CHANGE_MS)).finally(
      () => {
        if (this.#deletion === deletion) this.#deletion = null;
      },
    );
    return deletion;
  }

  #append(records: Uint8Array, lease: Lease): CopyResult {
    try {
      this.#log.appendCopy(records, lease, this.#io.clock.wall());
    } catch (error) {
      const { error: name } = appendRefusal(error);
      return name === "KAFKA_STORAGE_ERROR" ? FAILED : BUSY;
    }
    return { result: "copied", endOffset: this.#log.logEndOffset, epoch: -1 };
  }

  /**
   * Removes the records from `offset` on. After an unclean election, compaction may already have used these records to replace older
   * values that the leader still has. The replica then copies the whole log again.
   */
  #removeFrom(offset: number, mayEmpty: boolean): CopyResult {
    return mayEmpty && offset < this.#log.cleanedTo ? this.#startAgain() : this.#truncateTo(offset);
  }

  #truncateTo(offset: number): CopyResult {
    return this.#change(
      "Removing records that the partition's new leader does not have",
      offset,
      () => this.#log.truncateTo(offset, this.#io.deadlines.in("replica.truncate", CHANGE_MS)),
    );
  }

  #change(event: string, offset: number, change: () => Promise<void>): CopyResult {
    const { topicId, partition, logEndOffset } = this.#log;
    const properties = { topicId, partition, offset, logEndOffset };
    log("info", event, properties);
    this.#isChanging = true;
    change().catch((error: unknown) => {
      this.#hasFailed = true;
      log("error", "Cannot change the log of a follower", { ...properties, cause: String(error) });
    }).then(() => {
      this.#isChanging = false;
      this.#onChanged();
    });
    return BUSY;
  }
}

/** Returns whether all batches are complete and have valid CRCs. TCP's own checksum misses some transmission errors. */
function areIntact(records: Uint8Array): boolean {
  let at = 0;
  for (let size; (size = wholeBatchAt(records, at)) > 0; at += size) if (!hasValidCrc(records, at)) return false;
  return at === records.length;
}
