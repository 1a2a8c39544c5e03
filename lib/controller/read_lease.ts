/**
 * The lease that lets this broker serve consumers as partition leader. While the lease is valid, no other broker can have taken over,
 * because the controller waits for it to expire before fencing the broker (`broker_sessions.ts`).
 */
import { type Deadline, type Io, narrow } from "../io/mod.ts";
import { defaultRaftSettings, type Raft } from "../raft/mod.ts";

/** Maximum time for which a fenced broker may still hold its read lease, which allows it to serve consumers. */
export const READ_LEASE_MS_MAX = defaultRaftSettings.voteRefusalMs + 100;

/** How long requests wait for an expired lease to be renewed. Longer than a controller election, so that clients see no errors. */
const WAIT_MS = 2_000;

export class ReadLease {
  readonly #io: Io;
  readonly #raft: Raft;
  /** Callbacks of the requests that wait for the lease in `confirmed()`. Each ends the wait if the lease is valid or no longer needed. */
  readonly #waiting = new Set<() => void>();
  /** Number of `suspend` calls still in effect. The lease is invalid while this is above 0. */
  #suspensions = 0;
  /** Time since which requests have been waiting for the lease to be renewed. Reset to null when the lease is valid again. */
  #missingSince: number | null = null;

  constructor(io: Io, raft: Raft) {
    this.#io = io;
    this.#raft = raft;
  }

  get isValid(): boolean {
    return this.#suspensions === 0 && this.#raft.readableUntil > this.#io.clock.mono();
  }

  /**
   * Waits until the read lease is valid and returns true. Returns false at the deadline, or once the lease has been invalid for two
   * seconds.
   * @param isPointless returns true if the caller no longer needs to wait.
   */
  async confirmed(deadline: Deadline, isPointless: () => boolean): Promise<boolean> {
    if (this.isValid) return true;
    const { deadlines, clock } = this.#io;
    this.#missingSince ??= clock.mono();
    const until = narrow(deadline, "confirm leadership", this.#missingSince, WAIT_MS);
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

  /** Wakes waiting requests if the lease is valid again or they no longer need it. Call this each time Raft has processed an input. */
  check(): void {
    if (this.#missingSince === null) return;
    if (this.isValid) this.#missingSince = null;
    if (this.#waiting.size > 0) { for (const check of [...this.#waiting]) check(); }
  }

  /**
   * Invalidates the lease until the returned function is called. A broker must call this before it asks to be fenced, because the
   * controller then fences it at once, without waiting for the lease to expire.
   */
  suspend(): () => void {
    this.#suspensions++;
    return () => {
      this.#suspensions--;
      this.check();
    };
  }
}
