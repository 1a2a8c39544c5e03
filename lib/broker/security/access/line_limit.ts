/** Keeps clients from flooding the audit log, and a single client from hiding the lines about others. */
import type { Clock } from "../../../io/mod.ts";

const PERIOD_MS = 10_000;
/** Limits for the lines of one period. */
const EQUAL_LINES_MAX = 5;
const LINES_OF_CLIENT_MAX = 200;
const LINES_MAX = 1_000;

export class LineLimit {
  readonly #clock: Clock;
  /** Number of lines in this period, by client and by content. */
  readonly #counts = new Map<string, number>();
  #lines = 0;
  #periodEndsAt = -Infinity;
  /** Number of lines that were dropped since the last one that was written. */
  #suppressed = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Counts a line. Returns the properties to add to it, or null if it must be dropped.
   * @param content if given, equal lines have a lower limit.
   */
  admit(client: string, content?: string): { readonly suppressedBefore?: number } | null {
    const now = this.#clock.mono();
    if (now >= this.#periodEndsAt) {
      this.#periodEndsAt = now + PERIOD_MS;
      this.#counts.clear();
      this.#lines = 0;
    }
    const ofClient = this.#counts.get(client) ?? 0;
    const isFull = ofClient >= LINES_OF_CLIENT_MAX || this.#lines >= LINES_MAX;
    // Looking up a long text is most of the work of a dropped line.
    const equal = isFull || content === undefined ? 0 : this.#counts.get(content) ?? 0;
    if (isFull || equal >= EQUAL_LINES_MAX) {
      this.#suppressed++;
      return null;
    }
    if (content !== undefined) this.#counts.set(content, equal + 1);
    this.#counts.set(client, ofClient + 1);
    this.#lines++;
    const suppressedBefore = this.#suppressed;
    this.#suppressed = 0;
    return suppressedBefore === 0 ? {} : { suppressedBefore };
  }
}
