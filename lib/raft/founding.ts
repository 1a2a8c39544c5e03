/**
 * Decides when a node with an empty disk may vote. After a disk replacement, a node has forgotten its votes and entries, so it could help
 * elect a leader that lacks committed entries. It therefore starts as a learner, which copies the log but neither votes nor counts toward a
 * majority. A learner becomes a voter in one of two ways:
 *
 * - New cluster: all other voters report an empty log, so nothing was ever committed. The learner adopts the highest reported term. It does
 *   not vote in that term, because it may have done so before the disk was replaced.
 * - Existing cluster: the leader appends a no-op entry, and promotes the learner once the entry is committed and the learner has it.
 *   Candidates that this node voted for before the disk was replaced lack this entry, so they can no longer win.
 *
 * Messages from before a node's restart must not arrive after its newer messages. The connections between nodes guarantee this.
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
    if (state.learner === 0) return false;
    if (isEmpty) this.#empty.add(from);
    else this.#empty.delete(from);
    if (!state.voters.except(state.id).every((id) => this.#empty.has(id))) return false;
    state.learner = 0;
    state.votedFor = state.id; // Do not vote for another node in the current term.
    return true;
  }
}
