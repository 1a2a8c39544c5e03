/** Repeats a background step, one at a time. */
import type { Deadline, Io, TimerHandle } from "../io/mod.ts";

export class Loop {
  readonly #io: Io;
  readonly #step: () => Promise<number>;
  #timer: TimerHandle | null = null;
  #isRunning = false;
  #isClosed = false;
  /** Resolves at the end of the next step that begins. Null if no caller has asked for one. */
  #wanted: PromiseWithResolvers<void> | null = null;

  /** @param step never rejects. Returns the time until the next step in milliseconds, or Infinity to wait for `wake`. */
  constructor(io: Io, step: () => Promise<number>) {
    this.#io = io;
    this.#step = step;
  }

  /** Begins a step as soon as possible, and resolves at its end. */
  wake(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    if (this.#wanted === null && !this.#isRunning) this.#runAfter(0);
    return (this.#wanted ??= Promise.withResolvers()).promise;
  }

  /** Like `wake`, but resolves to false if the deadline passes first. */
  wakeUntil(deadline: Deadline): Promise<boolean> {
    return this.#io.deadlines.guard(deadline, "the bucket", this.wake()).then(() => true, () => false);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#wanted?.resolve();
  }

  #runAfter(delayMs: number): void {
    const { deadlines } = this.#io;
    this.#timer?.cancel();
    if (delayMs !== Infinity && !this.#isClosed) {
      this.#timer = deadlines.wake(deadlines.in("bucket.pause", delayMs), () => void this.#run());
    }
  }

  async #run(): Promise<void> {
    const wanted = this.#wanted;
    [this.#wanted, this.#isRunning] = [null, true];
    const delayMs = await this.#step();
    this.#isRunning = false;
    wanted?.resolve();
    this.#runAfter(this.#wanted === null ? Math.max(0, delayMs) : 0);
  }
}
