/**
 * Applies backpressure to producers while the disk cannot keep up. The broker leaves their Produce requests unread in the socket until the
 * disk's write queue has shrunk. Producers slow down without getting errors, and other connections are served as usual.
 * Light producers pass while the queue has a reserve.
 */
import type { Backpressure } from "../../storage/types.ts";
import { type Ranked, takeLightestFirst } from "./recent_load.ts";

export interface WaitingProducer extends Ranked {
  /** Called when the disk has caught up. The producer's connection then resumes reading requests. */
  onDiskReady(): void;
}

export class WaitingProducers {
  readonly #backpressure: Backpressure;
  /** Producer connections that wait for the disk. */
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
    const { paused, hasReserve } = this.#backpressure;
    if (!this.#isHeld && (!paused || (hasReserve && producer.isLight))) return false;
    this.#waiting.add(producer);
    return true;
  }

  /** Blocks all producers until `resume` is called. Used while this node hands its partitions over to other nodes. */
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
    for (const producer of takeLightestFirst(this.#waiting)) producer.onDiskReady();
  }
}
