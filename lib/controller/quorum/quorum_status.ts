/** Describes the voters and observers and their progress, for DescribeQuorum and for metrics. */
import type { Io } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import type { QuorumReplica, QuorumStatus } from "../types.ts";
import type { RaftDriver } from "./raft_driver.ts";

export function quorumStatus({ raft, snapshotFailure }: RaftDriver, { clock }: Io): QuorumStatus {
  const { id: own, leader, term, commit, lastIndex, voters, followers } = raft.status;
  const wall = clock.wall();
  const mono = clock.mono();
  const wallOf = (at: number): number => Number.isFinite(at) ? Math.round(wall - (mono - at)) : -1;
  const replica = (id: NodeId): QuorumReplica => {
    if (id === own) return { id, logEndOffset: lastIndex, lastFetchMs: wall, lastCaughtUpMs: wall };
    const follower = raft.follower(id);
    // A new leader knows nothing about a follower until its first successful reply.
    if (follower === undefined || follower.match === 0) return { id, logEndOffset: -1, lastFetchMs: -1, lastCaughtUpMs: -1 };
    return { id, logEndOffset: follower.match, lastFetchMs: wallOf(follower.answeredSentAt), lastCaughtUpMs: wallOf(follower.caughtUpAt) };
  };
  return {
    leader,
    term,
    highWatermark: commit,
    snapshotFailure,
    voters: voters.map(replica),
    // Most callers only want the leader, and a cluster may have many observers.
    get observers() {
      return [own, ...followers.map(({ id }) => id)].filter((id) => !voters.includes(id)).sort((a, b) => a - b).map(replica);
    },
  };
}
