/**
 * Kills the process if the main thread hangs, for example in an endless loop.
 *
 * A watchdog thread wakes up at intervals and checks whether the main thread has made progress. The limit counts the processor time of the
 * process. So a suspended machine, or one that is busy with other processes, is not mistaken for a hang.
 */
import { Worker } from "node:worker_threads";

export interface StallWatch {
  /** Reports that an operation has started. @param what message to print if the operation hangs, at most 400 bytes. */
  begins(what: string): void;
  /** Reports that the operation has ended. */
  ends(): void;
}

/** Number of times that the watchdog wakes up within the limit. */
const CHECKS_IN_LIMIT = 20;
const TEXT_BYTES = 400;
/**
 * Indexes into the integer array that the main thread shares with the watchdog thread:
 * - `BEGUN`: number of operations started so far.
 * - `RUNS`: 1 while an operation is running.
 * - `LENGTH`: length of the message to print if the operation hangs.
 * - `WAITED_FOR`: a dummy value that the watchdog passes to `Atomics.wait` to sleep.
 *
 * `NUMBERS` is the length of the array.
 */
const [BEGUN, RUNS, LENGTH, WAITED_FOR, NUMBERS] = [0, 1, 2, 3, 4];

const THREAD = `
const { workerData: { shared, limitMs } } = require("node:worker_threads");
const { writeSync } = require("node:fs");
const numbers = new Int32Array(shared, 0, ${NUMBERS});
for (let last = -1, usageAtProgress;;) {
  Atomics.wait(numbers, ${WAITED_FOR}, 0, limitMs / ${CHECKS_IN_LIMIT});
  const begun = Atomics.load(numbers, ${BEGUN});
  const isSameOperation = begun === last && Atomics.load(numbers, ${RUNS}) === 1;
  if (!isSameOperation) usageAtProgress = process.cpuUsage();
  last = begun;
  const { user, system } = process.cpuUsage(usageAtProgress);
  if ((user + system) / 1000 < limitMs) continue;
  const text = new Uint8Array(shared, ${NUMBERS * 4}, Atomics.load(numbers, ${LENGTH}));
  writeSync(2, Buffer.concat([text, Buffer.from("\\n")]));
  process.kill(process.pid, "SIGKILL");
}`;

/** Starts a watchdog thread that kills the process if an operation on the main thread uses `limitMs` of processor time. */
export function watchStall(limitMs: number): StallWatch {
  const shared = new SharedArrayBuffer(NUMBERS * 4 + TEXT_BYTES);
  const numbers = new Int32Array(shared, 0, NUMBERS);
  const text = new Uint8Array(shared, NUMBERS * 4, TEXT_BYTES);
  const thread = new Worker(THREAD, { eval: true, workerData: { shared, limitMs } });
  thread.unref();
  return {
    begins(what) {
      const bytes = new TextEncoder().encode(what).subarray(0, TEXT_BYTES);
      text.set(bytes);
      Atomics.store(numbers, LENGTH, bytes.length);
      Atomics.store(numbers, RUNS, 1);
      Atomics.add(numbers, BEGUN, 1);
    },
    ends: () => void Atomics.store(numbers, RUNS, 0),
  };
}
