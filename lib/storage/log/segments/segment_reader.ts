/**
 * Reads whole batches from a segment's file and detects damage (HAZARDS W4). Checks that each batch follows the previous one and fits the
 * segment. Verifies each checksum on every read. Writes nothing.
 */
import { type BufferPool, type Deadline, unpooled } from "../../../io/mod.ts";
import { BATCH_HEADER_BYTES, batchSize, hasValidCrc, lastOffsetOf } from "../../../protocol/records/mod.ts";
import { CorruptLog } from "../../errors.ts";
import type { LogRead } from "../../types.ts";
import { misplaced, overlapsNext, type SegmentBounds } from "./batch_place.ts";
import type { Segment } from "./segment.ts";
import type { IndexFiles } from "./index_files.ts";

/** The files of a log. See `SegmentStore`. */
interface ReadableFiles {
  readonly index: IndexFiles;
  path(segment: { readonly base: number }, suffix: string): string;
  readSome(segment: Segment, into: Uint8Array, position: number, deadline: Deadline): Promise<number>;
}

/** Minimum size of a read. Small batches are read together, because the reader will probably need the next ones too. */
const READ_BYTES_MIN = 16 * 1024;
export const EMPTY_READ: LogRead = { chunks: [], byteLength: 0, bufferRef: unpooled };

export class SegmentReader {
  readonly #pool: BufferPool;
  readonly #store: ReadableFiles;

  constructor(pool: BufferPool, store: ReadableFiles) {
    this.#pool = pool;
    this.#store = store;
  }

  /**
   * Reads whole batches of this segment, starting with the one that contains `from`. Returns null if the segment ends before `from`.
   * @throws {CorruptLog} if a batch has a wrong checksum, or if its offsets contradict the previous batch, `bounds` or the index.
   */
  async read(
    segment: Segment,
    bounds: SegmentBounds,
    from: number,
    end: number,
    maxBytes: number,
    atLeastOne: boolean,
    deadline: Deadline,
  ): Promise<LogRead | null> {
    let position = segment.cursor(from) ?? -1;
    let skip = 0;
    // First and last offset that the batch at `position` must have. -1 if unknown.
    let expected = from;
    let expectedLast = -1;
    if (position < 0) {
      await this.#store.index.loadIfPossible(segment, bounds.isDense);
      // Start at an earlier batch, because the offset of a batch is checked against the batch before it.
      const entry = segment.index.entryAt(from - segment.base - 1);
      position = entry.position;
      expected = position === 0 ? segment.base : -1;
      expectedLast = entry.relativeOffset < 0 ? -1 : segment.base + entry.relativeOffset;
      // If a known hole lies between that batch and `from`, start after the hole.
      const hole = segment.holes.findLast(({ nextOffset, endPosition }) => nextOffset <= from && endPosition > entry.position);
      if (hole !== undefined) [position, expected, expectedLast] = [hole.endPosition, hole.nextOffset, -1];
      skip = Math.min(READ_BYTES_MIN, from - segment.base > 0 ? READ_BYTES_MIN : 0);
    }
    let want = Math.max(Math.min(maxBytes + skip, 64 * 1024 * 1024), READ_BYTES_MIN);
    while (position < segment.written) {
      // Stop before the next known hole, because a read that includes it may fail as a whole.
      const limit = segment.holes.find((hole) => hole.position > position)?.position ?? segment.written;
      const length = Math.min(want, limit - position);
      const piece = this.#pool.take(length);
      let keep = false;
      try {
        const { bytes } = piece;
        await this.#readFully(segment, bytes, position, deadline);
        let start = 0;
        let size = 0;
        let next = expected;
        if (expectedLast >= 0 && bytes.length >= BATCH_HEADER_BYTES && lastOffsetOf(bytes, 0) !== expectedLast) {
          throw this.#damaged(segment, position, `the batch ends at offset ${lastOffsetOf(bytes, 0)}, expected ${expectedLast}`);
        }
        expectedLast = -1;
        while ((size = this.#batchAt(segment, bounds, bytes, start, position, next)) > 0 && lastOffsetOf(bytes, start) < from) {
          // Check skipped batches, too. With a damaged last offset, the batch that the caller needs would be skipped.
          this.#checkContent(segment, bounds, bytes, start, position);
          next = lastOffsetOf(bytes, start) + 1;
          start += size;
        }
        if (size > 0) {
          // Check the batch before its size and offset decide whether it is returned.
          this.#checkContent(segment, bounds, bytes, start, position);
          if (lastOffsetOf(bytes, start) >= end || size > maxBytes && !atLeastOne) return EMPTY_READ;
          const { stop, after } = intactAfter(bounds, bytes, start, segment.written - position, end, maxBytes);
          segment.leaveCursor(after, position + stop);
          keep = true;
          return { chunks: [bytes.subarray(start, stop)], byteLength: stop - start, bufferRef: piece };
        }
        // The buffer has no complete batch from `from` on. If batches were skipped, continue after them. Otherwise, use a larger buffer.
        if (start > 0) {
          position += start;
          expected = next;
        } else want = Math.max(want * 2, bytes.length >= BATCH_HEADER_BYTES ? batchSize(bytes, 0) : 0);
        if (start === 0 && length === limit - position) throw this.#damaged(segment, position, "the file ends inside a batch");
      } finally {
        if (!keep) piece.release();
      }
    }
    return null;
  }

  async #readFully(segment: Segment, into: Uint8Array, position: number, deadline: Deadline): Promise<void> {
    const count = await this.#store.readSome(segment, into, position, deadline);
    if (count < into.length) throw this.#damaged(segment, position + count, "the file ends too early");
  }

  /**
   * Returns the size of the batch at `at`, or 0 if `bytes` contains only part of the batch.
   * @throws {CorruptLog} if the batch's header is inconsistent with this segment.
   */
  #batchAt(segment: Segment, bounds: SegmentBounds, bytes: Uint8Array, at: number, position: number, expected: number): number {
    if (bytes.length - at < BATCH_HEADER_BYTES) return 0;
    const problem = misplaced(bounds, bytes, at, segment.written - position - at, expected);
    if (problem !== null) throw this.#damaged(segment, position + at, problem);
    const size = batchSize(bytes, at);
    return size <= bytes.length - at ? size : 0;
  }

  /** Checks the complete batch at `at`. @throws {CorruptLog} if it is damaged. */
  #checkContent(segment: Segment, bounds: SegmentBounds, bytes: Uint8Array, at: number, position: number): void {
    if (!hasValidCrc(bytes, at)) throw this.#damaged(segment, position + at, "the batch fails its checksum");
    if (overlapsNext(bounds, bytes, at, segment.written - position - at)) {
      throw this.#damaged(segment, position + at, "the offsets of two batches overlap");
    }
  }

  #damaged(segment: { readonly base: number }, position: number, why: string): CorruptLog {
    return new CorruptLog(
      `Cannot read "${this.#store.path(segment, ".log")}" at byte ${position}: ${why}. The file was not changed`,
    );
  }
}

/**
 * Returns the position and the offset after the batch at `start` and the intact batches that follow it, up to the offset `end` and
 * `maxBytes`. @param bytesLeft size of the rest of the segment, from the beginning of `bytes`.
 */
function intactAfter(
  bounds: SegmentBounds,
  bytes: Uint8Array,
  start: number,
  bytesLeft: number,
  end: number,
  maxBytes: number,
): { readonly stop: number; readonly after: number } {
  const limit = Math.min(bytes.length, start + maxBytes);
  let stop = start;
  let after: number;
  for (;;) {
    after = lastOffsetOf(bytes, stop) + 1;
    stop += batchSize(bytes, stop);
    if (stop + BATCH_HEADER_BYTES > limit) break;
    if (misplaced(bounds, bytes, stop, bytesLeft - stop, after) !== null) break;
    if (stop + batchSize(bytes, stop) > limit || lastOffsetOf(bytes, stop) >= end) break;
    if (!hasValidCrc(bytes, stop) || overlapsNext(bounds, bytes, stop, bytesLeft - stop)) break;
  }
  return { stop, after };
}
