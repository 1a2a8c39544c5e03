/**
 * A rate-limited log for problems with connections to other nodes. Each distinct message is logged at most once a minute. The total number
 * of lines per minute is also capped, because stray clients can cause many distinct messages.
 */
import type { Clock } from "../io/mod.ts";
import { type LogLevel, logOf, type Properties } from "../telemetry/mod.ts";

const REPEAT_MS = 60_000;
/** Maximum number of log lines in a minute. */
const LINES_MAX = 50;

const log = logOf("controller");

export class ConnectionLog {
  /**
   * True while the node is starting. Failed connection attempts are not logged then, because the startup code reports unreachable nodes.
   */
  isStarting = false;
  readonly #clock: Clock;
  /** Messages logged in the last minute. `at` is when a message was logged, and `suppressed` counts the duplicates dropped since then. */
  readonly #recent = new Map<string, { readonly at: number; suppressed: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Logs an event, unless the same event with the same subject was logged less than a minute ago.
   * @param subject what the event is about, for example a node id or the reason of a rejection.
   */
  write(level: LogLevel, event: string, subject: string | number, properties: Properties): void {
    const key = `${event} ${subject}`;
    const now = this.#clock.mono();
    const last = this.#recent.get(key);
    for (const [each, { at }] of this.#recent) if (now - at >= REPEAT_MS) this.#recent.delete(each);
    if (this.#recent.has(key)) return void last!.suppressed++;
    if (this.#recent.size >= LINES_MAX) return;
    this.#recent.set(key, { at: now, suppressed: 0 });
    const suppressed = last?.suppressed ?? 0;
    log(level, event, suppressed === 0 ? properties : { ...properties, suppressed });
  }
}
