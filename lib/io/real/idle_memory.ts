/**
 * Returns memory to the operating system when the load on a node has ended. Without this, an idle node would keep the buffers that it
 * needed at its busiest time. See docs/decisions/12.
 */
import type { Timers } from "../io.ts";
import type { MemoryRelief } from "./garbage.ts";

/** Number of received bytes after which there may be buffers that are worth freeing. */
const LOAD_BYTES = 4 * 1024 * 1024;
/** A node is idle if it receives fewer than `IDLE_BYTES_MAX` bytes in `IDLE_MS`. Heartbeats alone stay below this limit. */
const IDLE_BYTES_MAX = 128 * 1024;
const IDLE_MS = 5_000;
/** Memory is freed twice, `IDLE_MS` apart. The first time, storage still has to write the records that occupy its buffers. */
const ROUNDS = 2;

export class IdleMemory implements MemoryRelief {
  readonly #timers: Pick<Timers, "after">;
  readonly #collect: () => void;
  readonly #listeners: (() => void)[] = [];
  /** Bytes received since the timer started, or else since the node last became idle. */
  #bytes = 0;
  #isWatching = false;

  /** @param collect runs the garbage collector. */
  constructor(timers: Pick<Timers, "after">, collect: () => void) {
    this.#timers = timers;
    this.#collect = collect;
  }

  /** Calls `freeMemory` each time the node becomes idle, before the garbage collection. */
  onIdle(freeMemory: () => void): void {
    this.#listeners.push(freeMemory);
  }

  /** Counts bytes read from sockets and files. */
  received(byteLength: number): void {
    this.#bytes += byteLength;
    if (this.#bytes >= LOAD_BYTES && !this.#isWatching) this.#watch(ROUNDS);
  }

  #watch(roundsLeft: number): void {
    this.#isWatching = true;
    this.#bytes = 0;
    this.#timers.after(IDLE_MS, () => {
      if (this.#bytes >= IDLE_BYTES_MAX) return this.#watch(ROUNDS);
      if (roundsLeft > 1) this.#watch(roundsLeft - 1);
      else this.#isWatching = false;
      for (const freeMemory of this.#listeners) freeMemory();
      this.#collect();
    }, false);
  }
}
