/**
 * Pooled byte buffers with reference counts. To keep pooled bytes beyond the current call, call `retain` on their `BufferRef`, and `release`
 * when done.
 */
import type { Io } from "./io.ts";
import { invariant } from "../base/mod.ts";

/** A reference-counted handle to bytes from a buffer pool. The bytes stay valid until the last reference is released. */
export interface BufferRef {
  retain(): void;
  /** Drops one reference. The last one returns the buffer to its pool. @throws {InvariantBroken} if no reference is left. */
  release(): void;
}

/** A `BufferRef` whose `retain` and `release` do nothing. For bytes outside any pool, such as batches that the broker builds itself. */
export const unpooled: BufferRef = { retain() {}, release() {} };

export function releaseAll(bufferRefs: readonly BufferRef[] | null): void {
  if (bufferRefs !== null) { for (const bufferRef of bufferRefs) bufferRef.release(); }
}

/**
 * Maximum size of a slab, which is a pooled buffer shared by many small allocations. An allocation above this size gets a dedicated buffer,
 * whose size is rounded up to a power of two.
 */
export const SLAB_BYTES = 1024 * 1024;
/** Size of the first shared buffer that a pool allocates. Each later one is twice as large, up to `SLAB_BYTES`. */
const FIRST_SLAB_BYTES = 16 * 1024;
/**
 * One long-lived allocation keeps its whole slab in memory. While a pool wastes more than this in such a way, it starts no further slab,
 * and each allocation that does not fit gets a dedicated buffer.
 */
export const WASTED_BYTES_MAX = 8 * SLAB_BYTES;

export interface BufferPoolStats {
  /** Total size of the buffers that are at least partly in use. */
  readonly usedBytes: number;
  /** Total size of the unused buffers that are kept for reuse. */
  readonly idleBytes: number;
  readonly pieces: number;
}

/** A range of bytes that `BufferPool.take` has allocated. The caller must release it once. */
export interface Piece extends BufferRef {
  readonly bytes: Uint8Array;
  /** Sets a function to call when the last reference is released. The function receives the number of bytes that were freed. */
  whenFreed(callback: (length: number) => void): void;
}

/**
 * A pool that reuses buffers to avoid the cost of allocating new memory. It keeps at most `idleBytesMax` bytes of unused buffers. It does
 * not limit the buffers in use: `ByteBudget` does that.
 */
export class BufferPool {
  readonly #idleBytesMax: number;
  /** Unused buffers, keyed by their size (a power of two). The keys are in LRU order, least recently requested first. */
  readonly #idle = new Map<number, Uint8Array[]>();
  #idleBytes = 0;
  #usedBytes = 0;
  #pieces = 0;
  #pieceBytes = 0;
  /** The shared buffer from which small allocations are currently taken. The pool keeps it even if none of its bytes are in use. */
  #current: Slab | null = null;
  /** Size in bytes of the next slab (shared buffer) to allocate. */
  #slabBytes = FIRST_SLAB_BYTES;

  /** @param io with this, the pool drops its unused buffers when the process becomes idle. */
  constructor({ idleBytesMax }: { readonly idleBytesMax: number }, io?: Pick<Io, "onIdle">) {
    this.#idleBytesMax = idleBytesMax;
    io?.onIdle?.(() => {
      this.#idle.clear();
      this.#idleBytes = 0;
    });
  }

  /** Allocates exactly `length` bytes, which may contain old data. The caller must release the result once. */
  take(length: number): Piece {
    this.#pieces++;
    const wastedBytes = this.#usedBytes - this.#pieceBytes;
    this.#pieceBytes += length;
    let slab = this.#current;
    if (slab !== null && slab.claims === 1) slab.cut = 0; // No piece is in use: reuse the slab from its start.
    if (slab === null || slab.bytes.length - slab.cut < length) {
      const isDedicated = length > SLAB_BYTES || wastedBytes > WASTED_BYTES_MAX;
      if (isDedicated) return new PooledPiece(this, this.#newSlab(2 ** Math.ceil(Math.log2(length))), 0, length);
      const old = slab;
      while (this.#slabBytes < length) this.#slabBytes *= 2;
      slab = this.#current = this.#newSlab(this.#slabBytes);
      this.#slabBytes = Math.min(SLAB_BYTES, 2 * this.#slabBytes);
      slab.claims++;
      if (old !== null) this.unclaim(old);
    }
    const piece = new PooledPiece(this, slab, slab.cut, length);
    slab.cut += length;
    return piece;
  }

  get stats(): BufferPoolStats {
    return { usedBytes: this.#usedBytes, idleBytes: this.#idleBytes, pieces: this.#pieces };
  }

  /** Records that an allocation was freed, and drops its reference to the shared buffer `slab`. @internal */
  released(slab: Slab, length: number): void {
    this.#pieceBytes -= length;
    this.#pieces--;
    this.unclaim(slab);
  }

  /** Decrements the reference count of a shared buffer. At zero, the buffer is kept for reuse if the pool has room. @internal */
  unclaim(slab: Slab): void {
    if (--slab.claims > 0) return;
    const { bytes } = slab;
    this.#usedBytes -= bytes.length;
    if (!this.#makeRoom(bytes.length)) return;
    this.#idleBytes += bytes.length;
    const sameSize = this.#idle.get(bytes.length);
    if (sameSize === undefined) this.#idle.set(bytes.length, [bytes]);
    else sameSize.push(bytes);
  }

  /** Makes room in the pool for an unused buffer of `length` bytes, by dropping buffers of other sizes. Returns whether it now fits. */
  #makeRoom(length: number): boolean {
    for (const [size, buffers] of this.#idle) {
      while (this.#idleBytes + length > this.#idleBytesMax && size !== length && buffers.pop() !== undefined) this.#idleBytes -= size;
    }
    return this.#idleBytes + length <= this.#idleBytesMax;
  }

  #newSlab(size: number): Slab {
    const sameSize = this.#idle.get(size) ?? [];
    this.#idle.delete(size);
    this.#idle.set(size, sameSize);
    const idle = sameSize.pop();
    if (idle !== undefined) this.#idleBytes -= size;
    this.#usedBytes += size;
    return { bytes: idle ?? new Uint8Array(size), cut: 0, claims: 0 };
  }
}

interface Slab {
  readonly bytes: Uint8Array;
  /** Offset in this shared buffer at which the next allocation starts. */
  cut: number;
  /** Reference count: one for each live allocation in this buffer, plus one while the pool is still allocating from it. */
  claims: number;
}

class PooledPiece implements Piece {
  readonly bytes: Uint8Array;
  readonly #pool: BufferPool;
  readonly #slab: Slab;
  #onFreed: ((length: number) => void) | null = null;
  #count = 1;

  constructor(pool: BufferPool, slab: Slab, from: number, length: number) {
    slab.claims++;
    this.#pool = pool;
    this.#slab = slab;
    this.bytes = slab.bytes.subarray(from, from + length);
  }

  whenFreed(callback: (length: number) => void): void {
    this.#onFreed = callback;
  }

  retain(): void {
    invariant(this.#count > 0, "a buffer reference is retained only while it is held");
    this.#count++;
  }

  release(): void {
    invariant(this.#count > 0, "a buffer reference is released as often as it was taken and retained");
    if (--this.#count > 0) return;
    this.#pool.released(this.#slab, this.bytes.length);
    this.#onFreed?.(this.bytes.length);
  }
}
