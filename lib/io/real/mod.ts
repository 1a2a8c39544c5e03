/** Creates the `Io` for the real machine. Only this folder may use the APIs of Bun and Node. */
import { createCpu } from "../cpu.ts";
import { createDeadlines } from "../deadline.ts";
import type { Io } from "../io.ts";
import { realClock, realRandom, realTimers } from "./clock.ts";
import { DirectBuffers } from "./direct_buffers.ts";
import { createRealDisk } from "./disk.ts";
import { collectGarbage, GarbageRelief } from "./garbage.ts";
import { IdleMemory } from "./idle_memory.ts";
import { createRealNet } from "./net.ts";
import { processMeter } from "./process.ts";
import { isBun } from "./runtime.ts";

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
}

export function createRealIo({ onFatal, residentSoftLimitBytes = 0 }: RealIoOptions): Io {
  const deadlines = createDeadlines(realClock, realTimers);
  const relief = residentSoftLimitBytes === 0 || !isBun ? null : memoryRelief(residentSoftLimitBytes);
  const direct = new DirectBuffers();
  relief?.onIdle(() => direct.drop());
  return {
    clock: realClock,
    timers: realTimers,
    random: () => realRandom,
    disk: createRealDisk(deadlines, relief, direct),
    net: createRealNet(deadlines, relief),
    cpu: createCpu(deadlines),
    deadlines,
    memoryBytes: process.constrainedMemory() || Infinity,
    fatal: onFatal,
    ...relief === null ? {} : { onIdle: relief.onIdle },
    coveragePoint() {},
  };
}

/** Frees memory above the soft limit, and when the process becomes idle. */
function memoryRelief(softLimitBytes: number) {
  const garbage = new GarbageRelief(processMeter(), collectGarbage, softLimitBytes);
  const idle = new IdleMemory(realTimers, collectGarbage);
  return {
    onIdle: (freeMemory: () => void) => idle.onIdle(freeMemory),
    received(byteLength: number) {
      garbage.received(byteLength);
      idle.received(byteLength);
    },
  };
}
