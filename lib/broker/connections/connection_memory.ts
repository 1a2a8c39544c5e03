/**
 * Adds up the memory that connections hold, and gives each an equal part when it is scarce (docs/decisions/73_memory_budget.md).
 * Closing a connection is the last resort: bytes that have left a socket cannot be put back, and a reply cannot be withdrawn.
 */

/** Requests in progress may use this fraction of the memory before a connection is held to its part of it. */
const IN_PROGRESS_FRACTION = 1 / 6;
/** While more requests than this are in progress, each connection may have only a few. Completing them all would make turns long. */
const REQUESTS_TOTAL = 2_048;
/** As many as an idempotent producer sends at once. */
const REQUESTS_SCARCE = 5;
/** Connections are closed until this fraction of the memory is in use, so that the next bytes do not close another one. */
const RELIEVED_FRACTION = 7 / 8;
/** Linux doubles the size of both socket buffers. The connection can hold one chunk of that size, and its TLS layer another one. */
const BUFFERS_PER_CONNECTION = 8;
/** Smaller socket buffers would hardly carry any data. */
const BUFFER_BYTES_MIN = 16 * 1024;
/** If a socket buffer may have this size, the system chooses the size itself. */
const AUTOMATIC_BUFFER_BYTES = 512 * 1024;

export interface MemoryHolder {
  /** Whether the client is too slow with the rest of a request that others have waited for. */
  readonly isStalled: boolean;
  /** Limits each of the socket's two buffers. Infinity lets the system choose. */
  limitBuffers(bytes: number): void;
  /** Closes the connection at once. It must call `remove`. */
  evict(why: string): void;
}

/** The memory of one connection. */
export interface Holding {
  readonly holder: MemoryHolder;
  /** Number of requests in progress. */
  requests: number;
  /** Received bytes that are not handled yet, requests in progress, and unsent replies without their records. */
  bytes: number;
  /** The part of `bytes` that belongs to requests in progress. */
  inProgressBytes: number;
}

export class ConnectionMemory {
  readonly #limitBytes: number;
  readonly #inProgressBytesMax: number;
  readonly #holdings = new Set<Holding>();
  #usedBytes = 0;
  #requests = 0;
  #inProgressBytes = 0;
  /** The socket buffers are sized for this many connections. A power of two. */
  #sizedFor = 1;
  #isEvicting = false;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
    this.#inProgressBytesMax = limitBytes * IN_PROGRESS_FRACTION;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Returns whether a connection with these requests in progress must complete some before it starts another one. */
  exceedsPart(requests: number, bytes: number): boolean {
    const totalMax = this.#inProgressBytesMax;
    const bytesMax = this.#inProgressBytes <= totalMax ? totalMax : totalMax / this.#holdings.size;
    return bytes > bytesMax || (requests >= REQUESTS_SCARCE && this.#requests > REQUESTS_TOTAL);
  }

  add(holder: MemoryHolder): Holding {
    const holding = { holder, requests: 0, bytes: 0, inProgressBytes: 0 };
    this.#holdings.add(holding);
    if (this.#holdings.size > this.#sizedFor) this.#resizeBuffers(this.#sizedFor * 2);
    if (this.#bufferBytes < Infinity) holder.limitBuffers(this.#bufferBytes);
    return holding;
  }

  remove(holding: Holding): void {
    this.update(holding, 0, 0, 0);
    this.#holdings.delete(holding);
    if (this.#sizedFor > 1 && this.#holdings.size * 4 <= this.#sizedFor) this.#resizeBuffers(this.#sizedFor / 2);
  }

  /** Notes what a connection holds now. If the total exceeds the limit, closes stalled connections, then those that hold most. */
  update(holding: Holding, bytes: number, requests: number, inProgressBytes: number): void {
    this.#requests += requests - holding.requests;
    holding.requests = requests;
    this.#usedBytes += bytes - holding.bytes;
    this.#inProgressBytes += inProgressBytes - holding.inProgressBytes;
    holding.bytes = bytes;
    holding.inProgressBytes = inProgressBytes;
    if (this.#usedBytes > this.#limitBytes && !this.#isEvicting) this.#evictLargest();
  }

  get #bufferBytes(): number {
    const part = Math.floor(this.#limitBytes / this.#sizedFor / BUFFERS_PER_CONNECTION);
    return part >= AUTOMATIC_BUFFER_BYTES ? Infinity : Math.max(part, BUFFER_BYTES_MIN);
  }

  #resizeBuffers(connections: number): void {
    const before = this.#bufferBytes;
    this.#sizedFor = connections;
    const bytes = this.#bufferBytes;
    if (bytes !== before) { for (const { holder } of this.#holdings) holder.limitBuffers(bytes); }
  }

  #evictLargest(): void {
    this.#isEvicting = true;
    const victims = [...this.#holdings].sort((a, b) => Number(b.holder.isStalled) - Number(a.holder.isStalled) || b.bytes - a.bytes);
    for (const { holder, bytes } of victims) {
      if (this.#usedBytes <= this.#limitBytes * RELIEVED_FRACTION) break;
      const fault = holder.isStalled ? "does not finish its request" : "holds most of it";
      holder.evict(`the memory for requests is exhausted, and this client ${fault}: ${bytes} of ${this.#limitBytes} bytes`);
    }
    this.#isEvicting = false;
  }
}
