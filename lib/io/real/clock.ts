/** Clocks, timers and randomness of the machine. */
import type { Clock, Random, Timer, Timers } from "../io.ts";
import { isBun } from "./runtime.ts";

export const realClock: Clock = {
  mono: () => performance.now(),
  wall: () => Date.now(),
};

/** Maximum delay that `setTimeout` supports. A longer delay would fire at once, so longer timers are split into several steps. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** Dummy value on which `Atomics.waitAsync` waits. It never changes, so each wait times out and acts as a sub-millisecond timer. */
const UNCHANGED = new Int32Array(new SharedArrayBuffer(4));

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
  precisely(delayMs, fire) {
    // `setTimeout` has a resolution of 1 ms. The timeout of `waitAsync` is precise, but only in Bun, and does not keep the process alive.
    if (!isBun || delayMs <= 0) return void setTimeout(fire, delayMs);
    const keepAlive = setTimeout(() => {}, DELAY_MS_MAX);
    void Promise.resolve(Atomics.waitAsync(UNCHANGED, 0, 0, delayMs).value).then(() => {
      clearTimeout(keepAlive);
      fire();
    });
  },
};

/** The system's random generator. All callers share it, unlike in the simulator, which has one sequence per purpose. */
export const realRandom: Random = {
  float: () => Math.random(),
  bytes: (length) => (globalThis as unknown as { readonly crypto: Crypto }).crypto.getRandomValues(new Uint8Array(length)),
};
