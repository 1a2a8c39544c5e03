/**
 * Lets large requests take turns. Most handlers do their work after an `await`, where the turn limit does not see it, and continue after
 * their connection has closed. A few dozen Metadata requests with 60,000 names would otherwise block a node for seconds.
 */
import type { Io } from "../../io/mod.ts";
import { type DeferredConnection, takeLightestFirst } from "./recent_load.ts";

/** A request counts as large above this size. */
export const LARGE_FRAME_BYTES = 1024;
/** Further large requests wait while those that count have more estimated memory than this. */
const BYTES_MAX = 4 * 1024 * 1024;
/** A request that takes longer is waiting for something, such as a rebalance, and no longer holds others back. */
const WORK_MS_MAX = 1_000;

export class LargeRequests {
  readonly #io: Pick<Io, "clock" | "timers">;
  readonly #waiting = new Set<DeferredConnection>();
  #bytes = 0;

  constructor(io: Pick<Io, "clock" | "timers">) {
    this.#io = io;
  }

  /** Returns whether a large request must wait. If so, calls the connection's `onNextTurn` later. */
  mustWait(connection: DeferredConnection): boolean {
    if (this.#bytes <= BYTES_MAX) return false;
    this.#waiting.add(connection);
    return true;
  }

  /**
   * Counts a request while it runs and for as long again, so that other work gets half of the time.
   * @returns the function to call when the handler has ended.
   */
  start(bytes: number): () => void {
    const { clock, timers } = this.#io;
    const startedAt = clock.mono();
    this.#bytes += bytes;
    let hasEnded = false;
    const end = (): void => {
      if (hasEnded) return;
      hasEnded = true;
      timeout.cancel();
      timers.after(Math.min(WORK_MS_MAX, clock.mono() - startedAt), () => this.#release(bytes), false);
    };
    const timeout = timers.after(WORK_MS_MAX, end, false);
    return end;
  }

  #release(bytes: number): void {
    this.#bytes -= bytes;
    if (this.#bytes <= BYTES_MAX) { for (const connection of takeLightestFirst(this.#waiting)) connection.onNextTurn(); }
  }
}
