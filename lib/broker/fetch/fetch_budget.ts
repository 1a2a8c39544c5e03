/**
 * Limits the total memory for records that have been fetched but not yet sent. When the limit is reached, a fetch waits for memory. If that
 * wait times out, the fetch returns no records (HAZARDS X2).
 *
 * Three rules keep slow readers from starving other clients:
 * - A fetch gets at most half of the free memory, unless that is less than `GRANT_BYTES_MIN`.
 * - Each client may use only a fraction of the total (`CLIENT_FRACTION`).
 * - A client that holds no memory may exceed the total limit by a small amount.
 */
import type { BufferRef } from "../../io/buffers.ts";
import { invariant } from "../../base/mod.ts";
import type { Deadline, Deadlines } from "../../io/deadline.ts";

/** Default soft limit on the memory for records that have been fetched but not yet sent. */
export const FETCH_BUDGET_BYTES = 64 * 1024 * 1024;
/**
 * Minimum memory to grant to a fetch, unless it requests less. Chosen to fit a typical record batch, because a fetch always reads at least
 * one whole batch.
 */
export const GRANT_BYTES_MIN = 1024 * 1024;
/** Fraction of the total fetch memory that one client may use. Beyond that, its fetches wait until its earlier replies are sent. */
const CLIENT_FRACTION = 1 / 8;
/**
 * Extra memory allowed beyond the fetch memory limit, as a fraction of that limit. It is reserved for clients that hold no memory yet, so
 * that slow readers cannot starve them.
 */
const RESERVE_FRACTION = 1 / 2;
/** Maximum size of a fetch when memory is short, as a fraction of the fetch memory limit. With the default limit, this is 64 KiB. */
const RESERVE_GRANT_FRACTION = 1 / 1024;

/** Identifies the client of a fetch. Can be any object, but must be the same one for all fetches of a connection. */
export type FetchClient = object;

interface Interruptible {
  whenInterrupted(fire: () => void): { cancel(): void };
}

interface QueuedFetch {
  readonly wanted: number;
  readonly client: FetchClient;
  readonly batchBytes: number;
  readonly grant: (bytes: number) => void;
}

export class FetchBudget {
  readonly #deadlines: Deadlines;
  readonly #limit: number;
  /** Bytes left until the memory limit is reached. Can be negative, because the limit is soft. */
  #free: number;
  /** Bytes in use per client: memory reserved for its fetches in progress, plus its unsent records. */
  readonly #used = new Map<FetchClient, number>();
  readonly #queue: QueuedFetch[] = [];

  constructor(deadlines: Deadlines, limitBytes: number = FETCH_BUDGET_BYTES) {
    this.#deadlines = deadlines;
    this.#limit = limitBytes;
    this.#free = limitBytes;
  }

  /** Returns the bytes held by fetches in progress and by unsent records. Can exceed the memory limit. */
  get usedBytes(): number {
    return this.#limit - this.#free;
  }
  /** Whether the reserve is used up too. */
  get isExhausted(): boolean {
    return this.#free <= -this.#limit * RESERVE_FRACTION;
  }
  get waiting(): number {
    return this.#queue.length;
  }

  /** Reserves up to `wanted` bytes without waiting. Returns the number of bytes reserved, or 0 if no memory is available. */
  tryTake(wanted: number, client: FetchClient, batchBytes = 0): number {
    // Queued fetches come first, unless they only wait because their own client has used its part.
    const othersWait = this.#queue.some((queued) => !this.#usesItsShare(queued.client));
    return this.#grant(othersWait ? this.#partOfReserve(wanted, client) : this.#fairPart(wanted, client), client, batchBytes);
  }

  /**
   * Waits until memory is available and returns the number of bytes granted, or 0 on timeout. Fetches are served in arrival order, skipping
   * clients that have reached the per-client limit.
   * @param batchBytes possible size of the first batch, which is read in full. The reservation has at least this size until `settle`.
   * @param request ends the wait when it is interrupted. Nothing counts the memory of a fetch whose connection has closed.
   */
  take(wanted: number, client: FetchClient, deadline: Deadline, batchBytes = 0, request?: Interruptible): Promise<number> {
    const now = this.tryTake(wanted, client, batchBytes);
    if (now > 0) return Promise.resolve(now);
    return new Promise((resolve) => {
      let interruption: { cancel(): void } | undefined = undefined;
      const queued: QueuedFetch = {
        wanted,
        client,
        batchBytes,
        grant: (bytes) => {
          timer.cancel();
          interruption?.cancel();
          resolve(bytes);
        },
      };
      this.#queue.push(queued);
      const giveUp = (): void => {
        const at = this.#queue.indexOf(queued);
        if (at < 0) return;
        this.#queue.splice(at, 1);
        queued.grant(0);
      };
      const timer = this.#deadlines.wake(deadline, giveUp);
      interruption = request?.whenInterrupted(giveUp);
    });
  }

  /**
   * Corrects a client's memory reservation after a read, from `reservedBytes` to the `usedBytes` actually read. `usedBytes` can be the
   * larger of the two, because the first batch is always read in full.
   * @returns a handle on the reservation. The caller must release it once the records are sent.
   */
  settle(reservedBytes: number, usedBytes: number, client: FetchClient): BufferRef {
    this.#release(reservedBytes - usedBytes, client);
    let count = 1;
    return {
      retain: () => {
        invariant(count > 0, "a released fetch budget cannot be retained");
        count++;
      },
      release: () => {
        invariant(count > 0, "a fetch budget is released once");
        if (--count === 0) this.#release(usedBytes, client);
      },
    };
  }

  #fairPart(wanted: number, client: FetchClient): number {
    if (this.#usesItsShare(client)) return 0;
    if (this.#free < Math.min(wanted, GRANT_BYTES_MIN, this.#limit)) return this.#partOfReserve(wanted, client);
    return Math.min(wanted, Math.max(this.#free / 2, Math.min(GRANT_BYTES_MIN, this.#free)));
  }

  #partOfReserve(wanted: number, client: FetchClient): number {
    if (this.#used.has(client) || this.isExhausted) return 0;
    return Math.min(wanted, this.#limit * RESERVE_GRANT_FRACTION);
  }

  #grant(upTo: number, client: FetchClient, batchBytes: number): number {
    if (upTo === 0) return 0;
    const bytes = Math.max(1, Math.floor(upTo));
    const reserved = Math.max(bytes, batchBytes);
    this.#free -= reserved;
    this.#used.set(client, (this.#used.get(client) ?? 0) + reserved);
    return bytes;
  }

  #usesItsShare(client: FetchClient): boolean {
    return (this.#used.get(client) ?? 0) >= this.#limit * CLIENT_FRACTION;
  }

  #release(bytes: number, client: FetchClient): void {
    this.#free += bytes;
    const used = (this.#used.get(client) ?? 0) - bytes;
    if (used === 0) this.#used.delete(client);
    else this.#used.set(client, used);
    for (let at = 0; at < this.#queue.length;) {
      const { wanted, client, batchBytes, grant } = this.#queue[at]!;
      const granted = this.#grant(this.#fairPart(wanted, client), client, batchBytes);
      if (granted > 0) {
        this.#queue.splice(at, 1);
        grant(granted);
      } else if (this.#usesItsShare(client)) at++; // Skip this client, so that it does not delay the others.
      else return;
    }
  }
}
