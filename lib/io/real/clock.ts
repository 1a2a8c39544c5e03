/** Clocks, timers and randomness of the machine. */
import type { Clock, Random, Timer, Timers } from "../io.ts";

export const realClock: Clock = {
  mono: () => performance.now(),
  wall: () => Date.now(),
};

/** Maximum delay that `setTimeout` supports. A longer delay would fire at once, so longer timers are split into several steps. */
const DELAY_MS_MAX = 2 ** 31 - 1;

export const realTimers: Timers = {
  after(delayMs, fire, keepsAlive = true): Timer {
    let timer: ReturnType<typeof setTimeout>;
    const arm = (leftMs: number) => {
      const stepMs = Math.min(leftMs, DELAY_MS_MAX);
      timer = setTimeout(leftMs > stepMs ? () => arm(leftMs - stepMs) : fire, Math.ceil(stepMs));
      if (!keepsAlive) timer.unref();
    };
    arm(delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
  soon(fire) {
    setImmediate(fire);
  },
};

/** The system's random generator. All callers share it, unlike in the simulator, which has one sequence per purpose. */
export const realRandom: Random = {
  float: () => Math.random(),
  bytes: (length) => (globalThis as unknown as { readonly crypto: Crypto }).crypto.getRandomValues(new Uint8Array(length)),
};
