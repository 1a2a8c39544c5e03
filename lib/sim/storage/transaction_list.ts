/** The transactions of a log, computed from all its batches: which are open, committed or aborted, and where they begin and end. */
import type { AbortedOffsets } from "../../protocol/records/mod.ts";
import type { StoredBatch } from "./stored_batch.ts";

export interface ModelTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
  /** Offset of the marker that ends the transaction, or Infinity if the transaction is open. */
  lastOffset: number;
  outcome: "open" | "commit" | "abort";
}

export class TransactionList {
  /** All transactions, ordered by first offset. */
  readonly all: ModelTransaction[] = [];
  readonly #open = new Map<number, ModelTransaction>();
  readonly #byBatch = new Map<StoredBatch, ModelTransaction>();

  constructor(batches: readonly StoredBatch[] = []) {
    for (const batch of batches) this.add(batch);
  }

  /** Adds the next batch of the log. */
  add(batch: StoredBatch): void {
    if (batch.transaction === undefined) return;
    const { producerId, end } = batch.transaction;
    let transaction = this.#open.get(producerId);
    if (end === null && transaction === undefined) {
      transaction = { producerId, firstOffset: batch.base, lastOffset: Infinity, outcome: "open" };
      this.all.push(transaction);
      this.#open.set(producerId, transaction);
    }
    if (transaction === undefined) return;
    this.#byBatch.set(batch, transaction);
    if (end === null) return;
    transaction.lastOffset = batch.base;
    transaction.outcome = end;
    this.#open.delete(producerId);
  }

  isOpen(producerId: number): boolean {
    return this.#open.has(producerId);
  }

  /** Returns the transaction of a batch, or null if it belongs to none. */
  of(batch: StoredBatch): ModelTransaction | null {
    return this.#byBatch.get(batch) ?? null;
  }

  /**
   * Returns the first offset of the oldest undecided transaction, or Infinity if there is none. A transaction is undecided until its commit
   * or abort marker is below the high watermark.
   */
  undecidedFrom(highWatermark: number): number {
    return this.all.find(({ lastOffset }) => lastOffset >= highWatermark)?.firstOffset ?? Infinity;
  }

  /**
   * Returns the offsets to store when this producer's open transaction is aborted, or null if it has no open transaction.
   * - `firstOffset`: the first offset of the transaction.
   * - `firstOpenOffset`: the first offset of the oldest transaction that remains open.
   */
  abortedOffsets(producerId: number): AbortedOffsets | null {
    const transaction = this.#open.get(producerId);
    if (transaction === undefined) return null;
    const others = this.all.find((other) => other !== transaction && other.outcome === "open");
    return { firstOffset: transaction.firstOffset, firstOpenOffset: others?.firstOffset ?? Number.MAX_SAFE_INTEGER };
  }
}
