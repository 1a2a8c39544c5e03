/** In-memory state of one log segment: offsets, sizes, timestamps and index. Its files are read and written by `segment_store.ts`. */
import { type Int64, int64FromJson, int64ToJson, type JsonInt64, subtractInt64 } from "../../../protocol/mod.ts";
import type { DamageState, LogSettings } from "../../types.ts";
import { abortedBy } from "./aborted_transactions.ts";
import { OFFSET_ENTRY_BYTES, RELATIVE_OFFSET_MAX, SegmentIndex, type SerializedAborted } from "./index_entries.ts";

/** Maximum size of an index file. Kafka's default for `segment.index.bytes`. */
const INDEX_BYTES_MAX = 10 * 1024 * 1024;
/** Maximum number of reader positions that are remembered per segment. The next read from such a position needs no index lookup. */
const CURSORS_MAX = 8;

/**
 * A segment as stored in the checkpoint. The elements are, in order:
 * - base offset and size
 * - largest timestamp, its offset, and first timestamp
 * - entry counts of the offset index and the time index
 * - checksums of these two index files (absent in older checkpoints)
 * - aborted transactions
 */
export type SerializedSegment = readonly [
  number,
  number,
  JsonInt64,
  number,
  JsonInt64,
  number,
  number,
  number?,
  number?,
  ...SerializedAborted,
];

/** A place between two batches: the position in the file, and the offset after the previous batch. */
export interface Place {
  readonly position: number;
  readonly offset: number;
}

/** A part of a segment. Both ends are exclusive. */
export interface Span extends Place {
  readonly endPosition: number;
  readonly nextOffset: number;
}

/** A part of a segment's file that cannot be read. */
export interface Hole extends Span {
  readonly cause: string;
  state: DamageState;
}

export class Segment {
  readonly base: number;
  readonly index: SegmentIndex;
  /** Size in bytes, including batches that are only in memory and in the WAL. At least `written`. */
  size = 0;
  /** Number of bytes that are in the segment's file. */
  written = 0;
  /**
   * File position up to which large commits have written batches directly, bypassing the WAL (`large_commits.ts`). May exceed `written`.
   */
  bypassEnd = 0;
  /** Number of bytes of the file that are synced to disk. At most `max(written, bypassEnd)`. */
  synced = 0;
  /** Number of times the file was truncated or repaired. Lets a sync or a read detect a change that happened while it was running. */
  truncations = 0;
  maxTimestamp: Int64 = -1;
  /** Last offset of the batch that has the largest timestamp. In a tie, the earliest batch wins. */
  maxTimestampOffset = -1;
  /** Timestamp of the first batch, or the time of its write if it has none. Decides when the log rolls. -1 while the segment is empty. */
  firstTimestamp: Int64 = -1;
  /** Wall time of the last append, or a later time. Checkpoints do not store it: after a restart, this is the time of the start. */
  lastWriteMs = -1;
  /** Whether the file exists. */
  made = false;
  /** The parts of the file that are known to be damaged, in order. Replaced as a whole after each change. */
  holes: readonly Hole[] = [];
  /** Whether the index may lack aborted transactions, and the file is too damaged to rebuild it. */
  isIndexLost = false;
  #bytesSinceIndex = 0;
  /** File positions at which readers stopped. The key is the offset of the next batch. The oldest position comes first. */
  readonly #cursors = new Map<number, number>();

  constructor(base: number) {
    this.base = base;
    this.index = new SegmentIndex(base);
  }

  static restore(
    [base, size, maxTimestamp, maxTimestampOffset, firstTimestamp, offsetCount, timeCount, offsetsCrc, timesCrc, ...aborted]:
      SerializedSegment,
    nowMs: number,
  ): Segment {
    const segment = new Segment(base);
    segment.size = segment.written = segment.synced = size;
    segment.maxTimestamp = int64FromJson(maxTimestamp);
    segment.maxTimestampOffset = maxTimestampOffset;
    segment.firstTimestamp = int64FromJson(firstTimestamp);
    segment.lastWriteMs = nowMs;
    segment.made = true;
    segment.index.restore(offsetCount, timeCount, offsetsCrc, timesCrc);
    segment.index.restoreAborted(aborted);
    return segment;
  }

  get hasTimestamps(): boolean {
    return this.maxTimestamp >= 0;
  }

  /** Returns the time from which the records age, as in Kafka: their largest timestamp, or the last write if they have none. */
  newestMs(next: Segment | undefined): Int64 {
    return this.hasTimestamps ? this.maxTimestamp : this.writtenUntilMs(next);
  }

  /**
   * Returns a time at or after the last write. Uses the first write to the `next` segment if its time is known, because that time survives
   * a restart. Otherwise, a node that restarts often would never delete records without timestamps.
   */
  writtenUntilMs(next: Segment | undefined): number {
    const isNextKnown = next !== undefined && !next.hasTimestamps && next.firstTimestamp >= 0;
    return isNextKnown ? Math.min(this.lastWriteMs, Number(next.firstTimestamp)) : this.lastWriteMs;
  }

  /**
   * Returns whether the log must roll to a new segment before it appends the given batch.
   * The segment's age is measured with batch timestamps, not the clock. Otherwise, old timestamps would cause a roll on every append.
   */
  isFullFor(byteLength: number, lastOffset: number, settings: LogSettings, timestamp: Int64): boolean {
    return this.size > 0 && (
      this.size + byteLength > settings.segmentBytes ||
      lastOffset - this.base > RELATIVE_OFFSET_MAX ||
      subtractInt64(timestamp, this.firstTimestamp) > settings.segmentMs ||
      this.index.entryCount * OFFSET_ENTRY_BYTES >= INDEX_BYTES_MAX
    );
  }

  /** Adds the next batch. Adds an index entry after every `indexIntervalBytes` of log. */
  add(lastOffset: number, maxTimestamp: Int64, byteLength: number, indexIntervalBytes: number, nowMs: number): void {
    const relative = lastOffset - this.base;
    if (this.firstTimestamp < 0) this.firstTimestamp = maxTimestamp >= 0 ? maxTimestamp : nowMs;
    if (nowMs > this.lastWriteMs) this.lastWriteMs = nowMs;
    if (maxTimestamp > this.maxTimestamp) {
      this.maxTimestamp = maxTimestamp;
      this.maxTimestampOffset = lastOffset;
    }
    if (this.#bytesSinceIndex > indexIntervalBytes) {
      this.index.add(relative, this.size);
      this.index.addTime(this.maxTimestamp, this.maxTimestampOffset - this.base);
      this.#bytesSinceIndex = 0;
    }
    this.#bytesSinceIndex += byteLength;
    this.size += byteLength;
  }

  /** Call this for each batch after `add`. If the batch is an abort marker, adds its transaction to the index. */
  addAborted(bytes: Uint8Array, at: number): void {
    const aborted = abortedBy(bytes, at);
    if (aborted !== null) this.index.addAborted(aborted);
  }

  /** Completes the time index. As in Kafka, its last entry has the segment's largest timestamp. */
  seal(): void {
    if (this.maxTimestamp >= 0) this.index.addTime(this.maxTimestamp, this.maxTimestampOffset - this.base);
  }

  /** Clears the state, so that `add` can rebuild it from the file. */
  reset(): void {
    this.index.clear();
    this.size = 0;
    this.maxTimestamp = this.firstTimestamp = -1;
    this.maxTimestampOffset = -1;
    this.#bytesSinceIndex = 0;
    this.#cursors.clear();
  }

  /**
   * Rolls the in-memory state back to the last index entry below `offset`, and returns that entry's file position. The
   * index must be loaded.
   * This is the first step of a truncation. The caller must then `add` the batches from that position up to `offset`.
   */
  rewind(offset: number): number {
    const { position, timestamp, timestampOffset } = this.index.truncate(offset - this.base);
    this.size = position;
    this.maxTimestamp = timestamp;
    this.maxTimestampOffset = timestampOffset < 0 ? -1 : this.base + timestampOffset;
    if (position === 0) this.firstTimestamp = -1;
    this.#bytesSinceIndex = 0;
    return position;
  }

  /** Call this after the file was truncated to `size` bytes. */
  truncated(size: number): void {
    this.written = size;
    this.bypassEnd = Math.min(this.bypassEnd, size);
    this.truncations++;
    this.synced = Math.min(this.synced, size);
    this.holes = this.holes.filter(({ position }) => position < size);
    this.#cursors.clear();
  }

  /** Returns the file position of the batch that starts at `offset`, if a reader has stopped there before. Otherwise undefined. */
  cursor(offset: number): number | undefined {
    return this.#cursors.get(offset);
  }

  /** Stores the file position at which a reader has stopped. `offset` is the offset of the next batch. */
  leaveCursor(offset: number, position: number): void {
    this.#cursors.delete(offset);
    if (this.#cursors.size >= CURSORS_MAX) {
      for (const oldest of this.#cursors.keys()) {
        this.#cursors.delete(oldest);
        break;
      }
    }
    this.#cursors.set(offset, position);
  }

  /** Returns the segment's state for the checkpoint. Includes only aborted transactions whose marker is below `end`. */
  serialize(end = Infinity): SerializedSegment {
    const { index } = this;
    const { offsetCount, timeCount, offsetsCrc, timesCrc } = index;
    return [
      this.base,
      this.size,
      int64ToJson(this.maxTimestamp),
      this.maxTimestampOffset,
      int64ToJson(this.firstTimestamp),
      offsetCount,
      timeCount,
      offsetsCrc,
      timesCrc,
      ...index.serializeAborted(end),
    ];
  }
}

/** Returns the file name of a segment without its suffix. */
export const segmentName = (base: number): string => String(base).padStart(20, "0");
