/**
 * Counts the bytes that have become readable for consumers. A delayed fetch compares the total with an earlier one to see how many bytes
 * have arrived, without reading the log.
 */
import type { Reader } from "../types.ts";

export class ReadableBytes {
  readonly #belowHighWatermark: BytesBelow;
  readonly #belowLastStableOffset: BytesBelow;

  constructor(highWatermark = 0, lastStableOffset = 0) {
    this.#belowHighWatermark = new BytesBelow(highWatermark);
    this.#belowLastStableOffset = new BytesBelow(lastStableOffset);
  }

  /** Returns how many bytes have become readable since the partition was opened. */
  total(reader: Reader): number {
    return (reader === "committed" ? this.#belowLastStableOffset : this.#belowHighWatermark).total;
  }

  appended(end: number, byteLength: number): void {
    this.#belowHighWatermark.appended(end, byteLength);
    this.#belowLastStableOffset.appended(end, byteLength);
  }

  /** Forgets the appends beyond `end`, after the log was truncated to that offset. */
  truncated(end: number): void {
    this.#belowHighWatermark.truncated(end);
    this.#belowLastStableOffset.truncated(end);
  }

  advanceTo(highWatermark: number, lastStableOffset: number): void {
    this.#belowHighWatermark.advanceTo(highWatermark);
    this.#belowLastStableOffset.advanceTo(lastStableOffset);
  }
}

/** Number of processed elements that may pile up in `#appends` before they are removed. Removing them one by one would be slow. */
const COMPACT_AT = 1024;
/** Maximum length of the `#appends` array. At this length, adjacent entries are merged to save memory. */
const ITEMS_MAX = 8192;

/** Counts the appended bytes that lie below a moving offset, such as the high watermark. */
class BytesBelow {
  /** Appends not yet counted in `total`, in offset order. Stored as flat pairs: end offset, size in bytes. */
  #appends: number[] = [];
  /** Elements before this index are already counted in `total`. */
  #head = 0;
  #offset: number;
  total = 0;

  constructor(offset: number) {
    this.#offset = offset;
  }

  appended(end: number, byteLength: number): void {
    if (this.#appends.length >= ITEMS_MAX) this.#addPairs();
    this.#appends.push(end, byteLength);
  }

  truncated(end: number): void {
    const appends = this.#appends;
    while (appends.length > this.#head && appends.at(-2)! > end) appends.length -= 2;
    this.#offset = Math.min(this.#offset, end);
  }

  advanceTo(offset: number): void {
    const appends = this.#appends;
    const before = this.total;
    while (this.#head < appends.length && appends[this.#head]! <= offset) {
      this.total += appends[this.#head + 1]!;
      this.#head += 2;
    }
    // The size is unknown for records from before a restart, and for a part of the batches that a follower has copied at once.
    // Count one byte, so that a fetch that waits for any record ends.
    if (offset > this.#offset && this.total === before) this.total++;
    this.#offset = offset;
    if (this.#head === appends.length) {
      appends.length = 0;
      this.#head = 0;
    } else if (this.#head >= COMPACT_AT) {
      appends.splice(0, this.#head);
      this.#head = 0;
    }
  }

  /**
   * Halves `#appends` by merging neighboring entries.
   * A merged entry keeps the lower end offset. A delayed fetch may therefore wake up early, but never misses readable records.
   */
  #addPairs(): void {
    const appends = this.#appends;
    const pairs: number[] = [];
    for (let at = this.#head; at < appends.length; at += 4) pairs.push(appends[at]!, appends[at + 1]! + (appends[at + 3] ?? 0));
    this.#appends = pairs;
    this.#head = 0;
  }
}
