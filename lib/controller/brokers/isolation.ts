/**
 * Detects when a network partition cuts this node off from the majority of voters, or only from the Raft leader. The broker must then make
 * its clients switch to other nodes. If they stayed, they would keep getting stale metadata and their requests would time out.
 *
 * This check works without traffic. `OutdatedMetadata` uses the leader epochs in replication traffic, and needs no election timeout.
 */
import type { Io, Timer } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import type { NodeController } from "../node_controller.ts";

export interface IsolationOptions {
  readonly io: Pick<Io, "clock" | "timers">;
  readonly controller: Pick<NodeController, "isClosed" | "onLeaderChanged"> & {
    readonly roundTrips: { readonly longestMs: number };
    readonly core: { readonly id: NodeId; readonly leader: NodeId | null; readonly status: { readonly voters: readonly NodeId[] } };
  };
  readonly peers: {
    isConnected(node: NodeId): boolean;
    /** Returns true unless the node is known to be down. */
    mayRun(node: NodeId): boolean;
    /** Returns true if the node has reported a leader since this node last heard from one. */
    reportsLeader(node: NodeId): boolean;
  };
  readonly onChange: (isIsolated: boolean) => void;
}

/** Time between two checks while there is no leader. */
const CHECK_MS = 200;
/** Time for which other nodes must report a leader before this node counts as cut off from it. That leader may have just failed. */
const MISSED_LEADER_MS = 400;

export class Isolation {
  readonly #options: IsolationOptions;
  #isIsolated = false;
  /** Time since which other nodes have a leader although this node has none. Infinity if that is not the case. */
  #missesLeaderSince = Infinity;
  #timer: Timer | null = null;

  constructor(options: IsolationOptions) {
    this.#options = options;
    options.controller.onLeaderChanged = () => this.#check();
  }

  #check(): void {
    const { io, controller, peers, onChange } = this.#options;
    const { leader, id: own, status: { voters } } = controller.core;
    this.#timer?.cancel();
    this.#timer = null;
    if (controller.isClosed) return;
    const others = voters.filter((id) => id !== own);
    const hasMajority = 2 * voters.filter((id) => id === own || peers.isConnected(id)).length > voters.length;
    const othersMayHaveLeader = 2 * others.filter((id) => peers.mayRun(id)).length > voters.length;
    const now = io.clock.mono();
    const missesLeader = leader === null && others.some((id) => peers.reportsLeader(id) && peers.isConnected(id));
    this.#missesLeaderSince = missesLeader ? Math.min(this.#missesLeaderSince, now) : Infinity;
    const missedMs = MISSED_LEADER_MS + 2 * controller.roundTrips.longestMs;
    const isInMinority = leader === null && !hasMajority && othersMayHaveLeader;
    const isIsolated = isInMinority || now - this.#missesLeaderSince >= missedMs;
    if (leader === null) this.#timer = io.timers.after(CHECK_MS, () => this.#check());
    if (isIsolated === this.#isIsolated) return;
    this.#isIsolated = isIsolated;
    onChange(isIsolated);
  }
}
