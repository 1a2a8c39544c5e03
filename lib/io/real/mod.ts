/** Creates the `Io` for the real machine. Only this folder may use the APIs of Bun and Node. */
import { broken } from "../../base/mod.ts";
import { createCpu } from "../cpu.ts";
import { createDeadlines } from "../deadline.ts";
import type { Io, Timers } from "../io.ts";
import { realClock, realRandom, realTimers } from "./clock.ts";
import { DirectBuffers } from "./disk/direct_buffers.ts";
import { createRealDisk } from "./disk/disk.ts";
import { collectGarbage, GarbageRelief, type MemoryLimits } from "./garbage.ts";
import { IdleMemory } from "./idle_memory.ts";
import { createRealNet } from "./net/net.ts";
import type { openObjectStore } from "./objects/open.ts";
import { processMeter } from "./process.ts";
import { deno, isBun } from "./runtime.ts";

export { realClock };

export interface RealIoOptions {
  /**
   * Handles a fatal error that was reported with `io.fatal`. A standalone broker logs the error and exits. An embedded broker only stops.
   */
  readonly onFatal: (exitCode: number, why: string) => void;
  /**
   * Resident memory above which garbage is collected early. Set this limit only if the process runs nothing but the broker. Absent or 0
   * means no early collection, and that an idle process keeps its buffers.
   */
  readonly residentSoftLimitBytes?: number;
  /** Memory that the process may use. A low limit starts the early collection sooner. Default: the limit of the container. */
  readonly memoryLimitBytes?: number;
}

export function createRealIo(options: RealIoOptions): Io {
  return createIo(options, async (store, machine) => (await import("./objects/open.ts")).openObjectStore(store, machine));
}

/** Creates an `Io` without object stores, so that bundlers leave their code out of an application that uses only the client. */
export function createClientIo(options: RealIoOptions): Io {
  return createIo(options, () => broken("a client opens no object store"));
}

function createIo({ onFatal, residentSoftLimitBytes = 0, memoryLimitBytes }: RealIoOptions, open: typeof openObjectStore): Io {
  const deadlines = createDeadlines(realClock, realTimers);
  // Deno would ask for a further permission.
  const memoryBytes = deno === undefined && process.constrainedMemory() || Infinity;
  const limits = { limitBytes: memoryLimitBytes ?? memoryBytes, softLimitBytes: residentSoftLimitBytes };
  const relief = residentSoftLimitBytes === 0 || !isBun ? null : memoryRelief(limits);
  const direct = new DirectBuffers();
  relief?.onIdle(() => direct.drop());
  return {
    clock: realClock,
    timers: relief?.timers ?? realTimers,
    random: () => realRandom,
    disk: createRealDisk(deadlines, relief, direct),
    net: createRealNet(deadlines, relief, limits.limitBytes),
    cpu: createCpu(deadlines),
    openObjectStore: (options) =>
      open(options, { clock: realClock, timers: realTimers, deadlines, env: process.env, received: (bytes) => relief?.received(bytes) }),
    deadlines,
    memoryBytes,
    fatal: onFatal,
    ...relief === null ? {} : { onIdle: relief.onIdle },
    coveragePoint() {},
  };
}

/** Frees memory above the soft limit, and when the process becomes idle. */
function memoryRelief(limits: MemoryLimits) {
  const garbage = new GarbageRelief(processMeter(), realClock, collectGarbage, limits);
  const idle = new IdleMemory(realTimers, collectGarbage);
  // Long computations read nothing, but run in steps.
  const checking = (fire: () => void) => () => {
    fire();
    garbage.received(0);
  };
  const timers: Timers = {
    after: (delayMs, fire, ...rest) => realTimers.after(delayMs, checking(fire), ...rest),
    soon: (fire) => realTimers.soon(checking(fire)),
  };
  return {
    timers,
    onIdle: (freeMemory: () => void) => idle.onIdle(freeMemory),
    received(byteLength: number) {
      garbage.received(byteLength);
      idle.received(byteLength);
    },
  };
}
