/**
 * The read lease: this broker's time-limited permission to serve consumers as a partition leader. The controller fences an unresponsive
 * broker only after its lease has expired (see `broker_sessions.ts`). So while the lease is valid, no other broker can have taken over its
 * partitions.
 */
import { type Deadline, type Io, narrow } from "../../io/mod.ts";
import type { Raft } from "../../raft/mod.ts";
import type { ControllerSettings } from "../settings.ts";

/** Maximum time that requests wait for an expired read lease to be renewed. Long enough to hide a controller election from clients. */
const WAIT_MS = 2_000;
/** Round trips from the start of an election to the first lease of a follower. They are added to `WAIT_MS`. */
const ELECTION_ROUND_TRIPS = 4;

export class ReadLease {
  readonly #io: Io;
  readonly #raft: Raft;
  readonly #settings: Pick<ControllerSettings, "raft" | "roundTrips">;
  /** Latest time at which Raft was seen to permit reads. Initially the start of this node. */
  #grantedAt: number;
  /** One callback per pending `confirmed()` call. Each callback checks whether its call can stop waiting, and if so resolves it. */
  readonly #waiting = new Set<() => void>();
  /** Number of `suspend` calls still in effect. The lease is invalid while this is above 0. */
  #suspensions = 0;
  /** Time at which a request first found the read lease invalid. Reset to null when the lease is valid again. */
  #missingSince: number | null = null;

  constructor(io: Io, raft: Raft, settings: Pick<ControllerSettings, "raft" | "roundTrips">) {
    this.#io = io;
    this.#raft = raft;
    this.#settings = settings;
    this.#grantedAt = io.clock.mono();
  }

  /** Maximum time for which the lease of any broker can remain valid after the broker is replaced. */
  get maxMs(): number {
    return this.#settings.raft.voteRefusalMs + 100;
  }

  /** Time for which the controller has not renewed the lease in time. 0 if it has, even while the lease is suspended. */
  get expiredMs(): number {
    const now = this.#io.clock.mono();
    return this.#raft.readableUntil > now ? 0 : now - this.#grantedAt;
  }

  get isValid(): boolean {
    return this.#suspensions === 0 && this.#raft.readableUntil > this.#io.clock.mono();
  }

  /**
   * Waits until the read lease is valid and returns true. Returns false at the deadline, or once the lease has been invalid for as long as
   * an election may take.
   * @param isPointless returns true if the caller no longer needs to wait.
   */
  async confirmed(deadline: Deadline, isPointless: () => boolean): Promise<boolean> {
    if (this.isValid) return true;
    const { deadlines, clock } = this.#io;
    this.#missingSince ??= clock.mono();
    const waitMs = WAIT_MS + ELECTION_ROUND_TRIPS * this.#settings.roundTrips.longestMs;
    const until = narrow(deadline, "confirm leadership", this.#missingSince, waitMs);
    await new Promise<void>((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#waiting.delete(check);
        resolve();
      };
      const check = (): void => {
        if (this.isValid || isPointless()) end();
      };
      const timer = deadlines.wake(until, end);
      this.#waiting.add(check);
      check();
    });
    return this.isValid;
  }

  /** Rechecks whether the pending `confirmed()` calls can stop waiting. Call this after Raft processes an input. */
  check(): void {
    if (this.expiredMs === 0) this.#grantedAt = this.#io.clock.mono();
    if (this.#missingSince === null) return;
    if (this.isValid) this.#missingSince = null;
    if (this.#waiting.size > 0) { for (const check of [...this.#waiting]) check(); }
  }

  /**
   * Invalidates the read lease until the returned function is called. A broker must call this before asking to be replaced: the controller
   * grants such a request immediately, without waiting for the lease to expire.
   */
  suspend(): () => void {
    this.#suspensions++;
    return () => {
      this.#suspensions--;
      this.check();
    };
  }
}
