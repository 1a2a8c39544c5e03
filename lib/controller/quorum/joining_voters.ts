/** Decides when the nodes that join a rescued cluster become voters (decision 36). Until then, they receive the log as observers. */
import type { NodeId } from "../../protocol/ids.ts";
import type { RaftStatus } from "../../raft/mod.ts";

/**
 * Returns the voters with one more node, or null if no node should be added now. Only meaningful on the leader.
 *
 * Nodes are added in pairs if possible: two voters stop if either fails, so they are less available than one.
 * @param members all nodes of the cluster.
 */
export function withJoiningVoter({ voters, followers, commit }: RaftStatus, members: readonly NodeId[]): readonly NodeId[] | null {
  const ready = followers.filter(({ id, learnerId, match }) => !voters.includes(id) && learnerId === 0 && match >= commit && match > 0);
  const needed = voters.length % 2 === 0 ? 1 : Math.min(2, members.length - voters.length);
  return ready.length > 0 && ready.length >= needed ? [...voters, ready[0]!.id] : null;
}
