/**
 * Disconnects a Raft leader shortly after its election, while its new entries are only partly replicated.
 * This tests Raft's rule for committing entries from earlier terms (Raft thesis, figure 3.7).
 */
import type { NodeId } from "../../protocol/mod.ts";
import type { Message } from "../../raft/mod.ts";

export interface NodeIsolation {
  isolate(node: NodeId, forMs: number): void;
  reconnect(node: NodeId): void;
}

interface PlannedIsolation {
  readonly messages: number;
  readonly forMs: number;
}

export class LeaderIsolation {
  readonly #links: NodeIsolation;
  /** The highest term in which a leader has sent a message. */
  #term = 0;
  #next: PlannedIsolation | null = null;
  #current: PlannedIsolation & { readonly leader: NodeId; left: number } | null = null;
  #isolated: NodeId | null = null;

  constructor(links: NodeIsolation) {
    this.#links = links;
  }

  /** Schedules the isolation of the next elected leader. Replaces any isolation that is still waiting for an election. */
  isolateNext(shot: PlannedIsolation): void {
    this.#next = shot;
  }

  /** Counts the messages of a new leader, and isolates it when the limit set by `isolateNext` is reached. Call this before every send. */
  beforeSend({ kind, from, term }: Message): void {
    if (kind !== "append" && kind !== "snapshot" || term < this.#term) return;
    if (term > this.#term) {
      this.#term = term;
      this.#current = this.#next && { ...this.#next, leader: from, left: this.#next.messages };
      this.#next = null;
    }
    if (this.#current === null || this.#current.left-- > 0) return;
    if (this.#isolated !== null) this.#links.reconnect(this.#isolated);
    this.#links.isolate(this.#isolated = this.#current.leader, this.#current.forMs);
    this.#current = null;
  }
}
