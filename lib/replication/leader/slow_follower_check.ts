/**
 * Decides when a follower is too slow to stay in the in-sync replicas of a partition: it has been behind for `lagMs`, has been unreachable
 * for `unreachableMs`, or cannot write to its log. Sends nothing to the follower.
 */
import type { Io, Timer } from "../../io/mod.ts";
import type { FollowerProgress } from "./follower_progress.ts";
import type { LocalPartition } from "../partition/partition.ts";

export interface SlowFollowerSettings {
  /** Time after which a follower that is behind is removed from the in-sync replicas (`replica.lag.time.max.ms`). */
  readonly lagMs: number;
  /**
   * Time after which an unreachable follower is removed from the in-sync replicas.
   * Shorter than `lagMs`, because writes with `acks=all` are blocked until the follower is removed.
   */
  readonly unreachableMs: number;
  /** Duration of a read lease: how long the previous leader may still serve consumers after a leader change. */
  readonly readLeaseMs: number;
}

export interface SlowFollowerEvents {
  /** Called when a follower has been behind for too long. */
  tooSlow(partition: LocalPartition): void;
}

interface Watched {
  readonly progress: FollowerProgress;
  /** Time at which this node became the leader, or learned of the follower. */
  readonly since: number;
  /** Whether the follower has been behind for too long, and has not caught up since. */
  isTooSlow: boolean;
}

export class SlowFollowerCheck {
  readonly #io: Io;
  readonly #settings: SlowFollowerSettings;
  readonly #connection: { readonly isOpen: boolean };
  readonly #events: SlowFollowerEvents;
  readonly #watched = new Map<LocalPartition, Watched>();
  /** Timer for the next check of the follower's lag. Null while the follower has all records. */
  #lagTimer: Timer | null = null;
  #isAwaitingConnection = false;
  #isUnreachable = false;
  #isAwaitingLeaseEnd = false;

  constructor(io: Io, settings: SlowFollowerSettings, connection: { readonly isOpen: boolean }, events: SlowFollowerEvents) {
    this.#io = io;
    this.#settings = settings;
    this.#connection = connection;
    this.#events = events;
  }

  /** Whether the connection has been closed for `unreachableMs`. */
  get isUnreachable(): boolean {
    return this.#isUnreachable;
  }

  /** Starts checking the follower's progress in a partition. */
  watch(partition: LocalPartition, progress: FollowerProgress): void {
    this.#watched.set(partition, { progress, since: this.#io.clock.mono(), isTooSlow: false });
    if (!this.#connection.isOpen) this.#awaitConnection();
    this.#watchLag();
  }

  forget(partition: LocalPartition): void {
    this.#watched.delete(partition);
    if (this.#watched.size > 0) return;
    this.#lagTimer?.cancel();
    this.#lagTimer = null;
  }

  /** Returns whether the follower has been behind or unreachable for too long. */
  isTooSlow(partition: LocalPartition): boolean {
    const watched = this.#watched.get(partition);
    if (!this.#isUnreachable && watched?.isTooSlow !== true) return false;
    // The follower may have been the leader, and answer consumers until its lease ends. Nothing may be committed without it before.
    if (watched === undefined || this.#io.clock.mono() >= watched.since + this.#settings.readLeaseMs) return true;
    this.#awaitLeaseEnd();
    return false;
  }

  /** Call this when a watched partition has new records. */
  appended(): void {
    if (this.#lagTimer === null) this.#watchLag();
  }

  /** Call this when the follower has confirmed records. It has caught up once it has all committed ones. */
  progressed(partition: LocalPartition): void {
    const watched = this.#watched.get(partition);
    if (watched?.isTooSlow) watched.isTooSlow = watched.progress.durableEnd < partition.highWatermark;
  }

  /** Call this when the follower cannot write to its log. Reports the follower at once, because producers wait while it is in sync. */
  failed(partition: LocalPartition): void {
    const watched = this.#watched.get(partition);
    if (watched === undefined || watched.isTooSlow) return;
    watched.isTooSlow = true;
    this.#events.tooSlow(partition);
  }

  connected(): void {
    this.#isUnreachable = false;
  }

  disconnected(): void {
    this.#awaitConnection();
  }

  /** Waits `unreachableMs` for the connection to open. If it is still closed then, reports the follower as too slow for all partitions. */
  #awaitConnection(): void {
    if (this.#isAwaitingConnection) return;
    this.#isAwaitingConnection = true;
    this.#io.timers.after(this.#settings.unreachableMs, () => {
      this.#isAwaitingConnection = false;
      if (this.#connection.isOpen) return;
      this.#isUnreachable = true;
      for (const partition of this.#watched.keys()) this.#events.tooSlow(partition);
    });
  }

  /** Delays `tooSlow` events by `readLeaseMs`, because the follower may be a former leader that still serves reads under its lease. */
  #awaitLeaseEnd(): void {
    if (this.#isAwaitingLeaseEnd) return;
    this.#isAwaitingLeaseEnd = true;
    this.#io.timers.after(this.#settings.readLeaseMs, () => {
      this.#isAwaitingLeaseEnd = false;
      for (const [partition, { isTooSlow }] of this.#watched) if (isTooSlow || this.#isUnreachable) this.#events.tooSlow(partition);
    });
  }

  /** Regularly checks whether the follower is too slow, until it has all records. The interval is half of `lagMs`, as in Kafka. */
  #watchLag(): void {
    if (this.#lagTimer !== null || this.#settings.lagMs === Infinity) return;
    this.#lagTimer = this.#io.timers.after(this.#settings.lagMs / 2, () => {
      this.#lagTimer = null;
      const now = this.#io.clock.mono();
      for (const [partition, watched] of this.#watched) {
        const { progress } = watched;
        const behindMs = partition.logEndOffset === 0 ? 0 : progress.behindMs(now, partition.logEndOffset);
        if (progress.durableEnd < partition.logEndOffset) this.#watchLag();
        if (behindMs < this.#settings.lagMs || watched.isTooSlow) continue;
        watched.isTooSlow = true;
        this.#events.tooSlow(partition);
      }
    });
  }
}
