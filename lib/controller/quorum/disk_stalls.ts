/**
 * Decides whether a node with a stalled disk gives up its work. That only helps if a majority of the nodes can still write. If the disks
 * stall together, for example because they are volumes of one storage system, the nodes keep their roles and wait. The same applies
 * if most disks have slow syncs from time to time.
 */
import type { Io, Timer } from "../../io/mod.ts";
import type { Delays } from "../../peers/mod.ts";

/** `waiting`: the disk is stalled, and the other nodes may be unable to take over. `yielding`: it is stalled, and they should take over. */
export type StallState = "none" | "waiting" | "yielding";

export interface DiskStallsOptions {
  readonly io: Pick<Io, "clock" | "timers">;
  /** Returns the number of voters, and how many of them are other nodes. */
  readonly countVoters: () => { readonly all: number; readonly others: number };
  /**
   * Calls `done` once for each other voter, unless its disk is stalled. Unreachable voters count, because they may be able to take over:
   * a stalled controller must not block the others just because it cannot reach one of them.
   */
  readonly probeDisks: (done: () => void) => void;
  readonly delays: Pick<Delays, "measured" | "toleratedMs">;
  /** Duration after which a sync counts as a stall. This node's disk may also return this much later than the others without a failover. */
  readonly stallMs: number;
}

export class DiskStalls {
  readonly #options: DiskStallsOptions;
  readonly #listeners: (() => void)[] = [];
  #state: StallState = "none";
  /** Number of the current stall. Responses to the probes of earlier stalls are ignored. */
  #stall = 0;
  /** Time at which the sync of the current stall began. */
  #syncStartedAt = 0;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(options: DiskStallsOptions) {
    this.#options = options;
  }

  get state(): StallState {
    return this.#state;
  }

  /** Calls `listener` now, and after each change of `state`. */
  follow(listener: () => void): void {
    this.#listeners.push(listener);
    listener();
  }

  setStalled(isStalled: boolean): void {
    if (isStalled === (this.#state !== "none")) return;
    this.#stall++;
    this.#timer?.cancel();
    const { io: { clock }, delays, stallMs } = this.#options;
    if (!isStalled) {
      delays.measured("syncMs", clock.mono() - this.#syncStartedAt);
      return this.#set("none");
    }
    this.#syncStartedAt = clock.mono() - stallMs;
    if (this.#isClosed) return this.#set("yielding");
    this.#set("waiting");
    this.#probe(this.#stall);
  }

  /** Stops waiting, now and in later stalls. Call this when the node stops, which must not depend on the other disks. */
  close(): void {
    this.#isClosed = true;
    this.#stall++;
    this.#timer?.cancel();
    if (this.#state === "waiting") this.#set("yielding");
  }

  #probe(stall: number): void {
    const { io: { clock, timers }, countVoters, probeDisks, delays, stallMs } = this.#options;
    const startedAt = clock.mono();
    const voters = countVoters();
    let missing = Math.min(voters.others, Math.floor(voters.all / 2) + 1);
    probeDisks(() => {
      if (stall !== this.#stall || --missing !== 0) return;
      // Late responses show that the other disks were stalled as well. This node's disk is then likely to return in a moment.
      const graceMs = Math.min(stallMs, clock.mono() - startedAt);
      const toleratedMs = this.#syncStartedAt + delays.toleratedMs("syncMs") - clock.mono();
      this.#timer = timers.after(Math.max(graceMs, toleratedMs), () => this.#set("yielding"));
    });
  }

  #set(state: StallState): void {
    this.#state = state;
    for (const listener of this.#listeners) listener();
  }
}
