/** LRU cache that limits the memory for loaded index files of all logs. Dropped indexes are loaded again when needed. */
import type { SegmentIndex } from "./index_entries.ts";

export class IndexCache {
  readonly #bytesMax: number;
  /** Size of each loaded index in bytes. The least recently used index comes first. */
  readonly #loaded = new Map<SegmentIndex, number>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Marks the index as used just now. If the cache is too large, drops the least recently used indexes. */
  touch(index: SegmentIndex): void {
    this.forget(index);
    if (index.loaded === null) return;
    const bytes = index.loaded.offsets.length + index.loaded.times.length + index.loaded.aborted.length;
    this.#loaded.set(index, bytes);
    this.#bytes += bytes;
    for (const oldest of this.#loaded.keys()) {
      if (this.#bytes <= this.#bytesMax || oldest === index) break;
      oldest.loaded = null;
      this.forget(oldest);
    }
  }

  forget(index: SegmentIndex): void {
    this.#bytes -= this.#loaded.get(index) ?? 0;
    this.#loaded.delete(index);
  }
}
