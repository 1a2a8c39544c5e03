/**
 * Limits the total memory used by requests on all connections (HAZARDS X2). This module only counts bytes: it does not touch sockets or
 * buffers. There are two limits:
 * - Above the soft limit, connections pause reading and wait in a queue.
 * - Above the hard limit, new bytes are rejected.
 *
 * A fully received request ("held" bytes) is released once it has been handled. A partly received request ("partial" bytes) can stay in
 * memory for a long time if the client is slow. Three rules keep slow clients from blocking the broker:
 * - Partial bytes may use at most half of the hard limit.
 * - A connection that is about to read a new request pauses only if the held bytes alone exceed the soft limit.
 * - If connections stay paused only because of partial bytes, one at a time may exceed the soft limit to finish reading its request.
 */
import { invariant } from "../invariant.ts";

/** Fraction of the hard memory limit that partly received requests may use. */
const PARTIAL_SHARE_MAX = 0.5;

export interface ByteBudgetLimits {
  /** Soft limit: connections stop reading while more request bytes than this are in memory. */
  readonly softBytes: number;
  /**
   * Paused connections resume reading when the request bytes in memory drop to this level. It is lower than `softBytes`, so that they do
   * not pause again at once.
   */
  readonly resumeBytes: number;
  /** Hard limit for request bytes in memory. `take` returns false if more bytes would exceed it. */
  readonly hardBytes: number;
}

/** A connection that reads bytes and can pause. */
export interface ByteReader {
  /** Called once after each `waitForRoom`, when memory is available again. The connection must then continue to read. */
  onRoom(): void;
}

export interface ByteBudgetStats {
  readonly heldBytes: number;
  readonly partialBytes: number;
  readonly waiting: number;
  /** Number of times that a connection was paused because requests used too much memory. */
  readonly pauses: number;
  readonly refusals: number;
}

export class ByteBudget {
  readonly #limits: ByteBudgetLimits;
  /** Total size of the fully received requests that are still in memory. */
  #held = 0;
  #partial = 0;
  #pauses = 0;
  #refusals = 0;
  /** Connections that have stopped reading until memory is available, in the order in which they resume. */
  readonly #queue = new Set<ByteReader>();
  /** The one connection that may exceed the soft memory limit to finish reading its current request. */
  #exempt: ByteReader | null = null;
  #waking = false;

  constructor(limits: ByteBudgetLimits) {
    invariant(limits.resumeBytes < limits.softBytes && limits.softBytes <= limits.hardBytes, "resume < soft ≤ hard");
    this.#limits = limits;
  }

  get stats(): ByteBudgetStats {
    return {
      heldBytes: this.#held,
      partialBytes: this.#partial,
      waiting: this.#queue.size,
      pauses: this.#pauses,
      refusals: this.#refusals,
    };
  }

  /**
   * Returns whether a connection must stop reading and call `waitForRoom`.
   * @param hasPartial whether the connection has received part of a frame.
   */
  shouldWait(reader: ByteReader, hasPartial: boolean): boolean {
    return (hasPartial ? this.#held + this.#partial : this.#held) > this.#limits.softBytes && reader !== this.#exempt;
  }

  /** Returns whether this connection may exceed the soft memory limit to finish reading its current request. */
  isExempt(reader: ByteReader): boolean {
    return reader === this.#exempt;
  }
  get hasLine(): boolean {
    return this.#queue.size > 0;
  }

  /** Returns whether a frame of this size fits below the soft limit. Its memory can then be reserved before its bytes arrive. */
  hasRoomFor(bytes: number): boolean {
    return this.#held + this.#partial + bytes <= this.#limits.softBytes;
  }

  /**
   * Counts newly received request bytes against the hard memory limit.
   * @param isWhole true if these bytes complete the frame.
   * @returns false if the bytes do not fit. They are then not counted, and the caller must drop the frame.
   */
  take(bytes: number, isWhole = false): boolean {
    const { hardBytes } = this.#limits;
    if (this.#held + this.#partial + bytes > hardBytes || !isWhole && this.#partial + bytes > hardBytes * PARTIAL_SHARE_MAX) {
      this.#refusals++;
      return false;
    }
    this.#partial += bytes;
    return true;
  }

  /**
   * Records that a request frame of `bytes` bytes has been fully received. If `reader` was allowed to exceed the soft memory limit to
   * finish this frame, it loses that permission.
   */
  completed(bytes: number, reader: ByteReader): void {
    this.#partial -= bytes;
    this.#held += bytes;
    invariant(this.#partial >= 0, "only bytes that were taken are completed");
    if (reader === this.#exempt) this.#endExemption();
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
    this.#queue.add(reader);
    this.#wake();
  }

  /** Removes a reader whose connection has closed. */
  forget(reader: ByteReader): void {
    this.#queue.delete(reader);
    if (reader === this.#exempt) this.#endExemption();
  }

  #endExemption(): void {
    this.#exempt = null;
    this.#wake();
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
    while (this.#queue.size > 0) {
      const isRoom = this.#held + this.#partial <= this.#limits.resumeBytes;
      if (!isRoom && (this.#exempt !== null || this.#held > this.#limits.resumeBytes)) return;
      const reader: ByteReader = this.#queue.values().next().value!;
      this.#queue.delete(reader);
      if (!isRoom) this.#exempt = reader;
      reader.onRoom();
    }
  }
}
