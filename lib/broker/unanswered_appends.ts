/**
 * Lets a client read its own `acks=0` writes. The router starts a request only after all earlier requests on the connection are answered.
 * An `acks=0` request has no reply to wait for, so this class registers a dummy reply that stays pending until the records are readable.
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
  /** Dummy pending reply that blocks the connection's later requests until its `acks=0` appends are durable. Null if none is pending. */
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
   * Called when an `acks=0` append is durable or has timed out. If a newer append is still pending, waits for that one next. Otherwise lets
   * the connection's later requests start.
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
