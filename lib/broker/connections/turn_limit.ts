/**
 * Limits how long requests may occupy one turn of the event loop. If a hundred clients send expensive requests at the same moment, the
 * runtime would otherwise handle all of them before the next Raft heartbeat, and the controller would fence this node.
 * Heavy clients get only the first part of a turn, so that turns stay short and a light client gets its answer after a few of them.
 */
import type { Io } from "../../io/mod.ts";
import { type DeferredConnection, takeLightestFirst } from "./recent_load.ts";

/** Measuring a turn costs a callback. To keep short turns cheap, a measurement starts at most this often. */
const MEASURE_EVERY_MS = 5;
/** The part of a turn in which requests of heavy clients may start. */
const HEAVY_FRACTION = 1 / 5;

export class TurnLimit {
  readonly #io: Pick<Io, "clock" | "timers">;
  readonly #turnMsMax: number;
  /** Connections that wait for the next turn. */
  readonly #deferred = new Set<DeferredConnection>();
  /** Time at which the latest measurement started. */
  #startedAt = -Infinity;
  /** Whether the turn in which the latest measurement started is still running. */
  #isMeasuring = false;

  /** @param turnMsMax Infinity turns the limit off. */
  constructor(io: Pick<Io, "clock" | "timers">, turnMsMax: number) {
    this.#io = io;
    this.#turnMsMax = turnMsMax;
  }

  /** Returns true if the current turn has already taken too long. In that case, calls the connection's `onNextTurn` later. */
  mustWait(connection: DeferredConnection): boolean {
    if (this.#turnMsMax === Infinity) return false;
    const now = this.#io.clock.mono();
    if (!this.#isMeasuring && now - this.#startedAt >= MEASURE_EVERY_MS) {
      this.#startedAt = now;
      this.#isMeasuring = true;
      this.#io.timers.soon(this.#onTurnEnded);
    }
    const turnMs = this.#isMeasuring ? now - this.#startedAt : 0;
    if (turnMs < this.#turnMsMax * HEAVY_FRACTION || (turnMs < this.#turnMsMax && connection.isLight)) return false;
    this.#deferred.add(connection);
    return true;
  }

  readonly #onTurnEnded = (): void => {
    this.#isMeasuring = false;
    if (this.#deferred.size === 0) return;
    for (const connection of takeLightestFirst(this.#deferred)) connection.onNextTurn();
  };
}
