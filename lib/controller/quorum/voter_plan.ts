/**
 * Decides which node gets or loses its vote next (decision 56). Only computes: the result depends on the present voters and nodes alone, so
 * a new controller continues where the previous one has stopped.
 */
import type { NodeId } from "../../protocol/ids.ts";

/** The leader's view of a voter, or of an observer that may vote. */
export interface QuorumNode {
  readonly id: NodeId;
  readonly isVoter: boolean;
  readonly isLeaving: boolean;
  readonly rack: string | null;
  /** Whether the node responds, is not a learner, and keeps up with the log. */
  readonly isLive: boolean;
  /** Time for which `isLive` has had its value, as far as this leader knows. */
  readonly unchangedMs: number;
  /** False for a broker that is fenced or not registered yet. */
  readonly isServing: boolean;
}

export interface QuorumView {
  readonly leader: NodeId;
  readonly nodes: readonly QuorumNode[];
  /** The nodes in the leader's `controller.quorum.voters`. */
  readonly founders: readonly NodeId[];
  /** The value of `controller.quorum.size`. */
  readonly size: "auto" | "manual" | number;
  /** Time after which a node that is not live counts as dead. */
  readonly deadAfterMs: number;
}

export interface VoterChange {
  readonly id: NodeId;
  readonly isVoter: boolean;
  /** The reason, for the log. */
  readonly cause: string;
}

/** Time for which an observer must be live before it gets a vote. */
export const READY_AFTER_MS = 500;
/** Longest time for which a leaving voter waits for a replacement that is not ready yet. */
export const REPLACEMENT_WAIT_MS = 10_000;

type Order = (a: QuorumNode, b: QuorumNode) => number;

const add = ({ id }: QuorumNode, cause: string): VoterChange => ({ id, isVoter: true, cause });
const remove = ({ id }: QuorumNode, cause: string): VoterChange => ({ id, isVoter: false, cause });

/** Returns the next change, or null if the voters should stay as they are for now. */
export function nextVoterChange(view: QuorumView): VoterChange | null {
  const change = wantedChange(view);
  return change !== null && keepsLiveMajority(view.nodes, change) ? change : null;
}

/** Returns whether a majority of the voters is live after the change. */
export function keepsLiveMajority(nodes: readonly QuorumNode[], change: Pick<VoterChange, "id" | "isVoter">): boolean {
  const voters = nodes.filter(({ id, isVoter }) => id === change.id ? change.isVoter : isVoter);
  return 2 * voters.filter(({ isLive }) => isLive).length > voters.length;
}

const isReady = ({ isLive, isServing, unchangedMs }: QuorumNode): boolean => isLive && isServing && unchangedMs >= READY_AFTER_MS;
const isSettled = ({ isLive, isLeaving, rack }: QuorumNode): boolean => isLive && !isLeaving && rack !== null;

function wantedChange(view: QuorumView): VoterChange | null {
  const isDead = ({ isLive, unchangedMs }: QuorumNode): boolean => !isLive && unchangedMs >= view.deadAfterMs;
  const voters = view.nodes.filter(({ isVoter }) => isVoter);
  const staying = voters.filter(({ isLeaving }) => !isLeaving);
  const candidates = view.nodes.filter((node) => !node.isVoter && !node.isLeaving && !isDead(node));
  const inRack = ({ rack }: QuorumNode): number => staying.filter((voter) => voter.rack === rack).length;
  const ready = candidates.filter(isReady).sort((a, b) => inRack(a) - inRack(b) || a.id - b.id);
  const [best] = ready;
  const downFirst: Order = (a, b) => Number(a.isLive) - Number(b.isLive);
  const fullRackFirst: Order = (a, b) => inRack(b) - inRack(a);
  const leaderLast: Order = (a, b) => Number(a.id === view.leader) - Number(b.id === view.leader);
  // The most dispensable voter comes first.
  voters.sort((a, b) => downFirst(a, b) || fullRackFirst(a, b) || leaderLast(a, b) || b.id - a.id);
  const wanted = wantedCount(view, [...staying, ...candidates]);
  const isOdd = voters.length % 2 === 1;

  const leaving = voters.find(({ isLeaving }) => isLeaving);
  if (leaving !== undefined) {
    // A voter that is down goes first. With its replacement added first, the majority would need one more node.
    if (leaving.isLive && isOdd && staying.length < wanted) {
      if (best !== undefined) return add(best, `it replaces node ${leaving.id}, which is leaving`);
      if (candidates.some(({ unchangedMs }) => unchangedMs < REPLACEMENT_WAIT_MS)) return null;
    }
    const removal = remove(leaving, "it is leaving the cluster");
    if (keepsLiveMajority(view.nodes, removal)) return removal;
  }
  if (view.size === "manual") return null;
  if (voters.length > wanted) return remove(voters[0]!, `the wanted number of voters is ${wanted}`);
  if (best === undefined) return null;
  const missingCount = wanted - voters.length;
  // An even number of voters tolerates no more failures than one voter less, so nodes are added in pairs.
  const nextCount = Math.min(isOdd ? 2 : 1, missingCount);
  if (missingCount > 0 && ready.length >= nextCount) return add(best, `the wanted number of voters is ${wanted}`);
  const dead = voters.find(isDead);
  if (dead !== undefined) return remove(dead, `it has been down for too long, and node ${best.id} can replace it`);
  // The next step removes a voter of the fullest rack. Nodes without a rack may be anywhere, so they give no reason for a change.
  const isCalm = missingCount === 0 && voters.every(isSettled);
  if (!isCalm || best.rack === null) return null;
  return inRack(voters[0]!) - inRack(best) >= 2 ? add(best, "its rack has too few voters") : null;
}

/** @param nodes the nodes that could vote. Includes dead voters, so that an outage never lowers the number. */
function wantedCount({ size, founders }: QuorumView, nodes: readonly QuorumNode[]): number {
  if (size === "manual") return Infinity;
  const isAsFounded = nodes.length === founders.length && nodes.every(({ id }) => founders.includes(id));
  if (size === "auto" && isAsFounded) return founders.length;
  const count = Math.min(size === "auto" ? 5 : size, nodes.length);
  return Math.max(1, count % 2 === 0 ? count - 1 : count);
}
