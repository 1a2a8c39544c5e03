/**
 * Delays connections whose next request appends records, while the disk is slower than the producers. The request stays in the socket until the
 * commit queue is shorter. Producers then send more slowly and get no errors, and all other requests are served as usual.
 */
import type { Backpressure } from "../storage/types.ts";

export interface WaitingProducer {
  /** Called when the commit queue is short again. The producer's connection then continues to read requests. */
  onDiskReady(): void;
}

export class WaitingProducers {
  readonly #backpressure: Backpressure;
  /** Producer connections that wait for the disk, oldest first so that none starves. */
  readonly #waiting = new Set<WaitingProducer>();
  #isHeld = false;

  constructor(backpressure: Backpressure) {
    this.#backpressure = backpressure;
    backpressure.onChange((paused) => {
      if (!paused && !this.#isHeld) this.#resume();
    });
  }

  /** Returns whether the producer must wait. If so, calls its `onDiskReady` later. */
  mustWait(producer: WaitingProducer): boolean {
    if (!this.#backpressure.paused && !this.#isHeld) return false;
    this.#waiting.add(producer);
    return true;
  }

  /** Makes all producers wait until `resume`, while other nodes take over the partitions of this one. */
  hold(): void {
    this.#isHeld = true;
  }

  resume(): void {
    this.#isHeld = false;
    if (!this.#backpressure.paused) this.#resume();
  }

  /** Removes a producer whose connection has closed. */
  forget(producer: WaitingProducer): void {
    this.#waiting.delete(producer);
  }

  #resume(): void {
    const producers = [...this.#waiting];
    this.#waiting.clear();
    for (const producer of producers) producer.onDiskReady();
  }
}
