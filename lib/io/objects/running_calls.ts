/** The calls of one object store that have not ended, so that `ObjectStore.close` can fail them and release their timers. */
import type { Deadline, Deadlines } from "../deadline.ts";
import { IoFailed } from "../errors.ts";

export class RunningCalls {
  readonly #deadlines: Deadlines;
  readonly #url: string;
  readonly #rejecters = new Set<(error: Error) => void>();
  #isClosed = false;

  constructor(deadlines: Deadlines, url: string) {
    this.#deadlines = deadlines;
    this.#url = url;
  }

  /** Like `Deadlines.guard`. Does not begin the work after `close`. */
  async run<T>(deadline: Deadline, work: () => Promise<T>): Promise<T> {
    if (this.#isClosed) throw this.#closedError();
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    this.#rejecters.add(reject);
    work().then(resolve, reject);
    try {
      return await this.#deadlines.guard(deadline, this.#url, promise);
    } finally {
      this.#rejecters.delete(reject);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const reject of this.#rejecters) reject(this.#closedError());
  }

  #closedError(): IoFailed {
    return new IoFailed("use", this.#url, "ECANCELED", { reason: "the node has stopped" });
  }
}
