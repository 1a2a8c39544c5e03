/**
 * Decides which connections may read while requests use too much memory (HAZARDS X2). Only counts bytes: it does not touch sockets or
 * buffers.
 *
 * A fully received request ("held" bytes) is released once it has been handled. A partly received request ("partial" bytes) can stay in
 * memory for a long time if the client is slow. Four rules keep slow and busy clients from blocking the broker:
 * - A connection that has no partial request to continue pauses only if the held bytes alone exceed the soft limit.
 * - If connections stay paused only because of partial bytes, a few at a time may exceed the soft limit to finish their requests.
 * - The paused connection with the least load resumes first.
 * - Each client may also finish one request of ordinary size out of turn. Otherwise one client could take all turns with slow requests.
 */
import { invariant } from "../base/mod.ts";

/** Total size of the requests that may be finished above the soft limit at the same time, as a fraction of `resumeBytes`. */
const EXEMPT_FRACTION = 1 / 2;
/** A reader gets a whole chunk, however short its request is. So the number of such requests is limited too. */
const EXEMPT_READERS_MAX = 16;
/** Limits for the requests that are finished out of turn: their number, and the size of each as a fraction of `resumeBytes`. */
const OUT_OF_TURN_MAX = 16;
const ORDINARY_FRACTION = 1 / 8;

export interface ByteBudgetLimits {
  /** Soft limit: connections stop reading while more request bytes than this are in memory. */
  readonly softBytes: number;
  /**
   * Paused connections resume reading when the request bytes in memory drop to this level. It is lower than `softBytes`, so that they do
   * not pause again at once.
   */
  readonly resumeBytes: number;
}

/** A connection that reads bytes and can pause. */
export interface ByteReader {
  /** Orders the paused connections. A lower value resumes first. */
  readonly loadRank: number;
  /** The same for all connections of one client. Null if the connection must never go out of turn. */
  readonly client: string | null;
  /** Length of the frame that is arriving, or 0. */
  readonly frameBytes: number;
  /** Called once after each `waitForRoom`, when memory is available again. The connection must then continue to read. */
  onRoom(): void;
}

export interface ByteBudgetStats {
  readonly heldBytes: number;
  readonly partialBytes: number;
  readonly waiting: number;
  /** Number of times that a connection was paused because requests used too much memory. */
  readonly pauses: number;
}

export class ByteBudget {
  readonly #limits: ByteBudgetLimits;
  /** Total size of the fully received requests that are still in memory. */
  #held = 0;
  #partial = 0;
  #pauses = 0;
  /** Connections that have stopped reading until memory is available, with their client if they may go out of turn. */
  readonly #queue = new Map<ByteReader, string | null>();
  readonly #queueByClient = new Map<string, Set<ByteReader>>();
  /** Cached result of `#nextReader`. */
  #next: ByteReader | null = null;
  /** The connections that may exceed the soft limit to finish their current request. Those in neither map below were passed over. */
  readonly #exempt = new Set<ByteReader>();
  /** The exempt connections whose turn it is, with the length of their request. */
  readonly #inTurn = new Map<ByteReader, number>();
  #inTurnBytes = 0;
  /** The connections that are exempt out of turn, with their client. */
  readonly #outOfTurn = new Map<ByteReader, string>();
  #waking = false;

  constructor(limits: ByteBudgetLimits) {
    invariant(limits.resumeBytes < limits.softBytes, "resume < soft");
    this.#limits = limits;
  }

  get stats(): ByteBudgetStats {
    return { heldBytes: this.#held, partialBytes: this.#partial, waiting: this.#queue.size, pauses: this.#pauses };
  }

  /**
   * Returns whether a connection must stop reading and call `waitForRoom`.
   * @param hasPartial whether the connection needs more bytes from its socket to complete a frame.
   */
  shouldWait(reader: ByteReader, hasPartial: boolean): boolean {
    return (hasPartial ? this.#held + this.#partial : this.#held) > this.#limits.softBytes && !this.isExempt(reader);
  }

  /** Returns whether this connection may exceed the soft memory limit to finish reading its current request. */
  isExempt(reader: ByteReader): boolean {
    return this.#exempt.size > 0 && this.#exempt.has(reader);
  }
  isPassedOver(reader: ByteReader): boolean {
    return this.#exempt.has(reader) && !this.#inTurn.has(reader) && !this.#outOfTurn.has(reader);
  }
  get hasLine(): boolean {
    return this.#queue.size > 0;
  }

  /** Returns whether a frame of this size fits below the soft limit. Its memory can then be reserved before its bytes arrive. */
  hasRoomFor(bytes: number): boolean {
    return this.#held + this.#partial + bytes <= this.#limits.softBytes;
  }

  /** Counts newly received request bytes. */
  take(bytes: number): void {
    this.#partial += bytes;
  }

  /**
   * Records that a request frame of `bytes` bytes has been fully received. If `reader` was allowed to exceed the soft memory limit to
   * finish this frame, it loses that permission.
   */
  completed(bytes: number, reader: ByteReader): void {
    this.#partial -= bytes;
    this.#held += bytes;
    invariant(this.#partial >= 0, "only bytes that were taken are completed");
    if (this.isExempt(reader)) this.forget(reader);
  }

  /** Releases the bytes of a frame that will never be complete, for example because its connection has closed. */
  releasePartial(bytes: number): void {
    this.#partial -= bytes;
    invariant(this.#partial >= 0, "only bytes that were taken are abandoned");
    this.#wake();
  }

  /** Releases the bytes of a complete frame after its last use. */
  release(bytes: number): void {
    this.#held -= bytes;
    invariant(this.#held >= 0, "the bytes of a frame are released once");
    if (this.#queue.size > 0) this.#wake();
  }

  /** Queues a paused connection. Its `onRoom` is called when memory is available again. */
  waitForRoom(reader: ByteReader): void {
    if (this.#queue.has(reader)) return;
    this.#pauses++;
    const client = reader.frameBytes <= this.#limits.resumeBytes * ORDINARY_FRACTION ? reader.client : null;
    this.#queue.set(reader, client);
    if (client !== null) this.#queueByClient.set(client, (this.#queueByClient.get(client) ?? new Set<ByteReader>()).add(reader));
    if (this.#next !== null && reader.loadRank < this.#next.loadRank) this.#next = reader;
    this.#wake();
  }

  /** Lets other readers go ahead of an exempt one that is slow. It may still finish its request. */
  passOver(reader: ByteReader): void {
    this.#inTurnBytes -= this.#inTurn.get(reader) ?? 0;
    this.#inTurn.delete(reader);
    this.#outOfTurn.delete(reader);
    this.#wake();
  }

  /** Removes a reader from the queue, and ends its exemption. */
  forget(reader: ByteReader): void {
    this.#dequeue(reader);
    this.#exempt.delete(reader);
    this.passOver(reader);
  }

  #wake(): void {
    if (this.#waking) return; // Called by a reader that the loop below has just resumed.
    this.#waking = true;
    try {
      this.#letThrough();
    } finally {
      this.#waking = false;
    }
  }

  #letThrough(): void {
    const { resumeBytes } = this.#limits;
    while (this.#queue.size > 0 && this.#held <= resumeBytes) {
      const reader = this.#next ??= this.#nextReader();
      if (this.#held + this.#partial > resumeBytes) {
        const bytes = Math.max(reader.frameBytes, Math.floor(resumeBytes * EXEMPT_FRACTION / EXEMPT_READERS_MAX));
        if (this.#inTurnBytes > 0 && this.#inTurnBytes + bytes > resumeBytes * EXEMPT_FRACTION) return this.#letThroughOutOfTurn();
        this.#exempt.add(reader);
        this.#inTurn.set(reader, bytes);
        this.#inTurnBytes += bytes;
      }
      this.#dequeue(reader);
      reader.onRoom();
    }
  }

  #letThroughOutOfTurn(): void {
    for (const [client, readers] of this.#queueByClient) {
      if (this.#outOfTurn.size >= OUT_OF_TURN_MAX) return;
      if (this.#outOfTurn.values().some((other) => other === client)) continue;
      const reader = readers.values().next().value!;
      this.#exempt.add(reader);
      this.#outOfTurn.set(reader, client);
      this.#dequeue(reader);
      reader.onRoom();
    }
  }

  /** Returns the queued reader with the least load. Of equal ones, returns the first. */
  #nextReader(): ByteReader {
    return this.#queue.keys().reduce((least, reader) => reader.loadRank < least.loadRank ? reader : least);
  }

  #dequeue(reader: ByteReader): void {
    const client = this.#queue.get(reader) ?? null;
    this.#queue.delete(reader);
    if (client !== null) {
      const readers = this.#queueByClient.get(client)!;
      readers.delete(reader);
      if (readers.size === 0) this.#queueByClient.delete(client);
    }
    if (reader === this.#next) this.#next = null;
  }
}
