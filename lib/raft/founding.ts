/**
 * Decides when a node with an empty disk may vote.
 *
 * A node whose disk was replaced has lost its votes and its log. If it voted at once, it could help elect a leader that lacks committed
 * entries. So it starts as a learner, which copies the log but neither votes nor counts toward a majority.
 *
 * A learner becomes a voter in one of two ways:
 * - New cluster: all other voters report an empty log, so nothing was ever committed. The learner adopts the highest reported term. It does
 *   not vote in that term, in case it already did so with its old disk.
 * - Existing cluster: the leader appends a no-op entry. Once that entry is committed and in the learner's log, the leader promotes the
 *   learner. The learner's lost votes are then harmless: they went to candidates that lack the no-op entry and so cannot win.
 *
 * This relies on a guarantee of the network layer: messages sent before a restart never arrive after messages sent since.
 */
import type { RaftState } from "./state.ts";
import type { Message, NodeId } from "./types.ts";

type Answer = Extract<Message, { readonly granted: boolean }>;

export class Founding {
  /** Voters that have reported an empty log since this node started. */
  readonly #empty = new Set<NodeId>();

  /**
   * Handles a reply to a pre-vote. Once all other voters have reported an empty log, the cluster must be new, so this node changes from
   * learner to voter. Returns true if this reply caused that change.
   */
  answered({ from, isEmpty = false }: Answer, state: RaftState): boolean {
    if (state.learnerId === 0 || !state.voters.includes(state.id) || !state.voters.includes(from)) return false;
    if (isEmpty) this.#empty.add(from);
    else this.#empty.delete(from);
    if (!state.voters.except(state.id).every((id) => this.#empty.has(id)) || !state.mayFound()) return false;
    state.learnerId = 0;
    state.votedFor = state.id; // Do not vote for another node in the current term.
    return true;
  }
}
