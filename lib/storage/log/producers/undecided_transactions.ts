/**
 * Transactions of one log that consumers with `read_committed` cannot read yet: the open ones, and those whose marker is not committed yet.
 * Pure. Source: KIP-98 (last stable offset).
 */
export interface EndedTransaction<State> {
  readonly producerId: number;
  readonly firstOffset: number;
  /** Offset of the marker that ends the transaction. */
  readonly lastOffset: number;
  /**
   * The producer's state before the marker. Checkpoints save this state until the marker is durable.
   * Null if the marker was already durable when it was applied.
   */
  readonly before: State | null;
}

/**
 * Maximum number of ended transactions that are tracked individually. This bounds memory use during a long replay.
 * Beyond it, consecutive transactions are merged into one entry if their markers are durable.
 */
const ENDED_MAX = 10_000;

export class UndecidedTransactions<State> {
  /** First offset of each open transaction, by producer id. Sorted by offset if `#isSorted`. */
  #open = new Map<number, number>();
  /** Whether `#open` is sorted by offset. It normally is, but restoring earlier producer states can break the order. */
  #isSorted = true;
  /** Highest offset at which any transaction has begun. Used to detect when `#open` is no longer sorted. */
  #newest = 0;
  /** Ended transactions in the order of their markers. */
  #ended: EndedTransaction<State>[] = [];

  /** Ended transactions whose marker is not committed yet, so that it may still be lost. */
  get ended(): readonly EndedTransaction<State>[] {
    return this.#ended;
  }

  /** For each producer with transaction markers at or after `end`, returns its state before the first of them. */
  statesBeforeMarkers(end: number): ReadonlyMap<number, State> {
    const states = new Map<number, State>();
    for (const { producerId, lastOffset, before } of this.#ended.toReversed()) {
      if (lastOffset >= end && before !== null) states.set(producerId, before);
    }
    return states;
  }

  begin(producerId: number, firstOffset: number): void {
    if (firstOffset < this.#newest) this.#isSorted = false;
    else this.#newest = firstOffset;
    this.#open.set(producerId, firstOffset);
  }

  /** Removes an open transaction without ending it. Used when earlier producer states are restored. */
  forget(producerId: number): void {
    this.#open.delete(producerId);
  }

  end(transaction: EndedTransaction<State>): void {
    this.#open.delete(transaction.producerId);
    const last = this.#ended.at(-1);
    if (this.#ended.length < ENDED_MAX || transaction.before !== null || last!.before !== null) this.#ended.push(transaction);
    else this.#ended[this.#ended.length - 1] = { ...transaction, firstOffset: Math.min(last!.firstOffset, transaction.firstOffset) };
  }

  /**
   * Returns the first offset of each transaction that was open at `offset`, by producer id.
   * Omits transactions that have since ended with a marker below the high watermark.
   */
  openAt(offset: number): ReadonlyMap<number, number> {
    const open = new Map<number, number>();
    for (const [producerId, firstOffset] of this.#open) if (firstOffset < offset) open.set(producerId, firstOffset);
    for (const { producerId, firstOffset, lastOffset } of this.#ended) {
      if (firstOffset < offset && lastOffset >= offset) open.set(producerId, firstOffset);
    }
    return open;
  }

  /**
   * Returns the first offset of the oldest open transaction, or Infinity.
   * @param except id of a producer whose transaction does not count.
   */
  firstOpen(except = -1): number {
    if (this.#open.size === 0) return Infinity;
    if (!this.#isSorted) {
      this.#open = new Map([...this.#open].sort(([, a], [, b]) => a - b));
      this.#isSorted = true;
    }
    for (const [producerId, first] of this.#open) if (producerId !== except) return first;
    return Infinity;
  }

  /** First offset of the oldest transaction that is open or whose marker is not committed. Infinity if there is none. */
  get first(): number {
    let first = this.firstOpen();
    for (const { firstOffset } of this.#ended) if (firstOffset < first) first = firstOffset;
    return first;
  }

  /** Forgets ended transactions whose marker is below the high watermark. */
  committed(highWatermark: number): void {
    if (this.#ended.length === 0 || this.#ended[0]!.lastOffset >= highWatermark) return;
    this.#ended = this.#ended.filter(({ lastOffset }) => lastOffset >= highWatermark);
  }

  /**
   * Repairs the ended transactions after a truncation. The truncation rebuilds them by replaying the log. If a transaction began in a
   * deleted segment, the replay finds a wrong first offset. If only its marker is left, the replay misses the transaction.
   * @param known the ended transactions from before the truncation whose markers are still in the log.
   */
  correctEnded(known: readonly EndedTransaction<State>[]): void {
    const byMarker = new Map([...this.#ended, ...known].map((ended) => [ended.lastOffset, ended]));
    this.#ended = [...byMarker.values()].sort((a, b) => a.lastOffset - b.lastOffset);
  }

  /** Forgets ended transactions whose marker is at or above `end`. */
  truncate(end: number): void {
    this.#ended = this.#ended.filter(({ lastOffset }) => lastOffset < end);
  }

  clear(): void {
    this.#open.clear();
    this.#isSorted = true;
    this.#newest = 0;
    this.#ended = [];
  }
}
