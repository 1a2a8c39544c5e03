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
  /** Index of the entry that the follower must apply before the renewal takes effect: the leader's last entry when it sent the renewal. */
  readonly index: number;
  readonly term: number;
}

export class FollowerLease {
  /**
   * Random value added to the timestamps that the leader echoes to renew the lease. It differs in each process, so that a restarted
   * follower ignores renewals that were meant for its previous process.
   */
  readonly #offset: number;
  #startsAt = -Infinity;
  #next: Confirmation | null = null;

  /** @param offset a random integer that is added to all timestamps, to tell them apart from those sent before a restart. */
  constructor(offset: number) {
    this.#offset = offset;
  }

  /** Returns the timestamp to put in a reply to the leader. The leader echoes the timestamp to renew the lease. */
  stamp(now: number): number {
    return Math.floor(now) + this.#offset;
  }

  /**
   * Records a lease renewal from the leader. The renewal takes effect once the entry at `index` is applied.
   * Call this after appending the entries that arrived in the same message.
   * @param stamp a timestamp from `stamp()` that the leader has echoed.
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
