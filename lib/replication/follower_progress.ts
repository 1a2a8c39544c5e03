/**
 * Tracks on the leader which records a follower of a partition has, and determines which to send next. Pure. Works like the progress of a
 * Raft follower (thesis 10.2.1).
 */
import type { CopyResult } from "./messages.ts";

export class FollowerProgress {
  /** Offset of the next record to send. */
  next: number;
  /** End offset of the records on the follower's disk. 0 until the follower has reported it on the current connection. */
  durableEnd = 0;
  /** The follower has deleted all records below this offset. */
  logStart = 0;
  /** The high watermark and log start offset most recently sent to the follower. -1 forces the leader to send them again. */
  sentHighWatermark = -1;
  sentLogStart = -1;
  /**
   * Whether the leader knows up to which offset both logs are equal. Until then, it waits for the response to each request before it sends
   * the next one.
   */
  isMatched = false;
  /**
   * Counter that is incremented whenever `restart` rewinds the send position. Each request is tagged with the current value, so that
   * responses to requests from before the rewind can be ignored.
   */
  #round = 0;
  #inFlight = 0;
  /** The leader's log end offset when the current lag measurement began. The lag is reset when the follower reaches this offset. */
  #target = 0;
  #behindSince = Infinity;

  constructor(next: number) {
    this.next = next;
  }

  get round(): number {
    return this.#round;
  }
  get maySend(): boolean {
    return this.isMatched || this.#inFlight === 0;
  }

  /** Call this after each request to the follower. `end` is the offset after the last record in the request. */
  sent(end: number, highWatermark: number, logStart: number): void {
    this.#inFlight++;
    this.sentHighWatermark = highWatermark;
    this.sentLogStart = logStart;
    if (this.isMatched) this.next = end;
  }

  /**
   * Handles the follower's response for this partition. Returns false if the response is stale and was ignored, that is, if `restart` has
   * rewound the send position since the request was sent.
   * @param epochEnd returns the offset at which a given epoch ends in the leader's log.
   * @param sentLogStart the log start offset that the leader sent in the request.
   */
  received(
    round: number,
    { result, endOffset, epoch }: CopyResult,
    logStart: number,
    epochEnd: (epoch: number) => number,
    sentLogStart = 0,
  ): boolean {
    if (round !== this.#round) return false;
    this.#inFlight--;
    if (result === "copied") {
      this.durableEnd = Math.max(this.durableEnd, endOffset);
      // The follower has deleted its records below the leader's log start, unless its log still ends before that offset.
      if (endOffset >= sentLogStart) this.logStart = Math.max(this.logStart, sentLogStart);
      if (!this.isMatched) this.next = endOffset;
      this.isMatched = true;
    } else if (result === "differs") this.restart(Math.max(logStart, Math.min(endOffset, epochEnd(epoch))));
    else this.restart(Math.max(logStart, this.isMatched ? this.durableEnd : this.next));
    return true;
  }

  /**
   * Returns whether the leader must send its high watermark even without new records.
   * Always true while records are uncommitted, so that a deposed leader keeps sending requests and learns of its successor from the
   * responses.
   */
  needsHighWatermark({ highWatermark, logEndOffset }: { readonly highWatermark: number; readonly logEndOffset: number }): boolean {
    if (highWatermark < logEndOffset) this.sentHighWatermark = -1;
    return this.sentHighWatermark < highWatermark;
  }

  /** Continues sending at `offset`, because the logs differ, or because the follower could not write the records. */
  restart(offset: number): void {
    this.#round++;
    this.#inFlight = 0;
    this.isMatched = false;
    this.next = offset;
  }

  /**
   * Call this when the connection to the follower was lost. Some requests may not have arrived, and the follower may have lost its records.
   */
  lost(logStart: number): void {
    this.restart(Math.max(logStart, this.durableEnd > 0 ? this.durableEnd : this.next));
    this.durableEnd = this.logStart = 0;
    this.sentHighWatermark = this.sentLogStart = -1;
  }

  /**
   * Returns how long the follower has been lagging, for comparison with `replica.lag.time.max.ms`.
   * The lag restarts from 0 whenever the follower reaches the offset at which the leader's log ended when the lag began.
   */
  behindMs(now: number, leaderEnd: number): number {
    if (this.isMatched && this.durableEnd >= leaderEnd) this.#behindSince = Infinity;
    else if (this.#behindSince === Infinity || this.isMatched && this.durableEnd >= this.#target) {
      this.#target = leaderEnd;
      this.#behindSince = now;
    }
    return Math.max(0, now - this.#behindSince);
  }
}
