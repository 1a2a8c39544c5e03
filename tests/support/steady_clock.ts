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

  /** Like `Timers.after`, but measures the delay with this clock. */
  after(delayMs: number, fire: () => void, keepsAlive?: boolean): Timer {
    const dueAt = this.mono() + delayMs;
    const check = (): void => {
      const leftMs = dueAt - this.mono();
      if (leftMs > 0) timer = after(leftMs, check, keepsAlive);
      else fire();
    };
    let timer = after(delayMs, check, keepsAlive);
    return { cancel: () => timer.cancel() };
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
