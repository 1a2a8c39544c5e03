/**
 * Wraps a target to detect two more kinds of failure: excessive memory use, and errors that the target did not catch, such as unhandled
 * rejections. Needs its own process.
 */
import { type MemoryUse, MemoryWatch } from "./memory.ts";
import { type Input, must, type Target } from "./target.ts";
import { lasts } from "../../support/wait.ts";

const MEMORY_BYTES_MAX = 64 * 1024 * 1024;
const LATE_MS = 30;
const mib = (bytes: number): string => `${Math.ceil(bytes / 1024 / 1024)} MiB`;

/** Call at most once per process. */
export function guarded(target: Target): Target {
  const memoryMax = target.memoryBytesMax ?? MEMORY_BYTES_MAX;
  const memory = new MemoryWatch();
  const uncaught: unknown[] = [];
  for (const event of ["unhandledRejection", "uncaughtException"] as const) {
    process.on(event, (error: unknown) => void uncaught.push(error));
  }

  const throwUncaught = (): void => {
    if (uncaught.length > 0) throw uncaught.splice(0)[0];
  };

  const measure = async (input: Input): Promise<MemoryUse> => {
    memory.begin();
    const pending = target.check(input);
    if (pending !== undefined) await pending;
    const memoryUse = memory.end();
    // Unhandled rejections are reported in the next event-loop turn.
    await new Promise((resolve) => setImmediate(resolve));
    throwUncaught();
    return memoryUse;
  };

  return {
    ...target,
    async check(input) {
      let memoryUse = await measure(input);
      if (memoryUse.grown > memoryMax && memoryUse.largest <= memoryMax) {
        // The heap growth may not come from this input. Check it a second time.
        Bun.gc(true);
        memoryUse = await measure(input);
      }
      if (memoryUse.grown <= memoryMax && memoryUse.largest <= memoryMax) return;
      // Free the memory, so that it does not count for the next input.
      Bun.gc(true);
      must(
        memoryUse.largest <= memoryMax,
        () => `A buffer of ${mib(memoryUse.largest)} was allocated, but only ${mib(memoryMax)} are allowed`,
      );
      must(false, () => `The input used ${mib(memoryUse.grown)} of memory, but only ${mib(memoryMax)} are allowed`);
    },
    async close() {
      await target.close?.();
      // Wait for timers of the last input.
      await lasts(LATE_MS);
      throwUncaught();
    },
  };
}
