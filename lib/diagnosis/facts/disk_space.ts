/**
 * Measures the free space of the data directory for the metrics. Concurrent scrapes share one query with a short timeout, so a hung disk
 * does not block them.
 */
import { DeadlineExceeded, type Deadlines, IoFailed } from "../../io/mod.ts";
import type { Services } from "../../broker/mod.ts";

export interface Space {
  readonly totalBytes: number;
  readonly usableBytes: number;
}

const ANSWER_MS = 500;

export class DiskSpace {
  readonly #storage: Pick<Services["storage"], "usage">;
  readonly #deadlines: Deadlines;
  #asking: Promise<Space | null> | null = null;

  constructor(storage: Pick<Services["storage"], "usage">, deadlines: Deadlines) {
    this.#storage = storage;
    this.#deadlines = deadlines;
  }

  /** Returns the size and the free space, or null if the disk does not respond in time. */
  look(): Promise<Space | null> {
    return this.#asking ??= this.#ask().finally(() => this.#asking = null);
  }

  async #ask(): Promise<Space | null> {
    try {
      return await this.#storage.usage(this.#deadlines.in("metrics.space", ANSWER_MS));
    } catch (error) {
      if (error instanceof DeadlineExceeded || error instanceof IoFailed) return null;
      throw error;
    }
  }
}
