/**
 * Lets a client read its own `acks=0` writes. The router normally delays a request until all earlier requests have been answered, but an
 * `acks=0` request has no reply. This class therefore adds a placeholder reply, which stays pending until the records are readable.
 */
import type { Deadline } from "../io/deadline.ts";
import type { AcknowledgementWaiter, Partition } from "../replication/types.ts";
import type { ReplySlot } from "./reply_writer.ts";

interface Append {
  readonly partition: Partition;
  readonly lastOffset: number;
  readonly until: Deadline;
}

export class UnansweredAppends implements AcknowledgementWaiter {
  readonly #openSlot: () => ReplySlot;
  /** Most recent append with `acks=0`. When it is durable, all earlier ones are durable, too, because the WAL is written in order. */
  #latest: Append | null = null;
  #awaited: Append | null = null;
  /** The placeholder reply that delays the connection's later requests. Null if all appends are durable. */
  #slot: ReplySlot | null = null;

  constructor(openSlot: () => ReplySlot) {
    this.#openSlot = openSlot;
  }

  add(partition: Partition, lastOffset: number, until: Deadline): void {
    if (partition.isAcknowledged(lastOffset, 1)) return;
    this.#latest = { partition, lastOffset, until };
    if (this.#slot === null) this.#wait(this.#latest);
  }

  /**
   * Called when the awaited append is durable or has timed out. Unblocks the connection's later requests, or goes on to wait for a newer
   * append.
   */
  acknowledged(): void {
    const slot = this.#slot!;
    const latest = this.#latest!;
    this.#slot = null;
    // Opens the next slot before it releases this one, so that no request starts in between. Replies between the two slots can be sent now.
    if (latest !== this.#awaited && !latest.partition.isAcknowledged(latest.lastOffset, 1)) this.#wait(latest);
    slot.skip();
  }

  #wait(append: Append): void {
    this.#awaited = append;
    this.#slot = this.#openSlot();
    append.partition.whenAcknowledged(append.lastOffset, 1, append.until, this, 0);
  }
}
