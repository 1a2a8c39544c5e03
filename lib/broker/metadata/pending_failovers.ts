/**
 * Delays Metadata responses that would name a leader whose process has probably just ended, until the failover is committed.
 *
 * Clients ask for metadata milliseconds after they lose a connection. If librdkafka gets the dead leader then, it asks again only at its
 * next scan, up to a second later.
 */
import type { Controller } from "../../controller/types.ts";
import { type Deadline, type Io, nextTurn } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import type { TopicImage } from "../../state/mod.ts";

/** The state of this node's connections to the other nodes. */
export interface PeerEvents {
  /** Returns the time at which a node closed all its connections. Null if it never did, or has reconnected. */
  downSince(node: NodeId): number | null;
  onPeerUp(listener: () => void): void;
}

/** Time after the loss of a connection for which responses wait. A longer wait would be no better than the next scan of librdkafka. */
const WAIT_MS = 1_000;

export class PendingFailovers {
  readonly #io: Io;
  readonly #controller: Pick<Controller, "image" | "onApplied">;
  readonly #peers: PeerEvents;
  /** One callback for each waiting request. A connection has at most one such request. */
  readonly #waiting = new Set<() => void>();
  /** Resolves when the latest request that has stopped waiting may continue. */
  #lastTurn = Promise.resolve();

  constructor(io: Io, controller: Pick<Controller, "image" | "onApplied">, peers: PeerEvents) {
    this.#io = io;
    this.#controller = controller;
    this.#peers = peers;
    const check = (): void => this.#waiting.forEach((checkOne) => checkOne());
    controller.onApplied(check);
    peers.onPeerUp(check);
  }

  /**
   * Waits until each leader of these topics that has just gone down is fenced or has reconnected. Never fails: at the deadline, the caller
   * responds with the metadata that it has.
   */
  async settled(topics: () => readonly TopicImage[], deadline: Deadline): Promise<void> {
    const leads = (id: NodeId) => topics().some(({ partitions }) => partitions.some(({ leader }) => leader === id));
    const leaders = [...this.#controller.image.brokers.keys()].filter((id) => this.#isPending(id) && leads(id));
    if (leaders.length === 0) return;
    const at = Math.min(deadline.at, Math.max(...leaders.map((id) => this.#peers.downSince(id)!)) + WAIT_MS);
    await new Promise<void>((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#waiting.delete(check);
        resolve();
      };
      const check = (): void => {
        if (!leaders.some((id) => this.#isPending(id))) end();
      };
      const timer = this.#io.deadlines.wake({ op: "await failover", at }, end);
      this.#waiting.add(check);
    });
    // All clients ask at the same time, and a response may list thousands of topics. One response per turn keeps the turns short.
    await (this.#lastTurn = this.#lastTurn.then(() => nextTurn(this.#io)));
  }

  #isPending(id: NodeId): boolean {
    const downSince = this.#peers.downSince(id);
    return downSince !== null && this.#io.clock.mono() < downSince + WAIT_MS && this.#controller.image.brokers.get(id)?.fenced === false;
  }
}
