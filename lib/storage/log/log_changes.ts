/**
 * Changes to a log that are written to the WAL first: moving the log start, truncating, and replacing segments after compaction. These
 * changes run one at a time, so that recovery can repeat them in the same order.
 */
import { Closed } from "../../io/mod.ts";
import { OffsetOutOfRange } from "../errors.ts";
import type { LogDependencies } from "./log_dependencies.ts";
import type { LogRepair } from "./log_repair.ts";
import type { LogChange, LogState, SwappedSegment } from "./log_state.ts";
import type { StoredLog } from "./partition_log.ts";
import type { Segment } from "./segments/segment.ts";

export class LogChanges {
  readonly #dependencies: LogDependencies;
  readonly #log: StoredLog;
  readonly #state: LogState;
  readonly #repair: LogRepair;
  /** Writes all durable batches to the segment files. Call it only within `inTurn`, which serializes changes to the files. */
  readonly #flush: () => Promise<void>;
  /** Number of changes that wait or run. */
  #running = 0;

  constructor(dependencies: LogDependencies, log: StoredLog, state: LogState, repair: LogRepair, flush: () => Promise<void>) {
    this.#dependencies = dependencies;
    this.#log = log;
    this.#state = state;
    this.#repair = repair;
    this.#flush = flush;
  }

  /**
   * Whether a log change, such as a truncation, is queued or running.
   * The change may be waiting for a group commit. To avoid a deadlock, group commits must not wait for this log meanwhile.
   */
  get isChanging(): boolean {
    return this.#running > 0;
  }

  /**
   * Moves the log start forward to `to` and deletes the segments below it. If the log start is already there, only deletes the segments.
   */
  advanceStart(to: number): Promise<void> {
    return this.#inTurn(async () => {
      // A truncation that ran before this change may have lowered the high watermark.
      const offset = Math.max(Math.min(to, this.#state.highWatermark), this.#state.start);
      if (offset === this.#state.start && !this.#state.hasSegmentsBelowStart) return;
      this.#state.phase.check();
      await this.#changeStart(offset, () => {
        this.#state.moveStart(offset);
        return this.#dropBelowStart();
      });
    });
  }

  truncate(offset: number): Promise<void> {
    return this.#inTurn(async () => {
      if (offset >= this.#state.end) return;
      await this.#state.phase.truncate(async () => {
        // First write all records from memory to the segments. If the disk is full, this fails before the truncation has changed anything.
        await this.#flush();
        const end = await this.#repair.endBefore(offset);
        await this.#change({ kind: "truncate", offset: end }, async () => {
          await this.#truncate(end);
          this.#state.phase.check(); // If the log was closed meanwhile, the next start completes the truncation.
        });
      });
    });
  }

  /** Deletes all records and continues at `offset`. */
  reset(offset: number): Promise<void> {
    return this.#inTurn(async () => {
      const { start, end } = this.#state;
      if (offset <= end) throw new OffsetOutOfRange(offset, start, end);
      await this.#state.phase.truncate(() => this.#changeStart(offset, () => this.#reset(offset)));
    });
  }

  /**
   * Replaces segments with their compacted or repaired version.
   * @param truncations the log's truncation counter at the start of the compaction.
   * @param cleanedTo the new value of `LogState.cleanedTo`. Null if `segment` comes from a repair, which leaves no gaps of its own.
   * @returns false if the log was truncated or one of the old segments was deleted during the compaction.
   */
  swap(replaced: readonly Segment[], segment: Segment, cleanedTo: number | null, truncations: number): Promise<boolean> {
    return this.#inTurn(async () => {
      const { segments } = this.#state;
      const at = segments.indexOf(replaced[0]!);
      if (
        this.#state.phase.isClosed || this.#state.truncations !== truncations || at < 0 ||
        replaced.some((old, index) => segments[at + index] !== old)
      ) {
        return false;
      }
      const swapped: SwappedSegment = cleanedTo === null ? { restored: segment.serialize(0) } : segment.serialize(0);
      const change = { kind: "swap", replaced: replaced.map(({ base }) => base), segment: JSON.stringify(swapped) } as const;
      await this.#change(change, () =>
        this.#state.replaceFiles(async () => {
          await this.#log.store.finishSwap(replaced, segment);
          segments.splice(at, replaced.length, segment);
          // A compaction that was planned before a repair must not run. It would write a swap file without a new checkpoint.
          if (cleanedTo === null) return void this.#state.truncations++;
          this.#state.cleanedTo = cleanedTo;
          this.#state.sparseTo = Math.max(this.#state.sparseTo, this.#state.endOf(segment));
        }));
      return true;
    });
  }

  async #inTurn<T>(work: () => Promise<T>): Promise<T> {
    this.#running++;
    try {
      return await this.#log.inTurn(work);
    } finally {
      this.#running--;
    }
  }

  /** Truncates the log during recovery. Writes nothing to the WAL, because the change is already there. */
  replayTruncate(offset: number): Promise<void> {
    return this.#log.inTurn(() => this.#truncate(offset));
  }
  /** Moves the log start to `offset` during recovery. If `offset` is above the log end, empties the log and continues at `offset`. */
  replayStart(offset: number): Promise<void> {
    return this.#log.inTurn(async () => {
      if (offset > this.#state.end) return await this.#reset(offset);
      this.#state.moveStart(offset);
      this.#dependencies.changed(this.#log);
      await this.#dropBelowStart();
    });
  }

  /** Writes the new log start to the WAL. When it is durable, runs `move`. */
  async #changeStart(offset: number, move: () => Promise<void>): Promise<void> {
    let isMoved = false;
    try {
      await this.#change({ kind: "logStart", offset }, () => {
        isMoved = true;
        return move();
      });
    } catch (error) {
      // If the log start has moved, do not fail: the new log start is durable, and the next maintenance run or restart deletes the
      // remaining files.
      if (!isMoved || error instanceof Closed) throw error;
      const { topicId, partition } = this.#log;
      const event = "Cannot delete old segments. The next maintenance run or restart tries again";
      this.#dependencies.settings.log("warn", event, { topicId, partition, cause: String(error) });
    }
  }

  /**
   * Writes the change to the WAL, then runs `work` once the entry is durable. Checkpoints taken during `work` include the change, so that
   * recovery can complete it.
   */
  async #change(change: LogChange, work: () => Promise<void>): Promise<void> {
    // No entry may follow the deletion of the log in the WAL: recovery would apply it to a new log of the same partition.
    if (this.#state.phase.isClosed) this.#state.phase.check();
    await this.#dependencies.record((group) => group.entries.change(this.#log.walId, change), () => {
      this.#state.begin(change);
      this.#dependencies.changed(this.#log);
    });
    try {
      await work();
    } catch (error) {
      // Take the log offline, because memory and files may disagree now. Only a restart can repair that.
      if (change.kind !== "logStart" && !(error instanceof Closed)) {
        this.#state.phase.takeOffline(`"${change.kind}" failed: ${String(error)}`);
      }
      throw error;
    }
    this.#state.finish();
    this.#dependencies.changed(this.#log);
  }

  /** Deletes all records and continues at `offset`. First changes the state in memory, which cannot fail, and then removes the files. */
  async #reset(offset: number): Promise<void> {
    this.#failWaiters(offset);
    this.#log.discard();
    const segments = this.#state.resetTo(offset);
    this.#dependencies.changed(this.#log);
    for (const segment of segments) if (segment.made) await this.#retire(segment);
  }

  #failWaiters(offset: number): void {
    const { partition, topicId } = this.#log;
    this.#log.failed(new Closed(`partition ${partition} of topic ${topicId} from offset ${offset}, where it was truncated`));
  }

  async #truncate(offset: number): Promise<void> {
    this.#state.truncations++;
    this.#failWaiters(offset);
    await this.#flush();
    await this.#repair.truncate(offset);
    // Change the counter a second time. An operation that started during the truncation may have seen the old log end and must notice the
    // change.
    this.#state.truncations++;
  }

  /** Removes segments that lie entirely below the log start. Their files are deleted after the topic's `file.delete.delay.ms`. */
  async #dropBelowStart(): Promise<void> {
    while (this.#state.hasSegmentsBelowStart) {
      // Write only if this segment has batches in memory. On a full disk, writes fail until old segments are deleted.
      const { written, size } = this.#state.segments[0]!;
      if (written < size) await this.#flush();
      const segment = this.#state.segments.shift()!;
      this.#dependencies.changed(this.#log);
      if (segment.made) await this.#retire(segment);
    }
  }

  async #retire(segment: Segment): Promise<void> {
    const { store } = this.#log;
    await store.retire(segment);
    this.#dependencies.removeLater(this.#state.settings.fileDeleteDelayMs, store.path(segment, ".log"), () => store.remove(segment, true));
  }
}
