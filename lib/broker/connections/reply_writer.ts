/** Sends the replies of a connection in the order of the requests, even if handlers finish in another order (HAZARDS N7). */
import { broken } from "../../base/mod.ts";
import { type BufferRef, ChunkQueue, releaseAll, type Socket } from "../../io/mod.ts";

/** Estimated memory of the objects around a reply that waits. */
const REPLY_OVERHEAD_BYTES = 256;

/** Counter of unsent reply bytes, shared by all connections. */
export interface UnsentTotal {
  bytes: number;
}

/** Placeholder for a reply in the connection's send order. The holder must call exactly one of `answer` and `skip`. */
export interface ReplySlot {
  /**
   * Sends the reply after all earlier replies.
   * @param bufferRefs references to the buffers of `chunks`, released after sending. The chunks must not change until then.
   */
  answer(chunks: readonly Uint8Array[], bufferRefs: readonly BufferRef[]): void;
  /** Completes the request without sending a reply (acks=0), so that later replies can be sent. */
  skip(): void;
  /** Counts memory that the request keeps until it is complete. */
  holds(bytes: number): void;
}

export class ReplyWriter {
  readonly #queue: ChunkQueue;
  readonly #onProgress: () => void;
  readonly #total: UnsentTotal;
  /** Head of the linked list of pending replies, which is in request order. The head is the oldest reply that is not ready yet. */
  #first: Slot | null = null;
  #last: Slot | null = null;
  #open = 0;
  #isFlushScheduled = false;
  #corked = false;
  #closed = false;
  /** Total number of bytes that the socket has accepted. */
  sentBytes = 0;
  /** Total size of all replies so far, without their records. */
  answeredBytes = 0;
  /** Memory of the requests in progress. */
  inProgressBytes = 0;
  /** Memory of the replies that are not completely sent, without their records, which `FetchBudget` counts. */
  waitingBytes = 0;

  /**
   * @param total count of unsent bytes, shared by all connections. This writer adds and subtracts its own bytes.
   * @param onProgress called when the number of unanswered requests or unsent bytes drops, or a request holds more memory.
   */
  constructor(socket: Socket, scratch: Uint8Array, total: UnsentTotal, onProgress: () => void) {
    this.#queue = new ChunkQueue(socket, scratch);
    this.#total = total;
    this.#onProgress = onProgress;
  }

  /** Number of requests whose reply is not ready yet. */
  get unanswered(): number {
    return this.#open;
  }

  /** Bytes that are ready to be sent and that the socket has not accepted. */
  get unsentBytes(): number {
    return this.#queue.unsentBytes;
  }

  get isBlocked(): boolean {
    return this.#queue.isBlocked;
  }

  /** Reserves the next position in the send order. */
  open(): ReplySlot {
    const slot = new Slot(this);
    if (this.#last === null) this.#first = slot;
    else this.#last.next = slot;
    this.#last = slot;
    this.#open++;
    return slot;
  }

  /** Delays writes until `uncork`, so that several replies are sent together. */
  cork(): void {
    this.#corked = true;
  }

  uncork(): void {
    this.#corked = false;
    this.#flush();
  }

  /** Sends more replies, because the socket accepts bytes again. */
  onDrain(): void {
    if (!this.#closed) this.#sent(this.#queue.onDrain());
  }

  /** Drops all unsent replies and releases their buffers. Replies that arrive after this call are dropped, too. */
  close(): void {
    this.#closed = true;
    this.#total.bytes -= this.#queue.unsentBytes;
    this.#queue.close();
    for (let slot = this.#first; slot !== null; slot = slot.next) {
      releaseAll(slot.bufferRefs);
      slot.bufferRefs = null;
    }
    this.#first = this.#last = null;
  }

  /** @internal */
  holds(bytes: number): void {
    this.inProgressBytes += bytes;
    // While the connection reads, it checks its memory afterward.
    if (!this.#corked) this.#onProgress();
  }

  /** Called by a `Slot` once its request has a reply or needs none. Schedules sending of the replies that are now ready. @internal */
  settled(slot: Slot): void {
    this.#open--;
    if (this.#closed) {
      releaseAll(slot.bufferRefs);
      return;
    }
    if (slot !== this.#first || this.#queue.isBlocked) slot.detach();
    if (slot === this.#first) this.#collectReady();
    if (!this.#corked) this.#scheduleFlush();
    this.#onProgress();
  }

  /** Moves ready replies to the send queue, in request order. Stops at the first request that has no reply yet. */
  #collectReady(): void {
    let slot = this.#first;
    for (; slot !== null && slot.isSettled; slot = slot.next) {
      const before = this.#queue.unsentBytes;
      this.#queue.push(slot.chunks, slot.bufferRefs);
      this.#total.bytes += this.#queue.unsentBytes - before;
    }
    this.#first = slot;
    if (slot === null) this.#last = null;
  }

  /** Flushes in a microtask, so that replies that become ready together are sent together. */
  #scheduleFlush(): void {
    if (this.#isFlushScheduled || this.#queue.isBlocked) return;
    this.#isFlushScheduled = true;
    Promise.resolve().then(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (!this.#queue.isBlocked && !this.#closed && !this.#queue.isEmpty) this.#sent(this.#queue.flush());
  }

  #sent(bytes: number): void {
    this.#total.bytes -= bytes;
    this.sentBytes += bytes;
    this.#onProgress();
  }
}

/** As a `BufferRef`, a slot counts the memory of its reply until that is sent. */
class Slot implements ReplySlot, BufferRef {
  next: Slot | null = null;
  chunks: readonly Uint8Array[] = [];
  bufferRefs: readonly BufferRef[] | null = null;
  isSettled = false;
  readonly #writer: ReplyWriter;
  #requestBytes = 0;
  #replyBytes = 0;

  constructor(writer: ReplyWriter) {
    this.#writer = writer;
  }

  holds(bytes: number): void {
    if (this.isSettled) return;
    this.#requestBytes += bytes;
    this.#writer.holds(bytes);
  }

  answer(chunks: readonly Uint8Array[], bufferRefs: readonly BufferRef[]): void {
    this.chunks = chunks;
    this.bufferRefs = bufferRefs.length === 0 ? [this] : [...bufferRefs, this];
    for (const chunk of chunks) if (bufferRefs.length === 0 || this.#isEncoded(chunk)) this.#replyBytes += chunk.length;
    this.#writer.answeredBytes += this.#replyBytes;
    this.#writer.waitingBytes += this.#replyBytes + REPLY_OVERHEAD_BYTES;
    this.skip();
  }

  skip(): void {
    this.isSettled = true;
    this.#writer.inProgressBytes -= this.#requestBytes;
    this.#writer.settled(this);
  }

  /** Copies a small reply out of the encoder's buffer. It would otherwise keep that whole buffer alive while it waits. */
  detach(): void {
    if (this.#replyBytes * 2 >= (this.chunks[0]?.buffer.byteLength ?? 0)) return;
    this.chunks = this.chunks.map((chunk) => this.#isEncoded(chunk) ? chunk.slice() : chunk);
  }

  retain(): void {
    broken("only the send queue refers to a reply");
  }

  release(): void {
    this.#writer.waitingBytes -= this.#replyBytes + REPLY_OVERHEAD_BYTES;
  }

  /** Returns false for a chunk of records. The first chunk is always in the encoder's buffer. */
  #isEncoded(chunk: Uint8Array): boolean {
    return chunk.buffer === this.chunks[0]!.buffer;
  }
}
