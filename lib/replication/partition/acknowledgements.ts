/**
 * A queue of requests that wait for their records to be acknowledged, ordered by offset. One timer serves all deadlines in the queue.
 *
 * Each partition has two queues. Requests with `acks=1` wait for the sync to the local disk, and during a handover also for the in-sync
 * followers. Requests with `acks=all` wait for the high watermark.
 */
import type { Deadline, Deadlines, TimerHandle } from "../../io/deadline.ts";
import type { Clock } from "../../io/io.ts";
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { AcknowledgementWaiter } from "../types.ts";

interface Wait {
  readonly offset: number;
  readonly deadline: Deadline;
  readonly waiter: AcknowledgementWaiter;
  readonly tag: number;
}

/** Completed requests are removed from the queue in bulk once this many have accumulated. Removing them one by one would be slow. */
const COMPACT_AT = 1024;

export class Acknowledgements {
  readonly #clock: Clock;
  readonly #deadlines: Deadlines;
  /** Sorted by offset. The waiters before `#head` have already been called. */
  readonly #waits: Wait[] = [];
  #head = 0;
  #timer: TimerHandle | null = null;
  #wakeAt = Infinity;
  readonly #expire = () => this.#expired();

  constructor(clock: Clock, deadlines: Deadlines) {
    this.#clock = clock;
    this.#deadlines = deadlines;
  }

  get size(): number {
    return this.#waits.length - this.#head;
  }

  /**
   * Calls `waiter` with null when the record at `offset` is acknowledged, or with REQUEST_TIMED_OUT at the deadline.
   * A record that has timed out may still be written later.
   */
  wait(offset: number, deadline: Deadline, waiter: AcknowledgementWaiter, tag: number): void {
    const waits = this.#waits;
    const wait: Wait = { offset, deadline, waiter, tag };
    // Search from the end: appends arrive in offset order, and only duplicate batches wait for an older offset.
    let at = waits.length;
    while (at > this.#head && waits[at - 1]!.offset > offset) at--;
    if (at === waits.length) waits.push(wait);
    else waits.splice(at, 0, wait);
    if (deadline.at < this.#wakeAt) this.#arm(deadline);
  }

  /** Acknowledges all waiting requests whose offset is below `endOffset`. */
  advanceTo(endOffset: number): void {
    const waits = this.#waits;
    while (this.#head < waits.length) {
      const wait = waits[this.#head]!;
      if (wait.offset >= endOffset) break;
      this.#head++;
      wait.waiter.acknowledged(wait.tag, null);
    }
    if (this.#head === waits.length) {
      waits.length = 0;
      this.#head = 0;
    } else if (this.#head >= COMPACT_AT) {
      waits.splice(0, this.#head);
      this.#head = 0;
    }
  }

  failAll(error: KafkaErrorName): void {
    const failed = this.#waits.splice(this.#head);
    this.#waits.length = 0;
    this.#head = 0;
    this.#timer?.cancel();
    this.#timer = null;
    this.#wakeAt = Infinity;
    for (const { waiter, tag } of failed) waiter.acknowledged(tag, error);
  }

  #arm(deadline: Deadline): void {
    this.#timer?.cancel();
    this.#wakeAt = deadline.at;
    this.#timer = this.#deadlines.wake(deadline, this.#expire);
  }

  /** Reports REQUEST_TIMED_OUT to all waiters whose deadline has passed. Sets the timer for the next one. */
  #expired(): void {
    this.#timer = null;
    this.#wakeAt = Infinity;
    const now = this.#clock.mono();
    const kept: Wait[] = [];
    const late: Wait[] = [];
    let next: Deadline | null = null;
    for (let at = this.#head; at < this.#waits.length; at++) {
      const wait = this.#waits[at]!;
      if (wait.deadline.at <= now) late.push(wait);
      else {
        kept.push(wait);
        if (next === null || wait.deadline.at < next.at) next = wait.deadline;
      }
    }
    this.#waits.length = 0;
    this.#head = 0;
    for (const wait of kept) this.#waits.push(wait);
    if (next !== null) this.#arm(next);
    for (const { waiter, tag } of late) waiter.acknowledged(tag, "REQUEST_TIMED_OUT");
  }
}
