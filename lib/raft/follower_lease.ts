/**
 * A read lease, which lets a follower answer reads from its own state. These reads reflect all entries that were committed before the lease
 * started.
 *
 * To renew the lease, the follower sends its current time to the leader, and the leader sends that timestamp back. The new lease starts at
 * the timestamp, so network delays and process pauses cannot extend it.
 */

/** A lease renewal from the leader that has not taken effect yet. */
interface Confirmation {
  readonly startsAt: number;
  /** The leader's last log index when it sent the renewal. The renewal takes effect once the follower has applied this entry. */
  readonly index: number;
  readonly term: number;
}

export class FollowerLease {
  /**
   * Random number, chosen at startup, that is added to every timestamp sent to the leader. It lets the follower recognize and ignore lease
   * renewals that it requested before a restart.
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
   * Records a lease renewal, which takes effect once the entry at `index` is applied. If the leader's message also contains entries, append
   * them before calling this method.
   * @param stamp the follower's own timestamp from `stamp()`, which the leader has sent back.
   */
  confirmed(stamp: number, index: number, term: number, now: number): void {
    const startsAt = stamp - this.#offset;
    if (startsAt < 0 || startsAt > now) return;
    // Keep an earlier confirmation until its entry is applied. Otherwise a leader that always adds entries would never renew the lease.
    if (this.#next === null || this.#next.term !== term) this.#next = { startsAt, index, term };
  }

  /** Lets the pending renewal take effect if its entry is applied, which makes room for the next renewal. */
  advance(applied: number): void {
    if (this.#next === null || this.#next.index > applied) return;
    this.#startsAt = Math.max(this.#startsAt, this.#next.startsAt);
    this.#next = null;
  }

  /** Returns the start time of the latest lease, or -Infinity if there is none. @param applied index of the last applied entry. */
  startsAt(applied: number): number {
    this.advance(applied);
    return this.#startsAt;
  }

  /** Gives up the lease. */
  end(): void {
    this.#startsAt = -Infinity;
    this.#next = null;
  }
}
