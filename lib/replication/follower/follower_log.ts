/**
 * Writes the records that a follower receives from the partition's leader into its log. If the two logs differ, sets aside and
 * removes the follower's records from the first difference on. `copy_plan.ts` makes these decisions, and this file carries them out.
 */
import type { BufferRef, Io } from "../../io/mod.ts";
import type { PartitionLog, SetAside } from "../../storage/types.ts";
import { logOf } from "../../telemetry/mod.ts";
import { lacksCommitted, planCopy, precedesElection } from "./copy_plan.ts";
import { appendRefusal } from "../errors.ts";
import type { CopyResult, LeaderRecords } from "../messages.ts";

const BUSY: CopyResult = { result: "busy", endOffset: -1, epoch: -1 };
const FAILED: CopyResult = { result: "failed", endOffset: -1, epoch: -1 };
const CHANGE_MS = 30_000;
/** The line in the application log for each way to remove records. */
const EVENTS = {
  truncate: "Removing records that the partition's new leader does not have",
  reset: "Copying a partition again from its start, because the leader has deleted the next records",
  startAgain: "Copying a partition again from its start, because the local log does not fit the log of the new leader",
} as const;
const log = logOf("replication");

export class FollowerLog {
  readonly #io: Io;
  readonly #log: PartitionLog;
  /** Name of the topic, for log lines. */
  readonly #topic: string;
  /** Whether the log is being truncated, or emptied to restart at a later offset. Appends are refused meanwhile. */
  #isChanging = false;
  /** Whether the last attempt to truncate or empty the log failed. Cleared once the failure has been reported to the leader. */
  #hasFailed = false;
  readonly #setAside: SetAside | null;
  readonly #onChanged: () => void;
  /** Pending deletion of records at the beginning of the log. Null if there is none. */
  #deletion: Promise<void> | null = null;

  /** @param onChanged called after each attempt to truncate or empty the log, even a failed one. `isChanging` is false by then. */
  constructor(io: Io, log: PartitionLog, onChanged: () => void, topic = "", setAside: SetAside | null = null) {
    this.#setAside = setAside;
    this.#topic = topic;
    this.#io = io;
    this.#log = log;
    this.#onChanged = onChanged;
  }

  get isChanging(): boolean {
    return this.#isChanging;
  }

  /**
   * Returns whether consumers may read the records below `end` from this log instead of the leader's.
   *
   * Compacted logs are excluded, because each replica compacts at its own time. A consumer that switches between them could read a value
   * from one log, and miss its tombstone in the other.
   */
  isReadable(end: number): boolean {
    const { offlineReason, durableEndOffset, isCompacted } = this.#log;
    return !this.#isChanging && offlineReason === null && end <= durableEndOffset && !isCompacted;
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
   * @param uncleanEpoch the leader epoch that began with the partition's latest unclean election. 0 if there was none.
   */
  copy(leader: LeaderRecords, bufferRef: BufferRef, mayEmpty = false, uncleanEpoch = 0): CopyResult {
    if (this.#isChanging) return BUSY;
    // A damaged log may have lost records. The leader must not count this follower as a replica that has them.
    if (this.#hasFailed || this.#log.offlineReason !== null) {
      this.#hasFailed = false;
      return FAILED;
    }
    const plan = planCopy(this.#log, leader, mayEmpty, uncleanEpoch);
    if (plan.purgeOffset !== undefined) this.#log.purgeOffset = plan.purgeOffset;
    if (plan.kind === "append" || plan.kind === "present") {
      this.#log.uncleanEpoch = uncleanEpoch;
      this.#log.unverified = null;
    }
    switch (plan.kind) {
      case "append":
        return this.#append(plan.at === 0 ? leader.records : leader.records.subarray(plan.at), bufferRef);
      case "present":
        return { result: "copied", endOffset: plan.endOffset, epoch: -1 };
      case "differs":
        return { result: "differs", endOffset: plan.endOffset, epoch: plan.epoch };
      case "damaged":
        return this.#refuseDamaged();
      default: {
        const isLoss = precedesElection(this.#log, uncleanEpoch) || lacksCommitted(this.#log, leader);
        const mayBeLoss = isLoss || this.#setAside?.isLossSuspected === true;
        // Compaction may have removed older values because of the lost records (decision 34).
        const mayLackValues = plan.kind === "truncate" && mayBeLoss && this.#log.isCompacted;
        // A truncation to the log start would keep the transactions that are open there.
        if (plan.kind === "startAgain" || mayLackValues && mayEmpty) return this.#remove("startAgain", 0, isLoss, 0);
        const keptFrom = plan.kind === "reset" && mayBeLoss ? 0 : plan.offset;
        return this.#remove(plan.kind, plan.offset, isLoss, keptFrom);
      }
    }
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

  #append(records: Uint8Array, bufferRef: BufferRef): CopyResult {
    try {
      this.#log.appendCopy(records, bufferRef, this.#io.clock.wall());
    } catch (error) {
      const { error: name } = appendRefusal(error);
      return name === "KAFKA_STORAGE_ERROR" ? { ...FAILED, matchedEnd: this.#log.logEndOffset } : BUSY;
    }
    return { result: "copied", endOffset: this.#log.logEndOffset, epoch: -1 };
  }

  #refuseDamaged(): CopyResult {
    const { topicId, partition, logEndOffset } = this.#log;
    log("error", "Received damaged records from the leader of a partition. The leader sends them again", {
      topicId,
      partition,
      logEndOffset,
    });
    return BUSY;
  }

  /** @param keptFrom first offset of the records that are set aside before. */
  #remove(kind: keyof typeof EVENTS, offset: number, isLoss: boolean, keptFrom: number): CopyResult {
    const { topicId, partition, logEndOffset, highWatermark } = this.#log;
    const properties = { topic: this.#topic, topicId, partition, offset, logEndOffset, highWatermark };
    log(offset < highWatermark ? "warn" : "info", EVENTS[kind], properties);
    const change = async (): Promise<void> => {
      if (this.#setAside !== null) await this.#setAside.keep({ topic: this.#topic, topicId, partition, offset: keptFrom, isLoss });
      const deadline = this.#io.deadlines.in(`replica.${kind}`, CHANGE_MS);
      await (kind === "reset" ? this.#log.resetTo(offset, deadline) : this.#log.truncateTo(offset, deadline));
    };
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
