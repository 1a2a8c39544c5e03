/**
 * The tail of a log: its newest batches, which are held in memory because they are not in the segment files yet. A batch first waits for
 * its group commit to the WAL, and is later written to its segment together with other batches. Until then, reads are served from here.
 * Does no I/O.
 */
import { type BufferRef } from "../../io/mod.ts";
import type { Int64 } from "../../protocol/mod.ts";
import { baseOffsetOf, batchSize, lastOffsetOf } from "../../protocol/records/mod.ts";
import type { LogRead } from "../types.ts";
import type { Segment } from "./segments/segment.ts";

/** Batches in a buffer that stays valid until `bufferRef` is released. */
export interface BufferedBatches {
  /** Consecutive whole batches. */
  readonly bytes: Uint8Array;
  readonly bufferRef: BufferRef;
  /** Whether `bytes` points into a network buffer. That buffer cannot be reused until the bytes are written to their segment. */
  readonly isInNetworkBuffer: boolean;
}

export interface TailEntry extends BufferedBatches {
  readonly baseOffset: number;
  readonly lastOffset: number;
  /** Segment file and position to which the bytes will be written. */
  readonly segment: Segment;
  readonly position: number;
  /** The segment's `maxTimestamp` and its offset before these batches. Not valid if `position` is 0. */
  readonly maxBefore: Int64;
  readonly maxOffsetBefore: number;
}

export class Tail {
  #entries: TailEntry[] = [];
  /** Index of the first entry that is still in memory. */
  #head = 0;
  /** Index of the first entry that is not durable yet. */
  #durable = 0;

  get isEmpty(): boolean {
    return this.#head === this.#entries.length;
  }
  /** Whether there are durable entries, which can be written to their segment. */
  get hasDurable(): boolean {
    return this.#head < this.#durable;
  }
  /** First offset in memory, or Infinity if the tail is empty. */
  get start(): number {
    return this.#entries[this.#head]?.baseOffset ?? Infinity;
  }

  push(entry: TailEntry): void {
    this.#entries.push(entry);
  }

  /** Marks all entries below `end` as durable and calls `visit` for each newly durable one. */
  advance(end: number, visit: (entry: TailEntry) => void): void {
    for (let entry; (entry = this.#entries[this.#durable]) !== undefined && entry.lastOffset < end; this.#durable++) visit(entry);
  }

  /** Returns the entries that are not durable yet, oldest first. */
  *pending(): Iterable<TailEntry> {
    for (let i = this.#durable; i < this.#entries.length; i++) yield this.#entries[i]!;
  }

  /** Returns the entries below `end` that are not durable yet, oldest first. */
  pendingBelow(end: number): readonly TailEntry[] {
    let stop = this.#durable;
    while (stop < this.#entries.length && this.#entries[stop]!.lastOffset < end) stop++;
    return this.#entries.slice(this.#durable, stop);
  }

  /**
   * Returns the base offset of the entry that contains `offset`, or `offset` if there is none. The durable end can be inside an entry: the
   * first batch of a follower's log may begin below the log start.
   */
  baseOf(offset: number): number {
    return Math.min(offset, this.#entries[this.#find(offset)]?.baseOffset ?? offset);
  }

  /** Returns the entries that will be written to `segment`. */
  ofSegment(segment: Segment): TailEntry[] {
    return this.#entries.slice(this.#head).filter((entry) => entry.segment === segment);
  }

  /** Changes the segment and file position of an entry. */
  move(entry: TailEntry, segment: Segment, position: number): void {
    this.#entries[this.#entries.indexOf(entry)] = { ...entry, segment, position };
  }

  /**
   * Returns the entries for the next write: the oldest ones below `end` that belong to the same segment.
   * Stops at `bytesMax` or `countMax`, but includes the first entry even if it exceeds `bytesMax`.
   */
  next(end: number, bytesMax: number, countMax: number): TailEntry[] {
    const run: TailEntry[] = [];
    let bytes = 0;
    for (let i = this.#head; i < this.#entries.length && run.length < countMax; i++) {
      const entry = this.#entries[i]!;
      if (entry.lastOffset >= end || run.length > 0 && (entry.segment !== run[0]!.segment || bytes + entry.bytes.length > bytesMax)) break;
      run.push(entry);
      bytes += entry.bytes.length;
    }
    return run;
  }

  /** Removes the oldest `count` entries after they were written to their segment. */
  shift(count: number): void {
    for (let i = 0; i < count; i++) this.#entries[this.#head++]!.bufferRef.release();
    if (this.#head === this.#entries.length) {
      this.#entries.length = 0;
      this.#head = this.#durable = 0;
    } else if (this.#head > 1024 && this.#head * 2 > this.#entries.length) {
      this.#entries.splice(0, this.#head);
      this.#durable -= this.#head;
      this.#head = 0;
    }
  }

  /** Removes and returns all entries. */
  clear(): TailEntry[] {
    const dropped = this.#entries.slice(this.#head);
    for (const { bufferRef } of dropped) bufferRef.release();
    this.#entries = [];
    this.#head = this.#durable = 0;
    return dropped;
  }

  /**
   * Returns whole batches, starting with the one that contains `from`, up to `end` (exclusive) and `maxBytes`.
   * `from` must be at least `start`. With `atLeastOne`, the first batch may exceed `maxBytes`.
   */
  read(from: number, end: number, maxBytes: number, atLeastOne: boolean): LogRead {
    const chunks: Uint8Array[] = [];
    const bufferRefs: BufferRef[] = [];
    let byteLength = 0;
    for (let i = this.#find(from); i < this.#entries.length; i++) {
      const { bytes, bufferRef, baseOffset, lastOffset } = this.#entries[i]!;
      if (baseOffset >= end) break;
      const bytesLeft = maxBytes - byteLength;
      const whole = baseOffset >= from && lastOffset < end && bytes.length <= bytesLeft;
      const [start, stop] = whole ? [0, bytes.length] : batchesWithin(bytes, from, end, bytesLeft, atLeastOne && byteLength === 0);
      if (stop > start) {
        chunks.push(start === 0 && stop === bytes.length ? bytes : bytes.subarray(start, stop));
        bufferRef.retain();
        bufferRefs.push(bufferRef);
        byteLength += stop - start;
      }
      if (stop < bytes.length) break;
    }
    return { chunks, byteLength, bufferRef: bufferRefs.length === 1 ? bufferRefs[0]! : new BufferRefs(bufferRefs) };
  }

  /** Returns the log end offset that a truncation to `offset` would produce. `offset` must be between `start` and the log end. */
  endBefore(offset: number): number {
    const { bytes, baseOffset } = this.#entries[this.#find(offset)]!;
    let end = baseOffset;
    for (let at = 0, last; (last = lastOffsetOf(bytes, at)) < offset; at += batchSize(bytes, at)) end = last + 1;
    return end;
  }

  /** Returns the index of the first entry whose last offset is at least `offset`. */
  #find(offset: number): number {
    let low = this.#head, high = this.#entries.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#entries[middle]!.lastOffset < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/**
 * Returns the start and end position in `bytes` of the batches to read. The range begins with the batch that contains offset `from`, and
 * stops before offset `end` or at `bytesMax`. With `atLeastOne`, the first batch may exceed `bytesMax`.
 */
export function batchesWithin(
  bytes: Uint8Array,
  from: number,
  end: number,
  bytesMax: number,
  atLeastOne: boolean,
): readonly [number, number] {
  let start = 0;
  while (start < bytes.length && lastOffsetOf(bytes, start) < from) start += batchSize(bytes, start);
  let stop = start;
  while (stop < bytes.length && baseOffsetOf(bytes, stop) < end && lastOffsetOf(bytes, stop) < end) {
    const size = batchSize(bytes, stop);
    if (stop + size - start > bytesMax && !(atLeastOne && stop === start)) break;
    stop += size;
  }
  return [start, stop];
}

class BufferRefs implements BufferRef {
  readonly #bufferRefs: readonly BufferRef[];

  constructor(bufferRefs: readonly BufferRef[]) {
    this.#bufferRefs = bufferRefs;
  }

  retain(): void {
    for (const bufferRef of this.#bufferRefs) bufferRef.retain();
  }

  release(): void {
    for (const bufferRef of this.#bufferRefs) bufferRef.release();
  }
}
