/** Allocates producer ids from blocks reserved through Raft (KIP-730). An id is handed out only after its reservation is committed. */
import { type ProducerId, producerId } from "../../protocol/mod.ts";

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
