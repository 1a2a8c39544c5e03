/**
 * Starts the forwarded requests of one client in order, under the rules for this node's own connections. The connection between two nodes
 * carries many clients, so it cannot be paused. The node that has sent the requests counts their memory.
 */
import type { KafkaServer } from "../connections/listener.ts";
import { type DeferredConnection, MILLISECOND_LOAD_BYTES, type RecentLoad, REQUEST_LOAD_BYTES } from "../connections/recent_load.ts";
import type { WaitingProducer } from "../connections/waiting_producers.ts";
import type { Piece } from "../../io/mod.ts";
import { apiKeyAt } from "../connections/frame_reader.ts";
import type { Origin } from "../router.ts";

/** The connection on which the requests have arrived. */
export interface SharedLink {
  /** Returns true if too many responses are unsent. In that case, calls the client's `onNextTurn` later. */
  mustWait(client: DeferredConnection): boolean;
  /** Whether a handler has just started whose work follows after an `await`, where the turn limit does not see it yet. */
  hasUnseenWork: boolean;
}

export class ClientQueue implements WaitingProducer, DeferredConnection {
  readonly #server: KafkaServer;
  readonly #link: SharedLink;
  readonly #load: RecentLoad;
  readonly #waiting: { readonly frame: Piece; readonly origin: Origin }[] = [];

  constructor(server: KafkaServer, link: SharedLink, load: RecentLoad) {
    this.#server = server;
    this.#link = link;
    this.#load = load;
  }

  get isLight(): boolean {
    return this.#load.isLow && (this.#waiting[0]?.frame.bytes.length ?? 0) <= this.#server.limits.lightFrameBytesMax;
  }

  get loadRank(): number {
    return this.#load.rank;
  }

  add(frame: Piece, origin: Origin): void {
    if (this.#waiting.push({ frame, origin }) === 1) this.#startAll();
  }

  onDiskReady(): void {
    this.#startAll();
  }

  onNextTurn(): void {
    this.#server.router.services.io.timers.soon(() => this.#startAll());
  }

  close(): void {
    this.#waiting.length = 0;
    this.#server.router.waitingProducers.forget(this);
  }

  #startAll(): void {
    while (this.#waiting.length > 0) {
      const { frame, origin } = this.#waiting[0]!;
      if (!origin.isClosed && this.#mustWait(apiKeyAt(frame.bytes, 0))) return;
      this.#waiting.shift();
      if (!origin.isClosed) this.#start(frame, origin);
    }
  }

  /** Returns true if the next request must wait. In that case, `#startAll` runs again later. */
  #mustWait(apiKey: number): boolean {
    const { router, turnLimit } = this.#server;
    if (this.#link.hasUnseenWork && !router.isPipelined(apiKey)) {
      this.onNextTurn();
      return true;
    }
    return router.mustWaitForDisk(apiKey, this) || this.#link.mustWait(this) || turnLimit.mustWait(this);
  }

  #start(frame: Piece, origin: Origin): void {
    const { router } = this.#server;
    const { clock } = router.services.io;
    const startedAt = clock.mono();
    router.route(frame, origin);
    const now = clock.mono();
    this.#load.add(frame.bytes.length + REQUEST_LOAD_BYTES + (now - startedAt) * MILLISECOND_LOAD_BYTES, now);
    // A pipelined API does its work before its first `await`.
    if (origin.replies.unanswered === 0 || router.isPipelined(origin.latestApiKey)) return;
    this.#link.hasUnseenWork = true;
    void Promise.resolve().then(() => this.#link.hasUnseenWork = false);
  }
}
