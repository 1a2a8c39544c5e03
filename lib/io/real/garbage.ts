/**
 * Runs the garbage collector early if the process exceeds a soft memory limit. Otherwise the runtime lets the heap double between two
 * collections: a node with 150 MB of live memory grew to 400 MB while it received 100 MB/s. See docs/decisions/12.
 */
import type { ProcessMeter } from "./process.ts";

/**
 * Memory use is checked each time this many bytes have been read from sockets and files. The interval is in bytes instead of time, because
 * read buffers make up most of the garbage.
 */
const LOOK_EVERY_BYTES = 4 * 1024 * 1024;
/**
 * Minimum memory growth between two forced garbage collections. Without it, the collector would run constantly whenever live data alone
 * exceeds the memory limit.
 */
const HEADROOM_BYTES = 24 * 1024 * 1024;

export class GarbageRelief {
  readonly #resident: Pick<ProcessMeter, "residentBytes">;
  readonly #collect: () => void;
  readonly #limitBytes: number;
  #sinceLook = 0;
  #nextAtBytes: number;

  constructor(resident: Pick<ProcessMeter, "residentBytes">, collect: () => void, limitBytes: number) {
    this.#resident = resident;
    this.#collect = collect;
    this.#limitBytes = this.#nextAtBytes = limitBytes;
  }

  /** Counts bytes read from sockets and files. Checks memory use every few megabytes, and collects garbage if it is too high. */
  received(byteLength: number): void {
    this.#sinceLook += byteLength;
    if (this.#sinceLook < LOOK_EVERY_BYTES) return;
    this.#sinceLook = 0;
    if (this.#resident.residentBytes() < this.#nextAtBytes) return;
    this.#collect();
    this.#nextAtBytes = Math.max(this.#limitBytes, this.#resident.residentBytes() + HEADROOM_BYTES);
  }
}
