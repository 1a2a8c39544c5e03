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
 * Runs at most `SYNCS_MAX` calls at once. Queued calls run in order of arrival. A call whose deadline passes in the queue is not started.
 */
export class SyncGate {
  readonly #deadlines: Deadlines;
  readonly #waiting = new Set<() => void>();
  #running = 0;
  readonly #ended = () => {
    this.#running--;
    for (const start of this.#waiting) {
      this.#waiting.delete(start);
      return start();
    }
  };

  constructor(deadlines: Deadlines) {
    this.#deadlines = deadlines;
  }

  run(deadline: Deadline, start: () => Promise<void>): Promise<void> {
    if (this.#running < SYNCS_MAX) return this.#start(start);
    if (this.#waiting.size >= SYNC_QUEUE_MAX) return Promise.reject(new IoFailed("sync", "queue", "EAGAIN"));
    return new Promise((resolve, reject) => {
      const begin = () => {
        waker.cancel();
        this.#start(start).then(resolve, reject);
      };
      const waker = this.#deadlines.wake(deadline, () => {
        if (this.#waiting.delete(begin)) reject(new DeadlineExceeded(deadline.op, "sync queue", 0));
      });
      this.#waiting.add(begin);
    });
  }

  #start(start: () => Promise<void>): Promise<void> {
    this.#running++;
    const work = start();
    work.then(this.#ended, this.#ended);
    return work;
  }
}
