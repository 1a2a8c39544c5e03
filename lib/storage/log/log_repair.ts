/**
 * Makes the files of a log and its state in memory consistent after a restart, a truncation or an interrupted compaction. Never removes
 * records because of damage (HAZARDS W4, W8): a single node takes the log offline, and a cluster restores them (`log_damage.ts`). Runs during recovery, or within `StoredLog.runExclusive`.
 */
import { type Io, IoFailed } from "../../io/mod.ts";
import { type BatchHeader, hasValidCrc, lastOffsetOf, maxTimestampOf, readBatchHeader } from "../../protocol/records/mod.ts";
import { CorruptLog, isFileDamage, RESTORE_ADVICE } from "../errors.ts";
import { misplaced } from "./segments/batch_place.ts";
import type { StorageLog } from "../settings.ts";
import type { LogDamage } from "./log_damage.ts";
import type { LogState } from "./log_state.ts";
import type { SegmentStore } from "./segments/segment_store.ts";
import type { SwappedSegment } from "./serialized_log.ts";
import { Segment, type SerializedSegment } from "./segments/segment.ts";

/** Error codes that concern a single file. The log with this file goes offline, and the node continues. */
const UNUSABLE = new Set(["EISDIR", "ENOTDIR", "EACCES", "EPERM", "EIO", "ELOOP"]);
const CANNOT_BE_USED = "cannot be used";

export class LogRepair {
  readonly #io: Io;
  readonly #report: StorageLog;
  readonly #log: LogState;
  readonly #store: SegmentStore;
  readonly #damage: LogDamage;
  /** Includes the log in the next checkpoint. */
  readonly #changed: () => void;
  /** The segment that `trimToCheckpoint` still has to truncate, with the state that the checkpoint recorded for it. Null if none. */
  #unchecked: { readonly segment: Segment; readonly saved: SerializedSegment } | null = null;

  constructor(io: Io, report: StorageLog, log: LogState, store: SegmentStore, damage: LogDamage, changed: () => void) {
    this.#io = io;
    this.#report = report;
    this.#log = log;
    this.#store = store;
    this.#damage = damage;
    this.#changed = changed;
  }

  /** Prepares this log for WAL replay, after its checkpoint was loaded. Opens no file, because there may be thousands of logs. */
  beginRecovery(): void {
    this.#log.phase.beginRecovery();
    const last = this.#log.segments.at(-1);
    if (last?.made === true) this.#unchecked = { segment: last, saved: last.serialize() };
    else this.#store.expectNoDirectory();
  }

  /**
   * Truncates the last segment file to the size recorded in the checkpoint. No data is lost, because the WAL still has the later batches.
   * After a restart, call this before any other change to the log's files.
   */
  async trimToCheckpoint(): Promise<void> {
    // If the log was emptied and continued at a later offset, the file is no longer needed.
    if (this.#unchecked === null || !this.#log.segments.includes(this.#unchecked.segment)) return;
    const { segment, saved } = this.#unchecked;
    const problem = await this.#problemOf(segment, this.#store.restoreSize(segment));
    this.#unchecked = null;
    if (problem === null) return;
    // Leave the damaged file unchanged and put the records from the WAL into a new segment. If an operator restores the file later, the log
    // is complete again.
    const rest = this.#log.splitSegment(segment, saved);
    this.#store.expectNoDirectory();
    this.#reportMissing(rest, problem);
  }

  #reportMissing(segment: Segment, problem: string): void {
    if (this.#isRestorable(problem)) this.#damage.suspectSegment(segment);
    else this.#log.phase.reportMissing(problem, this.#log.endOf(segment));
  }

  /** Returns whether records from another replica can solve the problem of a file. They cannot if the node may not use the file. */
  #isRestorable(problem: string): boolean {
    return this.#damage.isRepairable && (!problem.includes(CANNOT_BE_USED) || problem.endsWith("EIO"));
  }

  /** Ends recovery. Takes the log offline if it has lost records that it should still contain. */
  endRecovery(): void {
    if (this.#log.phase.endRecovery(this.#log.start).hasIgnoredMissing) this.#io.coveragePoint("storage.recovery.retired");
  }

  /**
   * Reports segment files that are missing or too short, and removes unused files. Runs after startup, to keep recovery fast.
   */
  async inspect(): Promise<void> {
    const log = this.#log;
    if (!log.phase.isUsable) return;
    // Remove unused files even if the log has no segments, because deleted segments may have left some.
    await this.#store.removeOthers(log.segments, false);
    for (const segment of log.segments) {
      const problem = segment.made ? await this.#problemOf(segment, this.#store.sizeOf(segment)) : null;
      if (problem !== null) this.#reportMissing(segment, problem);
    }
    await this.markStart();
  }

  /** Stores the log start in a file name if the log has no segment file, so that its offsets survive the loss of the checkpoint. */
  async markStart(): Promise<void> {
    const { start, end, segments, phase } = this.#log;
    const isNeeded = start > 0 && start === end && !segments.some(({ made }) => made);
    if (phase.isUsable && await this.#store.markStart(start, isNeeded)) this.#changed();
  }

  /** Rebuilds the state of the log from its segment files, when the checkpoint is missing. */
  async rebuild(bases: readonly number[]): Promise<void> {
    this.#store.foundWithoutCheckpoint();
    this.#log.beginRebuild(bases);
    const gap = () => void (this.#log.unverified = "records");
    for (const [index, segment] of this.#log.segments.entries()) {
      if (segment.base > this.#log.end) gap();
      segment.made = true;
      segment.written = await this.#store.sizeOf(segment);
      if (segment.base < this.#log.end) {
        const path = this.#store.path(segment, ".log");
        throw new CorruptLog(`Cannot recover: "${path}" overlaps the file before it. Nothing was changed. ${RESTORE_ADVICE}`);
      }
      const size = segment.written;
      const next = this.#log.segments[index + 1];
      let hasGaps = false;
      const end = await this.#refill(segment, next?.base, () => hasGaps = true);
      if (hasGaps) gap();
      // A gap in an intact file is no lost data: compaction has left it, here or in the log that was copied.
      if (hasGaps && end === size) this.#log.expectCopies(0, this.#log.end);
      if (end === size) continue;
      const resumeAt = next === undefined ? await this.#store.endAfterDamage(segment, end, size) : next.base;
      if (resumeAt < 0) {
        await this.#store.truncate(segment, end);
        continue;
      }
      // Valid batches follow, so this is damage and not an incomplete write. Keep the damaged part, and continue the log after it.
      this.#report("error", "A segment is damaged, and some of its records cannot be read", {
        path: this.#store.path(segment, ".log"),
        position: end,
      });
      gap();
      segment.size = size;
      this.#log.moveEnd(Math.max(this.#log.end, resumeAt));
      if (next !== undefined) continue;
      this.#log.startSegment();
      break;
    }
    this.#log.endRebuild();
    await this.#rebuildProducers();
    this.#changed();
  }

  /** Returns whether the segment files have only grown at the end of the log since its state was saved. */
  async matchesFiles(bases: readonly number[]): Promise<boolean> {
    const { segments } = this.#log;
    for (const segment of segments.filter(({ made }) => made)) {
      const size = bases.includes(segment.base) ? await this.#store.sizeOf(segment) : -1;
      if (segment === segments.at(-1) ? size < segment.written : size !== segment.written) return false;
    }
    // A truncation and later appends may have left a file of the same size. Their batches have other epochs.
    const last = segments.findLast(({ made }) => made);
    if (last === undefined) return bases.includes(this.#log.end);
    const hasSavedEpoch = ({ baseOffset, partitionLeaderEpoch }: BatchHeader) =>
      baseOffset < this.#log.start || partitionLeaderEpoch === this.#log.epochs.at(baseOffset);
    return await this.#store.scanValid(last, last.written, hasSavedEpoch) === last.written;
  }

  /**
   * Extends the log by the intact batches that its files have after the saved state. A damaged WAL may lack them.
   * @param inWal the first batch in the WAL after the saved state. If the file has another one there, it is from a commit that has failed.
   */
  async keepLaterBatches(bases: readonly number[], inWal: Pick<BatchHeader, "baseOffset" | "crc"> | undefined): Promise<void> {
    const log = this.#log;
    this.#store.foundWithoutCheckpoint();
    for (;;) {
      if (log.segments.at(-1)?.made !== true && !bases.includes(log.end)) return;
      if (log.segments.length === 0) log.startSegment();
      const segment = log.segments.at(-1)!;
      if (!bases.includes(segment.base)) return;
      segment.made = true;
      const size = await this.#store.sizeOf(segment);
      segment.written = await this.#store.scan(segment, segment.written, size, (bytes, at, size) => {
        const { baseOffset, partitionLeaderEpoch, crc } = readBatchHeader(bytes, at);
        const isReplaced = inWal?.baseOffset === baseOffset && inWal.crc !== crc;
        if (!hasValidCrc(bytes, at) || baseOffset !== log.end || partitionLeaderEpoch < log.epochs.latest || isReplaced) return false;
        log.extendBy(bytes.subarray(at, at + size));
      });
      if (segment.written < size || segment.base === log.end || !bases.includes(log.end)) break;
      segment.seal();
      log.startSegment();
    }
    this.beginRecovery();
    await this.trimToCheckpoint();
  }

  /** Replays the last step of a compaction or a repair, in case a crash interrupted it: replaces the old segments with the new one. */
  async replaySwap(replaced: readonly number[], saved: SwappedSegment): Promise<void> {
    const isRestored = "restored" in saved;
    const segment = Segment.restore(isRestored ? saved.restored : saved, this.#io.clock.wall());
    const at = this.#log.segments.findIndex(({ base }) => base === replaced[0]);
    if (at < 0) return;
    const old = this.#log.segments.filter(({ base }) => replaced.includes(base));
    await this.#store.finishSwap(old, segment);
    // If the file is missing, the segment was deleted later, and needs no index. The WAL entry of that deletion follows.
    if (!(await this.#isMissing(segment))) {
      // A start that has no WAL entries to replay writes a checkpoint without syncing any log.
      await this.#store.syncNames();
      await this.#store.index.rebuild(segment, false);
    }
    this.#log.replaceSegments(at, old.length, segment, !isRestored);
    this.#changed();
  }

  /**
   * Returns the log end offset that a truncation to `offset` would produce. It is lower than `offset` if that lies in a
   * gap or inside a batch.
   *
   * The caller stores the result in the WAL, so that recovery can replay the truncation without the segment file.
   * @throws {CorruptLog} if the segment is damaged on a single node. The log is then offline.
   */
  async endBefore(offset: number): Promise<number> {
    const log = this.#log;
    if (offset < log.start) return offset;
    if (offset >= log.tail.start) return Math.max(log.start, log.tail.endBefore(offset));
    const segment = log.segmentOf(offset);
    try {
      const problem = await this.#problemOf(segment, this.#store.sizeOf(segment));
      if (problem !== null && !this.#isRestorable(problem)) log.phase.takeOffline(problem);
      log.phase.check();
      const { end } = await this.#scanTo(segment, await this.#indexedBefore(segment, offset), offset);
      log.phase.check();
      return Math.max(log.start, end);
    } catch (error) {
      this.#rethrowUnlessRestorable(error);
      return offset;
    }
  }

  /** Returns if the error means damage that other replicas can repair. Otherwise throws it, and takes a corrupt log offline. */
  #rethrowUnlessRestorable(error: unknown): void {
    const { phase } = this.#log;
    if (this.#damage.isRepairable && phase.isUsable && isFileDamage(error)) return;
    // A deleted log no longer writes its batches, so its files look short.
    if (error instanceof CorruptLog && phase.isClosed) phase.check();
    if (error instanceof CorruptLog) phase.takeOffline(error.message);
    throw error;
  }

  /**
   * Truncates the log to `offset`. A batch that contains `offset` is removed whole. The caller must have written all records in memory to
   * the segments.
   */
  async truncate(offset: number): Promise<void> {
    const log = this.#log;
    const { isRecovering } = log.phase;
    log.beginTruncation(offset);
    const isBelowStart = offset < log.start;
    const segmentsMin = isBelowStart ? 0 : 1;
    while (log.segments.length > segmentsMin) {
      if (!isBelowStart && log.segments.at(-1)!.base < offset) break;
      const segment = log.removeLastSegment();
      if (segment.made) await this.#store.remove(segment, false);
    }
    const last = log.segments.at(-1);
    if (isBelowStart) log.moveStartBack(offset);
    else if (last?.made === true) {
      try {
        if (!isRecovering) await this.#shorten(last, offset);
        else if (await this.#isMissing(last)) this.#continueWithout(last, offset);
        else await this.#shortenAndVerify(last, offset);
      } catch (error) {
        this.#rethrowUnlessRestorable(error);
        await this.#continueAfterDamage(last, offset);
      }
      if (!log.phase.isUsable) return;
    }
    log.endTruncation();
    await this.#rebuildProducers();
    log.commitProducers();
    this.#changed();
  }

  /** Truncates the last segment to `offset`. Uses the index to avoid scanning the whole file. */
  async #shorten(segment: Segment, offset: number): Promise<void> {
    const log = this.#log;
    // Load the index again if the cache has already dropped it.
    do await this.#store.index.load(segment, log.boundsOf(segment).isDense); while (!segment.index.isComplete);
    const from = segment.rewind(offset);
    const nowMs = this.#io.clock.wall();
    const { position, end } = await this.#scanTo(segment, from, offset, (bytes, at, size) => {
      segment.add(lastOffsetOf(bytes, at), maxTimestampOf(bytes, at), size, log.settings.indexIntervalBytes, nowMs);
      segment.addAborted(bytes, at);
    });
    if (!log.phase.isUsable) return;
    await this.#store.truncate(segment, position);
    log.moveEnd(end);
  }

  /**
   * Truncates the last segment during recovery. Reads and verifies the whole file, because the crash may have left it partly truncated or
   * partly rewritten.
   */
  async #shortenAndVerify(segment: Segment, offset: number): Promise<void> {
    // Do not cut the file at damaged records that other replicas can restore.
    if (this.#damage.isRepairable) await this.#scanTo(segment, 0, offset);
    const position = await this.#store.scan(segment, 0, segment.written, (bytes, at) => lastOffsetOf(bytes, at) < offset);
    await this.#store.truncate(segment, position);
    // The file may have been truncated and written again after the checkpoint, so its synced size is unknown.
    segment.synced = 0;
    const end = await this.#refill(segment);
    if (end < segment.written) await this.#store.truncate(segment, end);
  }

  /** Returns the position of the last indexed batch that ends before `offset`, or 0. */
  async #indexedBefore(segment: Segment, offset: number): Promise<number> {
    await this.#store.index.load(segment, this.#log.boundsOf(segment).isDense);
    return segment.index.entryAt(offset - segment.base - 1).position;
  }

  /**
   * Visits the batches that end before `offset`, starting at file position `from`. Returns the position and the offset after them.
   * @throws {CorruptLog} if a batch is damaged or missing. Truncating at that batch could remove valid records after it.
   */
  async #scanTo(
    segment: Segment,
    from: number,
    offset: number,
    visit?: (bytes: Uint8Array, at: number, size: number) => void,
  ): Promise<{ readonly position: number; readonly end: number }> {
    const bounds = this.#log.boundsOf(segment);
    let end = from === 0 ? segment.base : -1;
    let isFound = false;
    const position = await this.#store.scan(segment, from, segment.written, (bytes, at, size, position) => {
      if (!hasValidCrc(bytes, at) || misplaced(bounds, bytes, at, segment.written - position, end) !== null) return false;
      isFound = lastOffsetOf(bytes, at) >= offset;
      if (isFound) return false;
      visit?.(bytes, at, size);
      end = lastOffsetOf(bytes, at) + 1;
      return true;
    });
    if (end >= offset || end >= 0 && (isFound || position === segment.written)) return { position, end };
    throw new CorruptLog(`segment ${segment.base} is damaged at byte ${position}`);
  }

  /**
   * Truncates the log to `offset` without changing the damaged file of its last segment: continues in a new segment. The batches after
   * `offset` are then a hole of the old segment, and its repair removes them.
   */
  async #continueAfterDamage(segment: Segment, offset: number): Promise<void> {
    const log = this.#log;
    this.#io.coveragePoint("storage.repair.truncated");
    segment.size = segment.written;
    segment.isIndexLost = true;
    if (segment.base >= offset) await this.#store.remove(log.removeLastSegment(), false);
    else this.#damage.suspect([segment.base, offset]);
    log.moveEnd(offset);
    log.startSegment();
  }

  /**
   * Replays a truncation to `offset` for a segment whose file is missing.
   * Starts a new segment at `offset`, and reports the old segment's records below `offset` as missing.
   */
  #continueWithout(segment: Segment, offset: number): void {
    const log = this.#log;
    this.#io.coveragePoint("storage.recovery.cutRemoved");
    // If all its records are truncated, the new segment has the same file name. Then only the new one may remain.
    log.moveEnd(offset);
    if (segment.base === offset) log.removeLastSegment();
    else this.#reportMissing(segment, `segment ${segment.base} is missing`);
    log.startSegment();
    this.#store.expectNoDirectory();
  }

  /**
   * Rebuilds the state of a segment from its file and sets the log end to the end of the segment. Returns the number of bytes before the
   * first invalid batch.
   * @param onGap called if offsets are missing before a batch.
   */
  async #refill(segment: Segment, limit = Infinity, onGap = () => {}): Promise<number> {
    segment.reset();
    const nowMs = this.#io.clock.wall();
    let end = segment.base;
    const stop = await this.#store.scanValid(segment, segment.written, (header, size, bytes, at) => {
      if (header.baseOffset < end || header.baseOffset + header.lastOffsetDelta >= limit) return false;
      if (header.baseOffset > end) onGap();
      const lastOffset = header.baseOffset + header.lastOffsetDelta;
      segment.add(lastOffset, header.maxTimestamp, size, this.#log.settings.indexIntervalBytes, nowMs);
      segment.addAborted(bytes, at);
      this.#log.foundBatch(header.partitionLeaderEpoch, header.baseOffset);
      end = lastOffset + 1;
      return true;
    });
    this.#log.moveEnd(end);
    return stop;
  }

  /**
   * Returns an error message if the segment's file is missing, unusable or too short. Returns null if the file is fine.
   * @param found resolves to the actual size of the file, or rejects if the file cannot be accessed.
   */
  async #problemOf({ base, written }: Segment, found: Promise<number>): Promise<string | null> {
    try {
      const size = await found;
      return size < written ? `segment ${base} has ${size} bytes instead of ${written}` : null;
    } catch (error) {
      if (!(error instanceof IoFailed)) throw error;
      if (error.code === "ENOENT") return `segment ${base} is missing`;
      if (!UNUSABLE.has(error.code)) throw error;
      return `segment ${base} ${CANNOT_BE_USED}: ${error.message}`;
    }
  }

  async #isMissing(segment: Segment): Promise<boolean> {
    try {
      await this.#store.sizeOf(segment);
      return false;
    } catch (error) {
      if (error instanceof IoFailed && error.code === "ENOENT") return true;
      throw error;
    }
  }

  /** Rebuilds the producer states after a truncation: rolls them back to a snapshot, then replays the batches that follow the snapshot. */
  async #rebuildProducers(): Promise<void> {
    const log = this.#log;
    const { isRecovering } = log.phase;
    // The producer states before `committedOffset` are no longer in memory, and can only be derived from the log.
    const statesAtEnd = log.end >= log.producers.committedOffset ? log.producers.statesAt(log.end) : null;
    const from = log.producers.truncate(log.end);
    let isComplete = log.segments.length > 0 && log.segments[0]!.base <= from;
    for (const segment of log.segments) {
      if (log.endOf(segment) <= from) continue;
      // During recovery a file may be missing, because a later WAL entry deletes the segment.
      if (isRecovering && segment.made && await this.#isMissing(segment)) {
        isComplete = false;
        continue;
      }
      try {
        const position = isRecovering || from <= segment.base || segment.written === 0 ? 0 : await this.#indexedBefore(segment, from);
        isComplete = await this.#applyToProducers(segment, position, from) && isComplete;
      } catch (error) {
        this.#rethrowUnlessRestorable(error);
        isComplete = false;
      }
    }
    if (!isComplete && statesAtEnd !== null) log.producers.correct(statesAtEnd);
  }

  /** Applies the intact batches from the offset `from` on to the producer states. Returns false if some batches are damaged. */
  async #applyToProducers(segment: Segment, position: number, from: number): Promise<boolean> {
    const log = this.#log;
    const bounds = log.boundsOf(segment);
    let isIntact = true;
    const stop = await this.#store.scan(segment, position, segment.written, (bytes, at, size) => {
      if (!hasValidCrc(bytes, at) || misplaced(bounds, bytes, at, size, -1) !== null) isIntact = false;
      // Compare the last offset of the batch: the first batch of a log may begin before the log start.
      else if (lastOffsetOf(bytes, at) >= from) log.applyToProducers(bytes, at, Infinity);
    });
    return isIntact && stop === segment.written;
  }
}
