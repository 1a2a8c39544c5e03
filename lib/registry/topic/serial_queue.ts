/** Runs the jobs of the schema registry one at a time, in the order of their arrival. */
import type { Deadline, Io } from "../../io/mod.ts";
import { RegistryError } from "../state/mod.ts";

/** Further jobs are refused. */
const JOBS_MAX = 1_000;

export class SerialQueue {
  readonly #io: Pick<Io, "clock">;
  #last: Promise<void> = Promise.resolve();
  #count = 0;

  constructor(io: Pick<Io, "clock">) {
    this.#io = io;
  }

  /** @throws {RegistryError} without starting the job, if the queue is full or the deadline has passed. */
  async run<T>(deadline: Deadline, job: () => Promise<T>): Promise<T> {
    if (this.#count >= JOBS_MAX) throw busy();
    const earlier = this.#last;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#last = promise;
    this.#count++;
    try {
      await earlier;
      if (this.#io.clock.mono() >= deadline.at) throw busy();
      return await job();
    } finally {
      this.#count--;
      resolve();
    }
  }
}

export const busy = (): RegistryError => new RegistryError("unavailable", "The schema registry has too much work: retry in a moment");
