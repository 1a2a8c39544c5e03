/**
 * Filters out records of aborted transactions while a log is read in order. Uses the list of aborted transactions in the fetch response.
 * Only for `read_committed`. Source: KIP-98.
 */
import { isControl, isTransactional, lastOffsetOf, readBatchHeader } from "./batch.ts";
import { readEndTransactionMarker } from "./control.ts";

export interface AbortedTransaction {
  readonly producerId: number;
  /** Offset of the transaction's first record. */
  readonly firstOffset: number;
}

export class AbortedTransactions {
  /** Aborted transactions that begin after the current read position, sorted by descending first offset. */
  readonly #ahead: AbortedTransaction[];
  /** Ids of the producers whose aborted transaction has begun but not yet ended at the current read position. */
  readonly #open = new Set<number>();

  constructor(list: readonly AbortedTransaction[]) {
    this.#ahead = list.toSorted((a, b) => b.firstOffset - a.firstOffset);
  }

  /**
   * Returns true if consumers may see the batch at `at`, and false for a transaction marker or an aborted batch. Call this method for every
   * batch, in offset order.
   */
  isVisible(bytes: Uint8Array, at: number): boolean {
    const header = readBatchHeader(bytes, at);
    const lastOffset = lastOffsetOf(bytes, at);
    if (!isControl(header)) return !isTransactional(header) || !this.isAborted(header.producerId, lastOffset);
    if (readEndTransactionMarker(bytes, at)?.type === "abort") this.markerRead(header.producerId, lastOffset);
    return false;
  }

  /**
   * Returns whether a transactional batch was aborted. Batches must be checked in offset order.
   * @param lastOffset offset of the batch's last record.
   */
  isAborted(producerId: number, lastOffset: number): boolean {
    this.#advance(lastOffset);
    return this.#open.has(producerId);
  }

  /** Handles the abort marker that ends the producer's transaction. */
  markerRead(producerId: number, offset: number): void {
    this.#advance(offset);
    this.#open.delete(producerId);
  }

  #advance(offset: number): void {
    for (let next; (next = this.#ahead.at(-1)) !== undefined && next.firstOffset <= offset;) {
      this.#open.add(next.producerId);
      this.#ahead.pop();
    }
  }
}
