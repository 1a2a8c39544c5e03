/**
 * Reads a log and searches it by timestamp (KIP-734). New batches come from memory, older ones from the segment files.
 * Also serves the other replicas: copies for their repair, and checksums for a comparison. Changes no offset.
 * A read that finds damage waits for its repair. On a single node, a missing file takes the log offline.
 */
import { type Deadline, IoFailed } from "../../io/mod.ts";
import type { Int64 } from "../../protocol/mod.ts";
import { crc32c, forEachBatch, lastOffsetOf } from "../../protocol/records/mod.ts";
import { CorruptLog, isFileDamage, OffsetOutOfRange, RecordsUnavailable } from "../errors.ts";
import type { LogDigest, LogRead, ReplicaCopy, TimestampOffset } from "../types.ts";
import type { AbortedEntry } from "./segments/aborted_transactions.ts";
import type { LogDamage } from "./log_damage.ts";
import type { LogState } from "./log_state.ts";
import type { Segment } from "./segments/segment.ts";
import { EMPTY_READ } from "./segments/segment_reader.ts";
import type { SegmentStore } from "./segments/segment_store.ts";
import { firstAtOrAfter, largestTimestamp, type SearchRange } from "./timestamp_search.ts";

const SCAN_BYTES = 1024 * 1024;
/** Size of a copy, unless its first batch is larger. */
const COPY_BYTES = 1024 * 1024;
/** A digest ends with the batch that reaches this size. */
const DIGEST_BYTES = 16 * 1024 * 1024;

const isDamage = (error: unknown): boolean => error instanceof CorruptLog || error instanceof RecordsUnavailable;

export class LogReads {
  readonly #log: LogState;
  readonly #store: SegmentStore;
  readonly #damage: LogDamage;
  readonly #decompressedBytesMax: number;

  constructor(log: LogState, store: SegmentStore, damage: LogDamage, decompressedBytesMax: number) {
    this.#log = log;
    this.#store = store;
    this.#damage = damage;
    this.#decompressedBytesMax = decompressedBytesMax;
  }

  /** @param waitsForRepair false for the repair of another replica, which may be the one that this log waits for. */
  async read(
    fromOffset: number,
    endOffset: number,
    maxBytes: number,
    atLeastOne: boolean,
    deadline: Deadline,
    waitsForRepair = true,
  ): Promise<LogRead> {
    this.#log.phase.check();
    if (fromOffset < this.#log.start || fromOffset > this.#log.end) throw new OffsetOutOfRange(fromOffset, this.#log.start, this.#log.end);
    let from = fromOffset;
    while (true) {
      const end = Math.min(endOffset, this.#log.durableEnd);
      if (from >= end) return EMPTY_READ;
      if (this.#log.tail.start <= from) return this.#log.tail.read(from, end, maxBytes, atLeastOne);
      const segment = this.#log.segmentOf(from);
      const read = await this.#readSegment(segment, from, end, maxBytes, atLeastOne, deadline, waitsForRepair);
      if (read === "again") continue;
      if (read !== null) return read;
      // The segment's file has no more batches. The next ones are in the next segment or in memory.
      const next = this.#log.segments[this.#log.segments.indexOf(segment) + 1];
      const available = Math.min(next?.base ?? Infinity, this.#log.tail.start);
      from = Math.max(from, available);
      if (from === Infinity || next === undefined && this.#log.tail.start > from) return EMPTY_READ;
    }
  }

  /** Returns the batches from `fromOffset` on if all of them are in memory, or else null. Includes batches that are not durable yet. */
  readRecent(fromOffset: number, maxBytes: number): LogRead | null {
    const { tail, end, phase } = this.#log;
    if (!phase.isUsable) return null;
    if (fromOffset === end) return EMPTY_READ;
    if (tail.start > fromOffset) return null;
    return tail.read(fromOffset, end, maxBytes, true);
  }

  async readCopy(from: number, end: number, deadline: Deadline): Promise<ReplicaCopy | null> {
    const log = this.#log;
    // Compaction may run during the read. So take `cleanedTo` before the read, and `purgeOffset` after it.
    const { highWatermark, uncleanEpoch, truncations } = log;
    const cleanedTo = Math.max(log.cleanedTo, log.purgeOffset);
    try {
      const { chunks, bufferRef } = await this.read(from, end, COPY_BYTES, true, deadline, false);
      const records = Buffer.concat(chunks);
      bufferRef.release();
      if (log.truncations !== truncations) throw new RecordsUnavailable("Cannot copy records: the log has changed during the read");
      return { records, highWatermark, uncleanEpoch, isCompacted: log.isCompacted, cleanedTo, purgeOffset: log.purgeOffset };
    } catch (error) {
      if (error instanceof OffsetOutOfRange || isDamage(error) && this.#damage.holeAt(from) !== undefined) return null;
      throw error;
    }
  }

  /** @param checkFiles called before the first records of each segment are read. */
  async digest(from: number, end: number, deadline: Deadline, checkFiles: (segment: Segment) => Promise<void>): Promise<LogDigest> {
    const log = this.#log;
    const { repairedCount } = this.#damage;
    let nextOffset = from, checksum = 0, byteLength = 0;
    let damage: string | null = null;
    try {
      while (nextOffset < end && byteLength < DIGEST_BYTES) {
        const first = nextOffset;
        const segment = log.segments.findLast(({ base }) => base <= first);
        const segmentEnd = segment === undefined ? end : log.endOf(segment);
        if (segment !== undefined && (first === segment.base || first === log.start)) await checkFiles(segment);
        await this.scan(first, end, deadline, (bytes, at, size) => {
          checksum = crc32c(bytes, at, at + size, checksum);
          byteLength += size;
          nextOffset = lastOffsetOf(bytes, at) + 1;
          return byteLength < DIGEST_BYTES && nextOffset < segmentEnd;
        });
        if (nextOffset === first) nextOffset = end; // Compaction has removed the remaining records.
      }
    } catch (error) {
      const hole = isDamage(error) ? this.#damage.holeAt(nextOffset) : undefined;
      if (error instanceof OffsetOutOfRange && log.start > nextOffset) nextOffset = log.start;
      else if (hole === undefined) throw error;
      else {
        damage = `it cannot read the offsets ${hole.offset} to ${hole.nextOffset - 1}: ${hole.cause}`;
        nextOffset = hole.nextOffset;
      }
    }
    const { start: logStartOffset, highWatermark, isCompacted } = log;
    return {
      logStartOffset,
      highWatermark,
      isCompacted,
      nextOffset,
      checksum,
      repaired: this.#damage.repairedCount - repairedCount,
      damage,
    };
  }

  findTimestamp(target: Int64, endOffset: number, deadline: Deadline): Promise<TimestampOffset | null> {
    return this.#search(() => this.#findTimestamp(target, endOffset, deadline));
  }

  maxTimestamp(endOffset: number, deadline: Deadline): Promise<TimestampOffset | null> {
    return this.#search(() => this.#maxTimestamp(endOffset, deadline));
  }

  /** Runs a search. Starts it again if the records that it reads are deleted meanwhile. */
  async #search(search: () => Promise<TimestampOffset | null>): Promise<TimestampOffset | null> {
    while (true) {
      this.#log.phase.check();
      const { start, end } = this.#log;
      try {
        return await search();
      } catch (error) {
        if (!(error instanceof OffsetOutOfRange) || this.#log.start === start && this.#log.end === end) throw error;
      }
    }
  }

  async #findTimestamp(target: Int64, endOffset: number, deadline: Deadline): Promise<TimestampOffset | null> {
    for (const { segment, from: least, end } of this.#segmentsTo(endOffset)) {
      if (segment.maxTimestamp < target) continue;
      const skipped = await this.#loadIndex(segment) ? segment.index.offsetBefore(target) : 0;
      const from = Math.max(least, this.#log.start, segment.base + skipped);
      const found = await firstAtOrAfter(this, target, this.#range(from, end, from, deadline));
      if (found !== null) return found;
    }
    return null;
  }

  async #maxTimestamp(endOffset: number, deadline: Deadline): Promise<TimestampOffset | null> {
    let best: TimestampOffset | null = null;
    for (const { segment, from, end } of this.#segmentsTo(endOffset)) {
      if (segment.maxTimestamp <= (best?.timestamp ?? -1)) continue;
      const { maxTimestampOffset } = segment;
      const known = maxTimestampOffset >= from && maxTimestampOffset < end;
      // If the record with the segment's largest timestamp is outside the range, search all records in the range.
      const range = this.#range(known ? maxTimestampOffset : from, known ? maxTimestampOffset + 1 : end, this.#log.start, deadline);
      best = await largestTimestamp(this, best, range);
    }
    // The search skips segments that are deleted meanwhile. If `best` is deleted too, one of them may have had a larger timestamp.
    if (best !== null && best.offset < this.#log.start) throw new OffsetOutOfRange(best.offset, this.#log.start, this.#log.end);
    return best;
  }

  async abortedTransactions(from: number, end: number): Promise<readonly AbortedEntry[]> {
    const found: AbortedEntry[] = [];
    let isComplete = false;
    for (let next = from, segment; !isComplete && (segment = this.#log.abortsFrom(next)) !== null;) {
      if (!await this.#loadIndex(segment)) continue;
      for (const entry of segment.index.abortedFrom(next)) {
        if (entry.firstOffset < end) found.push(entry);
        isComplete = entry.stableOffset >= end;
        if (isComplete) break;
      }
      next = this.#log.endOf(segment);
    }
    return found.sort((a, b) => a.firstOffset - b.firstOffset);
  }

  /** Loads the whole index of a segment. Returns false if the segment was deleted or replaced meanwhile. */
  async #loadIndex(segment: Segment): Promise<boolean> {
    const isCurrent = () => this.#log.filesReplaced === null && this.#log.segments.includes(segment);
    try {
      // Load the index again if the cache has already dropped it.
      while (isCurrent()) {
        if (segment.isIndexLost) throw new CorruptLog(`Cannot use the index of "${this.#store.path(segment, ".log")}": it is damaged`);
        if (segment.index.isComplete) return true;
        await this.#store.index.load(segment, this.#log.boundsOf(segment).isDense);
      }
    } catch (error) {
      // The files of a closed log may already be deleted.
      if (isCurrent() && !this.#log.phase.isClosed) throw this.#withoutIndex(segment, error);
    }
    await this.#log.filesReplaced;
    this.#log.phase.check();
    return false;
  }

  /** Returns the error for a read that needs an index which cannot be loaded. Starts the repair of the segment, if that is possible. */
  #withoutIndex(segment: Segment, error: unknown): unknown {
    if (!this.#damage.isRepairable || !isFileDamage(error)) return error;
    if (segment.holes.length === 0) this.#damage.suspectSegment(segment);
    return segment.holes.some(({ state }) => state === "lost") ? new CorruptLog(error.message) : new RecordsUnavailable(error.message);
  }

  /** Yields the segments up to `endOffset`. Safe to use even if segments are deleted or replaced during the iteration. */
  *#segmentsTo(endOffset: number): Iterable<{ readonly segment: Segment; readonly from: number; readonly end: number }> {
    for (let from = this.#log.start; from < Math.min(endOffset, this.#log.end);) {
      const segment = this.#log.segmentOf(from);
      const end = this.#log.endOf(segment);
      yield { segment, from, end: Math.min(endOffset, end) };
      from = Math.max(end, this.#log.start);
    }
  }

  /** Visits the batches from `from` to `end` in offset order. `visit` returns false to stop. */
  async scan(
    from: number,
    end: number,
    deadline: Deadline,
    visit: (bytes: Uint8Array, at: number, size: number) => boolean | void,
  ): Promise<void> {
    for (let next = from; next < end;) {
      const { chunks, byteLength, bufferRef } = await this.read(next, end, SCAN_BYTES, true, deadline);
      if (byteLength === 0) return;
      try {
        let stopped = false;
        for (const chunk of chunks) {
          forEachBatch(chunk, (at, size) => {
            if (stopped) return;
            next = lastOffsetOf(chunk, at) + 1;
            stopped = visit(chunk, at, size) === false;
          });
        }
        if (stopped) return;
      } finally {
        bufferRef.release();
      }
    }
  }

  /**
   * Reads batches from a segment file, starting at offset `from`. Returns null if the file ends before that offset.
   * Returns "again" if the segment was deleted, replaced, truncated or repaired during the read, so that the caller retries.
   */
  async #readSegment(
    segment: Segment,
    from: number,
    end: number,
    maxBytes: number,
    atLeastOne: boolean,
    deadline: Deadline,
    waitsForRepair: boolean,
  ): Promise<LogRead | null | "again"> {
    const log = this.#log;
    const { truncations, holes, written } = segment;
    const bounds = log.boundsOf(segment);
    const fileEnd = Math.min(bounds.end, log.tail.start);
    try {
      const read = written === 0 ? null : await this.#store.reader.read(segment, bounds, from, end, maxBytes, atLeastOne, deadline);
      if (read === null && bounds.isDense && from < fileEnd && segment !== log.segments.at(-1)) throw this.#gap(segment, from, fileEnd);
      if (log.filesReplaced === null && log.segments.includes(segment)) return read;
      read?.bufferRef.release();
    } catch (error) {
      if (log.filesReplaced === null && log.segments.includes(segment) && segment.truncations === truncations) {
        if (error instanceof CorruptLog || this.#damage.isRepairable && isFileDamage(error)) {
          await this.#damage.readFailed(segment, from, error, holes, waitsForRepair ? deadline : null);
        } else if (error instanceof IoFailed && error.code === "ENOENT") log.phase.takeOffline(`segment ${segment.base} is missing`);
        else throw error;
      }
    }
    // The segment has changed during the read. Wait until compaction has replaced the files, then let the caller retry.
    await this.#log.filesReplaced;
    this.#log.phase.check();
    if (from < this.#log.start) throw new OffsetOutOfRange(from, this.#log.start, this.#log.end);
    return "again";
  }

  /** Returns the error for an offset gap that compaction cannot explain, which means that the disk has lost records. */
  #gap(segment: Segment, from: number, next: number): CorruptLog {
    const path = this.#store.path(segment, ".log");
    return new CorruptLog(
      `Cannot read "${path}": the records from offset ${from} to ${next - 1} are missing. The log continues at offset ${next}`,
    );
  }

  #range(from: number, end: number, least: number, deadline: Deadline): SearchRange {
    return { from, end, least, deadline, decompressedBytesMax: this.#decompressedBytesMax };
  }
}
