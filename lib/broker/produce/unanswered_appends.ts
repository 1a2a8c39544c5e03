/**
 * Lets a client read its own `acks=0` writes.
 *
 * Normally a request sees earlier writes on its connection because it waits for their replies. An `acks=0` write has no reply. This class
 * therefore registers a dummy reply that stays pending until the records are readable.
 */
import type { Deadline } from "../../io/deadline.ts";
import type { AcknowledgementWaiter, Partition } from "../../replication/types.ts";
import type { ReplySlot } from "../connections/reply_writer.ts";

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
  /** Dummy reply that makes the connection's later requests wait. Null unless an `acks=0` append is still waiting for the disk. */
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
   * Called when the awaited `acks=0` append is durable or has timed out. Unblocks the connection's later requests, unless a newer append is
   * still pending.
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
