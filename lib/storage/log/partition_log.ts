/**
 * The log of one partition. `append` assigns offsets and adds the batches to the next group commit. Records can be read once they are
 * durable in the WAL. They are written to their segment file later. Callers must check checksums and sequence numbers before they append.
 * Sources: KIP-98, KIP-101, KIP-734.
 */
import type { Deadline, Lease } from "../../io/mod.ts";
import type { Uuid } from "../../protocol/ids.ts";
import type { Int64 } from "../../protocol/int64.ts";
import { readBatchHeader, writeInt32 } from "../../protocol/records/mod.ts";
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
import type { GroupCommit, Participant } from "../wal/group_commit.ts";
import type { SegmentBounds } from "./segments/batch_place.ts";
import { DurableWaiters } from "./durable_waiters.ts";
import { LogAppends } from "./log_appends.ts";
import { LogChanges } from "./log_changes.ts";
import type { LogDamage } from "./log_damage.ts";
import type { LogDependencies } from "./log_dependencies.ts";
import { LogReads } from "./log_reads.ts";
import { LogRepair } from "./log_repair.ts";
import { LogState } from "./log_state.ts";
import { LogSyncs } from "./log_syncs.ts";
import type { ProducerStates } from "./producers/producers.ts";
import { digestOf, readCopy } from "./replica_reads.ts";
import { Segment } from "./segments/segment.ts";
import { SegmentStore } from "./segments/segment_store.ts";
import { SegmentWalk } from "./segments/segment_walk.ts";
import { restoreLog, type SerializedLog } from "./serialized_log.ts";
import { TailWriter } from "./tail_writer.ts";

export class StoredLog implements PartitionLog, Participant {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly walId = new Uint8Array(20);
  readonly store: SegmentStore;
  /** Repairs the log during recovery. Once the log is in use, call `truncateTo` and `inspect` instead. */
  readonly repair: LogRepair;
  readonly syncs: LogSyncs;
  /** Sequence number of the last WAL frame included in the restored state, or -1. Recovery replays only later frames for this log. */
  recoveredTo = -1;
  groupCommit: GroupCommit | null = null;
  groupCommitSlot = 0;
  readonly #dependencies: LogDependencies;
  readonly #state: LogState;
  readonly #appends: LogAppends;
  readonly #reads: LogReads;
  readonly #tailWriter: TailWriter;
  readonly #changes: LogChanges;
  readonly #waiters = new DurableWaiters();
  /** Settles when the last operation queued by `inTurn` has finished. */
  #turn: Promise<unknown> = Promise.resolve();
  /** Settles when the last operation queued by `rewriting` has finished. */
  #rewrites: Promise<unknown> = Promise.resolve();

  constructor(dependencies: LogDependencies, topicId: Uuid, partition: number, settings: LogSettings, directory: string, exists: boolean) {
    this.#dependencies = dependencies;
    this.topicId = topicId;
    this.partition = partition;
    this.walId.set(uuidToBytes(topicId));
    writeInt32(this.walId, 16, partition);
    this.store = new SegmentStore(dependencies, directory, exists);
    this.#state = new LogState(dependencies, this, settings);
    if (this.damage.isRepairable) this.store.onRecreated = (segment) => this.damage.suspectSegment(segment);
    this.#appends = new LogAppends(dependencies, this, this.#state);
    this.#reads = new LogReads(this.#state, dependencies.settings.decompressedBytesMax);
    this.repair = new LogRepair(this.#state, () => dependencies.changed(this));
    this.syncs = new LogSyncs(this.#state, dependencies.syncs);
    this.#tailWriter = new TailWriter(dependencies, this.#state, this.store, this.repair);
    this.#changes = new LogChanges(dependencies, this, this.#state, this.repair, () => this.#tailWriter.writeAll());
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
  get damage(): LogDamage {
    return this.#state.damage;
  }
  get cleanedTo(): number {
    return this.#state.cleanedTo;
  }
  get isCompacted(): boolean {
    const { settings, sparseTo, start } = this.#state;
    return settings.cleanupPolicy.compact || sparseTo > start;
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
    this.#state.purgeOffset = offset;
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
    return this.#state.end === 0 && !this.store.mayExist && !this.#changes.isChanging;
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

  append(bytes: Uint8Array, lease: Lease, leaderEpoch: number, nowWallMs: number, internal = false): ReturnType<LogAppends["append"]> {
    return this.#appends.append(bytes, lease, leaderEpoch, nowWallMs, internal);
  }

  appendCopy(bytes: Uint8Array, lease: Lease, nowWallMs: number): void {
    this.#appends.appendCopy(bytes, lease, nowWallMs);
  }

  whenDurable(offset: number, done: (error: Error | null) => void): void {
    if (this.#state.durableEnd > offset) return done(null);
    this.#waiters.push(offset, done);
  }

  advanceHighWatermark(offset: number): void {
    const committedEnd = Math.min(offset, this.#state.end);
    if (committedEnd <= this.#state.committedEnd) return;
    this.#state.committedEnd = committedEnd;
    this.#state.producers.committed(this.highWatermark, this.#state.end);
    this.#dependencies.changed(this);
  }

  /** Marks the records below `end` as durable. Called by the group commit. */
  committed(end: number): void {
    this.#appends.becomeDurable(end);
    this.#state.producers.committed(this.highWatermark, this.#state.end);
    this.#dependencies.changed(this);
    this.#waiters.passed(end);
  }

  /** Reports an error to all callers that wait for durable records. Called by the group commit. */
  failed(error: Error): void {
    this.#waiters.failAll(error);
  }

  mayBypassWal(end: number): boolean {
    return this.#state.isCheapToSerialize && !this.#changes.isChanging && this.#tailWriter.mayBypassWal(end);
  }

  async writeBypassingWal(end: number): Promise<boolean> {
    try {
      return await this.inTurn(() => this.#tailWriter.writeBypassingWal(end, { bypassCache: this.#appends.isFollowing }));
    } catch (error) {
      if (!this.isClosed) throw error;
      return false;
    }
  }

  syncSegments(): Promise<void> {
    return this.syncs.syncSegments();
  }

  stateAt(end: number): string {
    return this.#state.toJson(end);
  }

  read(fromOffset: number, endOffset: number, maxBytes: number, atLeastOne: boolean, deadline: Deadline): Promise<LogRead> {
    return this.#reads.read(fromOffset, endOffset, maxBytes, atLeastOne, deadline);
  }

  readCopy(fromOffset: number, endOffset: number, deadline: Deadline): Promise<ReplicaCopy | null> {
    return readCopy(this, this.#reads, fromOffset, endOffset, deadline);
  }

  digest(fromOffset: number, endOffset: number, deadline: Deadline): Promise<LogDigest> {
    return digestOf(this, fromOffset, endOffset, deadline);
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
    await this.#changes.advanceStart(offset);
  }

  async truncateTo(offset: number, _deadline: Deadline): Promise<void> {
    this.#state.phase.check();
    await this.#changes.truncate(offset);
  }

  async resetTo(offset: number, _deadline: Deadline): Promise<void> {
    this.#state.phase.check();
    await this.#changes.reset(offset);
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
    return this.#state.serialize();
  }

  /** Restores the log's state. @param recoveredTo number of the WAL frame that contained `saved`, or -1 if it came from a checkpoint. */
  restore(saved: SerializedLog, recoveredTo = -1): void {
    restoreLog(this.#state, saved);
    this.recoveredTo = recoveredTo;
    // The checkpoint still has an older state.
    if (recoveredTo >= 0) this.#dependencies.changed(this);
  }

  /** Runs `work` after all earlier calls have finished, so that only one operation at a time changes the files. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(work);
    // Errors go to the caller only. The next operation runs in any case.
    this.#turn = done.then(() => {}, () => {});
    return done;
  }

  /** Writes all durable batches that are still in memory to the segment files, without a sync. */
  flush(): Promise<void> {
    return this.inTurn(() => this.#tailWriter.writeAll());
  }

  /** Writes up to `bytesMax` of durable batches from memory to a segment file. Exceeds the limit only if a single append is larger. */
  async flushSome(bytesMax: number): Promise<void> {
    await this.inTurn(() => this.#tailWriter.writeSome(bytesMax));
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
    this.#appends.replay(bytes, baseOffset, staysValid);
  }

  /** Moves the log start during recovery, and deletes the segments below it. */
  replayStart(offset: number): Promise<void> {
    return this.#changes.replayStart(offset);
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
    this.#state.segments.push(new Segment(this.#state.end));
    this.#dependencies.changed(this);
  }

  /**
   * Replaces old segments with the compacted `segment`, whose file must be complete and synced. Recovery finishes this after a crash.
   * Returns false if an old segment is gone, or if the log was truncated meanwhile (its counter no longer equals `truncations`).
   */
  swap(replaced: readonly Segment[], segment: Segment, cleanedTo: number, truncations: number): Promise<boolean> {
    return this.#changes.swap(replaced, segment, cleanedTo, truncations);
  }

  /** Like `swap`, for a segment whose damaged records were replaced by copies. */
  swapRestored(replaced: readonly Segment[], segment: Segment, truncations: number): Promise<boolean> {
    return this.#changes.swap(replaced, segment, null, truncations);
  }

  /** Prepares for copies from other replicas, which are compacted only up to `cleanedTo` and may have gaps below `sparseTo`. */
  expectCopies(cleanedTo: number, sparseTo: number): void {
    this.#state.sparseTo = Math.max(this.#state.sparseTo, this.#state.cleanedTo, sparseTo);
    this.#state.cleanedTo = Math.min(this.#state.cleanedTo, cleanedTo);
  }

  /** Runs `work`, which writes swap files, after all earlier calls have finished. */
  rewriting(work: () => Promise<void>): Promise<void> {
    const done = this.#rewrites.then(work);
    this.#rewrites = done.then(() => {}, () => {}); // Errors go to the caller only.
    return done;
  }

  walk(segment: Segment): SegmentWalk {
    return new SegmentWalk(this.#state, segment);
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
    return this.#changes.replayTruncate(offset);
  }

  /** Reports segment files that are missing or too short, and removes unused files. Runs after startup. */
  inspect(): Promise<void> {
    return this.inTurn(() => this.repair.inspect());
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
}
