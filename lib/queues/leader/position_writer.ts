/**
 * Stores the window of one share partition. Each write has the whole state, so one write is in flight at a time, it includes all changes
 * since the last one, and it can be repeated after any error. Locks therefore survive a change of the coordinator.
 */
import { type Deadline, EXIT_SOFTWARE } from "../../io/mod.ts";
import { type DeliveryWindow, encodeWindow } from "../../state/share/mod.ts";
import { type Outcome, type Services, SUCCESS } from "../../broker/mod.ts";
import { sleep } from "./sleep.ts";
import type { OpenPosition, PositionStore } from "./position_store.ts";

const RETRY_MS = 100;
/** A large state is written less often, so that one partition adds at most 4 MB/s to `__consumer_offsets`. */
const BYTES_PER_MS = 4_000;
/** A shorter pause would be rounded up to the resolution of the timers. */
const PAUSE_MS_MIN = 4;
/** A leader that has missed the news of a reset or a deletion notices it after this time. */
const CHECK_AFTER_MS = 10_000;

const LOST: Outcome = {
  error: "NOT_LEADER_OR_FOLLOWER",
  message: "The leader or the position has changed: the records may be delivered again",
};

export interface WriterOwner {
  /** Leader epoch of the last record that the window has reached. */
  readonly lastEpoch: number;
  readonly position: OpenPosition;
  readonly isClosed: boolean;
  close(): void;
  /** Called when `problem` has changed. */
  changed(): void;
}

export class PositionWriter {
  /** Why the latest write has failed, or null. */
  problem: string | null = null;
  readonly #services: Services;
  readonly #store: PositionStore;
  readonly #owner: WriterOwner;
  readonly #window: DeliveryWindow;
  /** In the order of their revisions. */
  readonly #waiters = new Set<{ readonly revision: number; readonly end: (outcome: Outcome) => void }>();
  #durableRevision = 0;
  #sequence = 0;
  #checkAt: number;
  #state: "idle" | "writing" | "lost" = "idle";

  constructor(services: Services, store: PositionStore, owner: WriterOwner, window: DeliveryWindow) {
    this.#services = services;
    this.#store = store;
    this.#owner = owner;
    this.#window = window;
    this.#checkAt = services.io.clock.mono() + CHECK_AFTER_MS;
  }

  get isIdle(): boolean {
    return this.#state !== "writing";
  }

  /** Starts to write the changes of the window, if there are any. */
  flush(): void {
    const { io } = this.#services;
    if (this.#state !== "idle" || (!this.#isDirty && io.clock.mono() < this.#checkAt)) return;
    this.#state = "writing";
    this.#writeAll().catch((error) => io.fatal(EXIT_SOFTWARE, `Cannot store the position of a share group: ${error.stack ?? error}`));
  }

  /** Resolves when all changes so far are durable, or with an error that leaves their outcome unknown. */
  durable(deadline: Deadline): Promise<Outcome> {
    if (this.#state === "lost") return Promise.resolve(LOST);
    if (!this.#isDirty) return Promise.resolve(SUCCESS);
    this.flush();
    return new Promise((resolve) => {
      const end = (outcome: Outcome) => {
        this.#waiters.delete(waiter);
        timer.cancel();
        resolve(outcome);
      };
      const waiter = { revision: this.#window.revision, end };
      const timer = this.#services.io.deadlines.wake(deadline, () => {
        end({
          error: "REQUEST_TIMED_OUT",
          message: `The group's coordinator has not stored the change in time: ${this.problem ?? "it is slow"}`,
        });
      });
      this.#waiters.add(waiter);
    });
  }

  get #isDirty(): boolean {
    return this.#window.revision > this.#durableRevision;
  }

  async #writeAll(): Promise<void> {
    const { clock } = this.#services.io;
    do {
      const [{ revision }, startedAt] = [this.#window, clock.mono()];
      const bytes = this.#isDirty ? this.#encoded() : null;
      const row = await this.#store.write(this.#owner.position, ++this.#sequence, bytes);
      if (!row.ok && (row.error === "FENCED_STATE_EPOCH" || this.#owner.isClosed)) return this.#giveUp();
      if (row.ok) this.#stored(revision, startedAt);
      const hadProblem = this.problem !== null;
      this.problem = row.ok ? null : row.message;
      if (row.ok && hadProblem) this.#owner.changed();
      const pauseMs = row.ok ? startedAt + (bytes?.length ?? 0) / BYTES_PER_MS - clock.mono() : RETRY_MS;
      if (pauseMs >= PAUSE_MS_MIN) await sleep(this.#services, pauseMs);
    } while (this.#isDirty || this.problem !== null);
    this.#state = "idle";
  }

  #encoded(): Uint8Array {
    const { endOffset } = this.#window;
    return encodeWindow({ endOffset, leaderEpoch: this.#owner.lastEpoch, ranges: this.#window.storedRanges() });
  }

  #stored(revision: number, startedAt: number): void {
    this.#durableRevision = revision;
    this.#checkAt = startedAt + CHECK_AFTER_MS;
    for (const waiter of this.#waiters) {
      if (waiter.revision > revision) break;
      waiter.end(SUCCESS);
    }
  }

  #giveUp(): void {
    this.#state = "lost";
    this.#services.io.coveragePoint("share.writer.lost");
    this.#owner.close();
    for (const { end } of this.#waiters) end(LOST);
  }
}
