/** Counts work per event-loop turn, for tests that check that a long operation does not block the event loop. */
import type { Io } from "../../../lib/io/mod.ts";

export class WorkPerTurn {
  /** The most work that was done in one turn. */
  max = 0;
  readonly #io: Io;
  #current = 0;

  constructor(io: Io) {
    this.#io = io;
  }

  add(work: number): void {
    if (this.#current === 0) this.#io.timers.soon(() => this.#current = 0);
    this.#current += work;
    this.max = Math.max(this.max, this.#current);
  }
}
