/** The state of one attempt to start a node: its time limit, its interruption, and the steps that undo it after a failure. */
import { NotController } from "../controller/mod.ts";
import { type Deadline, DeadlineExceeded, type Io } from "../io/mod.ts";
import { DataDirectoryRefused } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";

export const START_MS = 60_000;
/** Maximum time to close connections and files after a failed start. */
const UNDO_MS = 10_000;

const log = logOf("node");

/** Thrown by `startNode` if the caller aborts startup. All files and connections have been closed. */
export class StartInterrupted extends Error {
  override readonly name = "StartInterrupted";
}

/** A setting or flag is invalid. The message says what to do. */
export class SettingsRefused extends Error {
  /** Class name that Node.js prints for this error. Set explicitly, because the bundler may rename the class. */
  static override readonly name = "SettingsRefused";
  override readonly name = "SettingsRefused";
}

/** Removes the files that were created in the data directory since the start. */
interface Rollback {
  takeBack(): Promise<void>;
}

export class StartAttempt {
  /** Returns whether the data directory has nothing that must survive a failed start. */
  isUnused: () => boolean = () => true;
  readonly #io: Io;
  readonly #rollback: Rollback;
  readonly #closers: (() => Promise<void> | void)[] = [];
  readonly #interruption = Promise.withResolvers<Error>();
  #deadline: Deadline;

  /** @param signal interrupts the start with `StartInterrupted`. */
  constructor(io: Io, deadline: Deadline, rollback: Rollback, signal: AbortSignal | undefined) {
    this.#io = io;
    this.#deadline = deadline;
    this.#rollback = rollback;
    const stop = () => this.interrupt(new StartInterrupted("The start was interrupted"));
    if (signal?.aborted) stop();
    else signal?.addEventListener("abort", stop, { once: true });
  }

  /** The deadline of the current step. During `undo`, the deadline for closing. */
  get deadline(): Deadline {
    return this.#deadline;
  }

  /** Restarts the time limit. Call this after a wait that has no limit. */
  renewDeadline(): void {
    this.#deadline = this.#io.deadlines.in("start", START_MS);
  }

  /** Ends the current or the next wait in `unlessInterrupted` with `error`. */
  interrupt(error: Error): void {
    this.#interruption.resolve(error);
  }

  unlessInterrupted<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#interruption.promise.then(reject);
      work.then(resolve, reject);
    });
  }

  /** Repeats a step until a controller has answered it. The other nodes may be down for any time. */
  async untilAnswered<T>(step: (deadline: Deadline) => Promise<T>): Promise<T> {
    while (true) {
      try {
        return await this.unlessInterrupted(step(this.#deadline));
      } catch (error) {
        const isUnanswered = error instanceof NotController || error instanceof DeadlineExceeded && !error.isOnDisk;
        // A step fails before its deadline if this node's own controller has stopped, for example after a failed sync.
        if (!isUnanswered || this.#io.clock.mono() < this.#deadline.at) throw error;
        log("warn", "Waiting for a controller, to register this node", { cause: String(error) });
      } finally {
        this.renewDeadline();
      }
    }
  }

  /** Registers a function for `undo`. */
  onFailure(close: () => Promise<void> | void): void {
    this.#closers.push(close);
  }

  /** Closes everything in reverse order, and removes the new files unless they are in use. */
  async undo(error: unknown): Promise<void> {
    this.#deadline = this.#io.deadlines.in("start.undo", UNDO_MS); // The time limit of the start may have passed.
    const warn = (event: string) => (cause: unknown) => log("warn", event, { cause: String(cause) });
    for (const close of this.#closers.toReversed()) await Promise.resolve(close()).catch(warn("Cannot close after a failed start"));
    // A refused directory stays unchanged, because it belongs to another cluster or node.
    if (!this.isUnused() || error instanceof DataDirectoryRefused) return;
    await this.#rollback.takeBack().catch(warn("Cannot remove new files after a failed start"));
  }
}
