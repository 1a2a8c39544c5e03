/**
 * Delays forwarded requests until this node's metadata has caught up with the sender's. Otherwise a new leader that has not yet learned of
 * its election would refuse the requests, and clients would back off.
 */
import type { Timer } from "../../io/mod.ts";
import type { Services } from "../services.ts";

/** Maximum delay of a request. After this time, the request is executed even if this node's metadata is still older than the sender's. */
const WAIT_MS = 500;

export class EarlyRequests {
  /** Delayed requests in arrival order, each with the metadata Raft index that it is waiting for. */
  #waiting: { readonly index: number; readonly start: () => void }[] = [];
  #watching: { cancel(): void } | null = null;
  #timer: Timer | null = null;

  /**
   * Delays a request until the local metadata reaches Raft index `index`, then calls `start`. Waits at most `WAIT_MS`. Requests start in
   * arrival order.
   */
  add(index: number, { controller, io }: Services, start: () => void): void {
    if (this.#waiting.length === 0 && controller.image.index >= index) return start();
    this.#waiting.push({ index, start });
    if (this.#watching !== null) return;
    this.#watching = controller.onApplied((_delta, image) => this.#startUntil(image.index));
    this.#timer = io.timers.after(WAIT_MS, () => this.#startUntil(Infinity));
  }

  close(): void {
    this.#waiting = [];
    this.#stop();
  }

  #startUntil(index: number): void {
    while (this.#waiting.length > 0 && this.#waiting[0]!.index <= index) this.#waiting.shift()!.start();
    if (this.#waiting.length === 0) this.#stop();
  }

  #stop(): void {
    this.#watching?.cancel();
    this.#timer?.cancel();
    this.#watching = this.#timer = null;
  }
}
