/** Shows the progress of a long command on one terminal line, with rate and remaining time. Prints nothing without a terminal. */
import type { Clock } from "../../io/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import { counted, durationText, sizeText } from "../../base/mod.ts";

const DRAW_EVERY_MS = 200;
/** Time over which rates are averaged. */
const RATE_WINDOW_MS = 5000;

export interface ProgressOptions {
  readonly isQuiet: boolean;
  /** Name of the activity, such as `Producing`. */
  readonly what: string;
  /** Total amount of work, for example in records or bytes; null if unknown. `step` reports progress in the same unit. */
  readonly total: number | null;
}

export class Progress {
  readonly #host: HostProcess;
  readonly #clock: Clock;
  readonly #options: ProgressOptions;
  readonly #startedAt: number;
  #records = 0;
  #bytes = 0;
  #done = 0;
  #drawnAt: number;
  #isDrawn = false;
  /** Recent samples of the progress counters, oldest first. Used to calculate the displayed rates. */
  #marks: { readonly at: number; readonly records: number; readonly bytes: number; readonly done: number }[] = [];

  constructor(host: HostProcess, clock: Clock, options: ProgressOptions) {
    this.#host = host;
    this.#clock = clock;
    this.#options = options;
    this.#startedAt = clock.mono();
    this.#drawnAt = this.#startedAt;
    this.#marks.push({ at: this.#startedAt, records: 0, bytes: 0, done: 0 });
  }

  get records(): number {
    return this.#records;
  }
  get bytes(): number {
    return this.#bytes;
  }
  get elapsedMs(): number {
    return this.#clock.mono() - this.#startedAt;
  }

  /** Adds newly processed records and bytes to the counters. @param done progress since the last call, in the same unit as `total`. */
  step(records: number, bytes: number, done: number): void {
    this.#records += records;
    this.#bytes += bytes;
    this.#done += done;
    const now = this.#clock.mono();
    if (now - this.#drawnAt < DRAW_EVERY_MS) return;
    this.#drawnAt = now;
    this.#marks.push({ at: now, records: this.#records, bytes: this.#bytes, done: this.#done });
    while (this.#marks.length > 2 && now - this.#marks[0]!.at > RATE_WINDOW_MS) this.#marks.shift();
    if (!this.#host.isTerminal || this.#options.isQuiet) return;
    this.#isDrawn = true;
    const line = this.#line(now).slice(0, this.#host.columns() - 1);
    this.#host.writeError(`\r\x1b[K${line}`);
  }

  /** Erases the progress line. */
  end(): void {
    if (this.#isDrawn) this.#host.writeError("\r\x1b[K");
    this.#isDrawn = false;
  }

  /** Returns a summary: `12,000 records, 1.2 MiB in 3s: 4,000 records/s, 0.4 MiB/s`. */
  summary(): string {
    const ms = Math.max(1, this.elapsedMs);
    return `${counted(this.#records, "record")}, ${sizeText(this.#bytes)} in ${durationText(ms)}: ` +
      `${number(this.#records * 1000 / ms)} records/s, ${sizeText(Math.round(this.#bytes * 1000 / ms))}/s`;
  }

  #line(now: number): string {
    const since = this.#marks[0]!;
    const seconds = Math.max(0.001, (now - since.at) / 1000);
    const rate = (this.#records - since.records) / seconds;
    const { what, total } = this.#options;
    const parts = [
      ...this.#records === 0 && this.#bytes > 0
        ? [`${what}: ${sizeText(this.#bytes)}`]
        : [`${what}: ${counted(this.#records, "record")}`, `${number(rate)}/s`],
      `${sizeText(Math.round((this.#bytes - since.bytes) / seconds))}/s`,
    ];
    if (total !== null && total > 0) {
      parts.push(`${Math.min(100, Math.floor(this.#done * 100 / total))} %`);
      const doneRate = (this.#done - since.done) / seconds;
      if (doneRate > 0) parts.push(`${durationText(Math.max(0, total - this.#done) / doneRate * 1000)} left`);
    }
    return parts.join("  ");
  }
}

export function number(value: number): string {
  return Math.round(value).toLocaleString("en-US");
}
