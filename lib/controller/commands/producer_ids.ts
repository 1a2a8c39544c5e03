/** Allocates producer ids from blocks reserved through Raft (KIP-730). An id is handed out only after its reservation is committed. */
import { type ProducerId, producerId } from "../../protocol/mod.ts";

const IDS_PER_MS = 1_000;
/** The year 2200. It keeps ids below 2^53 on a machine with a wrong clock. */
const WALL_MS_MAX = 7_258_118_400_000;

/**
 * Returns the lowest id for a block that is reserved at this time. So a cluster never repeats the ids of a cluster that it replaces, or of
 * its own later state after an old data directory was put back. A producer from there may still run, and the broker would take its batches
 * for duplicates (decision 72).
 */
export const firstIdAt = (wallMs: number): number => Math.floor(Math.min(wallMs, WALL_MS_MAX)) * IDS_PER_MS;

export class ProducerIds {
  readonly #reserve: () => Promise<ProducerId>;
  readonly #blockSize: number;
  #next = 0;
  #end = 0;
  #reserving: Promise<void> | null = null;

  /** @param reserve reserves a block of `blockSize` ids through Raft and returns the first id. */
  constructor(reserve: () => Promise<ProducerId>, blockSize: number) {
    this.#reserve = reserve;
    this.#blockSize = blockSize;
  }

  async next(): Promise<ProducerId> {
    while (this.#next >= this.#end) {
      // Concurrent callers share one reservation.
      this.#reserving ??= this.#refill().finally(() => this.#reserving = null);
      await this.#reserving;
    }
    return producerId(this.#next++);
  }

  async #refill(): Promise<void> {
    const first = await this.#reserve();
    this.#next = first;
    this.#end = first + this.#blockSize;
  }
}
