/**
 * Splits received bytes into frames. Copies each frame into a pooled buffer, because the socket's buffer is valid only during the callback.
 *
 * Normally the buffer for the whole frame is allocated at once. When memory is short, and before a login, the buffer grows as bytes arrive,
 * so that a client cannot tie up memory just by announcing a large frame (HAZARDS N3).
 */
import type { BufferPool, ByteBudget, ByteReader, Piece } from "../../io/mod.ts";
import { FRAME_PREFIX_BYTES, frameLength } from "../../protocol/mod.ts";

/** Size of a frame's length prefix and API key. */
const HEAD_BYTES = FRAME_PREFIX_BYTES + 2;

export interface FrameSink extends ByteReader {
  /** Called when the length and the API key of a frame have arrived. May close the reader. */
  onHead(apiKey: number, length: number): void;
  /** Receives a complete frame. The receiver must release the frame once. */
  onFrame(frame: Piece): void;
  /**
   * Returns true if the reader should pause. A paused reader buffers its input until `FrameReader.proceed` is called.
   * Checked twice per frame: after the API key has been read (before the frame's buffer is allocated), and after the frame is complete.
   */
  shouldStop(): boolean;
  /** Maximum length of a frame while the client has yet to log in. Absent afterward, and on listeners without logins. */
  readonly earlyBytesMax?: number | undefined;
}

export class FrameReader {
  readonly #pool: BufferPool;
  readonly #budget: ByteBudget;
  readonly #bytesMax: number;
  readonly #sink: FrameSink;
  readonly #release: (length: number) => void;
  /** Buffer that collects a frame's length prefix and API key if they are split across chunks. */
  readonly #head = new Uint8Array(HEAD_BYTES);
  /**
   * Number of bytes received of the frame's 4-byte length prefix and 2-byte API key. Reset from 6 to 4 once the API key has been copied to
   * the frame's buffer, so that the key is not counted twice.
   */
  #headBytesRead = 0;
  /** Length of the frame that is arriving, or -1 between frames. */
  #length = -1;
  #apiKey: number | null = null;
  /** Buffer for the frame being received. May be smaller than the frame, in which case it grows as bytes arrive. */
  #partial: Piece | null = null;
  #filled = 0;
  /** Bytes that were received while `shouldStop` returned true. `proceed` processes them later. */
  #backlog: Piece[] = [];
  /** Number of bytes in the first buffer of `#backlog` that are already processed. */
  #backlogAt = 0;
  #closed = false;
  /** Total number of received bytes. Used to detect slow clients. */
  bytesRead = 0;

  constructor(pool: BufferPool, budget: ByteBudget, bytesMax: number, sink: FrameSink) {
    this.#pool = pool;
    this.#budget = budget;
    this.#bytesMax = bytesMax;
    this.#sink = sink;
    this.#release = (length) => budget.release(length);
  }

  /** True if a part of a frame has arrived, but not all of it. */
  get isMidFrame(): boolean {
    return this.#length >= 0 || this.#headBytesRead > 0;
  }

  /** Received bytes of the incomplete frame, including its length prefix. */
  get frameBytesRead(): number {
    return this.#headBytesRead + this.#filled;
  }

  /** Length of the frame that is arriving; 0 between frames and until the length has arrived. */
  get frameBytes(): number {
    return Math.max(0, this.#length);
  }

  /** API key of the frame that is arriving; null between frames and until the key has arrived. */
  get apiKey(): number | null {
    return this.#apiKey;
  }

  /** Memory for the incomplete frame and for the bytes that arrived during a pause. */
  get heldBytes(): number {
    return this.#backlog.reduce((sum, { bytes }) => sum + bytes.length, this.#partial?.bytes.length ?? 0);
  }

  get hasBacklog(): boolean {
    return this.#backlog.length > 0;
  }

  /** Reads a chunk. @throws {FrameError} for an invalid length. Close the reader after an error. */
  push(chunk: Uint8Array): void {
    this.bytesRead += chunk.length;
    // A paused socket can still deliver a chunk that it had already received.
    const used = this.#backlog.length > 0 || this.#sink.shouldStop() ? 0 : this.#read(chunk, 0);
    if (used < chunk.length && !this.#closed) this.#backlog.push(this.#copy(chunk.subarray(used)));
  }

  /** Processes the bytes buffered during a pause, until `shouldStop` returns true again. @throws the same errors as `push`. */
  proceed(): void {
    while (this.#backlog.length > 0 && !this.#sink.shouldStop()) {
      const piece = this.#backlog[0]!;
      const at = this.#read(piece.bytes, this.#backlogAt);
      if (this.#closed) return;
      this.#backlogAt = at;
      if (at < piece.bytes.length) continue;
      this.#backlog.shift();
      this.#backlogAt = 0;
      piece.release();
      this.#budget.releasePartial(piece.bytes.length);
    }
  }

  /** Closes the reader and releases all buffered bytes, including any incomplete frame. */
  close(): void {
    this.#closed = true;
    for (const piece of this.#backlog) {
      piece.release();
      this.#budget.releasePartial(piece.bytes.length);
    }
    this.#backlog = [];
    this.#dropPartial();
    this.#length = -1;
    this.#apiKey = null;
    this.#headBytesRead = 0;
  }

  /** Reads `chunk` from position `at` until it ends or `shouldStop` returns true. Returns the position of the first unread byte. */
  #read(chunk: Uint8Array, at: number): number {
    while (at < chunk.length) {
      if (this.#apiKey === null) {
        at = this.#readHead(chunk, at);
        if (this.#apiKey === null) break;
        this.#sink.onHead(this.#apiKey, this.#length);
        if (this.#sink.shouldStop()) break;
      }
      if (this.#headBytesRead === HEAD_BYTES) {
        this.#headBytesRead = FRAME_PREFIX_BYTES;
        this.#fill(this.#head, FRAME_PREFIX_BYTES);
      }
      at = this.#fill(chunk, at);
      if (this.#filled < this.#length) break;
      this.#finish();
      if (this.#sink.shouldStop()) break;
    }
    return at;
  }

  /** Reads the frame's length prefix and peeks at its API key. Returns the position of the first unread byte. */
  #readHead(chunk: Uint8Array, at: number): number {
    if (this.#headBytesRead === 0 && chunk.length - at >= HEAD_BYTES) {
      this.#length = this.#lengthAt(chunk, at);
      this.#apiKey = apiKeyAt(chunk, at + FRAME_PREFIX_BYTES);
      this.#headBytesRead = FRAME_PREFIX_BYTES;
      return at + FRAME_PREFIX_BYTES;
    }
    const head = this.#head;
    while (at < chunk.length && this.#headBytesRead < HEAD_BYTES) head[this.#headBytesRead++] = chunk[at++]!;
    if (this.#headBytesRead >= FRAME_PREFIX_BYTES) this.#length = this.#lengthAt(head, 0);
    if (this.#headBytesRead < HEAD_BYTES) return at;
    this.#apiKey = apiKeyAt(head, FRAME_PREFIX_BYTES);
    return at;
  }

  #lengthAt(bytes: Uint8Array, at: number): number {
    const { earlyBytesMax } = this.#sink;
    if (earlyBytesMax === undefined) return frameLength(bytes, at, this.#bytesMax)!;
    // A SASL message after SaslHandshake v0 has no header, and may be shorter than any request.
    return frameLength(bytes, at, Math.min(earlyBytesMax, this.#bytesMax), HEAD_BYTES - FRAME_PREFIX_BYTES)!;
  }

  #fill(chunk: Uint8Array, at: number): number {
    const count = Math.min(this.#length - this.#filled, chunk.length - at);
    const needed = this.#filled + count;
    if (this.#partial === null || this.#partial.bytes.length < needed) this.#grow(needed);
    const part = count === chunk.length ? chunk : chunk.subarray(at, at + count);
    this.#partial!.bytes.set(part, this.#filled);
    this.#filled = needed;
    return at + count;
  }

  /** Allocates a buffer for at least `needed` bytes of the frame. */
  #grow(needed: number): void {
    const old = this.#partial;
    const oldBytes = old?.bytes.length ?? 0;
    const isEarly = this.#sink.earlyBytesMax !== undefined;
    const takesAll = needed === this.#length || (!isEarly && this.#budget.hasRoomFor(this.#length - oldBytes));
    const doubled = Math.max(needed, 2 * oldBytes);
    const capacity = takesAll ? this.#length : Math.min(this.#length, doubled);
    this.#budget.take(capacity - oldBytes);
    this.#partial = this.#pool.take(capacity);
    if (old === null) return;
    this.#partial.bytes.set(old.bytes.subarray(0, this.#filled));
    old.release();
  }

  #finish(): void {
    const frame = this.#partial!;
    this.#budget.completed(this.#length, this.#sink);
    frame.whenFreed(this.#release);
    this.#partial = null;
    this.#filled = 0;
    this.#headBytesRead = 0;
    this.#length = -1;
    this.#apiKey = null;
    this.#sink.onFrame(frame);
  }

  #dropPartial(): void {
    const partial = this.#partial;
    this.#partial = null;
    this.#filled = 0;
    if (partial === null) return;
    partial.release();
    this.#budget.releasePartial(partial.bytes.length);
  }

  #copy(bytes: Uint8Array): Piece {
    this.#budget.take(bytes.length);
    const piece = this.#pool.take(bytes.length);
    piece.bytes.set(bytes);
    return piece;
  }
}

export function apiKeyAt(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 8 | bytes[at + 1]!) << 16 >> 16;
}
