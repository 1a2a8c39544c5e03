/** Remembers how long the latest group commits took. The histogram of the metrics cannot show whether a disk is slow now. */

const SAMPLES_MAX = 15;
/** Fewer samples say nothing about the disk: a single commit may be slow because the process was paused. */
const SAMPLES_MIN = 3;
const WINDOW_MS = 60_000;

export class RecentDurations {
  readonly #durationsMs = new Float64Array(SAMPLES_MAX);
  readonly #endedAt = new Float64Array(SAMPLES_MAX).fill(-Infinity);
  #next = 0;

  add(startedAt: number, endedAt: number): void {
    this.#durationsMs[this.#next] = endedAt - startedAt;
    this.#endedAt[this.#next] = endedAt;
    this.#next = (this.#next + 1) % SAMPLES_MAX;
  }

  /** Returns the median of the latest durations within the last minute, or 0 if there are too few. */
  medianMs(now: number): number {
    const recent = this.#durationsMs.filter((_, at) => now - this.#endedAt[at]! < WINDOW_MS).sort();
    return recent.length < SAMPLES_MIN ? 0 : recent[(recent.length - 1) >> 1]!;
  }
}
