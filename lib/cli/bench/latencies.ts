/** Estimates latency percentiles in constant memory, using a histogram in which each bucket is 1 % wider than the previous one. */

/** Ratio between two neighbouring bucket bounds. The error of a percentile is at most 0.5 %. */
const STEP = 1.01;
const LOG_STEP = Math.log(STEP);
/** Bounds of the histogram. Shorter durations are counted in the first bucket, and longer ones in the last. */
const MIN_MS = 0.001;
const MAX_MS = 3_600_000;
const STEPS = Math.ceil(Math.log(MAX_MS / MIN_MS) / LOG_STEP) + 1;

export class Latencies {
  readonly #counts = new Float64Array(STEPS);
  #total = 0;
  #sumMs = 0;
  #maxMs = 0;

  add(ms: number): void {
    const step = Math.round(Math.log(Math.min(Math.max(ms, MIN_MS), MAX_MS) / MIN_MS) / LOG_STEP);
    this.#counts[step]!++;
    this.#total++;
    this.#sumMs += ms;
    this.#maxMs = Math.max(this.#maxMs, ms);
  }

  /** Returns a percentile in milliseconds, or null if there are no values. @param share 0.99 for the 99th percentile. */
  percentile(share: number): number | null {
    if (this.#total === 0) return null;
    const rank = Math.max(1, Math.ceil(share * this.#total));
    let seen = 0;
    for (const [step, count] of this.#counts.entries()) {
      seen += count;
      if (seen >= rank) return rounded(Math.min(MIN_MS * STEP ** step, this.#maxMs));
    }
    return rounded(this.#maxMs);
  }

  summary(): LatencySummary {
    return {
      meanMs: this.#total === 0 ? null : rounded(this.#sumMs / this.#total),
      p50Ms: this.percentile(0.5),
      p90Ms: this.percentile(0.9),
      p99Ms: this.percentile(0.99),
      p999Ms: this.percentile(0.999),
      maxMs: this.#total === 0 ? null : rounded(this.#maxMs),
    };
  }
}

export type LatencySummary = Readonly<Record<"meanMs" | "p50Ms" | "p90Ms" | "p99Ms" | "p999Ms" | "maxMs", number | null>>;

const rounded = (ms: number): number => Math.round(ms * 1000) / 1000;
