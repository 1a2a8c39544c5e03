/**
 * Tracks how long this node must refuse to vote, to protect the leader's lease. After a message from the leader, the node refuses votes for
 * `voteRefusalMs`, or until it learns that this leader has stepped down.
 */
import type { RaftSettings } from "./settings.ts";
import type { NodeId } from "./types.ts";

export class LeaderContact {
  readonly #settings: Pick<RaftSettings, "voteRefusalMs">;
  /**
   * Nodes that may hold a leader lease. Usually this is only the most recent leader. After a restart it is all other voters, because this
   * node no longer knows which of them was the leader.
   */
  #leaseHolders: Set<NodeId>;
  #at = 0;
  #leader: NodeId | null = null;
  #term = 0;

  constructor(settings: Pick<RaftSettings, "voteRefusalMs">, others: readonly NodeId[]) {
    this.#settings = settings;
    this.#leaseHolders = new Set(others);
  }

  /**
   * Call this at startup. The node then refuses to vote for a while: it may have acknowledged a heartbeat just before the restart, so a
   * leader's lease may still be valid.
   */
  started(now: number): void {
    this.#at = now;
  }

  /** Records that a message from `leader` has arrived. From now on, no other node can hold a leader lease. */
  heard(leader: NodeId, term: number, now: number): void {
    this.#at = now;
    this.#term = term;
    this.#leader = leader;
    if (this.#leaseHolders.size !== 1 || !this.#leaseHolders.has(leader)) this.#leaseHolders = new Set([leader]);
  }

  /**
   * Records that `node` is not a leader and so holds no lease. Returns true if this call has ruled out the last node that might hold one.
   */
  doesNotLead(node: NodeId): boolean {
    return this.#leaseHolders.delete(node) && this.#leaseHolders.size === 0;
  }

  /** Returns the leader of `term`, or null if it is unknown. Only the most recently seen leader is remembered. */
  leaderOf(term: number): NodeId | null {
    return term === this.#term ? this.#leader : null;
  }

  /** Time by which any leader's lease has expired, so that this node may vote again. */
  get endsAt(): number {
    return this.#leaseHolders.size === 0 ? -Infinity : this.#at + this.#settings.voteRefusalMs;
  }
}
