/**
 * Runs CPU jobs such as compression: at most two at a time, the others wait in a queue of limited length (HAZARDS N5). Starts no threads:
 * a job either uses the runtime's thread pool (zlib) or is short.
 */
import type { Deadline, Deadlines } from "./deadline.ts";
import { DeadlineExceeded, Overloaded } from "./errors.ts";
import type { Cpu } from "./io.ts";

const RUNNING_MAX = 2;
export const CPU_QUEUE_MAX = 1024;

/**
 * Creates the queue of CPU jobs. A job is skipped if its deadline passes while it is queued. If the queue is full (`CPU_QUEUE_MAX`), `run`
 * throws `Overloaded`.
 */
export function createCpu(deadlines: Deadlines): Cpu {
  const waiting = new Set<() => void>();
  let running = 0;

  function next(): void {
    running--;
    for (const start of waiting) {
      waiting.delete(start);
      start();
      return;
    }
  }

  async function start<T>(job: () => T | Promise<T>): Promise<T> {
    running++;
    try {
      return await job();
    } finally {
      next();
    }
  }

  function enqueue<T>(job: () => T | Promise<T>, deadline: Deadline): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const begin = () => {
        waker.cancel();
        deadlines.guard(deadline, "cpu job", start(job)).then(resolve, reject);
      };
      const waker = deadlines.wake(deadline, () => {
        if (waiting.delete(begin)) reject(new DeadlineExceeded(deadline.op, "cpu queue", 0));
      });
      waiting.add(begin);
    });
  }

  return {
    run(job, deadline) {
      if (running < RUNNING_MAX) return deadlines.guard(deadline, "cpu job", start(job));
      if (waiting.size >= CPU_QUEUE_MAX) return Promise.reject(new Overloaded("cpu jobs", CPU_QUEUE_MAX));
      return enqueue(job, deadline);
    },
  };
}
