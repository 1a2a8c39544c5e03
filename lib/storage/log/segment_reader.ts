/**
 * Reads whole batches from a segment's file and detects damage (HAZARDS W4). Checks that each batch follows the previous one and fits the
 * segment. Verifies each checksum on the first read after the node started. Writes nothing.
 */
import { type BufferPool, type Deadline, unpooled } from "../../io/mod.ts";
import { BATCH_HEADER_BYTES, batchSize, forEachBatch, hasValidCrc, lastOffsetOf } from "../../protocol/records/mod.ts";
import { CorruptLog } from "../errors.ts";
import type { LogRead } from "../types.ts";
import { misplaced, type SegmentBounds } from "./batch_place.ts";
import type { Segment } from "./segment.ts";
import type { SegmentStore } from "./segment_store.ts";

/** Minimum size of a read. Small batches are read together, because the reader will probably need the next ones too. */
const READ_BYTES_MIN = 16 * 1024;
export const EMPTY_READ: LogRead = { chunks: [], byteLength: 0, lease: unpooled };

export class SegmentReader {
  readonly #pool: BufferPool;
  readonly #store: Pick<SegmentStore, "path" | "index" | "readSome">;

  constructor(pool: BufferPool, store: Pick<SegmentStore, "path" | "index" | "readSome">) {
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
      await this.#store.index.load(segment, bounds.isDense);
      // Start at an earlier batch, because the offset of a batch is checked against the batch before it.
      const entry = segment.index.entryAt(from - segment.base - 1);
      position = entry.position;
      expected = position === 0 ? segment.base : -1;
      expectedLast = entry.relativeOffset < 0 ? -1 : segment.base + entry.relativeOffset;
      skip = Math.min(READ_BYTES_MIN, from - segment.base > 0 ? READ_BYTES_MIN : 0);
    }
    let want = Math.max(Math.min(maxBytes + skip, 64 * 1024 * 1024), READ_BYTES_MIN);
    while (position < segment.written) {
      const length = Math.min(want, segment.written - position);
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
          next = lastOffsetOf(bytes, start) + 1;
          start += size;
        }
        let stop = start;
        let after = next;
        while (
          (stop === start || this.#problemAt(segment, bounds, bytes, stop, position, after) === null) &&
          (size = this.#batchAt(segment, bounds, bytes, stop, position, after)) > 0 && lastOffsetOf(bytes, stop) < end &&
          (stop + size - start <= maxBytes || atLeastOne && stop === start)
        ) {
          after = lastOffsetOf(bytes, stop) + 1;
          stop += size;
        }
        if (stop > start) {
          stop = this.#verify(segment, bytes, start, stop, position);
          segment.leaveCursor(lastOffsetOf(bytes, lastBatchAt(bytes, start, stop)) + 1, position + stop);
          keep = true;
          return { chunks: [bytes.subarray(start, stop)], byteLength: stop - start, lease: piece };
        }
        if (size > 0) {
          // The batch seems to be larger than `maxBytes` or to end after `end`. Verify its checksum first, because the size or offset may
          // be damaged.
          if (!hasValidCrc(bytes, stop)) throw this.#damaged(segment, position + stop, "the batch fails its checksum");
          return EMPTY_READ;
        }
        // The buffer has no complete batch from `from` on. If batches were skipped, continue after them. Otherwise, use a larger buffer.
        if (start > 0) {
          position += start;
          expected = next;
        } else want = Math.max(want * 2, bytes.length >= BATCH_HEADER_BYTES ? batchSize(bytes, 0) : 0);
        if (start === 0 && length === segment.written - position) throw this.#damaged(segment, position, "the file ends inside a batch");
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
    const problem = this.#problemAt(segment, bounds, bytes, at, position, expected);
    if (problem !== null) throw this.#damaged(segment, position + at, problem);
    const size = batchSize(bytes, at);
    return size <= bytes.length - at ? size : 0;
  }

  /** Returns why the batch at `at` cannot belong to this segment. Returns null if it can, or if the buffer ends inside its header. */
  #problemAt(segment: Segment, bounds: SegmentBounds, bytes: Uint8Array, at: number, position: number, expected: number): string | null {
    if (bytes.length - at < BATCH_HEADER_BYTES) return null;
    return misplaced(bounds, bytes, at, segment.written - position - at, expected);
  }

  /**
   * Verifies the checksums of the batches from `start` to `stop`. Returns the position of the first damaged batch, or
   * `stop` if all are valid.
   * @throws {CorruptLog} if the batch at `start` is damaged.
   */
  #verify(segment: Segment, bytes: Uint8Array, start: number, stop: number, position: number): number {
    if (segment.verified.has(position + start, position + stop)) return stop;
    let end = start;
    while (end < stop && hasValidCrc(bytes, end)) end += batchSize(bytes, end);
    if (end === start) throw this.#damaged(segment, position + start, "the batch fails its checksum");
    segment.verified.add(position + start, position + end);
    return end;
  }

  #damaged(segment: { readonly base: number }, position: number, why: string): CorruptLog {
    return new CorruptLog(
      `Cannot read "${this.#store.path(segment, ".log")}" at byte ${position}: ${why}. The file was not changed`,
    );
  }
}

/** Returns the position of the last batch between `start` and `stop`. */
function lastBatchAt(bytes: Uint8Array, start: number, stop: number): number {
  let last = start;
  forEachBatch(
    bytes,
    (at) => {
      last = at;
    },
    start,
    stop,
  );
  return last;
}
