/**
 * Runs the garbage collector early if the process exceeds a soft memory limit. Otherwise the runtime lets the heap double between two
 * collections: a node with 150 MB of live memory grew to 400 MB while it received 100 MB/s. See docs/decisions/12.
 */
import type { ProcessMeter } from "./process.ts";

/**
 * Number of bytes read from sockets and files between two checks of memory use. Read buffers make up most of the garbage, so the interval
 * is measured in bytes instead of time.
 */
const LOOK_EVERY_BYTES = 4 * 1024 * 1024;
/**
 * Amount by which memory must grow after a forced collection before the next one runs. Prevents constant collections if live data alone
 * exceeds the limit.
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
