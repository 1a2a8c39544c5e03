/**
 * Detects that the disk of the write-ahead log does not respond: a group commit takes longer than `wal.sync.stall.ms`.
 *
 * While the WAL waits for segment writes or a checkpoint, no commits run, so a hung disk would go unnoticed. During such waits, the
 * detector requests empty commits (probes).
 */
import type { Io, TimerHandle } from "../../io/mod.ts";

export interface StallEvents {
  /** Called when `isStalled` has changed. */
  changed(): void;
  /** Asks the WAL to test the disk by starting a commit, even if the commit is empty. */
  probe(): void;
}

/** Length of the grace period, as a fraction of `wal.sync.stall.ms`. See `#watch`. */
const GRACE_FRACTION = 0.2;
/** Maximum number of grace periods for one commit, so that an overloaded node still reports a stalled disk. */
const GRACE_PERIODS_MAX = 5;
/** A timer that fires more than this many milliseconds late shows that the event loop was blocked. */
const BLOCKED_MS = 100;

export class StallDetector {
  readonly #io: Pick<Io, "clock" | "deadlines" | "coveragePoint">;
  readonly #stalledMs: number;
  readonly #events: StallEvents;
  /** Start of the running commit, in monotonic milliseconds. Null between commits. */
  #startedAt: number | null = null;
  #stallTimer: TimerHandle | null = null;
  #probeTimer: TimerHandle | null = null;
  #isStalled = false;

  constructor(io: Pick<Io, "clock" | "deadlines" | "coveragePoint">, stalledMs: number, events: StallEvents) {
    this.#io = io;
    this.#stalledMs = stalledMs;
    this.#events = events;
  }

  get isStalled(): boolean {
    return this.#isStalled;
  }
  /** Milliseconds since the running commit began, or 0 if there is none. */
  get runningMs(): number {
    return this.#startedAt === null ? 0 : this.#io.clock.mono() - this.#startedAt;
  }

  commitStarted(now: number): void {
    this.#startedAt = now;
    this.#probeTimer?.cancel();
    this.#probeTimer = null;
    // Many commits share one timer. When it fires, it checks the commit that runs at that time.
    if (this.#stallTimer === null) this.#watch(now);
  }

  commitEnded(): void {
    this.#startedAt = null;
  }

  /** Ends a stall. Call this after a successful commit. */
  diskResponded(): void {
    this.#set(false);
  }

  /** Schedules a probe: an empty commit that tests whether the disk still responds. Call this when backpressure holds up queued commits. */
  commitsBlocked(): void {
    this.#probeTimer ??= this.#io.deadlines.wake(this.#io.deadlines.in("wal.probe", this.#stalledMs / 2), () => {
      this.#probeTimer = null;
      this.#events.probe();
    });
  }

  close(): void {
    this.#stallTimer?.cancel();
    this.#probeTimer?.cancel();
  }

  /**
   * Reports a stall if the commit that began at `startedAt` does not finish in time.
   * A blocked event loop must not be reported as a stalled disk. The last part of the wait is therefore a separate timer, the grace
   * period, in which the event loop can notice a finished write. If the event loop is blocked again, another grace period follows.
   */
  #watch(startedAt: number): void {
    const graceMs = this.#stalledMs * GRACE_FRACTION;
    this.#checkAt(startedAt + this.#stalledMs - graceMs, startedAt, () => this.#grantGrace(startedAt, GRACE_PERIODS_MAX));
  }

  #grantGrace(startedAt: number, periodsLeft: number): void {
    const graceMs = this.#stalledMs * GRACE_FRACTION;
    const endsAt = this.#io.clock.mono() + graceMs;
    this.#checkAt(endsAt, startedAt, () => {
      const wasBlocked = this.#io.clock.mono() - endsAt > BLOCKED_MS;
      if (wasBlocked && periodsLeft > 1) this.#grantGrace(startedAt, periodsLeft - 1);
      else this.#set(true);
    });
  }

  /** At time `at`, calls `stillRunning` if the commit that began at `startedAt` still runs. If a newer one runs, watches that one. */
  #checkAt(at: number, startedAt: number, stillRunning: () => void): void {
    this.#stallTimer = this.#io.deadlines.wake({ op: "wal.stall", at }, () => {
      this.#stallTimer = null;
      if (this.#startedAt === startedAt) stillRunning();
      else if (this.#startedAt !== null) this.#watch(this.#startedAt);
    });
  }

  #set(isStalled: boolean): void {
    if (this.#isStalled === isStalled) return;
    this.#isStalled = isStalled;
    if (isStalled) this.#io.coveragePoint("storage.wal.stalled");
    this.#events.changed();
  }
}
