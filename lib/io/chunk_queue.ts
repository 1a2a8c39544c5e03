/**
 * Chunks that wait to be sent through a socket, in order. Small chunks are joined into one write, and large ones are sent without copying.
 */
import { type BufferRef, releaseAll } from "./buffers.ts";
import type { Socket } from "./io.ts";

/** Chunks up to this size are joined into one write. */
const JOINED_CHUNK_BYTES_MAX = 16 * 1024;
const SCRATCH_BYTES = 64 * 1024;

/** Allocates a scratch buffer for joining small chunks into one write. Queues can share the buffer, as it holds no data between writes. */
export const newScratch = (): Uint8Array => new Uint8Array(SCRATCH_BYTES);

export class ChunkQueue {
  readonly #socket: Socket;
  #scratch: Uint8Array | null;
  /** Chunks to send, in order. Sending continues at byte `#sent` of `#chunks[#head]`. */
  #chunks: Uint8Array[] = [];
  /** `#bufferRefs[i]` holds the pooled buffers to release after `#chunks[i]` has been sent. */
  #bufferRefs: (readonly BufferRef[] | null)[] = [];
  #head = 0;
  #sent = 0;
  #unsentBytes = 0;
  #isBlocked = false;

  /** @param scratch buffer for joining small chunks. If null, the queue creates its own when it needs one. */
  constructor(socket: Socket, scratch: Uint8Array | null = null) {
    this.#socket = socket;
    this.#scratch = scratch;
  }

  get isEmpty(): boolean {
    return this.#head === this.#chunks.length;
  }
  get unsentBytes(): number {
    return this.#unsentBytes;
  }
  /** True if the socket's send buffer is full. Sending resumes when the caller invokes `onDrain`. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /**
   * Queues chunks without sending them. The caller must not change the chunks until they are sent or the queue is closed.
   * @param bufferRefs the pooled buffers that hold the chunks. The queue releases them when it no longer needs the chunks.
   */
  push(chunks: readonly Uint8Array[], bufferRefs: readonly BufferRef[] | null): void {
    if (chunks.length === 0) return releaseAll(bufferRefs);
    for (const chunk of chunks) {
      this.#chunks.push(chunk);
      this.#bufferRefs.push(null);
      this.#unsentBytes += chunk.length;
    }
    this.#bufferRefs[this.#bufferRefs.length - 1] = bufferRefs;
  }

  /** Sends as much as the socket accepts. Returns the number of sent bytes. */
  flush(): number {
    let sent = 0;
    while (!this.#isBlocked && !this.isEmpty) {
      const bytes = this.#nextWrite();
      const taken = this.#socket.write(bytes);
      if (taken < 0) break; // The socket has closed and will call `onClose`.
      this.#isBlocked = taken < bytes.length;
      sent += taken;
      this.#advance(taken);
    }
    this.#compact();
    return sent;
  }

  /** Resumes sending when the socket is writable again. Returns the number of bytes sent. */
  onDrain(): number {
    this.#isBlocked = false;
    return this.flush();
  }

  /** Drops all unsent chunks and releases their pooled buffers. */
  close(): void {
    const bufferRefs = this.#bufferRefs.slice(this.#head);
    this.#chunks = [];
    this.#bufferRefs = [];
    this.#head = this.#sent = this.#unsentBytes = 0;
    for (const of of bufferRefs) releaseAll(of);
  }

  /** Returns the bytes for the next write. */
  #nextWrite(): Uint8Array {
    const chunks = this.#chunks;
    const first = this.#sent === 0 ? chunks[this.#head]! : chunks[this.#head]!.subarray(this.#sent);
    const second = chunks[this.#head + 1];
    if (second === undefined || first.length > JOINED_CHUNK_BYTES_MAX || second.length > JOINED_CHUNK_BYTES_MAX) return first;
    const scratch = this.#scratch ??= newScratch();
    scratch.set(first);
    let filled = first.length;
    for (let i = this.#head + 1; i < chunks.length; i++) {
      const chunk = chunks[i]!;
      if (chunk.length > JOINED_CHUNK_BYTES_MAX || filled + chunk.length > scratch.length) break;
      scratch.set(chunk, filled);
      filled += chunk.length;
    }
    return scratch.subarray(0, filled);
  }

  #advance(taken: number): void {
    this.#unsentBytes -= taken;
    this.#sent += taken;
    while (this.#head < this.#chunks.length && this.#sent >= this.#chunks[this.#head]!.length) {
      this.#sent -= this.#chunks[this.#head]!.length;
      releaseAll(this.#bufferRefs[this.#head++]!);
    }
  }

  #compact(): void {
    if (this.isEmpty) this.#chunks.length = this.#bufferRefs.length = this.#head = 0;
    else if (this.#head > 256) {
      this.#chunks.splice(0, this.#head);
      this.#bufferRefs.splice(0, this.#head);
      this.#head = 0;
    }
  }
}
