/**
 * A read lease, which lets a follower answer reads from its own state. The lease guarantees that the follower has applied all entries that
 * were committed before the lease started.
 *
 * The follower puts a timestamp in each reply, and the leader echoes it in a later message. The lease starts at that timestamp, not when
 * the echo arrives. So network delays and process pauses cannot extend the lease.
 */

/** A lease renewal from the leader that has not taken effect yet. */
interface Confirmation {
  readonly startsAt: number;
  /** The leader's last log index when it echoed the timestamp. The lease becomes valid once the follower has applied this entry. */
  readonly index: number;
  readonly term: number;
}

export class FollowerLease {
  /** Random value added to the timestamps in replies, so that a restarted follower ignores echoes meant for its previous process. */
  readonly #offset: number;
  #startsAt = -Infinity;
  #next: Confirmation | null = null;

  /** @param offset a random integer. */
  constructor(offset: number) {
    this.#offset = offset;
  }

  /** Returns the time to send with a reply. */
  stamp(now: number): number {
    return Math.floor(now) + this.#offset;
  }

  /**
   * Handles the leader's echo of a timestamp from `stamp()`. The lease is renewed once the entry at `index` is applied. Call this after
   * appending the entries of the same message.
   */
  confirmed(stamp: number, index: number, term: number, now: number): void {
    const startsAt = stamp - this.#offset;
    if (startsAt < 0 || startsAt > now) return;
    // Keep an earlier confirmation until its entry is applied. Otherwise a leader that always adds entries would never renew the lease.
    if (this.#next === null || this.#next.term !== term) this.#next = { startsAt, index, term };
  }

  /** Returns the start of the latest lease, or -Infinity. @param applied index of the last applied entry. */
  startsAt(applied: number): number {
    if (this.#next !== null && this.#next.index <= applied) {
      this.#startsAt = Math.max(this.#startsAt, this.#next.startsAt);
      this.#next = null;
    }
    return this.#startsAt;
  }

  /** Gives up the lease. */
  end(): void {
    this.#startsAt = -Infinity;
    this.#next = null;
  }
}
