/** Leader epochs of one log, each with its first offset. Pure. Sources: KIP-101, KIP-279. */
import type { EpochEnd } from "../types.ts";

export class EpochHistory {
  /** Epochs and start offsets both strictly increase. */
  #entries: { readonly epoch: number; start: number }[] = [];

  get latest(): number {
    return this.#entries.at(-1)?.epoch ?? -1;
  }

  /** Adds an epoch that starts at `offset`. Does nothing unless `epoch` is newer than the latest one. */
  assign(epoch: number, offset: number): void {
    if (epoch <= this.latest) return;
    // An epoch that starts at or after this offset has no records, so remove it.
    this.truncate(offset);
    this.#entries.push({ epoch, start: offset });
  }

  /** Removes the epochs that start at or after `offset`, the new log end. */
  truncate(offset: number): void {
    while (this.#entries.length > 0 && this.#entries.at(-1)!.start >= offset) this.#entries.pop();
  }

  /**
   * Removes the epochs of deleted records, except that of the last one. A follower needs this epoch to check its records below `logStart`.
   */
  trim(logStart: number): void {
    const offset = logStart - 1;
    let covering = 0;
    while (covering + 1 < this.#entries.length && this.#entries[covering + 1]!.start <= offset) covering++;
    this.#entries.splice(0, covering);
    const first = this.#entries[0];
    if (first !== undefined && first.start < offset) first.start = offset;
  }

  /**
   * Returns the largest epoch in this log that is at most `epoch`, with its end offset. The current epoch ends at the log end.
   * Followers and consumers use the result to find where their log diverges from this one.
   */
  end(epoch: number, logStartOffset: number, logEndOffset: number): EpochEnd {
    if (epoch < 0) return { leaderEpoch: -1, endOffset: -1 };
    const later = this.#entries.findIndex((entry) => entry.epoch > epoch);
    const next = later < 0 ? this.#entries.length : later;
    // If all known epochs are later, the requested one ended where the first known epoch starts.
    const endOffset = Math.max(logStartOffset, this.#entries[next]?.start ?? logEndOffset);
    return { leaderEpoch: this.#entries[next - 1]?.epoch ?? epoch, endOffset };
  }

  /** Returns the epoch of the record at `offset`, or -1 if unknown. */
  at(offset: number): number {
    for (let i = this.#entries.length - 1; i >= 0; i--) {
      if (this.#entries[i]!.start <= offset) return this.#entries[i]!.epoch;
    }
    return -1;
  }

  /**
   * Returns `[epoch, start offset]` pairs for the records from `logStart` to `end`. Keeps the latest epoch even if the log is empty,
   * because followers may still ask for its end offset.
   */
  serialize(logStart: number, end: number): [number, number][] {
    return this.#entries.filter(({ start }) => start < end || start <= logStart).map(({ epoch, start }) => [epoch, start]);
  }

  restore(pairs: readonly (readonly [number, number])[]): void {
    this.#entries = pairs.map(([epoch, start]) => ({ epoch, start }));
  }
}
