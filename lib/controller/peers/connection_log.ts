/**
 * Logs problems with connections to other nodes. Repeats a message only once a minute, because nodes try to connect again and again.
 * Programs that connect by mistake can cause many different messages, so the total number of lines is limited as well.
 */
import type { Clock } from "../../io/mod.ts";
import { type LogLevel, logOf, type Properties } from "../../telemetry/mod.ts";

const REPEAT_MS = 60_000;
/** Maximum number of log lines in a minute. */
const LINES_MAX = 50;

const log = logOf("controller");

export class ConnectionLog {
  /** True during startup. Suppresses warnings about failed connection attempts, because startup logs its own list of unreachable nodes. */
  isStarting = false;
  readonly #clock: Clock;
  /** Messages logged in the last minute, each with its time and the number of repeats suppressed since. */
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
