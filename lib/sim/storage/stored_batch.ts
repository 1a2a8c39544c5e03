/** The batches that the simulated clients append, with the data that is needed to check the log later. */

import type { ControlType } from "../../protocol/records/mod.ts";

/** The transaction to which a batch belongs. The batch contains either records or the marker that ends the transaction. */
export interface TransactionPart {
  readonly producerId: number;
  /** Type of the transaction marker: commit or abort. Null for a batch with records. */
  readonly end: ControlType | null;
}

/** A batch that is not in the log yet. */
export interface NewBatch {
  readonly bytes: Uint8Array;
  /** The unique id of each record in the batch. Each record's value starts with its id, formatted by `formatRecordId`. */
  readonly recordIds: readonly number[];
  readonly keys: readonly string[];
  /** Timestamp of all records, or -1 if they have none. */
  readonly timestamp: number;
  /** Time from which retention and compaction count the age of the records: their timestamp, or the time of their creation. */
  readonly agesFromMs: number;
  readonly isTombstone: boolean;
  /** The transaction to which the batch belongs. Missing if there is none. */
  readonly transaction?: TransactionPart;
}

/** A batch in the log. */
export interface StoredBatch extends NewBatch {
  readonly base: number;
  readonly last: number;
  readonly epoch: number;
  /** An earlier copy of this batch in the log, or null. A retry creates a duplicate if the broker has dropped the producer's state. */
  readonly earlier: StoredBatch | null;
}

export const bytesOf = (batches: readonly NewBatch[]): number => batches.reduce((sum, { bytes }) => sum + bytes.length, 0);

/** Returns whether `one` equals the `size` bytes of `other` that start at `at`. */
export function areEqual(one: Uint8Array, other: Uint8Array, at: number, size: number): boolean {
  if (one.length !== size) return false;
  for (let i = 0; i < size; i++) if (one[i] !== other[at + i]) return false;
  return true;
}
