/** Creates the `Io` for the real machine. Only this folder may use the APIs of Bun and Node. */
import { createCpu } from "../cpu.ts";
import { createDeadlines } from "../deadline.ts";
import type { Io } from "../io.ts";
import { realClock, realRandom, realTimers } from "./clock.ts";
import { createRealDisk } from "./disk.ts";
import { collectGarbage, GarbageRelief } from "./garbage.ts";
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
   * means no early collection.
   */
  readonly residentSoftLimitBytes?: number;
}

export function createRealIo({ onFatal, residentSoftLimitBytes = 0 }: RealIoOptions): Io {
  const deadlines = createDeadlines(realClock, realTimers);
  const relief = residentSoftLimitBytes === 0 || !isBun ? null : new GarbageRelief(processMeter(), collectGarbage, residentSoftLimitBytes);
  return {
    clock: realClock,
    timers: realTimers,
    random: () => realRandom,
    disk: createRealDisk(deadlines, relief),
    net: createRealNet(deadlines, relief),
    cpu: createCpu(deadlines),
    deadlines,
    fatal: onFatal,
    coveragePoint() {},
  };
}
