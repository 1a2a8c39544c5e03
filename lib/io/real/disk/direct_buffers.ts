/**
 * Memory for direct I/O (O_DIRECT), which writes to the disk without the page cache. The address, the length and the file position of such
 * a write must be multiples of the disk's block size. Measurements: docs/decisions/30.
 */
import { hugePages } from "../libc.ts";

/** Alignment of direct writes. A multiple of the block size of common disks. */
export const BLOCK_BYTES = 4096;
/** Total size of the buffers for direct writes. Enough for the largest group commit. */
const MEMORY_BYTES = 8 * 1024 * 1024;

export class DirectBuffers {
  /** Aligned memory that backs all buffers. Undefined until the first `take`. Null if direct I/O is not available. */
  #memory: Uint8Array | null | undefined;
  #usedBytes = 0;
  #users = 0;

  /**
   * Returns an aligned buffer, or null if direct I/O is unavailable or its memory is used up. Call `release` after the write.
   * @param length a multiple of `BLOCK_BYTES`.
   */
  take(length: number): Uint8Array | null {
    if (this.#memory === undefined) this.#memory = hugePages(MEMORY_BYTES);
    if (this.#memory === null || this.#usedBytes + length > this.#memory.length) return null;
    this.#users++;
    this.#usedBytes += length;
    return this.#memory.subarray(this.#usedBytes - length, this.#usedBytes);
  }

  /**
   * Releases a buffer that `take` returned. The memory becomes reusable only once all buffers are released, at the end of a group commit.
   */
  release(): void {
    if (--this.#users === 0) this.#usedBytes = 0;
  }

  /** Frees the memory unless it is in use. The next `take` allocates it again. */
  drop(): void {
    if (this.#users === 0 && this.#memory !== null) this.#memory = undefined;
  }

  /** Turns direct I/O off: `take` returns null from now on. Call this if the file system refuses direct I/O. */
  disable(): void {
    this.#memory = null;
  }
}
