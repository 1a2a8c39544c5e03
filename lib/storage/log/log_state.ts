/**
 * The in-memory state of one log, and the only owner of its offsets and its list of segments. They change only through the operations of
 * `LogState`, which check their rules. Opens no file: the callers bring the files into line.
 *
 *     start ≤ highWatermark ≤ durableEnd ≤ end
 *
 * `start` can be above the other offsets while a truncation runs, and in a log that is offline. Offsets that are read from files are never
 * checked with `invariant()`, because the files may be damaged.
 */
import { invariant } from "../../base/mod.ts";
import type { Clock } from "../../io/mod.ts";
import type { TopicIdPartition, Uuid } from "../../protocol/ids.ts";
import { type Int64, int64ToJson, maxInt64 } from "../../protocol/mod.ts";
import {
  baseOffsetOf,
  isControl,
  lastOffsetOf,
  leaderEpochOf,
  maxTimestampOf,
  producerIdOf,
  readBatchHeader,
  readEndTransactionMarker,
  wholeBatchAt,
} from "../../protocol/records/mod.ts";
import type { LogSettings, PartitionLog } from "../types.ts";
import type { LogChange } from "../wal/entry.ts";
import { EpochHistory } from "./epochs.ts";
import { LogPhase } from "./log_phase.ts";
import type { ProducerRow } from "./producers/producer_rows.ts";
import { ProducerStates } from "./producers/producers.ts";
import type { SegmentBounds } from "./segments/batch_place.ts";
import { Segment, type SerializedSegment } from "./segments/segment.ts";
import type { OffsetRange, SerializedLog } from "./serialized_log.ts";
import { type BufferedBatches, Tail, type TailEntry } from "./tail.ts";

export class LogState {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly phase: LogPhase;
  readonly tail = new Tail();
  readonly producers: ProducerStates;
  /** See `PartitionLog.uncleanEpoch`. No offset depends on it. */
  uncleanEpoch = 0;
  /** See `PartitionLog.unverified`. No offset depends on it. */
  unverified: PartitionLog["unverified"] = null;
  readonly #clock: Clock;
  readonly #epochs = new EpochHistory();
  /** Segments in offset order. The last one is active. Empty until the first append. */
  #segments: Segment[] = [];
  #settings: LogSettings;
  /** First offset that consumers can read. Older records are deleted. */
  #start = 0;
  /** Offset of the next append. */
  #end = 0;
  /** End of the records that are durable in the WAL. */
  #durableEnd = 0;
  /**
   * End of the committed records, as reported by the partition. Some of them may not be durable on this node yet. After a restart, this is
   * the value from the last checkpoint.
   */
  #committedEnd = 0;
  /** End offset up to which compaction has processed the log. */
  #cleanedTo = 0;
  /** Compaction removes tombstones and transaction markers only below this offset. */
  #purgeOffset = 0;
  /** Below this offset, the log may have gaps left by compaction, either on this node or on the leader that it replicated from. */
  #sparseTo = 0;
  /**
   * End offset of the records that recovery rebuilt from the segment files because there was no checkpoint. 0 if that never happened.
   * If the topic is compacted, offset gaps below this offset do not count as corruption.
   */
  #rebuiltTo = 0;
  /** Change that is in the WAL but not complete. There is at most one, because changes run one at a time. */
  #pending: LogChange | null = null;
  /**
   * While a truncation runs, the state of the log before it began. Checkpoints save this state, because the current one may not match the
   * files yet.
   */
  #beforeTruncation: SerializedLog | null = null;
  #filesReplaced: Promise<void> | null = null;
  /** Changes with each truncation. An operation that waits for I/O compares the value to notice a truncation in the meantime. */
  #truncations = 0;

  /** @param onOffline called once, when the log goes offline. */
  constructor(clock: Clock, id: TopicIdPartition, settings: LogSettings, producersMax: number, onOffline: (reason: string) => void) {
    this.#clock = clock;
    this.topicId = id.topicId;
    this.partition = id.partition;
    this.#settings = settings;
    this.producers = new ProducerStates(producersMax);
    this.phase = new LogPhase(this, onOffline);
  }

  get start(): number {
    return this.#start;
  }
  get end(): number {
    return this.#end;
  }
  get durableEnd(): number {
    return this.#durableEnd;
  }
  get cleanedTo(): number {
    return this.#cleanedTo;
  }
  get purgeOffset(): number {
    return this.#purgeOffset;
  }
  get truncations(): number {
    return this.#truncations;
  }
  get segments(): readonly Segment[] {
    return this.#segments;
  }
  get settings(): LogSettings {
    return this.#settings;
  }
  get epochs(): Pick<EpochHistory, "latest" | "at" | "end"> {
    return this.#epochs;
  }

  /** See `PartitionLog.isCompacted`. */
  get isCompacted(): boolean {
    return this.#settings.cleanupPolicy.compact || this.#sparseTo > this.#start;
  }

  /** End offset of the records that are both committed and durable on this node. Never below the log start. */
  get highWatermark(): number {
    return Math.max(this.#start, Math.min(this.#committedEnd, this.#durableEnd));
  }

  get sizeBytes(): number {
    let bytes = 0;
    for (const { size } of this.#segments) bytes += size;
    return bytes;
  }

  /**
   * Whether the log has few enough segments and producers for its serialized state to be small.
   * Only such logs may write batches directly to their segments, because their whole state then goes to the WAL (`large_commits.ts`).
   */
  get isCheapToSerialize(): boolean {
    return this.#segments.length + 4 * this.producers.size <= 400;
  }

  /** First offset of the oldest transaction that is open, or whose marker is not committed. If there is none, the log end. */
  get firstUnstableOffset(): number {
    return Math.min(this.#end, Math.max(this.#start, this.producers.firstUndecidedOffset));
  }

  /** Whether segments can be deleted because they lie below the log start. The active segment always stays. */
  get hasSegmentsBelowStart(): boolean {
    return this.#segments.length > 1 && this.#segments[1]!.base <= this.#start;
  }

  /** Returns the end offset of the records that are in the segment's file. */
  fileEndOf(segment: Segment): number {
    return Math.min(this.endOf(segment), this.tail.start);
  }

  /** Returns the segment whose range contains `offset`, even if the record itself was compacted. */
  segmentOf(offset: number): Segment {
    return this.#segments[this.#segmentAt(offset)]!;
  }

  /** Returns the first segment with an abort marker, searching from the segment that contains `offset`. Returns null if there is none. */
  abortsFrom(offset: number): Segment | null {
    for (let at = this.#segmentAt(offset); offset < this.#end && at < this.#segments.length; at++) {
      if (this.#segments[at]!.index.hasAborted || this.#segments[at]!.isIndexLost) return this.#segments[at]!;
    }
    return null;
  }

  #segmentAt(offset: number): number {
    let low = 0, high = this.#segments.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#segments[middle]!.base <= offset) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Returns the end offset of the segment, exclusive. */
  endOf(segment: Segment): number {
    return this.#segments[this.#segments.indexOf(segment) + 1]?.base ?? this.#end;
  }

  /** Returns the offset range and the leader epochs that every batch of the segment must match. */
  boundsOf(segment: Segment): SegmentBounds {
    const isDense = segment.base >= Math.max(this.#cleanedTo, this.#sparseTo);
    return { base: segment.base, end: this.endOf(segment), isDense, epochs: this.#epochs };
  }

  /** While compaction replaces segment files, a promise that resolves when it has finished. Otherwise null. Never rejects. */
  get filesReplaced(): Promise<void> | null {
    return this.#filesReplaced;
  }

  /** Whether a truncation or a swap is in progress, so that the files may not match the state in memory. */
  get isChangingFiles(): boolean {
    return this.#filesReplaced !== null || this.phase.isTruncating;
  }

  /** Returns a function that tells whether the segment is still part of the log, and its file has only grown since this call. */
  watch(segment: Segment): () => boolean {
    const [logCount, segmentCount] = [this.#truncations, segment.truncations];
    return () => {
      const isTruncated = this.#truncations !== logCount || segment.truncations !== segmentCount;
      if (isTruncated || !this.phase.isUsable || this.isChangingFiles) return false;
      return this.#segments.includes(segment);
    };
  }

  configure(settings: LogSettings): void {
    this.#settings = settings;
    if (settings.cleanupPolicy.compact) this.#sparseTo = Math.max(this.#sparseTo, this.#rebuiltTo);
  }

  // ── appends ───────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Appends new batches, whose offsets go from the log end to `end` without gaps. */
  append(batches: BufferedBatches, end: number, nowMs: number): void {
    this.#add(batches, this.#end, end, nowMs);
  }

  /**
   * Appends batches that got their offsets earlier: from the partition's leader, or from the WAL. They may have gaps. If the log is empty,
   * the first batch may begin below the log start.
   */
  appendCopy(batches: BufferedBatches, nowMs: number): void {
    const { bytes } = batches;
    const first = this.#start === this.#end ? Math.min(this.#end, baseOffsetOf(bytes)) : this.#end;
    let end = first;
    let hasGaps = false;
    let at = 0;
    for (let size; (size = wholeBatchAt(bytes, at)) > 0; at += size) {
      const base = baseOffsetOf(bytes, at);
      invariant(base >= end, "the offsets of a log increase");
      if (base > end) hasGaps = true;
      end = lastOffsetOf(bytes, at) + 1;
    }
    invariant(at === bytes.length && at > 0, "only whole batches are appended");
    this.#add(batches, first, end, nowMs);
    // Reads must not report these gaps as corruption.
    if (hasGaps) this.#sparseTo = Math.max(this.#sparseTo, end);
  }

  /**
   * Prepares the log to append records that are replayed from the WAL.
   * If there is a gap between the log end and `first`, reports the gap as missing records and starts a new segment.
   * @param first offset of the first record to append.
   * @param baseOffset first offset of the WAL entry, for the error message.
   * @returns false if the records cannot be appended because `first` is below the log end.
   */
  continueAt(first: number, baseOffset: number): boolean {
    // An empty log without a checkpoint may have lost its earlier records with its directory. It then starts with the first record in the
    // WAL.
    if (this.#segments.length === 0 && this.#end === 0 && first > 0) {
      this.#start = this.#end = this.#durableEnd = first;
      this.unverified = "start";
    }
    if (first === this.#end) return true;
    if (this.#rebuiltTo > 0) this.unverified = "records";
    const problem = `the segments end at offset ${this.#end}, but the WAL continues at ${baseOffset}`;
    this.phase.reportMissing(problem, first < this.#end ? Infinity : first);
    if (first < this.#end) return false;
    // Records before this batch are missing, so the log will go offline. Keep the later records in a new segment anyway.
    this.#end = this.#durableEnd = first;
    this.startSegment();
    return true;
  }

  /** Marks the records below `end` as durable, and calls `visit` for each of their entries in the tail. */
  markDurable(end: number, visit: (entry: TailEntry) => void): void {
    invariant(this.#durableEnd <= end && end <= this.#end, "records become durable in order, and only after their append");
    this.#durableEnd = end;
    this.tail.advance(end, visit);
  }

  /** Marks the records below `offset` as committed, as far as the log has them. Returns false if they were committed already. */
  markCommitted(offset: number): boolean {
    const committedEnd = Math.min(offset, this.#end);
    if (committedEnd <= this.#committedEnd) return false;
    this.#committedEnd = committedEnd;
    this.commitProducers();
    return true;
  }

  /** Passes the high watermark on to the producer states. */
  commitProducers(): void {
    this.producers.committed(this.highWatermark, this.#end);
  }

  /** Applies the batch at `at` to the state of its producer. @param durableEnd end offset of the durable records. */
  applyToProducers(bytes: Uint8Array, at: number, durableEnd = this.#durableEnd): void {
    const header = readBatchHeader(bytes, at);
    this.producers.apply(header, isControl(header) ? readEndTransactionMarker(bytes, at) : null, durableEnd);
  }

  /** Adds an empty segment at the log end, which becomes the active one. */
  startSegment(): void {
    this.#segments.push(new Segment(this.#end));
  }

  // ── deletion and compaction ───────────────────────────────────────────────────────────────────────────────────────

  /** Moves the log start forward. Does nothing if it is already at `offset` or later. */
  moveStart(offset: number): void {
    if (offset <= this.#start) return;
    invariant(offset <= this.#durableEnd, "only durable records are deleted");
    this.#start = offset;
    this.#epochs.trim(offset);
    // The high watermark is never below the log start, so it may have advanced, too.
    this.commitProducers();
  }

  /** Removes and returns the oldest segment, which must lie below the log start. */
  removeFirstSegment(): Segment {
    invariant(this.hasSegmentsBelowStart, "a segment is deleted only after all its records");
    return this.#segments.shift()!;
  }

  /**
   * Resets the state to an empty log that starts at `offset`. Returns the old segments, whose files are no longer needed.
   * The caller must first discard the batches that are buffered in `tail`.
   */
  resetTo(offset: number): readonly Segment[] {
    invariant(offset > this.#end && this.tail.isEmpty, "a log is reset to a later offset, after its batches in memory are discarded");
    const segments = this.#segments;
    this.#segments = [];
    this.#purgeOffset = 0;
    this.#start = this.#end = this.#durableEnd = offset;
    this.#epochs.truncate(0);
    this.producers.clear();
    this.#truncations++;
    return segments;
  }

  /** Runs `work`, which replaces segment files. Readers wait until it ends. */
  replaceFiles(work: () => Promise<void>): Promise<void> {
    const replacing = work();
    const done = () => void (this.#filesReplaced = null);
    this.#filesReplaced = replacing.then(done, done);
    return replacing;
  }

  /** Replaces `count` segments from the index `at` on. @param isCompacted false if `segment` comes from a repair, which leaves no gaps. */
  replaceSegments(at: number, count: number, segment: Segment, isCompacted: boolean): void {
    invariant(at >= 0 && count > 0, "a new segment replaces at least one segment of the log");
    this.#segments.splice(at, count, segment);
    if (isCompacted) this.#sparseTo = Math.max(this.#sparseTo, this.endOf(segment));
  }

  /** Stores the end offset up to which compaction has processed the log. */
  markCleaned(end: number): void {
    this.#cleanedTo = end;
  }

  /** See `PartitionLog.purgeOffset`. */
  allowPurgeBelow(offset: number): void {
    this.#purgeOffset = offset;
  }

  /** Prepares for copies from other replicas, which are compacted only up to `cleanedTo` and may have gaps below `sparseTo`. */
  expectCopies(cleanedTo: number, sparseTo: number): void {
    this.#sparseTo = Math.max(this.#sparseTo, this.#cleanedTo, sparseTo);
    this.#cleanedTo = Math.min(this.#cleanedTo, cleanedTo);
  }

  // ── truncation and repair ─────────────────────────────────────────────────────────────────────────────────────────

  /** Changes `truncations`, so that operations which wait for I/O notice that the log has changed. */
  countTruncation(): void {
    this.#truncations++;
  }

  /** Begins a truncation to `offset`. The caller then removes segments, calls `moveEnd` or `moveStartBack`, and `endTruncation`. */
  beginTruncation(offset: number): void {
    this.phase.truncated(offset);
    if (offset <= this.#start) this.#purgeOffset = 0;
  }

  removeLastSegment(): Segment {
    invariant(this.#segments.length > 0, "only a segment of the log is removed");
    return this.#segments.pop()!;
  }

  /** Sets the log end to the end of the records in the segment files, after these were truncated or read. */
  moveEnd(offset: number): void {
    // A closed log stops writing its batches.
    invariant(this.tail.isEmpty || this.phase.isClosed, "the log end moves only when all batches are in the segment files");
    this.#end = this.#durableEnd = offset;
  }

  /** Continues at `offset`, which lies below the log start. The caller must first remove all segments. */
  moveStartBack(offset: number): void {
    invariant(offset < this.#start && this.#segments.length === 0, "the log start moves back only in a log without segments");
    this.moveEnd(offset);
    this.#start = offset;
    this.producers.clear();
  }

  /** Lowers the epochs and the other offsets to the new log end. The caller must then rebuild the producer states. */
  endTruncation(): void {
    this.#epochs.truncate(this.#end);
    // The truncation has removed the batch that contained the log start, so the log is empty now.
    if (this.#end < this.#start) this.#end = this.#durableEnd = this.#sparseTo = this.#start;
    this.#cleanedTo = Math.min(this.#cleanedTo, this.#end);
    this.#committedEnd = Math.min(this.#committedEnd, this.#end);
  }

  /** Begins to rebuild a log that has no checkpoint, with empty segments at these base offsets. The caller then reads their files. */
  beginRebuild(bases: readonly number[]): void {
    this.#segments = bases.map((base) => new Segment(base));
    this.#start = this.#end = this.#durableEnd = bases[0] ?? 0;
    if (this.#start > 0) this.unverified = "start";
  }

  /** Notes the leader epoch of a batch that was read from a segment file. */
  foundBatch(leaderEpoch: number, baseOffset: number): void {
    this.#epochs.assign(leaderEpoch, baseOffset);
  }

  /** Adds a batch that the file of the active segment has after the log end. */
  extendBy(batch: Uint8Array): void {
    invariant(this.tail.isEmpty && baseOffsetOf(batch) === this.#end, "a batch from a file continues the log without a gap");
    this.#count(this.#segments.at(-1)!, batch, this.#clock.wall());
    this.#epochs.assign(leaderEpochOf(batch), this.#end);
    if (producerIdOf(batch) >= 0) this.applyToProducers(batch, 0);
    this.#end = this.#durableEnd = lastOffsetOf(batch) + 1;
  }

  endRebuild(): void {
    this.#rebuiltTo = this.#end;
  }

  /**
   * Splits a segment whose file is damaged: the records that are still only in memory move to a new segment.
   * @param saved state of `segment` without the moved records.
   * @returns the shortened old segment.
   */
  splitSegment(segment: Segment, saved: SerializedSegment): Segment {
    const rest = Segment.restore(saved, this.#clock.wall());
    const at = this.#segments.indexOf(segment);
    const isLast = at === this.#segments.length - 1;
    const moved = this.tail.ofSegment(segment);
    const next = new Segment(moved[0]?.baseOffset ?? this.#end);
    for (const entry of moved) {
      const position = next.size;
      this.#count(next, entry.bytes, this.#clock.wall());
      this.tail.move(entry, next, position);
    }
    this.#segments.splice(at, 1, rest, ...isLast || moved.length > 0 ? [next] : []);
    return rest;
  }

  // ── checkpoints ───────────────────────────────────────────────────────────────────────────────────────────────────

  /** Stores a change that has begun, so that checkpoints include it. Call this when the WAL entry of the change is durable. */
  beginChange(change: LogChange, damage: OffsetRange | null): void {
    this.#pending = change;
    if (change.kind === "truncate") this.#beforeTruncation = this.serialize(this.#durableEnd, damage);
  }

  /** Clears the pending change. Call this only on success: a failed change must stay pending until the node restarts. */
  endChange(): void {
    this.#pending = this.#beforeTruncation = null;
  }

  /**
   * Returns the state of the log as if it ended at `end`. The records below `end` must be durable before the result is.
   * @param damage the offsets among which some are damaged.
   */
  serialize(end: number, damage: OffsetRange | null): SerializedLog {
    return this.#beforeTruncation ?? this.#serialize(end, this.producers.serialize(this.tail.baseOf(end)), damage);
  }

  /** Returns the result of `serialize` as JSON text. Reuses the text of unchanged producers. */
  toJson(end: number, damage: OffsetRange | null): string {
    // Only checkpoints use the cache. For large commits, whose records are not durable yet, it was measured to be slower.
    const usesCache = this.#beforeTruncation === null && end === this.#durableEnd && this.producers.size > 0;
    if (!usesCache) return JSON.stringify(this.serialize(end, damage));
    const text = JSON.stringify(this.#serialize(end, [], damage));
    return text.replace('"producers":[]', () => `"producers":${this.producers.toJson(this.tail.baseOf(end))}`);
  }

  /** Replaces the state with the saved one. The caller must complete `saved.pending` and check `saved.damage`. */
  restore(saved: SerializedLog): void {
    const { start, end, highWatermark, cleanedTo, purgeOffset, uncleanEpoch, sparseTo, rebuiltTo, epochs, producers, segments } = saved;
    this.#committedEnd = highWatermark ?? 0;
    this.#cleanedTo = cleanedTo ?? 0;
    this.#purgeOffset = purgeOffset ?? 0;
    this.uncleanEpoch = uncleanEpoch ?? 0;
    this.#sparseTo = sparseTo ?? 0;
    this.#rebuiltTo = rebuiltTo ?? 0;
    this.unverified = saved.unverified ?? null;
    this.#start = start;
    this.#end = this.#durableEnd = end;
    this.#epochs.restore(epochs);
    this.producers.restore(producers, end, saved.committedProducers, saved.endedTransactions);
    const nowMs = this.#clock.wall();
    this.#segments = segments.map((saved) => Segment.restore(saved, nowMs));
    for (const segment of this.#segments) segment.made = segment.size > 0;
  }

  #serialize(end: number, producers: readonly ProducerRow[], damage: OffsetRange | null): SerializedLog {
    const firstLater = new Map<Segment, TailEntry>();
    for (const entry of this.tail.pending()) {
      if (entry.lastOffset >= end && !firstLater.has(entry.segment)) firstLater.set(entry.segment, entry);
    }
    const segments = this.#segments.map((segment): SerializedSegment => {
      const saved = segment.serialize(end);
      const later = firstLater.get(segment);
      if (later === undefined) return saved;
      const [base, , , , firstTimestamp, ...index] = saved;
      if (later.position === 0) return [base, 0, -1, -1, -1, ...index];
      return [base, later.position, int64ToJson(later.maxBefore), later.maxOffsetBefore, firstTimestamp, ...index];
    }).filter(([base, size], index) => size > 0 || index === 0 || base <= end);
    return {
      topicId: this.topicId,
      partition: this.partition,
      start: this.#start,
      end,
      highWatermark: this.highWatermark,
      cleanedTo: this.#cleanedTo,
      purgeOffset: this.#purgeOffset,
      uncleanEpoch: this.uncleanEpoch,
      sparseTo: this.#sparseTo,
      rebuiltTo: this.#rebuiltTo,
      ...this.unverified === null ? {} : { unverified: this.unverified },
      epochs: this.#epochs.serialize(this.#start, end),
      producers,
      committedProducers: this.producers.serializeCommitted(),
      endedTransactions: this.producers.serializeEnded(end),
      segments,
      ...damage === null ? {} : { damage },
      ...this.#pending === null ? {} : { pending: this.#pending },
    };
  }

  /** Adds the next batches to the active segment and the tail. Starts a new segment if the active one is full. */
  #add({ bytes, bufferRef, isInNetworkBuffer }: BufferedBatches, baseOffset: number, end: number, nowMs: number): void {
    invariant(end > this.#end, "an append advances the log end");
    let segment = this.#segments.at(-1);
    const maxBefore = segment?.maxTimestamp ?? -1;
    const maxOffsetBefore = segment?.maxTimestampOffset ?? -1;
    if (segment === undefined || segment.isFullFor(bytes.length, end - 1, this.#settings, newestTimestamp(bytes, nowMs))) {
      segment?.seal();
      segment = new Segment(baseOffset);
      this.#segments.push(segment);
    }
    const position = segment.size;
    this.#count(segment, bytes, nowMs);
    for (let at = 0, size; (size = wholeBatchAt(bytes, at)) > 0; at += size) {
      this.#epochs.assign(leaderEpochOf(bytes, at), baseOffsetOf(bytes, at));
      if (producerIdOf(bytes, at) >= 0) this.applyToProducers(bytes, at);
    }
    this.#end = end;
    this.tail.push({ baseOffset, lastOffset: end - 1, segment, position, maxBefore, maxOffsetBefore, bytes, bufferRef, isInNetworkBuffer });
  }

  /** Adds the sizes, offsets and timestamps of the batches to the state of a segment. */
  #count(segment: Segment, bytes: Uint8Array, nowMs: number): void {
    for (let at = 0, size; (size = wholeBatchAt(bytes, at)) > 0; at += size) {
      segment.add(lastOffsetOf(bytes, at), maxTimestampOf(bytes, at), size, this.#settings.indexIntervalBytes, nowMs);
      segment.addAborted(bytes, at);
    }
  }
}

/** Returns the largest timestamp of the batches, or `nowMs` if they have none. */
function newestTimestamp(bytes: Uint8Array, nowMs: number): Int64 {
  let newest: Int64 = -1;
  for (let at = 0, size; (size = wholeBatchAt(bytes, at)) > 0; at += size) newest = maxInt64(newest, maxTimestampOf(bytes, at));
  return newest >= 0 ? newest : nowMs;
}
