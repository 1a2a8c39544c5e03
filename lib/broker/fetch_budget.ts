/**
 * Limits the memory for fetched records that wait to be sent, over all connections. If this budget is used up, a fetch waits for memory,
 * and returns no records if it times out (HAZARDS X2).
 *
 * Three rules keep slow readers from starving other clients:
 * - A fetch gets at most half of the free budget.
 * - A client that has reached its own limit (`CLIENT_SHARE`) must wait.
 * - Clients with no unsent records may use an extra reserve.
 */
import type { Lease } from "../io/buffers.ts";
import { invariant } from "../io/mod.ts";
import type { Deadline, Deadlines } from "../io/deadline.ts";

/** Memory limit for fetched records that wait to be sent. The reserve (`RESERVE_SHARE`) comes on top. */
export const FETCH_BUDGET_BYTES = 64 * 1024 * 1024;
/**
 * Smallest amount of memory granted to a fetch, unless it requests less. A fetch always reads its first batch whole, so smaller grants
 * would often be exceeded.
 */
const GRANT_BYTES_MIN = 1024 * 1024;
/** Share of the budget that one client can use. Above this, the client's fetches wait until its earlier replies have been sent. */
const CLIENT_SHARE = 1 / 8;
/**
 * Size of the reserve, as a share of the budget. The reserve is extra memory for clients that have no unsent records, so that slow readers
 * cannot starve them.
 */
const RESERVE_SHARE = 1 / 2;
/** Maximum memory that one fetch may take from the reserve, as a fraction of the whole budget. With the default budget, this is 64 KiB. */
const RESERVE_GRANT_SHARE = 1 / 1024;

/** Identifies the client of a fetch. Can be any object, but must be the same one for all fetches of a connection. */
export type FetchClient = object;

interface QueuedFetch {
  readonly wanted: number;
  readonly client: FetchClient;
  readonly grant: (bytes: number) => void;
}

export class FetchBudget {
  readonly #deadlines: Deadlines;
  readonly #limit: number;
  /**
   * Free bytes of the budget. Can be negative, because fetches can also use the reserve, and can read more bytes than they were granted.
   */
  #free: number;
  /** Bytes that each client uses: bytes granted to fetches in progress, and fetched bytes that have not been sent yet. */
  readonly #used = new Map<FetchClient, number>();
  readonly #queue: QueuedFetch[] = [];

  constructor(deadlines: Deadlines, limitBytes: number = FETCH_BUDGET_BYTES) {
    this.#deadlines = deadlines;
    this.#limit = limitBytes;
    this.#free = limitBytes;
  }

  /**
   * Fetched bytes that have not been sent. Can exceed the budget, because fetches can also use the reserve and can read more than they were
   * granted.
   */
  get usedBytes(): number {
    return this.#limit - this.#free;
  }
  get waiting(): number {
    return this.#queue.length;
  }

  /** Requests memory without waiting. Returns the granted bytes, at most `wanted`, or 0 if no memory is available. */
  tryTake(wanted: number, client: FetchClient): number {
    // Queued fetches come first, unless they only wait because their own client has used its share.
    const othersWait = this.#queue.some((queued) => !this.#usesItsShare(queued.client));
    return othersWait ? this.#grantFromReserve(wanted, client) : this.#grantShare(wanted, client);
  }

  /**
   * Waits for memory. Returns the granted bytes, or 0 if the deadline passes first. Fetches are served in order, but a client that is at
   * its own limit is skipped.
   */
  take(wanted: number, client: FetchClient, deadline: Deadline): Promise<number> {
    const now = this.tryTake(wanted, client);
    if (now > 0) return Promise.resolve(now);
    return new Promise((resolve) => {
      const queued: QueuedFetch = {
        wanted,
        client,
        grant: (bytes) => {
          timer.cancel();
          resolve(bytes);
        },
      };
      this.#queue.push(queued);
      const timer = this.#deadlines.wake(deadline, () => {
        const at = this.#queue.indexOf(queued);
        if (at < 0) return;
        this.#queue.splice(at, 1);
        resolve(0);
      });
    });
  }

  /**
   * Charges the client for the bytes that a fetch actually read, instead of the bytes that `take` granted. A read can exceed its grant,
   * because the first batch is always read whole.
   * @returns a handle to release when the bytes have been sent. Releasing it returns them to the budget.
   */
  settle(grantedBytes: number, usedBytes: number, client: FetchClient): Lease {
    this.#release(grantedBytes - usedBytes, client);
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

  #grantShare(wanted: number, client: FetchClient): number {
    if (this.#usesItsShare(client)) return 0;
    if (this.#free < Math.min(wanted, GRANT_BYTES_MIN, this.#limit)) return this.#grantFromReserve(wanted, client);
    return this.#grant(Math.min(wanted, Math.max(this.#free / 2, Math.min(GRANT_BYTES_MIN, this.#free))), client);
  }

  #grantFromReserve(wanted: number, client: FetchClient): number {
    if (this.#used.has(client) || this.#free <= -this.#limit * RESERVE_SHARE) return 0;
    return this.#grant(Math.min(wanted, this.#limit * RESERVE_GRANT_SHARE), client);
  }

  #grant(upTo: number, client: FetchClient): number {
    const bytes = Math.max(1, Math.floor(upTo));
    this.#free -= bytes;
    this.#used.set(client, (this.#used.get(client) ?? 0) + bytes);
    return bytes;
  }

  #usesItsShare(client: FetchClient): boolean {
    return (this.#used.get(client) ?? 0) >= this.#limit * CLIENT_SHARE;
  }

  #release(bytes: number, client: FetchClient): void {
    this.#free += bytes;
    const used = (this.#used.get(client) ?? 0) - bytes;
    if (used === 0) this.#used.delete(client);
    else this.#used.set(client, used);
    for (let at = 0; at < this.#queue.length;) {
      const { wanted, client, grant } = this.#queue[at]!;
      const granted = this.#grantShare(wanted, client);
      if (granted > 0) {
        this.#queue.splice(at, 1);
        grant(granted);
      } else if (this.#usesItsShare(client)) at++; // Skip this client, so that it does not delay the others.
      else return;
    }
  }
}
