/**
 * Limits the number of concurrent disk syncs, because each hung sync blocks a thread of the runtime's shared pool. Syncs over the limit
 * wait in a queue until they can run or their deadline passes.
 */
import type { Deadline, Deadlines } from "./deadline.ts";
import { DeadlineExceeded, IoFailed } from "./errors.ts";

/** Maximum number of fdatasync, fsync and O_DSYNC calls in progress: one group commit and one background sync. */
const SYNCS_MAX = 2;
/** Maximum queue length. It is reached only if a caller ignores backpressure. */
const SYNC_QUEUE_MAX = 4096;

/**
 * Runs at most `runningMax` calls at once. Queued calls run in order of arrival. A call whose deadline passes in the queue is not started.
 */
export class SyncGate {
  readonly #deadlines: Deadlines;
  readonly #runningMax: number;
  readonly #name: string;
  readonly #waiting = new Set<() => void>();
  #running = 0;
  readonly #ended = () => {
    this.#running--;
    for (const start of this.#waiting) {
      this.#waiting.delete(start);
      return start();
    }
  };

  constructor(deadlines: Deadlines, runningMax = SYNCS_MAX, name = "sync queue") {
    this.#runningMax = runningMax;
    this.#name = name;
    this.#deadlines = deadlines;
  }

  run<T>(deadline: Deadline, start: () => Promise<T>): Promise<T> {
    if (this.#running < this.#runningMax) return this.#start(start);
    if (this.#waiting.size >= SYNC_QUEUE_MAX) return Promise.reject(new IoFailed("sync", "queue", "EAGAIN"));
    return new Promise((resolve, reject) => {
      const begin = () => {
        waker.cancel();
        this.#start(start).then(resolve, reject);
      };
      const waker = this.#deadlines.wake(deadline, () => {
        if (this.#waiting.delete(begin)) reject(new DeadlineExceeded(deadline.op, this.#name, 0));
      });
      this.#waiting.add(begin);
    });
  }

  #start<T>(start: () => Promise<T>): Promise<T> {
    this.#running++;
    const work = start();
    work.then(this.#ended, this.#ended);
    return work;
  }
}
