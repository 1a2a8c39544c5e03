/** Clocks, timers and randomness of the machine. */
import type { Clock, Random, Timer, Timers } from "../io.ts";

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
    // The system's timers have a resolution of 1 ms. This timeout is precise to some microseconds.
    const { async, value } = Atomics.waitAsync(UNCHANGED, 0, 0, delayMs);
    if (async) void value.then(fire);
    else setImmediate(fire);
  },
};

/** Uses the system's generator for all purposes. Only the simulator needs separate sequences. */
export const realRandom: Random = {
  float: () => Math.random(),
  bytes: (length) => (globalThis as unknown as { readonly crypto: Crypto }).crypto.getRandomValues(new Uint8Array(length)),
};
