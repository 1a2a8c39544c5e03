/**
 * Limits the rate of group commits, so that the disk is not throttled. Cloud disks and virtual machines often stall for 10 to 100 ms when
 * they exceed their IOPS limit.
 *
 * Normally, commits start at once. After repeated stalls, the pacer enforces a short minimum interval between commits.
 * Measurements: docs/decisions/29.
 */
import type { Io } from "../../io/mod.ts";

/** A small commit that takes longer than this counts as a stall, a sign that the disk is being throttled. */
const STALL_MS = 5;
/** Only commits up to this size can count as stalls. Larger ones can be slow even on a disk that is not throttled. */
const SMALL_BYTES = 256 * 1024;
/** Commits are slowed down only if the disk stalls twice within this time. A single stall is not proof of throttling. */
const REPEATED_MS = 1_000;
const FIRST_INTERVAL_MS = 0.25;
const GROWTH = 1.25;
const INTERVAL_MS_MAX = 1;
/** The enforced minimum interval between commits halves after this much time without a stall. */
const HALVED_AFTER_MS = 20_000;

export class CommitPacer {
  readonly #io: Pick<Io, "clock" | "timers" | "coveragePoint">;
  readonly #resume: () => void;
  /** Minimum time between the starts of two commits. */
  #intervalMs = 0;
  #isWaiting = false;
  #stalledAt = -Infinity;
  #startedAt = 0;
  #endedAt = 0;
  #appends = 0;

  /** @param resume called when a delayed commit may start. */
  constructor(io: Pick<Io, "clock" | "timers" | "coveragePoint">, resume: () => void) {
    this.#io = io;
    this.#resume = resume;
  }

  /** Returns whether the next commit must wait for `resume`. */
  isTooEarly(): boolean {
    // After a commit with a single append, do not wait: a producer that waits for each response would only become slower.
    if (this.#isWaiting || this.#intervalMs === 0 || this.#appends < 2) return this.#isWaiting;
    const delayMs = this.#startedAt + this.#intervalMs - this.#io.clock.mono();
    if (delayMs <= 0) return false;
    this.#isWaiting = true;
    this.#io.coveragePoint("storage.wal.paced");
    this.#io.timers.precisely(delayMs, () => {
      this.#isWaiting = false;
      this.#resume();
    });
    return true;
  }

  /**
   * Adjusts the minimum interval between commits. Call this after each commit.
   * @param appends number of appends in the commit, or 0 if the commit bypassed the WAL.
   */
  ended(startedAt: number, now: number, appends: number, byteLength: number): void {
    this.#intervalMs *= 0.5 ** ((now - this.#endedAt) / HALVED_AFTER_MS);
    if (this.#intervalMs < FIRST_INTERVAL_MS / 2) this.#intervalMs = 0;
    if (now - startedAt > STALL_MS && byteLength <= SMALL_BYTES) {
      const isRepeated = startedAt - this.#stalledAt < REPEATED_MS;
      if (isRepeated) this.#intervalMs = Math.min(INTERVAL_MS_MAX, Math.max(FIRST_INTERVAL_MS, this.#intervalMs * GROWTH));
      this.#stalledAt = now;
    }
    this.#startedAt = startedAt;
    this.#endedAt = now;
    this.#appends = appends;
  }
}
