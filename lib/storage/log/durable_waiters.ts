/** Callbacks that wait until an offset of one log is durable, in offset order. */
export class DurableWaiters {
  /** Callbacks before `#head` have already been called. */
  readonly #waiting: { readonly offset: number; readonly done: (error: Error | null) => void }[] = [];
  #head = 0;

  push(offset: number, done: (error: Error | null) => void): void {
    const waiting = this.#waiting;
    // Search from the end: only records that a leader has sent twice have a lower offset than earlier callbacks.
    let at = waiting.length;
    while (at > this.#head && waiting[at - 1]!.offset > offset) at--;
    if (at === waiting.length) waiting.push({ offset, done });
    else waiting.splice(at, 0, { offset, done });
  }

  /** Runs and removes the callbacks for offsets below `end`, which are now durable. It is safe for a callback to call `push`. */
  passed(end: number): void {
    for (let waiter; (waiter = this.#waiting[this.#head]) !== undefined && waiter.offset < end;) {
      this.#head++;
      waiter.done(null);
    }
    if (this.#head === this.#waiting.length) {
      this.#waiting.length = 0;
      this.#head = 0;
    } else if (this.#head > 1024) {
      this.#waiting.splice(0, this.#head);
      this.#head = 0;
    }
  }

  failAll(error: Error): void {
    const failed = this.#waiting.splice(0).slice(this.#head);
    this.#head = 0;
    for (const { done } of failed) done(error);
  }
}
