/**
 * Determines when a node starts its next election. The time is always partly random, so that two nodes rarely start at the same time and
 * split the votes.
 */
import type { RaftSettings } from "./settings.ts";

export class ElectionTimer {
  readonly #settings: RaftSettings;
  readonly #random: () => number;
  #at = 0;
  #campaignedAt = 0;

  /** @param random returns a number in [0, 1). */
  constructor(settings: RaftSettings, random: () => number) {
    this.#settings = settings;
    this.#random = random;
  }

  /** Time of the next election. */
  get at(): number {
    return this.#at;
  }

  /** Schedules the next election after a full timeout, for example because the leader has sent a message. */
  reset(now: number): void {
    const { electionMinMs, electionMaxMs } = this.#settings;
    this.#at = now + electionMinMs + this.#random() * (electionMaxMs - electionMinMs);
  }

  /** Call this when the node becomes a candidate. Schedules the next election after a full timeout, in case this one fails. */
  campaigned(now: number): void {
    this.#campaignedAt = now;
    this.reset(now);
  }

  /** Schedules the next election for a random time shortly after `time`, unless one is due earlier. Used when there is no leader. */
  soonAfter(time: number): void {
    this.#at = Math.min(this.#at, time + this.#random() * 2 * this.#settings.heartbeatMs);
  }

  /**
   * Schedules an early retry after a probable split vote. The delay is random, so that the candidates are unlikely to collide again. Its
   * maximum is four times the duration of the failed election, but at least two heartbeat intervals.
   */
  votesSplit(now: number): void {
    const spreadMs = Math.max(2 * this.#settings.heartbeatMs, 4 * (now - this.#campaignedAt));
    this.#at = Math.min(this.#at, now + this.#random() * spreadMs);
  }

  /** Ensures that the next election starts no later than `time`. Called at startup. */
  startBy(time: number): void {
    this.#at = Math.min(this.#at, time);
  }
}
