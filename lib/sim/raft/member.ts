/**
 * The interfaces between a run (`run.ts`) and its nodes. Simulations of Raft and of the cluster metadata implement them with different
 * replicated states.
 */
import type { NodeId } from "../../protocol/mod.ts";
import type { Raft, SnapshotMeta } from "../../raft/mod.ts";
import type { Machine } from "../machine.ts";
import type { EndKind, World } from "../world.ts";
import type { Knobs } from "./knobs.ts";
import type { RaftNetwork } from "./network.ts";
import type { ObservedNode, Oracles } from "./oracles.ts";

/** Everything that the nodes of one run share. */
export interface ClusterContext {
  readonly world: World;
  readonly voters: readonly NodeId[];
  readonly knobs: Knobs;
  readonly network: RaftNetwork;
  readonly oracles: Oracles;
}

/** Outcome of a proposal. It is `unknown` if the node lost its leadership or died first: the entry may or may not be committed. */
export type ProposalOutcome = "committed" | "unknown";

/** Creates the `StateMachine` of a run, which builds the run's nodes and decodes their snapshots. Called once per run. */
export type StateMachineFactory = (world: World) => StateMachine;
export interface StateMachine {
  member(id: NodeId, context: ClusterContext): Member;
  /** Decodes a snapshot. Returns the index of its last entry and a fingerprint of its state, such as a hash. */
  stateOf(meta: SnapshotMeta, data: Uint8Array): { readonly index: number; readonly state: number | string };
}

export interface Member extends ObservedNode {
  readonly id: NodeId;
  readonly machine: Machine;
  readonly core: Raft | null;
  /** Index of the last entry that the running process has applied. */
  readonly applied: number;
  /** Fingerprint of the state after the last applied entry, such as a hash. Used to compare nodes. */
  readonly state: number | string;
  /** Whether the node would start as a learner, which cannot vote. */
  readonly isLearner: boolean;
  start(): void;
  end(kind: EndKind): void;
  /** Proposes an entry. Call this on the leader only. @param id unique in the run. */
  propose(id: number, onOutcome: (outcome: ProposalOutcome) => void): void;
  /** Checks the state of this node at the end of the run, when all nodes have applied the same entries. */
  checkFinalState?(): void;
}
