/** Shows the progress of a simulation on one terminal line. Prints nothing without a terminal. */
import type { Clock } from "../../io/mod.ts";
import type { HostProcess } from "../../io/real/process.ts";
import type { Tally } from "../../sim/mod.ts";
import { number } from "../framework/progress.ts";
import { counted, durationText } from "../../base/mod.ts";

const DRAW_EVERY_MS = 200;

export class SimLine {
  readonly #host: HostProcess;
  readonly #clock: Clock;
  readonly #isShown: boolean;
  readonly #name: string;
  readonly #count: number;
  readonly #forMs: number;
  readonly #startedAt: number;
  #drawnAt = -Infinity;

  /**
   * Creates a progress line.
   * @param count number of seeds to run, or Infinity for no limit.
   * @param forMs time limit of the simulation, or Infinity for no limit.
   */
  constructor(host: HostProcess, clock: Clock, isQuiet: boolean, name: string, count: number, forMs: number) {
    this.#host = host;
    this.#clock = clock;
    this.#isShown = host.isTerminal && !isQuiet;
    this.#name = name;
    this.#count = count;
    this.#forMs = forMs;
    this.#startedAt = clock.mono();
  }

  show({ seeds, failed, virtualMs }: Tally): void {
    const now = this.#clock.mono();
    if (!this.#isShown || now - this.#drawnAt < DRAW_EVERY_MS) return;
    this.#drawnAt = now;
    const ms = Math.max(1, now - this.#startedAt);
    const left = Math.min(this.#forMs - ms, (this.#count - seeds) * ms / seeds);
    const parts = [
      `${this.#name}: ${counted(seeds, "seed")}`,
      `${number(seeds * 60_000 / ms)}/min`,
      `${durationText(virtualMs)} virtual`,
      `${number(failed)} failed`,
      `${durationText(Math.max(0, left))} left`,
    ];
    this.#host.writeError(`\r\x1b[K${parts.join("  ").slice(0, this.#host.columns() - 1)}`);
  }

  /** Erases the progress line. */
  end(): void {
    if (this.#drawnAt !== -Infinity) this.#host.writeError("\r\x1b[K");
  }
}
