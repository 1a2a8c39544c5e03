/**
 * Splits received bytes into frames. Each frame has its own buffer, so that decoded values can be views into it. The buffer of a large
 * frame grows only as data arrives, so a bogus length prefix cannot force a huge allocation.
 */
import { FRAME_PREFIX_BYTES, frameLength } from "./frame.ts";

/** Maximum initial size of a frame's buffer. For a larger frame, the buffer doubles as more data arrives. */
const WHOLE_BYTES_MAX = 16 * 1024 * 1024;

export class FrameSplitter {
  /** Maximum length of a frame. A change applies to frames whose length has not been read yet. */
  bytesMax: number;
  readonly #bytesMin: number;
  readonly #onFrame: (frame: Uint8Array) => void;
  readonly #allocate: (length: number) => Uint8Array;
  readonly #prefix = new Uint8Array(FRAME_PREFIX_BYTES);
  #prefixFilled = 0;
  /** Length of the current frame, -1 between frames. */
  #length = -1;
  /** Buffer of the frame that is being received. Its first `#filled` bytes have arrived so far. */
  #partial: Uint8Array | null = null;
  #filled = 0;
  #stopped = false;

  /**
   * @param onFrame receives each frame without its length prefix.
   * @param allocate returns a buffer of at least the given size. Called again for the same frame if its buffer must grow.
   */
  constructor(
    { bytesMin, bytesMax }: { readonly bytesMin: number; readonly bytesMax: number },
    onFrame: (frame: Uint8Array) => void,
    allocate = (length: number): Uint8Array => new Uint8Array(length),
  ) {
    this.#allocate = allocate;
    this.#bytesMin = bytesMin;
    this.bytesMax = bytesMax;
    this.#onFrame = onFrame;
  }

  /** Discards all further data, including the rest of the current chunk. */
  stop(): void {
    this.#stopped = true;
    this.#partial = null;
  }

  /** Processes received bytes. @throws {FrameError} for an invalid frame length. */
  push(chunk: Uint8Array): void {
    let at = 0;
    while (at < chunk.length && !this.#stopped) {
      if (this.#length < 0) {
        this.#prefix[this.#prefixFilled++] = chunk[at++]!;
        if (this.#prefixFilled < FRAME_PREFIX_BYTES) continue;
        this.#length = frameLength(this.#prefix, 0, this.bytesMax, this.#bytesMin)!;
        this.#prefixFilled = 0;
      }
      at = this.#partial === null && chunk.length - at >= this.#length ? this.#readWhole(chunk, at) : this.#readPart(chunk, at);
    }
  }

  #readWhole(chunk: Uint8Array, at: number): number {
    const end = at + this.#length;
    this.#length = -1;
    // Do not copy with `slice`: the chunk may be a Buffer, whose `slice` returns a view.
    const frame = this.#allocate(end - at);
    frame.set(chunk.subarray(at, end));
    this.#onFrame(frame);
    return end;
  }

  #readPart(chunk: Uint8Array, at: number): number {
    const taken = Math.min(chunk.length - at, this.#length - this.#filled);
    const buffer = this.#bufferFor(this.#filled + taken);
    buffer.set(chunk.subarray(at, at + taken), this.#filled);
    this.#filled += taken;
    if (this.#filled === this.#length) {
      this.#partial = null;
      this.#length = -1;
      this.#filled = 0;
      this.#onFrame(buffer);
    }
    return at + taken;
  }

  #bufferFor(bytes: number): Uint8Array {
    if (this.#partial !== null && this.#partial.length >= bytes) return this.#partial;
    const grown = this.#allocate(Math.min(this.#length, Math.max(WHOLE_BYTES_MAX, 2 * bytes)));
    if (this.#partial !== null) grown.set(this.#partial.subarray(0, this.#filled));
    this.#partial = grown;
    return grown;
  }
}
