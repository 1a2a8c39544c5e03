/**
 * A clock that stands still while the machine does not run this process. A stall then ends no timeout, session or lease, so tests with real sockets
 * get the same result on a busy machine. Time in which the process computes or waits for events counts as usual.
 */
import process from "node:process";
import type { Clock, Timer } from "../../lib/io/mod.ts";
import { realClock, realTimers } from "../../lib/io/real/clock.ts";

/** The original function, because `useSteadyClock` replaces it. */
const { after } = realTimers;
const CHECK_MS = 20;
/** Longest time between two checks that counts in full although the process has used no CPU. */
const GAP_MS_MAX = 50;

export class SteadyClock implements Clock, Disposable {
  #checkedAt = performance.now();
  #cpuMs = cpuMs();
  #stalledMs = 0;
  /** For each timer, a function that measures its delay again. */
  readonly #pending = new Set<() => void>();
  #timer: Timer | null = this.#checkLater();

  mono(): number {
    const now = performance.now();
    if (this.#timer !== null && now - this.#checkedAt >= CHECK_MS) {
      const used = cpuMs();
      this.#stalledMs += Math.max(0, now - this.#checkedAt - (used - this.#cpuMs) - GAP_MS_MAX);
      this.#checkedAt = now;
      this.#cpuMs = used;
    }
    return now - this.#stalledMs;
  }

  wall(): number {
    return Date.now();
  }

  /** Lets the monotonic time jump. */
  skip(ms: number): void {
    this.#stalledMs -= ms;
    for (const rearm of this.#pending) rearm();
  }

  /** Like `Timers.after`, but measures the delay with this clock. */
  after(delayMs: number, fire: () => void, keepsAlive?: boolean): Timer {
    const dueAt = this.mono() + delayMs;
    const check = (): void => {
      if (dueAt > this.mono()) return rearm();
      this.#pending.delete(rearm);
      fire();
    };
    const rearm = (): void => {
      timer.cancel();
      timer = after(Math.max(0, dueAt - this.mono()), check, keepsAlive);
    };
    let timer = after(delayMs, check, keepsAlive);
    this.#pending.add(rearm);
    return { cancel: () => void (this.#pending.delete(rearm) && timer.cancel()) };
  }

  /** Stops the detection of stalls. Pending timers still fire. */
  [Symbol.dispose](): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #checkLater(): Timer {
    return after(CHECK_MS, () => {
      this.mono();
      this.#timer = this.#checkLater();
    }, false);
  }
}

/** Lets every real `Io` use a steady clock, also for its timers, until the result is disposed. For code that creates its own `Io`. */
export function useSteadyClock(): Disposable {
  const clock = new SteadyClock();
  const { mono } = realClock;
  realClock.mono = () => clock.mono();
  realTimers.after = (delayMs, fire, keepsAlive) => clock.after(delayMs, fire, keepsAlive);
  return {
    [Symbol.dispose]() {
      realClock.mono = mono;
      realTimers.after = after;
      clock[Symbol.dispose]();
    },
  };
}

/** Stops the clock of every real `Io` until the result is disposed. No deadline passes meanwhile, however slow the machine is. */
export function useStoppedClock(): Disposable {
  const { mono } = realClock;
  const stoppedAt = realClock.mono();
  realClock.mono = () => stoppedAt;
  return { [Symbol.dispose]: () => void (realClock.mono = mono) };
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
