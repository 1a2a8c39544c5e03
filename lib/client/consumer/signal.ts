/** Concurrency helpers of the consumer: `Signal` wakes waiting calls, and `Loop` runs background work on demand. */
import type { Deadline, Io } from "../../io/mod.ts";
import { backoffMs } from "../retry.ts";
import type { ClientSettings } from "../options.ts";

/**
 * A condition variable. A notification is lost if no caller is waiting. Callers must therefore not `await` anything between checking their
 * condition and calling `wait`.
 */
export class Signal {
  readonly #waiting = new Set<() => void>();

  notifyAll(): void {
    for (const wake of [...this.#waiting]) wake();
  }

  /** Waits for a notification. Returns false if the deadline passes first. */
  wait(io: Io, deadline: Deadline | null): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = deadline === null ? null : io.deadlines.wake(deadline, () => end(false));
      const end = (wasNotified: boolean) => {
        this.#waiting.delete(wake);
        timer?.cancel();
        resolve(wasNotified);
      };
      const wake = () => end(true);
      this.#waiting.add(wake);
    });
  }
}

/**
 * A background loop that runs on demand. `wake` starts the loop, which then calls `step` until it returns `"done"`. A failed step is
 * retried with exponential backoff. If the loop is already running, `wake` makes it run at least one more step.
 */
export class Loop {
  readonly #io: Io;
  readonly #settings: ClientSettings;
  readonly #step: () => Promise<"done" | "again" | "failed">;
  readonly #onCrash: (error: unknown) => void;
  readonly #paused = new Signal();
  #isRunning = false;
  #isWoken = false;
  #isStopped = false;
  #hasCrashed = false;

  /**
   * @param step performs one iteration of the loop.
   * @param onCrash called if `step` throws. The loop then stops until it is started again.
   */
  constructor(io: Io, settings: ClientSettings, step: () => Promise<"done" | "again" | "failed">, onCrash: (error: unknown) => void) {
    this.#io = io;
    this.#settings = settings;
    this.#step = step;
    this.#onCrash = onCrash;
  }

  wake(): void {
    this.#isWoken = true;
    if (this.#isRunning || this.#isStopped) return;
    this.#isRunning = true;
    void this.#run();
  }

  /** Restarts the loop if it stopped because of an error. */
  resume(): void {
    if (this.#hasCrashed) this.wake();
  }

  /** Stops after the current step. */
  stop(): void {
    this.#isStopped = true;
    this.#paused.notifyAll();
  }

  async #run(): Promise<void> {
    let failures = 0;
    while (this.#isWoken && !this.#isStopped) {
      this.#isWoken = false;
      this.#hasCrashed = false;
      try {
        const outcome = await this.#step();
        if (outcome !== "done") this.#isWoken = true;
        failures = outcome === "failed" ? failures + 1 : 0;
        if (failures > 0 && !this.#isStopped) await this.#pause(failures);
      } catch (error) {
        this.#hasCrashed = true;
        this.#onCrash(error);
      }
    }
    this.#isRunning = false;
  }

  async #pause(failures: number): Promise<void> {
    const ms = backoffMs(failures, this.#settings, this.#io.random("client").float());
    // This timer keeps the process alive while an application waits for an unavailable broker.
    const timer = this.#io.timers.after(ms, () => this.#paused.notifyAll());
    await this.#paused.wait(this.#io, null);
    timer.cancel();
  }
}
