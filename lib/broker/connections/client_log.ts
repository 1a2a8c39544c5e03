/**
 * Logs and counts connections that were refused or closed because of the client. Each kind of event is rate-limited, so that clients cannot
 * flood the log. A later line reports how many lines were suppressed.
 */
import type { Address, Clock } from "../../io/mod.ts";
import { logOf, type Properties } from "../../telemetry/mod.ts";

const PERIOD_MS = 10_000;
const LINES_PER_PERIOD_MAX = 5;

/** Reason for refusing or closing a connection. Also used as a label of the metric. */
export type PeerEvent =
  | "badTls"
  | "notLoggedIn"
  | "loginEnded"
  | "badFrame"
  | "badRequest"
  | "unknownApi"
  | "unsupportedVersion"
  | "tooSlow"
  | "notReading"
  | "noMemory"
  | "tooManyConnections"
  | "unavailable"
  | "closedByHandler"
  | "internalError";

/**
 * Writes a log line.
 * @param text constant text. Details belong in `properties`.
 */
export type WriteLine = (event: PeerEvent, text: string, properties: Properties) => void;

export class PeerLog {
  readonly #clock: Clock;
  readonly #write: WriteLine;
  readonly #recent = new Map<PeerEvent, { since: number; lines: number; suppressed: number }>();
  readonly #counts = new Map<PeerEvent, number>();

  constructor(clock: Clock, write: WriteLine = writeToLog) {
    this.#clock = clock;
    this.#write = write;
  }

  /** Returns the number of events of each kind since the start, including events that were not logged. */
  counts(): ReadonlyMap<PeerEvent, number> {
    return this.#counts;
  }

  /**
   * Counts an event, and logs it unless the log rate limit is reached.
   * @param text the log message, for example `Closed a connection`.
   */
  log(event: PeerEvent, peer: Address, text: string, cause: string): void {
    this.#counts.set(event, (this.#counts.get(event) ?? 0) + 1);
    const now = this.#clock.mono();
    let recent = this.#recent.get(event);
    if (recent === undefined || now - recent.since >= PERIOD_MS) {
      const suppressed = recent?.suppressed ?? 0;
      this.#recent.set(event, recent = { since: now, lines: 0, suppressed: 0 });
      if (suppressed > 0) this.#write(event, "Suppressed repeated log lines", { suppressed });
    }
    if (recent.lines >= LINES_PER_PERIOD_MAX) recent.suppressed++;
    else {
      recent.lines++;
      this.#write(event, text, { peer: `${peer.host}:${peer.port}`, cause });
    }
  }
}

const log = logOf("broker");

function writeToLog(event: PeerEvent, text: string, properties: Properties): void {
  log(event === "internalError" ? "error" : "warn", text, { kind: event, ...properties });
}
