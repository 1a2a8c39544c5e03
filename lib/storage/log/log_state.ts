/**
 * In-memory state of one log: segments, start and end offsets, epochs, producers, and the tail that is not in the segment files yet. Shared
 * by the classes that append to, read, change and repair the log. Opens no file.
 */
import type { Io } from "../../io/mod.ts";
import type { Uuid } from "../../protocol/ids.ts";
import { type Int64, maxInt64 } from "../../protocol/mod.ts";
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
import { isInCluster, type StorageLog } from "../settings.ts";
import type { LogSettings, PartitionLog } from "../types.ts";
import type { SegmentBounds } from "./segments/batch_place.ts";
import { EpochHistory } from "./epochs.ts";
import { LogDamage } from "./log_damage.ts";
import type { LogDependencies } from "./log_dependencies.ts";
import { LogPhase } from "./log_phase.ts";
import type { StoredLog } from "./partition_log.ts";
import { ProducerStates } from "./producers/producers.ts";
import { Segment, type SerializedSegment } from "./segments/segment.ts";
import type { SegmentStore } from "./segments/segment_store.ts";
import { type SerializedLog, serializeLog } from "./serialized_log.ts";
import { Tail } from "./tail.ts";

const SINGLE_BROKER_ADVICE = "restore its files from a backup and restart, or delete the topic";
/** A node of a cluster repairs missing and damaged segments. Its logs go offline only if it cannot use or change their files. */
const CLUSTER_ADVICE = "remove the cause and restart the node";

/** A change to the files of a log. The change is written to the WAL before the files are changed. */
export type LogChange =
  | { readonly kind: "logStart" | "truncate"; readonly offset: number }
  /** Base offsets of the replaced segments, and the `SwappedSegment` as JSON. */
  | { readonly kind: "swap"; readonly replaced: readonly number[]; readonly segment: string };

/** The new segment after a compaction, or after a repair. */
export type SwappedSegment = SerializedSegment | { readonly restored: SerializedSegment };

export class LogState {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly store: SegmentStore;
  readonly phase: LogPhase;
  readonly damage: LogDamage;
  readonly tail = new Tail();
  readonly epochs = new EpochHistory();
  readonly producers: ProducerStates;
  /** Segments in offset order. The last one is active. Empty until the first append. */
  segments: Segment[] = [];
  settings: LogSettings;
  /** First offset that consumers can read. Older records are deleted. */
  start = 0;
  /** Offset of the next append. */
  end = 0;
  /** End of the records that are durable in the WAL. */
  durableEnd = 0;
  /**
   * End of the committed records, as reported by the partition. Some of them may not be durable on this node yet. After a restart, this is
   * the value from the last checkpoint.
   */
  committedEnd = 0;
  /** End offset up to which compaction has processed the log. */
  cleanedTo = 0;
  /** Compaction removes tombstones and transaction markers only below this offset. */
  purgeOffset = 0;
  /** Leader epoch of the latest unclean election after which this log has matched the leader's. */
  uncleanEpoch = 0;
  /** Below this offset, the log may have gaps left by compaction, either on this node or on the leader that it replicated from. */
  sparseTo = 0;
  /**
   * End offset of the records that recovery rebuilt from the segment files because there was no checkpoint. 0 if that never happened.
   * If the topic is compacted, offset gaps below this offset do not count as corruption.
   */
  rebuiltTo = 0;
  /** See `PartitionLog.unverified`. */
  unverified: PartitionLog["unverified"] = null;
  /** Change that is in the WAL but not complete. There is at most one, because changes run one at a time. */
  #pending: LogChange | null = null;
  /**
   * While a truncation runs, the state of the log before it began. Checkpoints save this state, because the current one may not match the
   * files yet.
   */
  #beforeTruncation: SerializedLog | null = null;
  #filesReplaced: Promise<void> | null = null;
  /** Changes with each truncation. An operation that waits for I/O compares the value to notice a truncation in the meantime. */
  truncations = 0;
  /** Writes a structured line to the node's log. */
  readonly report: StorageLog;
  readonly io: Io;
  readonly #owner: StoredLog;

  constructor(dependencies: LogDependencies, owner: StoredLog, settings: LogSettings) {
    const { topicId, partition, store } = this.#owner = owner;
    const { io, settings: storage } = dependencies;
    this.io = io;
    this.report = storage.log;
    this.topicId = topicId;
    this.partition = partition;
    this.settings = settings;
    this.store = store;
    this.producers = new ProducerStates(storage.producersPerLogMax);
    this.damage = new LogDamage(this, isInCluster(storage), {
      changed: () => dependencies.damaged(owner),
      count: dependencies.countDamage,
    });
    this.phase = new LogPhase(this, (reason) => {
      dependencies.wentOffline();
      const advice = isInCluster(storage) ? CLUSTER_ADVICE : SINGLE_BROKER_ADVICE;
      this.report("error", `A partition is offline: ${advice}`, { topicId, partition, directory: store.directory, reason });
    });
  }

  /** End offset of the records that are both committed and durable on this node. Never below the log start. */
  get highWatermark(): number {
    return Math.max(this.start, Math.min(this.committedEnd, this.durableEnd));
  }

  get sizeBytes(): number {
    let bytes = 0;
    for (const { size } of this.segments) bytes += size;
    return bytes;
  }

  /**
   * Whether the log has few enough segments and producers for its serialized state to be small.
   * Only such logs may write batches directly to their segments, because their whole state then goes to the WAL (`large_commits.ts`).
   */
  get isCheapToSerialize(): boolean {
    return this.segments.length + 4 * this.producers.size <= 400;
  }

  /** First offset of the oldest transaction that is open, or whose marker is not committed. If there is none, the log end. */
  get firstUnstableOffset(): number {
    return Math.min(this.end, Math.max(this.start, this.producers.firstUndecidedOffset));
  }

  /** Whether segments can be deleted because they lie below the log start. The active segment always stays. */
  get hasSegmentsBelowStart(): boolean {
    return this.segments.length > 1 && this.segments[1]!.base <= this.start;
  }

  configure(settings: LogSettings): void {
    this.settings = settings;
    if (settings.cleanupPolicy.compact) this.sparseTo = Math.max(this.sparseTo, this.rebuiltTo);
  }

  /** Moves the log start forward. Returns false if it is already at `offset` or later. */
  moveStart(offset: number): boolean {
    if (offset <= this.start) return false;
    this.start = offset;
    this.epochs.trim(offset);
    // The high watermark is never below the log start, so it may have advanced, too.
    this.producers.committed(this.highWatermark, this.end);
    return true;
  }

  /**
   * Resets the state to an empty log that starts at `offset`. Returns the old segments, whose files are no longer needed.
   * The caller must first discard the batches that are buffered in `tail`.
   */
  resetTo(offset: number): readonly Segment[] {
    const { segments } = this;
    this.segments = [];
    this.purgeOffset = 0;
    this.start = this.end = this.durableEnd = offset;
    this.epochs.truncate(0);
    this.producers.clear();
    this.truncations++;
    return segments;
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
    if (this.segments.length === 0 && this.end === 0 && first > 0) {
      this.start = this.end = this.durableEnd = first;
      this.unverified = "start";
    }
    if (first === this.end) return true;
    if (this.rebuiltTo > 0) this.unverified = "records";
    const problem = `the segments end at offset ${this.end}, but the WAL continues at ${baseOffset}`;
    this.phase.reportMissing(problem, first < this.end ? Infinity : first);
    if (first < this.end) return false;
    // Records before this batch are missing, so the log will go offline. Keep the later records in a new segment anyway.
    this.segments.push(new Segment(first));
    this.end = this.durableEnd = first;
    return true;
  }

  /** Returns the segment whose range contains `offset`, even if the record itself was compacted. */
  segmentOf(offset: number): Segment {
    return this.segments[this.#segmentAt(offset)]!;
  }

  /** Returns the first segment with an abort marker, searching from the segment that contains `offset`. Returns null if there is none. */
  abortsFrom(offset: number): Segment | null {
    for (let at = this.#segmentAt(offset); offset < this.end && at < this.segments.length; at++) {
      if (this.segments[at]!.index.hasAborted || this.segments[at]!.isIndexLost) return this.segments[at]!;
    }
    return null;
  }

  #segmentAt(offset: number): number {
    let low = 0, high = this.segments.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.segments[middle]!.base <= offset) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Returns the end offset of the segment, exclusive. */
  endOf(segment: Segment): number {
    return this.segments[this.segments.indexOf(segment) + 1]?.base ?? this.end;
  }

  /** Returns the offset range and the leader epochs that every batch of the segment must match. */
  boundsOf(segment: Segment): SegmentBounds {
    const isDense = segment.base >= Math.max(this.cleanedTo, this.sparseTo);
    return { base: segment.base, end: this.endOf(segment), isDense, epochs: this.epochs };
  }

  /** While compaction replaces segment files, a promise that resolves when it has finished. Otherwise null. Never rejects. */
  get filesReplaced(): Promise<void> | null {
    return this.#filesReplaced;
  }

  /** Whether a truncation or a swap is in progress, so that the files may not match the state in memory. */
  get isChangingFiles(): boolean {
    return this.#filesReplaced !== null || this.phase.isTruncating;
  }

  /** Waits until the change in progress has ended. */
  whenFilesChanged(): Promise<void> {
    return this.#owner.inTurn(() => Promise.resolve());
  }

  /** Returns a function that tells whether the segment is still part of the log, and its file has only grown since this call. */
  watch(segment: Segment): () => boolean {
    const [logCount, segmentCount] = [this.truncations, segment.truncations];
    return () =>
      this.truncations === logCount && segment.truncations === segmentCount && this.phase.isUsable && !this.isChangingFiles &&
      this.segments.includes(segment);
  }

  /** Runs `work`, which replaces segment files. Readers wait until it ends. */
  replaceFiles(work: () => Promise<void>): Promise<void> {
    const replacing = work();
    const done = () => void (this.#filesReplaced = null);
    this.#filesReplaced = replacing.then(done, done);
    return replacing;
  }

  /** Stores a change that has begun, so that checkpoints include it. Call this when the WAL entry of the change is durable. */
  begin(change: LogChange): void {
    this.#pending = change;
    if (change.kind === "truncate") this.#beforeTruncation = this.serialize();
  }
  /** Clears the change that was passed to `begin`. Call this only on success: a failed change must stay pending until the node restarts. */
  finish(): void {
    this.#pending = this.#beforeTruncation = null;
  }

  /** Returns the state for the checkpoint. Includes only records below `end`, which must be durable. */
  serialize(end = this.durableEnd): SerializedLog {
    return this.#beforeTruncation ?? serializeLog(this, end, this.producers.serialize(this.tail.baseOf(end)), this.#pending);
  }

  /** Returns the result of `serialize` as JSON text. Reuses the text of unchanged producers. */
  toJson(end = this.durableEnd): string {
    // Only checkpoints use the cache. For large commits, whose records are not durable yet, it was measured to be slower.
    const usesCache = this.#beforeTruncation === null && end === this.durableEnd && this.producers.size > 0;
    if (!usesCache) return JSON.stringify(this.serialize(end));
    const text = JSON.stringify(serializeLog(this, end, [], this.#pending));
    return text.replace('"producers":[]', () => `"producers":${this.producers.toJson(this.tail.baseOf(end))}`);
  }

  /**
   * Splits a segment whose file is damaged: the records that are still only in memory move to a new segment.
   * @param saved state of `segment` without the moved records.
   * @returns the shortened old segment.
   */
  splitSegment(segment: Segment, saved: SerializedSegment): Segment {
    const rest = Segment.restore(saved, this.io.clock.wall());
    const at = this.segments.indexOf(segment);
    const isLast = at === this.segments.length - 1;
    const moved = this.tail.ofSegment(segment);
    const next = new Segment(moved[0]?.baseOffset ?? this.end);
    for (const entry of moved) {
      const position = next.size;
      this.#count(next, entry.bytes, this.io.clock.wall());
      this.tail.move(entry, next, position);
    }
    this.segments.splice(at, 1, rest, ...isLast || moved.length > 0 ? [next] : []);
    return rest;
  }

  /**
   * Adds the next batches to the state of the log. Returns their segment and file position. Starts a new segment if the active one is full.
   */
  add(bytes: Uint8Array, baseOffset: number, end: number, nowMs: number): { readonly segment: Segment; readonly position: number } {
    let active = this.segments.at(-1);
    if (active === undefined || active.isFullFor(bytes.length, end - 1, this.settings, newestTimestamp(bytes, nowMs))) {
      active?.seal();
      active = new Segment(baseOffset);
      this.segments.push(active);
    }
    const position = active.size;
    this.#count(active, bytes, nowMs);
    for (let at = 0, size; (size = wholeBatchAt(bytes, at)) > 0; at += size) {
      this.epochs.assign(leaderEpochOf(bytes, at), baseOffsetOf(bytes, at));
      if (producerIdOf(bytes, at) >= 0) this.applyToProducers(bytes, at);
    }
    this.end = end;
    return { segment: active, position };
  }

  /** Applies the batch at `at` to the state of its producer. @param durableEnd end offset of the durable records. */
  applyToProducers(bytes: Uint8Array, at: number, durableEnd = this.durableEnd): void {
    const header = readBatchHeader(bytes, at);
    this.producers.apply(header, isControl(header) ? readEndTransactionMarker(bytes, at) : null, durableEnd);
  }

  /** Adds the sizes, offsets and timestamps of the batches to the state of a segment. */
  #count(segment: Segment, bytes: Uint8Array, nowMs: number): void {
    for (let at = 0, size; (size = wholeBatchAt(bytes, at)) > 0; at += size) {
      segment.add(lastOffsetOf(bytes, at), maxTimestampOf(bytes, at), size, this.settings.indexIntervalBytes, nowMs);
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
