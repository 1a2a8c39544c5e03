/**
 * Forces a garbage collection when the process exceeds a soft memory limit. By default, the runtime lets the heap double between
 * collections. In one test, a node with 150 MB of live data grew to 400 MB. See docs/decisions/12.
 */
import type { Clock } from "../io.ts";
import type { ProcessMeter } from "./process.ts";

/** A busy process checks its memory after this time, or after it has read this many bytes. An idle one never does. */
const CHECK_EVERY_MS = 20;
const CHECK_EVERY_BYTES = 4 * 1024 * 1024;
/** Fractions of the node's memory limit above which garbage is collected early, and above which that may always block the event loop. */
const EARLY_FRACTION = 5 / 16;
const URGENT_FRACTION = 3 / 4;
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
 * @param isUrgent whether the process is about to exceed its memory limit, which is worse than a pause.
 */
export function collectGarbage(isUrgent = false): void {
  const { heapUsed, external } = process.memoryUsage();
  Bun.gc(isUrgent || heapUsed - external <= BLOCKING_BYTES_MAX);
}

/** Counts the bytes that the process reads from sockets and files, and frees memory when necessary. */
export interface MemoryRelief {
  received(byteLength: number): void;
}

export interface MemoryLimits {
  /** All memory that the process may use, or Infinity. */
  readonly limitBytes: number;
  /** Resident memory above which garbage is collected early, however high `limitBytes` is. */
  readonly softLimitBytes: number;
}

export class GarbageRelief implements MemoryRelief {
  readonly #resident: Pick<ProcessMeter, "residentBytes">;
  readonly #clock: Pick<Clock, "mono">;
  readonly #collect: (isUrgent: boolean) => void;
  readonly #earlyBytes: number;
  readonly #urgentBytes: number;
  #bytesSinceCheck = 0;
  #checkedAt = -Infinity;
  #nextAtBytes: number;

  constructor(
    resident: Pick<ProcessMeter, "residentBytes">,
    clock: Pick<Clock, "mono">,
    collect: (isUrgent: boolean) => void,
    { limitBytes, softLimitBytes }: MemoryLimits,
  ) {
    this.#resident = resident;
    this.#clock = clock;
    this.#collect = collect;
    this.#earlyBytes = this.#nextAtBytes = Math.min(softLimitBytes, limitBytes * EARLY_FRACTION);
    this.#urgentBytes = limitBytes * URGENT_FRACTION;
  }

  /** Notes that the process works, and collects garbage if it uses too much memory. @param byteLength 0 for work that reads nothing. */
  received(byteLength: number): void {
    this.#bytesSinceCheck += byteLength;
    if (this.#bytesSinceCheck < CHECK_EVERY_BYTES && this.#clock.mono() - this.#checkedAt < CHECK_EVERY_MS) return;
    let residentBytes = this.#resident.residentBytes();
    if (residentBytes >= this.#nextAtBytes) {
      this.#collect(residentBytes >= this.#urgentBytes);
      residentBytes = this.#resident.residentBytes();
      this.#nextAtBytes = Infinity;
    }
    // The threshold follows falling memory use, because a collection in the background frees its memory later.
    this.#nextAtBytes = Math.max(this.#earlyBytes, Math.min(this.#nextAtBytes, residentBytes + HEADROOM_BYTES));
    this.#bytesSinceCheck = 0;
    this.#checkedAt = this.#clock.mono();
  }
}
