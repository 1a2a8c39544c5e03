/**
 * Checks that a batch is in the right place in its segment (HAZARDS W4). The base offset must follow the previous batch, and the leader
 * epoch must match the epoch history. The batch's own checksum does not cover these two fields. Pure.
 */
import { baseOffsetOf, BATCH_HEADER_BYTES, batchSize, lastOffsetOf, leaderEpochOf } from "../../../protocol/records/mod.ts";
import type { EpochHistory } from "../epochs.ts";

/** The offset range and leader epochs that the batches of a segment must match. Taken from the log's in-memory state. */
export interface SegmentBounds {
  readonly base: number;
  /** Offset at which the segment ends (exclusive). For the active segment, this is the log end. */
  readonly end: number;
  /** Whether each batch starts directly after the previous one. False after compaction, which leaves gaps. */
  readonly isDense: boolean;
  readonly epochs: Pick<EpochHistory, "at">;
}

/**
 * Returns why the batch at `at` cannot belong to this segment, or null if it can. `bytes` must contain its whole header.
 * @param bytesLeft size of the rest of the segment, from `at`. @param expected next offset in the segment, or -1 if unknown.
 */
export function misplaced(bounds: SegmentBounds, bytes: Uint8Array, at: number, bytesLeft: number, expected: number): string | null {
  const size = batchSize(bytes, at);
  const base = baseOffsetOf(bytes, at);
  const last = lastOffsetOf(bytes, at);
  const isBatch = size >= BATCH_HEADER_BYTES && bytes[at + 16] === 2 && size <= bytesLeft;
  if (!isBatch || base < bounds.base || last < base || last >= bounds.end) return "there is no valid batch header";
  const follows = expected < 0 || (bounds.isDense ? base === expected : base >= expected);
  if (!follows) return `the batch has offset ${base}, expected ${bounds.isDense ? "" : "at least "}${expected}`;
  const epoch = bounds.epochs.at(base);
  const found = leaderEpochOf(bytes, at);
  // The epoch is -1 (unknown) for deleted records, which the epoch history no longer covers.
  return epoch < 0 || epoch === found ? null : `the batch has leader epoch ${found}, expected ${epoch}`;
}

/**
 * Returns whether the batch at `at` reaches into the offsets of the next one, if `bytes` has that batch's header. In a segment with gaps,
 * this is the only sign of a base offset that damage has made slightly larger.
 */
export function overlapsNext(bounds: SegmentBounds, bytes: Uint8Array, at: number, bytesLeft: number): boolean {
  if (bounds.isDense) return false;
  const size = batchSize(bytes, at);
  return at + size + BATCH_HEADER_BYTES <= bytes.length && baseOffsetOf(bytes, at + size) <= lastOffsetOf(bytes, at) &&
    misplaced(bounds, bytes, at + size, bytesLeft - size, -1) === null;
}
