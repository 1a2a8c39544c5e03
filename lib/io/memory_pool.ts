/** Counts the memory of one kind of work, and makes the clients that use most of it wait when it is used up (HAZARDS X2). */
import { invariant } from "../base/mod.ts";
import type { Deadline, Deadlines } from "./deadline.ts";
import { DeadlineExceeded } from "./errors.ts";

/** Fraction of a pool that one client can get. The rest stays free for the others. */
const CLIENT_FRACTION = 3 / 4;

export interface Reservation {
  /** Returns the memory to the pool. Must be called once. */
  release(): void;
}

interface Waiter {
  readonly client: string;
  readonly bytes: number;
  readonly grant: () => void;
}

export class MemoryPool {
  readonly limitBytes: number;
  readonly #deadlines: Deadlines;
  readonly #usedBy = new Map<string, number>();
  /** In the order of arrival. */
  readonly #waiters = new Set<Waiter>();
  #usedBytes = 0;

  constructor(limitBytes: number, deadlines: Deadlines) {
    this.limitBytes = limitBytes;
    this.#deadlines = deadlines;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /**
   * Reserves memory, and waits for it if necessary. The waiting client that holds least goes first. Resolves to null at the deadline.
   * @param client names the caller, for example by its principal and address.
   * @param wantedBytes more than one client can get counts as that amount.
   */
  take(client: string, wantedBytes: number, deadline: Deadline): Promise<Reservation | null> {
    const bytes = Math.min(wantedBytes, this.#clientBytesMax);
    return new Promise((resolve) => {
      const timer = this.#deadlines.wake(deadline, () => {
        this.#waiters.delete(waiter);
        resolve(null);
        this.#grantWaiters();
      });
      const grant = () => {
        timer.cancel();
        resolve(this.#reserve(client, bytes));
      };
      const waiter = { client, bytes, grant };
      this.#waiters.add(waiter);
      this.#grantWaiters();
    });
  }

  /** Runs a job while it holds a reservation. @throws {DeadlineExceeded} if the job has not started. */
  async run<T>(client: string, bytes: number, deadline: Deadline, job: () => Promise<T>): Promise<T> {
    const reservation = await this.take(client, bytes, deadline);
    if (reservation === null) throw new DeadlineExceeded(deadline.op, "memory", 0);
    try {
      return await job();
    } finally {
      reservation.release();
    }
  }

  get #clientBytesMax(): number {
    return Math.floor(this.limitBytes * CLIENT_FRACTION);
  }

  #reserve(client: string, bytes: number): Reservation {
    this.#count(client, bytes);
    let isHeld = true;
    return {
      release: () => {
        invariant(isHeld, "a reservation is released once");
        isHeld = false;
        this.#count(client, -bytes);
        this.#grantWaiters();
      },
    };
  }

  #count(client: string, bytes: number): void {
    this.#usedBytes += bytes;
    const used = (this.#usedBy.get(client) ?? 0) + bytes;
    if (used === 0) this.#usedBy.delete(client);
    else this.#usedBy.set(client, used);
  }

  #grantWaiters(): void {
    for (let next = this.#nextWaiter(); next !== null && this.#usedBytes + next.bytes <= this.limitBytes; next = this.#nextWaiter()) {
      this.#waiters.delete(next);
      next.grant();
    }
  }

  /** Returns the waiter whose client would hold least afterward, or null if each client would exceed its part. */
  #nextWaiter(): Waiter | null {
    let next: Waiter | null = null;
    let leastBytes = this.#clientBytesMax + 1;
    for (const waiter of this.#waiters) {
      const heldBytes = (this.#usedBy.get(waiter.client) ?? 0) + waiter.bytes;
      if (heldBytes < leastBytes) [next, leastBytes] = [waiter, heldBytes];
    }
    return next;
  }
}
