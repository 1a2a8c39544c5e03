/**
 * Clocks, timers and randomness of the machine. They follow real time even if a test uses fake timers (decision 62), so no other file may
 * use the global timers and clocks.
 */
import { File } from "node:buffer";
import { createRequire } from "node:module";
import type { Clock, Random, Timer, Timers } from "../io.ts";
import { deno, isBun } from "./runtime.ts";

// Copies keep working when a test replaces the globals later.
const { setTimeout, clearTimeout, setImmediate } = globalThis;
const { now: dateNow } = Date;

/** Returns whether a test replaced the timer function before this file was loaded. */
const isFake = (timer: object | undefined, name: string): boolean =>
  typeof timer !== "function" || timer.name !== name || "clock" in timer || "_isMockFunction" in timer;

const builtIn = (name: string): unknown => createRequire(import.meta.url)(name);
const newChannel = () => new (builtIn("node:worker_threads") as typeof import("node:worker_threads")).MessageChannel();

/** Reads the system's clock in a way that no library fakes. Slower than `Date.now`. */
const systemWall = (): number => new File([], "").lastModified;

function nodeMono(): () => number {
  // In Node.js 20, even the original `performance.now` stops if `process.hrtime` is fake.
  const { uptime } = process;
  if (deno === undefined) return () => uptime() * 1000;
  const { performance } = builtIn("node:perf_hooks") as typeof import("node:perf_hooks");
  return performance.now.bind(performance);
}

/** The fake timers of `bun:test` stop all monotonic clocks. The wall clock replaces them meanwhile. */
function bunMono(): () => number {
  const isStopped = () => "clock" in globalThis.setTimeout;
  const startedFake = isStopped();
  const originMs = systemWall() - Bun.nanoseconds() / 1e6;
  let lastMs = 0;
  return () => lastMs = Math.max(lastMs, startedFake || isStopped() ? systemWall() - originMs : Bun.nanoseconds() / 1e6);
}

/** If `Date.now` moves away from the monotonic clock by this much, it is fake or the system's clock was set. */
const WALL_DRIFT_MS_MAX = 2;

function createClock(mono: () => number): Clock {
  let originMs = systemWall() - mono();
  return {
    mono,
    wall() {
      const claimedMs = dateNow();
      if (Math.abs(claimedMs - originMs - mono()) < WALL_DRIFT_MS_MAX) return claimedMs;
      const wallMs = systemWall();
      originMs = wallMs - mono();
      return wallMs;
    },
  };
}

export const realClock: Clock = createClock(isBun ? bunMono() : nodeMono());

/** Maximum delay that `setTimeout` supports. A longer delay would fire at once, so longer timers are split into several steps. */
const DELAY_MS_MAX = 2 ** 31 - 1;

const hasFakeTimeout = isFake(setTimeout, "setTimeout");

export const realTimers: Timers = {
  after(delayMs, fire, keepsAlive = true): Timer {
    if (hasFakeTimeout) return afterWait(delayMs, fire, keepsAlive);
    if (delayMs > DELAY_MS_MAX) {
      let step = realTimers.after(DELAY_MS_MAX, () => step = realTimers.after(delayMs - DELAY_MS_MAX, fire, keepsAlive), keepsAlive);
      return { cancel: () => step.cancel() };
    }
    const timer = setTimeout(fire, Math.ceil(delayMs));
    if (!keepsAlive) timer.unref();
    return { cancel: () => clearTimeout(timer) };
  },
  soon: isFake(setImmediate, "setImmediate") ? afterMessage : (fire) => void setImmediate(fire),
};

/** Replaces a fake `setTimeout` with the timeout of `Atomics.waitAsync`. */
function afterWait(delayMs: number, fire: () => void, keepsAlive: boolean): Timer {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  // The wait does not keep the process alive, but a port with a listener does.
  const port = keepsAlive ? newChannel().port1.on("message", fire) : null;
  let isCancelled = false;
  void Promise.resolve(Atomics.waitAsync(cell, 0, 0, Math.max(1, Math.ceil(delayMs))).value).then(() => {
    port?.close();
    if (!isCancelled) fire();
  });
  return {
    cancel() {
      isCancelled = true;
      Atomics.notify(cell, 0);
    },
  };
}

/** Replaces a fake `setImmediate`. Each call has its own channel, because one channel delivers many messages in the same turn. */
function afterMessage(fire: () => void): void {
  const { port1, port2 } = newChannel();
  port1.once("message", () => {
    port1.close();
    fire();
  });
  port2.postMessage(null);
}

/** The system's random generator. All callers share it, unlike in the simulator, which has one sequence per purpose. */
export const realRandom: Random = {
  float: () => Math.random(),
  bytes: (length) => (globalThis as unknown as { readonly crypto: Crypto }).crypto.getRandomValues(new Uint8Array(length)),
};
