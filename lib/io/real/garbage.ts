/**
 * Forces a garbage collection when the process exceeds a soft memory limit. By default, the runtime lets the heap double between
 * collections. In one test, a node with 150 MB of live data grew to 400 MB. See docs/decisions/12.
 */
import type { ProcessMeter } from "./process.ts";

/**
 * Memory use is checked each time this many bytes have been read from sockets and files. The interval is in bytes instead of time, because
 * read buffers make up most of the garbage.
 */
const CHECK_EVERY_BYTES = 4 * 1024 * 1024;
/**
 * Amount by which memory use must grow after a forced garbage collection before another is forced. Prevents constant collections when the
 * live data alone exceeds the memory limit.
 */
const HEADROOM_BYTES = 24 * 1024 * 1024;

/** Maximum size of all JavaScript objects for which a collection may block the event loop. It takes about one millisecond per megabyte. */
const BLOCKING_BYTES_MAX = 48 * 1024 * 1024;

/**
 * Collects garbage in Bun. A blocking collection frees the most memory. With thousands of partitions, however, it would take so long that
 * the controller fences the node, so a large heap is collected in the background.
 */
export function collectGarbage(): void {
  const { heapUsed, external } = process.memoryUsage();
  Bun.gc(heapUsed - external <= BLOCKING_BYTES_MAX);
}

/** Counts the bytes that the process reads from sockets and files, and frees memory when necessary. */
export interface MemoryRelief {
  received(byteLength: number): void;
}

export class GarbageRelief implements MemoryRelief {
  readonly #resident: Pick<ProcessMeter, "residentBytes">;
  readonly #collect: () => void;
  readonly #limitBytes: number;
  #bytesSinceCheck = 0;
  #nextAtBytes: number;

  constructor(resident: Pick<ProcessMeter, "residentBytes">, collect: () => void, limitBytes: number) {
    this.#resident = resident;
    this.#collect = collect;
    this.#limitBytes = this.#nextAtBytes = limitBytes;
  }

  /** Counts bytes read from sockets and files. Checks memory use every few megabytes, and collects garbage if it is too high. */
  received(byteLength: number): void {
    this.#bytesSinceCheck += byteLength;
    if (this.#bytesSinceCheck < CHECK_EVERY_BYTES) return;
    this.#bytesSinceCheck = 0;
    if (this.#resident.residentBytes() < this.#nextAtBytes) return;
    this.#collect();
    this.#nextAtBytes = Math.max(this.#limitBytes, this.#resident.residentBytes() + HEADROOM_BYTES);
  }
}
