/**
 * The aborted transactions of one segment, in Kafka's `.txnindex` format. `read_committed` consumers use them to skip aborted records.
 *
 * The entries are derived from the segment's abort markers. All replicas therefore have the same entries, and a missing file can be
 * rebuilt. Pure. Source: KIP-98.
 */
import { readEndTransactionMarker, readInt16, readOffset, writeInt64 } from "../../../protocol/records/mod.ts";
import type { AbortedTransaction } from "../../types.ts";

export const ABORTED_ENTRY_BYTES = 34;

export interface AbortedEntry extends AbortedTransaction {
  /** Offset of the marker that ends the transaction. */
  readonly lastOffset: number;
  /** Last stable offset right after this abort. Transactions that are aborted later start at or above it, so a search can stop early. */
  readonly stableOffset: number;
}

const ATTRIBUTES_AT = 21;
const CONTROL = 0x20;

/**
 * Returns the transaction that the batch at `at` aborts. Returns null if the batch is not an abort marker, or if its transaction has no
 * records.
 */
export function abortedBy(bytes: Uint8Array, at: number): AbortedEntry | null {
  if ((readInt16(bytes, at + ATTRIBUTES_AT) & CONTROL) === 0) return null;
  const offsets = readEndTransactionMarker(bytes, at)?.aborted;
  if (!offsets) return null;
  const lastOffset = readOffset(bytes, at);
  return {
    producerId: readOffset(bytes, at + 43),
    firstOffset: offsets.firstOffset,
    lastOffset,
    stableOffset: Math.min(offsets.firstOpenOffset, lastOffset + 1),
  };
}

/** Encodes entries in the `.txnindex` format: version (0), producer id, first offset, last offset and last stable offset. */
export function encodeAborted(entries: readonly AbortedEntry[]): Uint8Array {
  const bytes = new Uint8Array(entries.length * ABORTED_ENTRY_BYTES);
  for (const [index, { producerId, firstOffset, lastOffset, stableOffset }] of entries.entries()) {
    const at = index * ABORTED_ENTRY_BYTES + 2;
    for (const [field, value] of [producerId, firstOffset, lastOffset, stableOffset].entries()) writeInt64(bytes, at + field * 8, value);
  }
  return bytes;
}

export function decodeAborted(bytes: Uint8Array, index: number): AbortedEntry {
  const at = index * ABORTED_ENTRY_BYTES + 2;
  return {
    producerId: readOffset(bytes, at),
    firstOffset: readOffset(bytes, at + 8),
    lastOffset: readOffset(bytes, at + 16),
    stableOffset: readOffset(bytes, at + 24),
  };
}

/** Returns the index of the first entry whose marker is at or after `offset`. */
export function firstAbortedFrom(count: number, offset: number, lastOffsetOf: (index: number) => number): number {
  let low = 0, high = count;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (lastOffsetOf(middle) < offset) low = middle + 1;
    else high = middle;
  }
  return low;
}
