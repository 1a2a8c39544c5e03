/** A histogram with fixed buckets. Recording a value does not allocate memory. */

/** Bucket bounds for request latencies, in seconds. */
export const LATENCY_BOUNDS: readonly number[] = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export interface HistogramCounts {
  /** Upper bounds of the buckets, in ascending order. */
  readonly bounds: readonly number[];
  /** Cumulative counts: entry `i` counts the values up to `bounds[i]`. One extra entry at the end holds the total count. */
  readonly cumulative: readonly number[];
  readonly sum: number;
}

export class Histogram {
  readonly #bounds: readonly number[];
  readonly #counts: number[];
  #sum = 0;

  constructor(bounds: readonly number[] = LATENCY_BOUNDS) {
    this.#bounds = bounds;
    this.#counts = Array<number>(bounds.length + 1).fill(0);
  }

  observe(value: number): void {
    const bounds = this.#bounds;
    let at = 0;
    // Linear search, because most values are in the first buckets.
    while (at < bounds.length && value > bounds[at]!) at++;
    this.#counts[at]!++;
    this.#sum += value;
  }

  counts(): HistogramCounts {
    let total = 0;
    return { bounds: this.#bounds, cumulative: this.#counts.map((count) => total += count), sum: this.#sum };
  }
}
