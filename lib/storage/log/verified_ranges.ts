/**
 * Remembers which byte ranges of a segment's file have been verified since the node started, so that later reads skip the checksums
 * (HAZARDS W4). Keeps several ranges, because readers at different positions verify different parts of the file.
 */

/** Limit on the number of ranges. Above it, the oldest range is dropped, and its bytes are verified again when read. */
const RANGES_MAX = 16;

interface Range {
  from: number;
  /** End of the range, exclusive. Larger than `from`. */
  to: number;
}

export class VerifiedRanges {
  /** Ranges that neither overlap nor touch. The newest range comes last. */
  #ranges: Range[] = [];

  has(from: number, to: number): boolean {
    for (const range of this.#ranges) if (from >= range.from && to <= range.to) return true;
    return false;
  }

  add(from: number, to: number): void {
    const merged: Range = { from, to };
    const others: Range[] = [];
    for (const range of this.#ranges) {
      if (range.to < merged.from || range.from > merged.to) others.push(range);
      else {
        merged.from = Math.min(merged.from, range.from);
        merged.to = Math.max(merged.to, range.to);
      }
    }
    if (others.length === RANGES_MAX) others.shift();
    others.push(merged);
    this.#ranges = others;
  }

  /** Forgets all ranges after byte `size`, because the file was truncated there. */
  truncate(size: number): void {
    this.#ranges = this.#ranges.filter((range) => range.from < size);
    for (const range of this.#ranges) range.to = Math.min(range.to, size);
  }
}
