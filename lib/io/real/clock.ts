/** Clocks, timers and randomness of the machine. */
import type { Clock, Random, Timer, Timers } from "../io.ts";
import { isBun } from "./runtime.ts";

export const realClock: Clock = {
  mono: () => performance.now(),
  wall: () => Date.now(),
};

/** Maximum delay of `setTimeout`. With a longer delay, which some settings allow, it would fire at once. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** A value that never changes. `Atomics.waitAsync` on it always times out, which makes a timer with sub-millisecond precision. */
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
    // `setTimeout` has a resolution of 1 ms. The timeout of `waitAsync` is precise, but only in Bun, and it does not keep the process alive.
    if (!isBun || delayMs <= 0) return void setTimeout(fire, delayMs);
    const keepAlive = setTimeout(() => {}, DELAY_MS_MAX);
    void Promise.resolve(Atomics.waitAsync(UNCHANGED, 0, 0, delayMs).value).then(() => {
      clearTimeout(keepAlive);
      fire();
    });
  },
};

/** Uses the system's generator for all purposes. Only the simulator needs separate sequences. */
export const realRandom: Random = {
  float: () => Math.random(),
  bytes: (length) => (globalThis as unknown as { readonly crypto: Crypto }).crypto.getRandomValues(new Uint8Array(length)),
};
