/**
 * A binary heap of timers, ordered by deadline. Each timer stores its heap index, so that it can be cancelled without a search.
 *
 * Postponing a timer must be cheap, because almost every heartbeat does it. A postponed timer therefore keeps its place in the heap until
 * its old deadline, and is moved only then.
 */

/** A timer. It belongs to at most one queue. */
export interface Expiry<Target> {
  readonly target: Target;
  /** Monotonic ms at which the timer expires. Only valid while the timer is scheduled. */
  at: number;
  /** The timer's sort key in the heap. Normally equals the deadline `at`, but postponing the timer leaves this key at the old deadline. */
  orderedAt: number;
  /** Position in the heap, or -1 if the timer is not scheduled. Only the queue changes it. */
  index: number;
}

export function expiry<Target>(target: Target): Expiry<Target> {
  return { target, at: 0, orderedAt: 0, index: -1 };
}

export class ExpiryQueue<Target> {
  readonly #heap: Expiry<Target>[] = [];

  get size(): number {
    return this.#heap.length;
  }

  /** Time at which to call `popDue` next, or null if no timer is scheduled. May be too early, but never too late. */
  get nextAt(): number | null {
    return this.#heap[0]?.orderedAt ?? null;
  }

  /** Starts or reschedules a timer. */
  schedule(timer: Expiry<Target>, at: number): void {
    timer.at = at;
    if (timer.index === -1) {
      timer.index = this.#heap.length;
      this.#heap.push(timer);
    } else if (at >= timer.orderedAt) return;
    timer.orderedAt = at;
    this.#restore(timer);
  }

  cancel(timer: Expiry<Target>): void {
    if (timer.index === -1) return;
    const last = this.#heap.pop()!;
    if (last !== timer) {
      this.#heap[timer.index] = last;
      last.index = timer.index;
      this.#restore(last);
    }
    timer.index = -1;
  }

  /** Removes and returns the earliest timer whose deadline has passed. Returns null if there is none. */
  popDue(now: number): Expiry<Target> | null {
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || first.orderedAt > now) return null;
      if (first.orderedAt === first.at) {
        this.cancel(first);
        return first;
      }
      first.orderedAt = first.at;
      this.#restore(first);
    }
  }

  #restore(timer: Expiry<Target>): void {
    const heap = this.#heap;
    let index = timer.index;
    while (index > 0) {
      const parent = heap[(index - 1) >> 1]!;
      if (parent.orderedAt <= timer.orderedAt) break;
      this.#place(parent, index);
      index = (index - 1) >> 1;
    }
    for (;;) {
      let child = 2 * index + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && heap[child + 1]!.orderedAt < heap[child]!.orderedAt) child++;
      if (heap[child]!.orderedAt >= timer.orderedAt) break;
      this.#place(heap[child]!, index);
      index = child;
    }
    this.#place(timer, index);
  }

  #place(timer: Expiry<Target>, index: number): void {
    this.#heap[index] = timer;
    timer.index = index;
  }
}
