/**
 * Limits the transaction markers that a node writes in one event-loop turn. Thousands of transactions can time out together, and writing
 * all their markers at once could block the node until the controller fences it.
 */
import type { Io } from "../../io/mod.ts";

const MARKERS_PER_TURN = 1_000;

export class MarkerBudget {
  readonly #io: Pick<Io, "timers">;
  /** Later turns for which markers are waiting, earliest first. Each turn removes one. */
  readonly #turns: PromiseWithResolvers<void>[] = [];
  /** Number of markers in the last of `#turns`. If no markers are waiting, the number written since the last renewal. */
  #count = 0;
  #isRenewing = false;

  constructor(io: Pick<Io, "timers">) {
    this.#io = io;
  }

  /** Whether the next marker would have to wait. */
  get isSpent(): boolean {
    return this.#turns.length > 0 || this.#count >= MARKERS_PER_TURN;
  }

  /** Counts one marker. Returns null if it can be written now, or else a promise that resolves in a later turn. Markers keep their order. */
  reserve(): Promise<void> | null {
    if (this.#count === MARKERS_PER_TURN) {
      this.#turns.push(Promise.withResolvers());
      this.#count = 0;
    }
    // Renew the budget before it is spent, so that a steady flow of small transactions never waits.
    if (++this.#count >= MARKERS_PER_TURN / 2 && !this.#isRenewing) this.#renewSoon();
    return this.#turns.at(-1)?.promise ?? null;
  }

  #renewSoon(): void {
    this.#isRenewing = true;
    this.#io.timers.soon(() => {
      const turn = this.#turns.shift();
      if (turn === undefined) {
        this.#count = 0;
        this.#isRenewing = false;
      } else {
        turn.resolve();
        this.#renewSoon();
      }
    });
  }
}
