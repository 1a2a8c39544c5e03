/**
 * The leader's view of one follower of a partition: which records the follower has, and which to send next. Does no I/O. Modeled on Raft's
 * tracking of follower progress (thesis 10.2.1).
 */
import type { CopyResult } from "../messages.ts";

export class FollowerProgress {
  /** Offset of the next record to send. */
  next: number;
  /** End offset of the records on the follower's disk. 0 until the follower has reported it on the current connection. */
  durableEnd = 0;
  /** The follower has deleted all records below this offset. */
  logStart = 0;
  /** High watermark that was last sent to the follower. Set to -1 to force a resend. `sentLogStart` works the same way. */
  sentHighWatermark = -1;
  sentLogStart = -1;
  /**
   * True once the leader knows up to which offset the follower's log matches its own. While false, the leader sends only one request at a
   * time.
   */
  isMatched = false;
  /**
   * Number of times that `rewind` has moved the send position back. The leader remembers this number for each request, and ignores the
   * response if the number has changed in the meantime.
   */
  #rewinds = 0;
  #inFlight = 0;
  /** Offset that the follower must reach to reset its lag time. It was the leader's log end offset at `#behindSince`. */
  #target = 0;
  #behindSince = Infinity;

  constructor(next: number) {
    this.next = next;
  }

  get rewinds(): number {
    return this.#rewinds;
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
   * Handles the follower's response for this partition. Ignores the response and returns false if `rewind` was called after the request
   * was sent.
   * @param epochEnd returns the offset at which a given epoch ends in the leader's log.
   * @param sentLogStart the log start offset that the leader sent in the request.
   */
  received(
    rewinds: number,
    { result, endOffset, epoch }: CopyResult,
    logStart: number,
    epochEnd: (epoch: number) => number,
    sentLogStart = 0,
  ): boolean {
    if (rewinds !== this.#rewinds) return false;
    this.#inFlight--;
    if (result === "copied") {
      this.durableEnd = Math.max(this.durableEnd, endOffset);
      // The follower has deleted its records below the leader's log start, unless its log still ends before that offset.
      if (endOffset >= sentLogStart) this.logStart = Math.max(this.logStart, sentLogStart);
      if (!this.isMatched) this.next = endOffset;
      this.isMatched = true;
    } else if (result === "differs") this.rewind(Math.max(logStart, Math.min(endOffset, epochEnd(epoch))));
    else this.rewind(Math.max(logStart, this.isMatched ? this.durableEnd : this.next));
    return true;
  }

  /**
   * Returns whether the leader must send its high watermark even without new records.
   *
   * Always true while the log has uncommitted records. The leader may have been replaced without knowing it, and the follower's response
   * would reveal that.
   */
  needsHighWatermark({ highWatermark, logEndOffset }: { readonly highWatermark: number; readonly logEndOffset: number }): boolean {
    if (highWatermark < logEndOffset) this.sentHighWatermark = -1;
    return this.sentHighWatermark < highWatermark;
  }

  /** Rewinds the send position to `offset`. Responses to earlier requests are ignored from now on. */
  rewind(offset: number): void {
    this.#rewinds++;
    this.#inFlight = 0;
    this.isMatched = false;
    this.next = offset;
  }

  /**
   * Call this when the connection to the follower was lost. Some requests may not have arrived, and the follower may have lost its records.
   */
  lost(logStart: number): void {
    this.rewind(Math.max(logStart, this.durableEnd > 0 ? this.durableEnd : this.next));
    this.durableEnd = this.logStart = 0;
    this.sentHighWatermark = this.sentLogStart = -1;
  }

  /**
   * Returns how long the follower has been lagging, for comparison with `replica.lag.time.max.ms`.
   *
   * A follower of a busy partition may never quite reach the end of the log. So this method notes the leader's current end offset, and
   * resets the lag when the follower reaches that offset.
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
