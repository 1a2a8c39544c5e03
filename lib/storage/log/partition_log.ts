/**
 * The log of one partition. `append` assigns offsets and adds the batches to the next group commit. Records can be read once they are
 * durable in the WAL. They are written to their segment file later. Callers must check checksums and sequence numbers before they append.
 *
 * This class decides what goes to the WAL and to the segment files, and in which order. `LogState` owns the offsets. Moving the log start,
 * truncating and replacing segments are written to the WAL first, and run one at a time, so that recovery can repeat them in the same order.
 * Sources: KIP-98, KIP-101, KIP-734.
 */
import { invariant } from "../../base/mod.ts";
import { type BufferRef, Closed, type Deadline, unpooled } from "../../io/mod.ts";
import type { Uuid } from "../../protocol/ids.ts";
import type { Int64 } from "../../protocol/int64.ts";
import {
  baseOffsetOf,
  batchSize,
  lastOffsetOf,
  patchBaseOffset,
  patchLeaderEpoch,
  readBatchHeader,
  wholeBatchAt,
  writeInt32,
} from "../../protocol/records/mod.ts";
import { uuidToBytes } from "../../protocol/wire/mod.ts";
import { OffsetOutOfRange } from "../errors.ts";
import type { AbortedEntry } from "./segments/aborted_transactions.ts";
import type {
  ActiveProducer,
  EpochEnd,
  LogDigest,
  LogRead,
  LogSettings,
  MarkerCheck,
  PartitionLog,
  ReplicaCopy,
  SequenceCheck,
  TimestampOffset,
  TransactionMarker,
} from "../types.ts";
import { isInCluster, type StorageSettings } from "../settings.ts";
import type { LogChange } from "../wal/entry.ts";
import type { GroupCommit, Participant } from "../wal/group_commit.ts";
import type { SegmentBounds } from "./segments/batch_place.ts";
import { DurableWaiters } from "./durable_waiters.ts";
import { LogDamage } from "./log_damage.ts";
import { LogReads } from "./log_reads.ts";
import { LogRepair } from "./log_repair.ts";
import { LogState } from "./log_state.ts";
import { LogSyncs, type SegmentSyncs } from "./log_syncs.ts";
import type { ProducerStates } from "./producers/producers.ts";
import type { Segment } from "./segments/segment.ts";
import { SegmentStore, type StoreDependencies } from "./segments/segment_store.ts";
import type { SerializedLog, SwappedSegment } from "./serialized_log.ts";
import type { BufferedBatches, TailEntry } from "./tail.ts";

/** Limit for a single write to a segment. Larger writes take milliseconds and would delay group commits. */
export const WRITE_BYTES_MAX = 512 * 1024;
const WRITE_CHUNKS_MAX = 1024;
const SINGLE_BROKER_ADVICE = "restore its files from a backup and restart, or delete the topic";
/** A node of a cluster repairs missing and damaged segments. Its logs go offline only if it cannot use or change their files. */
const CLUSTER_ADVICE = "remove the cause and restart the node";

/** The functions and objects that a log needs from the rest of the storage module. */
export interface LogDependencies extends StoreDependencies {
  readonly settings: StorageSettings;
  /** Runs the segment syncs of all logs one after the other. */
  readonly syncs: SegmentSyncs;
  /** Checks whether an append is possible now. @throws {Overloaded} @throws {DiskFull} @throws {Closed} @throws {StorageFailed} */
  admit(byteLength: number, internal: boolean, isTieredCopy?: boolean): void;
  /** Adds appended batches to the current group commit. */
  commit(log: StoredLog, baseOffset: number, end: number, bytes: Uint8Array): void;
  /**
   * Writes an entry to the WAL and resolves when it is durable.
   * @param becameDurable called synchronously at the end of the group commit, before any checkpoint can start.
   */
  record(write: (group: GroupCommit) => void, becameDurable?: () => void): Promise<void>;
  /**
   * Reports bytes that are durable in the WAL but not yet in their segment file.
   * @param isInNetworkBuffer true if the bytes still occupy the network buffer in which they were received.
   */
  unwritten(log: StoredLog, byteLength: number, isInNetworkBuffer: boolean): void;
  /** Reports that bytes counted by `unwritten` have now been written to their segment file, or discarded. */
  written(byteLength: number, isInNetworkBuffer: boolean): void;
  /** Includes the log in the next checkpoint. */
  changed(log: StoredLog): void;
  /** Reports that a log has a new hole, or records that may be damaged. */
  damaged(log: StoredLog): void;
  countDamage(what: "found" | "repaired"): void;
  /** Reports that a log has gone offline. */
  wentOffline(): void;
  /** Runs `remove` after the delay. If the storage closes earlier, the next start removes the files. */
  removeLater(delayMs: number, what: string, remove: () => Promise<void>): void;
}

export class StoredLog implements PartitionLog, Participant {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly walId = new Uint8Array(20);
  readonly store: SegmentStore;
  readonly damage: LogDamage;
  /** Repairs the log during recovery. Once the log is in use, call `truncateTo` and `inspect` instead. */
  readonly repair: LogRepair;
  readonly syncs: LogSyncs;
  /** Sequence number of the last WAL frame included in the restored state, or -1. Recovery replays only later frames for this log. */
  recoveredTo = -1;
  compactingTo = 0;
  readonly tier = { startOffset: 0, uploadedEnd: 0 };
  replication: PartitionLog["replication"] = null;
  groupCommit: GroupCommit | null = null;
  groupCommitSlot = 0;
  readonly #dependencies: LogDependencies;
  readonly #state: LogState;
  readonly #reads: LogReads;
  readonly #waiters = new DurableWaiters();
  /**
   * True if the latest append was replicated from a leader, which means that the local replica is a follower.
   * Followers serve no consumers, so their large writes bypass the page cache.
   */
  #isFollowing = false;
  /** Number of changes that wait or run. They may be waiting for a group commit, so a group commit that waited for them would deadlock. */
  #changeCount = 0;
  /** Settles when the last operation queued by `runExclusive` has finished. */
  #lastExclusive: Promise<unknown> = Promise.resolve();
  /** Settles when the last operation queued by `rewriting` has finished. */
  #rewrites: Promise<unknown> = Promise.resolve();

  constructor(dependencies: LogDependencies, topicId: Uuid, partition: number, settings: LogSettings, directory: string, exists: boolean) {
    this.#dependencies = dependencies;
    this.topicId = topicId;
    this.partition = partition;
    this.walId.set(uuidToBytes(topicId));
    writeInt32(this.walId, 16, partition);
    this.store = new SegmentStore(dependencies, directory, exists);
    const { io, settings: storage } = dependencies;
    const state = this.#state = new LogState(io.clock, this, settings, storage.producersPerLogMax, (reason) => {
      dependencies.wentOffline();
      const advice = isInCluster(storage) ? CLUSTER_ADVICE : SINGLE_BROKER_ADVICE;
      storage.log("error", `A partition is offline: ${advice}`, { topicId, partition, directory, reason });
    });
    const damage = this.damage = new LogDamage(io, state, this.store, isInCluster(storage), {
      changed: () => dependencies.damaged(this),
      count: dependencies.countDamage,
      report: storage.log,
      whenFilesChanged: () => this.runExclusive(() => Promise.resolve()),
    });
    if (damage.isRepairable) this.store.onRecreated = (segment) => damage.suspectSegment(segment);
    this.#reads = new LogReads(state, this.store, damage, Math.min(storage.decompressedBytesMax, storage.searchedBytesMax));
    this.repair = new LogRepair(io, storage.log, state, this.store, damage, () => dependencies.changed(this));
    this.syncs = new LogSyncs(io, dependencies.syncs, state, this.store, damage);
  }

  get logStartOffset(): number {
    return this.#state.start;
  }
  get logEndOffset(): number {
    return this.#state.end;
  }
  get durableEndOffset(): number {
    return this.#state.durableEnd;
  }
  get highWatermark(): number {
    return this.#state.highWatermark;
  }
  get offlineReason(): string | null {
    return this.#state.phase.offlineReason;
  }
  get cleanedTo(): number {
    return this.#state.cleanedTo;
  }
  get isCompacted(): boolean {
    return this.#state.isCompacted;
  }
  get uncleanEpoch(): number {
    return this.#state.uncleanEpoch;
  }
  set uncleanEpoch(leaderEpoch: number) {
    if (leaderEpoch === this.#state.uncleanEpoch) return;
    this.#state.uncleanEpoch = leaderEpoch;
    this.#dependencies.changed(this);
  }
  get unverified(): PartitionLog["unverified"] {
    return this.#state.unverified;
  }
  set unverified(doubt: PartitionLog["unverified"]) {
    if (doubt === this.#state.unverified) return;
    this.#state.unverified = doubt;
    this.#dependencies.changed(this);
  }
  get purgeOffset(): number {
    return this.#state.purgeOffset;
  }
  set purgeOffset(offset: number) {
    this.#state.allowPurgeBelow(offset);
  }
  get latestEpoch(): number {
    return this.#state.epochs.latest;
  }
  get sizeBytes(): number {
    return this.#state.sizeBytes;
  }
  get firstUnstableOffset(): number {
    return this.#state.firstUnstableOffset;
  }
  get settings(): LogSettings {
    return this.#state.settings;
  }
  get hasSegmentsBelowStart(): boolean {
    return this.#state.hasSegmentsBelowStart;
  }
  get segments(): readonly Segment[] {
    return this.#state.segments;
  }
  boundsOf(segment: Segment): SegmentBounds {
    return this.#state.boundsOf(segment);
  }
  get producerStates(): ProducerStates {
    return this.#state.producers;
  }
  get isClosed(): boolean {
    return this.#state.phase.isClosed;
  }
  /** Whether the log has no records, no files, and no change in progress. Its deletion then needs no WAL entry. */
  get isBlank(): boolean {
    return this.#state.end === 0 && !this.store.mayExist && this.#changeCount === 0;
  }
  /** Changes with each truncation. Callers that wait for I/O compare the value to notice a truncation in the meantime. */
  get truncations(): number {
    return this.#state.truncations;
  }
  /** End of the records that are in the segment files. */
  get writtenEnd(): number {
    return Math.min(this.#state.tail.start, this.#state.durableEnd);
  }
  get hasUnwritten(): boolean {
    return this.#state.tail.hasDurable;
  }

  bytesFrom(offset: number): number {
    const { segments, end: logEnd } = this.#state;
    let bytes = 0;
    for (let at = segments.length - 1, end = logEnd; at >= 0 && end > offset; end = segments[at--]!.base) {
      const { base, size } = segments[at]!;
      bytes += base >= offset ? size : Math.round(size * (end - offset) / (end - base));
    }
    return bytes;
  }

  checkSequence(batch: Uint8Array, isNewEpoch?: boolean): SequenceCheck {
    return this.#state.producers.check(readBatchHeader(batch), isNewEpoch);
  }

  checkMarker(marker: TransactionMarker): MarkerCheck {
    return this.#state.producers.checkMarker(marker);
  }

  isInTransaction(producerId: number, producerEpoch: number): boolean {
    return this.#state.producers.isInTransaction(producerId, producerEpoch);
  }

  abortedTransactions(from: number, end: number): Promise<readonly AbortedEntry[]> {
    return this.#reads.abortedTransactions(from, end);
  }

  append(
    bytes: Uint8Array,
    bufferRef: BufferRef,
    leaderEpoch: number,
    nowWallMs: number,
    internal = false,
  ): { readonly baseOffset: number; readonly lastOffset: number } {
    this.#state.phase.checkAppend();
    this.#dependencies.admit(bytes.length, internal);
    this.#isFollowing = false;
    const baseOffset = this.#state.end;
    let end = baseOffset;
    let read = 0;
    // This code runs for every produce request, and a loop is faster than `forEachBatch`.
    for (let size; (size = wholeBatchAt(bytes, read)) > 0; read += size) {
      patchBaseOffset(bytes, read, end);
      patchLeaderEpoch(bytes, read, leaderEpoch);
      end = lastOffsetOf(bytes, read) + 1;
    }
    invariant(read === bytes.length && read > 0, "only whole batches are appended");
    const buffered = this.#buffer(bytes, bufferRef);
    this.#state.append(buffered, end, nowWallMs);
    this.#dependencies.commit(this, baseOffset, end, buffered.bytes);
    return { baseOffset, lastOffset: end - 1 };
  }

  appendCopy(bytes: Uint8Array, bufferRef: BufferRef, nowWallMs: number): void {
    this.#state.phase.checkAppend();
    this.#dependencies.admit(bytes.length, true, this.settings.localRetention !== undefined);
    this.#isFollowing = true;
    const logEnd = this.#state.end;
    const buffered = this.#buffer(bytes, bufferRef);
    this.#state.appendCopy(buffered, nowWallMs);
    // Store the log end in the WAL, not the offset of the first batch. Recovery then knows that a gap before this batch is intended, and
    // that no records are missing.
    this.#dependencies.commit(this, logEnd, this.#state.end, buffered.bytes);
  }

  whenDurable(offset: number, done: (error: Error | null) => void): void {
    if (this.#state.durableEnd > offset) return done(null);
    this.#waiters.push(offset, done);
  }

  advanceHighWatermark(offset: number): void {
    if (this.#state.markCommitted(offset)) this.#dependencies.changed(this);
  }

  /** Marks the records below `end` as durable. Called by the group commit. */
  committed(end: number): void {
    this.#markDurable(end);
    this.#state.commitProducers();
    this.#dependencies.changed(this);
    this.#waiters.passed(end);
  }

  /** Reports an error to all callers that wait for durable records. Called by the group commit. */
  failed(error: Error): void {
    this.#waiters.failAll(error);
  }

  mayBypassWal(end: number): boolean {
    return this.#state.isCheapToSerialize && this.#changeCount === 0 && this.#fitsOneSegment(end);
  }

  async writeBypassingWal(end: number): Promise<boolean> {
    try {
      return await this.runExclusive(() => this.#writeBypassingWal(end));
    } catch (error) {
      if (!this.isClosed) throw error;
      return false;
    }
  }

  syncSegments(): Promise<void> {
    return this.syncs.syncSegments();
  }

  stateAt(end: number): string {
    return this.#state.toJson(end, this.damage.range);
  }

  read(fromOffset: number, endOffset: number, maxBytes: number, atLeastOne: boolean, deadline: Deadline): Promise<LogRead> {
    return this.#reads.read(fromOffset, endOffset, maxBytes, atLeastOne, deadline);
  }

  readCopy(fromOffset: number, endOffset: number, deadline: Deadline): Promise<ReplicaCopy | null> {
    return this.#reads.readCopy(fromOffset, endOffset, deadline);
  }

  digest(fromOffset: number, endOffset: number, deadline: Deadline): Promise<LogDigest> {
    return this.#reads.digest(fromOffset, endOffset, deadline, (segment) => this.checkFiles(segment));
  }

  hasUnrepairedFrom(offset: number): boolean {
    return this.damage.holes.some(({ nextOffset, state }) => nextOffset > offset && state !== "repairing");
  }

  readRecent(fromOffset: number, maxBytes: number): LogRead | null {
    return this.#reads.readRecent(fromOffset, maxBytes);
  }

  findTimestamp(target: Int64, endOffset: number, deadline: Deadline): Promise<TimestampOffset | null> {
    return this.#reads.findTimestamp(target, endOffset, deadline);
  }

  maxTimestamp(endOffset: number, deadline: Deadline): Promise<TimestampOffset | null> {
    return this.#reads.maxTimestamp(endOffset, deadline);
  }

  /** Visits the batches from `from` to `end` in offset order. `visit` returns false to stop. */
  scan(
    from: number,
    end: number,
    deadline: Deadline,
    visit: (bytes: Uint8Array, at: number, size: number) => boolean | void,
  ): Promise<void> {
    return this.#reads.scan(from, end, deadline, visit);
  }

  epochEnd(leaderEpoch: number): EpochEnd {
    return this.#state.epochs.end(leaderEpoch, this.#state.start, this.#state.end);
  }

  epochAt(offset: number): number {
    return this.#state.epochs.at(offset);
  }

  producers(): readonly ActiveProducer[] {
    return this.#state.producers.list();
  }

  async advanceLogStart(offset: number, _deadline: Deadline): Promise<void> {
    this.#state.phase.check();
    const { start, highWatermark } = this.#state;
    if (offset > highWatermark) throw new OffsetOutOfRange(offset, start, highWatermark);
    await this.#queueChange(async () => {
      // A truncation that ran before this change may have lowered the high watermark.
      const target = Math.max(Math.min(offset, this.#state.highWatermark), this.#state.start);
      // If the log start is there already, only the segments below it remain to be deleted.
      if (target === this.#state.start && !this.#state.hasSegmentsBelowStart) return;
      this.#state.phase.check();
      await this.#changeStart(target, () => {
        this.#state.moveStart(target);
        return this.#dropBelowStart();
      });
    });
  }

  async truncateTo(offset: number, _deadline: Deadline): Promise<void> {
    this.#state.phase.check();
    await this.#queueChange(async () => {
      if (offset >= this.#state.end) return;
      await this.#state.phase.truncate(async () => {
        // First write all records from memory to the segments. If the disk is full, this fails before the truncation has changed anything.
        await this.#writeAll();
        const end = await this.repair.endBefore(offset);
        await this.#change({ kind: "truncate", offset: end }, async () => {
          await this.#truncate(end);
          this.#state.phase.check(); // If the log was closed meanwhile, the next start completes the truncation.
        });
      });
    });
  }

  async resetTo(offset: number, _deadline: Deadline): Promise<void> {
    this.#state.phase.check();
    await this.#queueChange(async () => {
      const { start, end } = this.#state;
      if (offset <= end) throw new OffsetOutOfRange(offset, start, end);
      await this.#state.phase.truncate(() => this.#changeStart(offset, () => this.#reset(offset)));
    });
  }

  configure(settings: LogSettings): void {
    this.#state.configure(settings);
  }

  // ── methods for the storage module only ─────────────────────────────────────────────────────────────────────────────────

  /** Makes all further appends and reads fail. Call `discard` to free the memory after the last group commit with this log has ended. */
  close(): void {
    this.#state.phase.close();
  }

  /** Makes all further use of this log fail, and logs the reason. Other logs are not affected. */
  takeOffline(reason: string): void {
    this.#state.phase.takeOffline(reason);
  }

  /** Returns the state for the checkpoint. Includes only durable records. */
  serialize(): SerializedLog {
    return this.#state.serialize(this.#state.durableEnd, this.damage.range);
  }

  /** Restores the log's state. @param recoveredTo number of the WAL frame that contained `saved`, or -1 if it came from a checkpoint. */
  restore(saved: SerializedLog, recoveredTo = -1): void {
    this.#state.restore(saved);
    if (saved.damage !== undefined) this.damage.suspect(saved.damage);
    this.recoveredTo = recoveredTo;
    // The checkpoint still has an older state.
    if (recoveredTo >= 0) this.#dependencies.changed(this);
  }

  /** Runs `work` after all earlier calls have finished, so that only one operation at a time changes the files. */
  runExclusive<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#lastExclusive.then(work);
    // Errors go to the caller only. The next operation runs in any case.
    this.#lastExclusive = done.then(() => {}, () => {});
    return done;
  }

  /** Writes all durable batches that are still in memory to the segment files, without a sync. */
  flush(): Promise<void> {
    return this.runExclusive(() => this.#writeAll());
  }

  /** Writes up to `bytesMax` of durable batches from memory to a segment file. Exceeds the limit only if a single append is larger. */
  async flushSome(bytesMax: number): Promise<void> {
    await this.runExclusive(() => this.#writeSome(bytesMax));
  }

  /** Frees the memory of a closed log. */
  discard(): void {
    for (const { bytes, isInNetworkBuffer, lastOffset } of this.#state.tail.clear()) {
      if (lastOffset < this.#state.durableEnd) this.#dependencies.written(bytes.length, isInNetworkBuffer);
    }
  }

  /**
   * Replays the batches of a WAL entry during recovery. Skips batches that are already in the segments.
   * @param baseOffset the log end offset at the time of the original append.
   * @param staysValid true if `bytes` stays valid after this call and need not be copied.
   */
  replayAppend(bytes: Uint8Array, baseOffset: number, staysValid: boolean): void {
    let start = 0;
    /** Offset at which the replay continues: after the skipped batches, or `baseOffset` if none is skipped. */
    let first = baseOffset;
    for (let last; start < bytes.length && (last = lastOffsetOf(bytes, start)) < this.#state.end; start += batchSize(bytes, start)) {
      first = last + 1;
    }
    if (start === bytes.length) return;
    const rest = start === 0 ? bytes : bytes.subarray(start);
    // Only an empty log can take a batch that begins below its end. Otherwise the entry belongs to a log that was removed later.
    const isEmptyAtFirst = this.#state.start === first && this.#state.end === first;
    if (!isEmptyAtFirst) first = Math.min(first, baseOffsetOf(rest));
    if (!this.#state.continueAt(first, baseOffset)) return;
    const buffered = staysValid ? { bytes: rest, bufferRef: unpooled, isInNetworkBuffer: false } : this.#buffer(rest, null);
    this.#state.appendCopy(buffered, this.#dependencies.io.clock.wall());
    this.#markDurable(this.#state.end);
    this.#dependencies.changed(this);
  }

  /** Moves the log start to `offset` during recovery. If `offset` is above the log end, empties the log and continues at `offset`. */
  replayStart(offset: number): Promise<void> {
    return this.runExclusive(async () => {
      if (offset > this.#state.end) return await this.#reset(offset);
      this.#state.moveStart(offset);
      this.#dependencies.changed(this);
      await this.#dropBelowStart();
    });
  }

  /** Removes producers whose last batch is older than `oldestMs`. */
  expireProducers(oldestMs: number): void {
    if (this.#state.producers.expire(oldestMs) > 0) this.#dependencies.changed(this);
  }

  /** Starts a new segment, so that retention and compaction can process the current one. Does nothing during a truncation. */
  roll(): void {
    const active = this.#state.segments.at(-1);
    if (active === undefined || active.size === 0 || this.#state.phase.isTruncating) return;
    active.seal();
    this.#state.startSegment();
    this.#dependencies.changed(this);
  }

  /**
   * Replaces segments with their compacted or repaired version, whose file must be complete and synced.
   * Recovery finishes this after a crash.
   * @param truncations the log's truncation counter at the start of the compaction.
   * @param cleanedTo the new value of `LogState.cleanedTo`. Null if `segment` comes from a repair, which leaves no gaps of its own.
   * @returns false if the log was truncated or one of the old segments was deleted during the compaction.
   */
  swap(replaced: readonly Segment[], segment: Segment, cleanedTo: number | null, truncations: number): Promise<boolean> {
    return this.#queueChange(async () => {
      const { segments } = this.#state;
      const at = segments.indexOf(replaced[0]!);
      const isTruncated = this.#state.truncations !== truncations;
      const hasAllReplaced = at >= 0 && replaced.every((old, index) => segments[at + index] === old);
      if (this.#state.phase.isClosed || isTruncated || !hasAllReplaced) return false;
      const swapped: SwappedSegment = cleanedTo === null ? { restored: segment.serialize(0) } : segment.serialize(0);
      const change = { kind: "swap", replaced: replaced.map(({ base }) => base), segment: JSON.stringify(swapped) } as const;
      await this.#change(change, () =>
        this.#state.replaceFiles(async () => {
          await this.store.finishSwap(replaced, segment);
          this.#state.replaceSegments(at, replaced.length, segment, cleanedTo !== null);
          // A compaction that was planned before a repair must not run. It would write a swap file without a new checkpoint.
          if (cleanedTo === null) this.#state.countTruncation();
          else this.#state.markCleaned(cleanedTo);
        }));
      return true;
    });
  }

  /** Prepares for copies from other replicas, which are compacted only up to `cleanedTo` and may have gaps below `sparseTo`. */
  expectCopies(cleanedTo: number, sparseTo: number): void {
    this.#state.expectCopies(cleanedTo, sparseTo);
  }

  /** Runs `work`, which writes swap files, after all earlier calls have finished. */
  rewriting(work: () => Promise<void>): Promise<void> {
    const done = this.#rewrites.then(work);
    this.#rewrites = done.then(() => {}, () => {}); // Errors go to the caller only.
    return done;
  }

  /** Opens the files of a segment again, because an open file can still be read after it was removed. Rebuilds a damaged index. */
  async checkFiles(segment: Segment): Promise<void> {
    const isCurrent = this.#state.watch(segment);
    if (!isCurrent()) return;
    this.store.closeFiles(segment);
    if (await this.store.index.verify(segment) || !isCurrent()) return;
    await this.store.index.loadIfPossible(segment, this.boundsOf(segment).isDense);
    if (!segment.index.isComplete || !isCurrent()) return;
    this.damage.indexRebuilt(segment);
    this.#dependencies.changed(this);
  }

  /** Truncates the log to `offset` during recovery. A batch that contains `offset` is removed whole. */
  replayTruncate(offset: number): Promise<void> {
    return this.runExclusive(() => this.#truncate(offset));
  }

  /** Reports segment files that are missing or too short, and removes unused files. Runs after startup. */
  inspect(): Promise<void> {
    return this.runExclusive(() => this.repair.inspect());
  }

  /** Runs background work on the files of this log. Ignores errors if the log was deleted meanwhile. */
  async unlessClosed(work: () => Promise<unknown>): Promise<void> {
    try {
      if (!this.isClosed) await work();
    } catch (error) {
      if (!this.isClosed) throw error;
      this.#dependencies.io.coveragePoint("storage.log.deleted_meanwhile");
    }
  }

  // ── appends ───────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns the batches in a buffer that the tail can keep. Small appends are copied. Large ones stay in the caller's buffer. */
  #buffer(bytes: Uint8Array, bufferRef: BufferRef | null): BufferedBatches {
    if (bufferRef !== null && bytes.length > this.#dependencies.settings.copyBytesMax) {
      bufferRef.retain();
      return { bytes, bufferRef, isInNetworkBuffer: true };
    }
    const copy = this.#dependencies.pool.take(bytes.length);
    copy.bytes.set(bytes);
    return { bytes: copy.bytes, bufferRef: copy, isInNetworkBuffer: false };
  }

  #markDurable(end: number): void {
    this.#state.markDurable(end, ({ bytes, isInNetworkBuffer }) => this.#dependencies.unwritten(this, bytes.length, isInNetworkBuffer));
  }

  // ── changes that are written to the WAL first ─────────────────────────────────────────────────────────────────────

  /** Like `runExclusive`, for work that waits for a group commit. */
  async #queueChange<T>(work: () => Promise<T>): Promise<T> {
    this.#changeCount++;
    try {
      return await this.runExclusive(work);
    } finally {
      this.#changeCount--;
    }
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
      const { topicId, partition } = this;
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
    await this.#dependencies.record((group) => group.entries.change(this.walId, change), () => {
      this.#state.beginChange(change, this.damage.range);
      this.#dependencies.changed(this);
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
    this.#state.endChange();
    this.#dependencies.changed(this);
  }

  /** Deletes all records and continues at `offset`. First changes the state in memory, which cannot fail, and then removes the files. */
  async #reset(offset: number): Promise<void> {
    this.#failWaiters(offset);
    this.discard();
    const segments = this.#state.resetTo(offset);
    this.#dependencies.changed(this);
    for (const segment of segments) if (segment.made) await this.#retire(segment);
    await this.repair.markStart();
  }

  #failWaiters(offset: number): void {
    const { partition, topicId } = this;
    this.failed(new Closed(`partition ${partition} of topic ${topicId} from offset ${offset}, where it was truncated`));
  }

  async #truncate(offset: number): Promise<void> {
    this.#state.countTruncation();
    this.#failWaiters(offset);
    await this.#writeAll();
    await this.repair.truncate(offset);
    await this.repair.markStart();
    // Change the counter a second time. An operation that started during the truncation may have seen the old log end and must notice the
    // change.
    this.#state.countTruncation();
  }

  /** Removes segments that lie entirely below the log start. Their files are deleted after the topic's `file.delete.delay.ms`. */
  async #dropBelowStart(): Promise<void> {
    while (this.#state.hasSegmentsBelowStart) {
      // Write only if this segment has batches in memory. On a full disk, writes fail until old segments are deleted.
      const { written, size } = this.#state.segments[0]!;
      if (written < size) await this.#writeAll();
      const segment = this.#state.removeFirstSegment();
      this.#dependencies.changed(this);
      if (segment.made) await this.#retire(segment);
    }
    await this.repair.markStart();
  }

  async #retire(segment: Segment): Promise<void> {
    const { store } = this;
    await store.retire(segment);
    this.#dependencies.removeLater(this.#state.settings.fileDeleteDelayMs, store.path(segment, ".log"), () => store.remove(segment, true));
  }

  // ── writes from memory to the segment files ───────────────────────────────────────────────────────────────────────

  /** Writes all durable batches to the segment files, without a sync. Like the other writes, it must run within `runExclusive`. */
  async #writeAll(): Promise<void> {
    while (await this.#writeSome(WRITE_BYTES_MAX));
  }

  /**
   * Writes up to `bytesMax` of the oldest durable batches to their segment. Exceeds the limit only if a single append is larger.
   * Returns false if there was nothing to write, or if the log is closed.
   */
  async #writeSome(bytesMax: number): Promise<boolean> {
    if (!this.#state.phase.isClosed) await this.repair.trimToCheckpoint();
    if (this.#state.phase.isClosed) return false;
    const next = this.#state.tail.next(this.#state.durableEnd, bytesMax, WRITE_CHUNKS_MAX);
    const first = next[0];
    if (first === undefined) return false;
    const { segment } = first;
    invariant(first.position === segment.written, "a segment is written without gaps");
    const isWritten = first.position < segment.bypassEnd;
    const run = isWritten ? next.filter(({ position }) => position < segment.bypassEnd) : next;
    const byteLength = lengthOf(run);
    if (isWritten) segment.written += byteLength;
    else await this.store.write(segment, run.map(({ bytes }) => bytes), byteLength);
    // A node that stops discards the tail without waiting for this write.
    if (this.#state.phase.isClosed) return false;
    this.#state.tail.shift(run.length);
    for (const { bytes, isInNetworkBuffer } of run) this.#dependencies.written(bytes.length, isInNetworkBuffer);
    return true;
  }

  /** Returns true if the pending batches below `end` can bypass the WAL: they must all belong to one segment. */
  #fitsOneSegment(end: number): boolean {
    const run = this.#state.tail.pendingBelow(end);
    const segment = run[0]?.segment;
    return segment !== undefined && run.at(-1)!.segment === segment && this.#state.phase.isUsable;
  }

  /**
   * Writes the batches of a large commit directly to their segment, bypassing the WAL. Does not sync.
   * @param end end offset of the batches.
   * @returns false if the batches can no longer bypass the WAL (see `mayBypassWal`).
   */
  async #writeBypassingWal(end: number): Promise<boolean> {
    // Recovery will skip the log's earlier WAL entries, so their batches must be in the files, too. If the previous batches came from a
    // large commit to the same segment, they are there already, and can stay in memory for readers.
    const first = this.#state.tail.pendingBelow(end)[0];
    const followsLargeCommit = first !== undefined && first.position > 0 && first.position === first.segment.bypassEnd;
    if (!followsLargeCommit) await this.#writeAll();
    if (!this.#fitsOneSegment(end)) return false;
    const { segment } = this.#state.tail.pendingBelow(end)[0]!;
    // The file already has some batches if an earlier attempt found no disk space.
    const run = this.#state.tail.pendingBelow(end).filter(({ position }) => position >= segment.bypassEnd);
    if (run.length === 0) return true;
    invariant(run[0]!.position === Math.max(segment.written, segment.bypassEnd), "a segment is written without gaps");
    await this.store.writeBypassingWal(segment, run.map(({ bytes }) => bytes), run[0]!.position, lengthOf(run), {
      bypassCache: this.#isFollowing,
    });
    return true;
  }
}

function lengthOf(entries: readonly TailEntry[]): number {
  let byteLength = 0;
  for (const { bytes } of entries) byteLength += bytes.length;
  return byteLength;
}
