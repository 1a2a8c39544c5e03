/** Measures the work that a connection has caused lately, so that an overloaded node serves its light clients first. */

/** Time after which past work counts only 1/e as much. */
const DECAY_MS = 10_000;
/** The fixed work of a request, in bytes. */
export const REQUEST_LOAD_BYTES = 512;
/** The work of one millisecond of the event loop, in bytes. */
export const MILLISECOND_LOAD_BYTES = 1024;
/** A light client stays below this load: about 50 KB or 70 small requests a second. */
const LIGHT_BYTES_MAX = 512 * 1024;

export class RecentLoad {
  #bytes = 0;
  #at = 0;
  #rank: number | null = null;

  /** Whether the load was low when it last grew. */
  get isLow(): boolean {
    return this.#bytes <= LIGHT_BYTES_MAX;
  }

  /** A number that orders connections by their current load. All loads decay alike, so it changes only with `add`. */
  get rank(): number {
    return this.#rank ??= Math.log1p(this.#bytes) + this.#at / DECAY_MS;
  }

  /** @param now monotonic time in milliseconds. */
  add(bytes: number, now: number): void {
    this.#bytes = this.#bytes * Math.exp(Math.min(0, this.#at - now) / DECAY_MS) + bytes;
    this.#at = now;
    this.#rank = null;
  }
}

/** A connection as the queues of an overloaded node see it. */
export interface Ranked {
  /** True if the connection has a low load, and little data waiting. */
  readonly isLight: boolean;
  readonly loadRank: number;
}

export interface DeferredConnection extends Ranked {
  /** Called in a later turn of the event loop. The connection may then try again to start its request. */
  onNextTurn(): void;
}

/** Empties a queue. Returns its light connections in their order, then the others from the least load to the most. */
export function takeLightestFirst<Waiting extends Ranked>(queue: Set<Waiting>): Waiting[] {
  const all = [...queue];
  queue.clear();
  const heavy = all.filter(({ isLight }) => !isLight).sort((a, b) => a.loadRank - b.loadRank);
  return [...all.filter(({ isLight }) => isLight), ...heavy];
}
