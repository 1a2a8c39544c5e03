/**
 * Offset index, time index and aborted transactions of one segment, in Kafka's file formats. An offset entry has 8 bytes (relative offset,
 * position), a time entry 12 (timestamp, relative offset). New entries stay in memory until they are written to the files. The files are
 * loaded when needed. A missing or wrong index is rebuilt from the log.
 */
import type { Int64 } from "../../../protocol/mod.ts";
import { crc32c, readInt32, readInt64, writeInt32, writeInt64 } from "../../../protocol/records/mod.ts";
import { ABORTED_ENTRY_BYTES, type AbortedEntry, decodeAborted, encodeAborted, firstAbortedFrom } from "./aborted_transactions.ts";

export const OFFSET_ENTRY_BYTES = 8;
export const TIME_ENTRY_BYTES = 12;
/**
 * Maximum distance of an indexed offset from the segment's base offset. The index files store this distance as an int32.
 * A follower that copies a compacted log can get larger distances within one append. These batches have no index entries.
 */
export const RELATIVE_OFFSET_MAX = 2 ** 31 - 1;

/** Content of the three index files. */
export interface LoadedIndex {
  readonly offsets: Uint8Array;
  readonly times: Uint8Array;
  readonly aborted: Uint8Array;
}

/**
 * A segment's aborted transactions, as stored in the checkpoint. The first two numbers are the entry count and the checksum of the
 * `.txnindex` file. The rest are the entries that are not in that file yet, with four numbers per entry.
 */
export type SerializedAborted = readonly number[];

/** New entries that are being written to the files. */
export interface NewEntries extends LoadedIndex {
  /** Version of the index when the write began. Clearing the index changes its version, which makes these entries obsolete. */
  readonly version: number;
}

/** An entry of the offset index: the last offset of a batch and the batch's position in the segment file. */
export interface IndexEntry {
  /** Last offset of the batch, relative to the segment's base offset. -1 if this entry is a placeholder for the start of the segment. */
  readonly relativeOffset: number;
  readonly position: number;
}

interface TimeEntry {
  readonly timestamp: Int64;
  readonly relativeOffset: number;
}

/** Default entry for searches that find no earlier one: the first batch of the segment. */
const BEGINNING: IndexEntry = { relativeOffset: -1, position: 0 };

const NO_BYTES = new Uint8Array(0);
const EMPTY: LoadedIndex = { offsets: NO_BYTES, times: NO_BYTES, aborted: NO_BYTES };

export class SegmentIndex {
  /** Number of entries in the offset index file. */
  offsetCount = 0;
  timeCount = 0;
  abortedCount = 0;
  /** Expected checksum of the offset index file. -1 if the checkpoint comes from an older Barnabas version that did not store it. */
  offsetsCrc = 0;
  timesCrc = 0;
  abortedCrc = 0;
  /** Content of the files, or null if it is not in memory. */
  loaded: LoadedIndex | null = null;
  /** Offset entries that are not in the file yet, as a flat list: `[relativeOffset, position, relativeOffset, position, …]`. */
  #newOffsets: number[] = [];
  #newTimes: TimeEntry[] = [];
  /** Aborted transactions that are not in the `.txnindex` file yet. Losing one would let consumers read aborted records. */
  #newAborted: AbortedEntry[] = [];
  #lastTimestamp: Int64 = -1;
  #version = 0;
  readonly #base: number;

  /** @param base offset at which the segment begins. */
  constructor(base: number) {
    this.#base = base;
  }

  /** Changes whenever the index is cleared. */
  get version(): number {
    return this.#version;
  }
  get entryCount(): number {
    return this.offsetCount + this.#newOffsets.length / 2;
  }
  get isDirty(): boolean {
    return this.#newOffsets.length > 0 || this.#newTimes.length > 0 || this.#newAborted.length > 0;
  }
  /** Number of entries that are not in the files yet. */
  get newCount(): number {
    return Math.max(this.#newOffsets.length / 2, this.#newAborted.length);
  }
  /** Whether a transaction was aborted by a marker in this segment. */
  get hasAborted(): boolean {
    return this.abortedCount > 0 || this.#newAborted.length > 0;
  }
  /** Number of transactions that markers in this segment have aborted. */
  get abortedTotal(): number {
    return this.abortedCount + this.#newAborted.length;
  }
  /** Whether all entries are in memory: the index files are either loaded or empty. */
  get isComplete(): boolean {
    return this.loaded !== null || this.offsetCount === 0 && this.abortedCount === 0;
  }

  add(relativeOffset: number, position: number): void {
    if (relativeOffset <= RELATIVE_OFFSET_MAX) this.#newOffsets.push(relativeOffset, position);
  }

  /** Adds a time entry if its timestamp is larger than all earlier ones. */
  addTime(timestamp: Int64, relativeOffset: number): void {
    if (timestamp <= this.#lastTimestamp || relativeOffset > RELATIVE_OFFSET_MAX) return;
    this.#lastTimestamp = timestamp;
    this.#newTimes.push({ timestamp, relativeOffset });
  }

  addAborted(entry: AbortedEntry): void {
    this.#newAborted.push(entry);
  }

  /** Returns the aborted transactions whose marker is at or after `from`, in the order of their markers. The index must be complete. */
  *abortedFrom(from: number): Iterable<AbortedEntry> {
    const bytes = this.loaded?.aborted ?? NO_BYTES;
    const first = firstAbortedFrom(this.abortedCount, from, (index) => decodeAborted(bytes, index).lastOffset);
    for (let index = first; index < this.abortedCount; index++) yield decodeAborted(bytes, index);
    yield* this.newAbortedFrom(from);
  }

  /** Returns the aborted transactions that are not in the index file yet and whose marker is at or after `from`. */
  newAbortedFrom(from: number): readonly AbortedEntry[] {
    return this.#newAborted.slice(firstAbortedFrom(this.#newAborted.length, from, (index) => this.#newAborted[index]!.lastOffset));
  }

  /**
   * Returns the index entry of the last batch that ends at or before `relativeOffset`, or the start of the segment if there is none.
   * The whole index must be in memory.
   */
  entryAt(relativeOffset: number): IndexEntry {
    const fresh = this.#newOffsets;
    if (fresh.length > 0 && fresh[0]! <= relativeOffset) {
      let low = 0, high = fresh.length / 2 - 1;
      while (low < high) {
        const middle = (low + high + 1) >> 1;
        if (fresh[middle * 2]! <= relativeOffset) low = middle;
        else high = middle - 1;
      }
      return { relativeOffset: fresh[low * 2]!, position: fresh[low * 2 + 1]! };
    }
    const bytes = this.loaded?.offsets;
    if (bytes === undefined || bytes.length === 0 || readInt32(bytes, 0) > relativeOffset) return BEGINNING;
    let low = 0, high = bytes.length / OFFSET_ENTRY_BYTES - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (readInt32(bytes, middle * OFFSET_ENTRY_BYTES) <= relativeOffset) low = middle;
      else high = middle - 1;
    }
    const at = low * OFFSET_ENTRY_BYTES;
    return { relativeOffset: readInt32(bytes, at), position: readInt32(bytes, at + 4) };
  }

  /** Returns the entries in memory whose batches begin after the file position `after`, in order. */
  entriesAfter(after: number): readonly IndexEntry[] {
    const entries: IndexEntry[] = [];
    const add = (relativeOffset: number, position: number) => position > after && entries.push({ relativeOffset, position });
    const { offsets } = this.loaded ?? EMPTY;
    for (let at = 0; at < offsets.length; at += OFFSET_ENTRY_BYTES) add(readInt32(offsets, at), readInt32(offsets, at + 4));
    for (let at = 0; at < this.#newOffsets.length; at += 2) add(this.#newOffsets[at]!, this.#newOffsets[at + 1]!);
    return entries;
  }

  /** Returns the relative offset from which to scan for the first record with `timestamp >= target`. The whole index must be in memory. */
  offsetBefore(target: Int64): number {
    let found = 0;
    const bytes = this.loaded?.times;
    if (bytes !== undefined) {
      for (let at = 0; at < bytes.length && readInt64(bytes, at) < target; at += TIME_ENTRY_BYTES) found = readInt32(bytes, at + 8);
    }
    for (const { timestamp, relativeOffset } of this.#newTimes) {
      if (timestamp >= target) break;
      found = relativeOffset;
    }
    return found;
  }

  /**
   * Encodes the new entries for the index files. Includes only entries for batches that are already in the segment file.
   * @param writtenBytes size of the segment file.
   * @param sizeBytes size of the segment, including the part that is only in memory and in the WAL.
   */
  take(writtenBytes: number, sizeBytes: number): NewEntries {
    let offsetsEnd = this.#newOffsets.length;
    while (offsetsEnd > 0 && this.#newOffsets[offsetsEnd - 1]! >= writtenBytes) offsetsEnd -= 2;
    const last = writtenBytes >= sizeBytes ? Infinity : offsetsEnd > 0 ? this.#newOffsets[offsetsEnd - 2]! : -1;
    let timesEnd = this.#newTimes.length;
    while (timesEnd > 0 && this.#newTimes[timesEnd - 1]!.relativeOffset > last) timesEnd--;
    const offsets = new Uint8Array(offsetsEnd / 2 * OFFSET_ENTRY_BYTES);
    for (let i = 0; i < offsetsEnd; i++) writeInt32(offsets, i * 4, this.#newOffsets[i]!);
    const times = new Uint8Array(timesEnd * TIME_ENTRY_BYTES);
    for (let i = 0; i < timesEnd; i++) {
      const { timestamp, relativeOffset } = this.#newTimes[i]!;
      writeInt64(times, i * TIME_ENTRY_BYTES, timestamp);
      writeInt32(times, i * TIME_ENTRY_BYTES + 8, relativeOffset);
    }
    const abortedEnd = firstAbortedFrom(this.#newAborted.length, this.#base + last + 1, (index) => this.#newAborted[index]!.lastOffset);
    return { offsets, times, aborted: encodeAborted(this.#newAborted.slice(0, abortedEnd)), version: this.#version };
  }

  /** Marks the entries returned by `take` as written to the index files. */
  written(taken: NewEntries): void {
    if (taken.version !== this.#version) return;
    const { offsets, times, aborted } = taken;
    const isFirst = this.offsetCount === 0 && this.abortedCount === 0;
    this.#newOffsets.splice(0, offsets.length / 4);
    this.#newTimes.splice(0, times.length / TIME_ENTRY_BYTES);
    this.#newAborted.splice(0, aborted.length / ABORTED_ENTRY_BYTES);
    this.offsetCount += offsets.length / OFFSET_ENTRY_BYTES;
    this.timeCount += times.length / TIME_ENTRY_BYTES;
    this.abortedCount += aborted.length / ABORTED_ENTRY_BYTES;
    if (this.offsetsCrc >= 0) this.offsetsCrc = crc32c(offsets, 0, offsets.length, this.offsetsCrc);
    if (this.timesCrc >= 0) this.timesCrc = crc32c(times, 0, times.length, this.timesCrc);
    this.abortedCrc = crc32c(aborted, 0, aborted.length, this.abortedCrc);
    const { loaded } = this;
    if (loaded !== null) {
      this.loaded = {
        offsets: joined(loaded.offsets, offsets),
        times: joined(loaded.times, times),
        aborted: joined(loaded.aborted, aborted),
      };
    } else if (isFirst) this.loaded = taken;
  }

  /**
   * Removes the index entries at or after `relativeOffset`. The index must be loaded.
   * Also removes the aborted transactions whose marker is at or after the returned file position. The caller must rescan the segment from
   * that position to add back those that survive the truncation.
   * @returns the file position in the last remaining offset entry, and the last remaining time entry (-1 if there is none).
   */
  truncate(relativeOffset: number): { readonly position: number; readonly timestamp: Int64; readonly timestampOffset: number } {
    const { offsets, times } = this.loaded ?? EMPTY;
    const aborted = [...this.abortedFrom(0)];
    const newOffsets = this.#newOffsets;
    const newTimes = this.#newTimes;
    this.clear();
    let position = 0, lastIndexed = -1;
    const addOffset = (end: number, at: number): void => {
      if (end < relativeOffset) this.add(lastIndexed = end, position = at);
    };
    for (let at = 0; at < offsets.length; at += OFFSET_ENTRY_BYTES) addOffset(readInt32(offsets, at), readInt32(offsets, at + 4));
    for (let at = 0; at < newOffsets.length; at += 2) addOffset(newOffsets[at]!, newOffsets[at + 1]!);
    // A later time entry would hide the timestamps of the rescanned batches, which the next truncation may need.
    for (let at = 0; at < times.length; at += TIME_ENTRY_BYTES) {
      if (readInt32(times, at + 8) <= lastIndexed) this.addTime(readInt64(times, at), readInt32(times, at + 8));
    }
    for (const time of newTimes) if (time.relativeOffset <= lastIndexed) this.addTime(time.timestamp, time.relativeOffset);
    for (const entry of aborted) if (entry.lastOffset - this.#base < lastIndexed) this.addAborted(entry);
    const last = this.#newTimes.at(-1);
    return { position, timestamp: last?.timestamp ?? -1, timestampOffset: last?.relativeOffset ?? -1 };
  }

  /** Removes all entries, so that the index can be rebuilt from the log. */
  clear(): void {
    this.#version++;
    this.offsetCount = this.timeCount = this.abortedCount = 0;
    this.offsetsCrc = this.timesCrc = this.abortedCrc = 0;
    this.loaded = null;
    this.#newOffsets = [];
    this.#newTimes = [];
    this.#newAborted = [];
    this.#lastTimestamp = -1;
  }

  /**
   * Restores the state from a checkpoint. The file may lack the entry with the segment's largest timestamp, which a truncation needs. The
   * next time entry is therefore always added, and may repeat the last one in the file.
   */
  restore(offsetCount: number, timeCount: number, offsetsCrc = -1, timesCrc = -1): void {
    this.clear();
    this.offsetCount = offsetCount;
    this.timeCount = timeCount;
    this.offsetsCrc = offsetCount > 0 ? offsetsCrc : 0;
    this.timesCrc = timeCount > 0 ? timesCrc : 0;
  }

  /** Returns the aborted transactions whose marker is below `end`, in the format of the checkpoint. */
  serializeAborted(end: number): SerializedAborted {
    const added = this.#newAborted.filter(({ lastOffset }) => lastOffset < end);
    if (this.abortedCount === 0 && added.length === 0) return [];
    const numbers = added.flatMap((
      { producerId, firstOffset, lastOffset, stableOffset },
    ) => [producerId, firstOffset, lastOffset, stableOffset]);
    return [this.abortedCount, this.abortedCrc, ...numbers];
  }

  restoreAborted([count = 0, crc = 0, ...numbers]: SerializedAborted): void {
    this.abortedCount = count;
    this.abortedCrc = crc;
    for (let at = 0; at < numbers.length; at += 4) {
      const [producerId, firstOffset, lastOffset, stableOffset] = numbers.slice(at, at + 4) as [number, number, number, number];
      this.#newAborted.push({ producerId, firstOffset, lastOffset, stableOffset });
    }
  }
}

const hasCrc = (bytes: Uint8Array, crc: number): boolean => crc < 0 || crc32c(bytes) === crc;

/**
 * Returns whether the index files have the expected checksums. Without this check, a damaged entry could point to a wrong position, so that
 * readers would miss records.
 */
export function hasMatchingChecksums(
  { offsets, times, aborted }: LoadedIndex,
  crcs: { readonly offsetsCrc: number; readonly timesCrc: number; readonly abortedCrc: number },
): boolean {
  return hasCrc(offsets, crcs.offsetsCrc) && hasCrc(times, crcs.timesCrc) && hasCrc(aborted, crcs.abortedCrc);
}

/** Returns whether the entries are in order and their positions lie inside the segment. */
export function isPlausibleIndex({ offsets, times }: LoadedIndex, sizeBytes: number): boolean {
  for (let at = 0; at < offsets.length; at += OFFSET_ENTRY_BYTES) {
    const position = readInt32(offsets, at + 4);
    if (position >= sizeBytes || position < 0) return false;
    if (at > 0 && (readInt32(offsets, at) <= readInt32(offsets, at - 8) || position <= readInt32(offsets, at - 4))) return false;
  }
  for (let at = TIME_ENTRY_BYTES; at < times.length; at += TIME_ENTRY_BYTES) {
    if (readInt64(times, at) < readInt64(times, at - TIME_ENTRY_BYTES)) return false;
  }
  return true;
}

function joined(a: Uint8Array, b: Uint8Array): Uint8Array {
  if (b.length === 0) return a;
  const bytes = new Uint8Array(a.length + b.length);
  bytes.set(a);
  bytes.set(b, a.length);
  return bytes;
}
