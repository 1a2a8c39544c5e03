/** Describes the voters and their progress, for DescribeQuorum and for metrics. */
import type { Clock } from "../../io/mod.ts";
import type { RaftDriver } from "./raft_driver.ts";
import type { QuorumStatus } from "../types.ts";

export function quorumStatus({ raft, snapshotFailure }: RaftDriver, clock: Clock): QuorumStatus {
  const { id, leader, term, commit, lastIndex, voters, followers } = raft.status;
  const wall = clock.wall();
  const mono = clock.mono();
  const wallOf = (at: number): number => Number.isFinite(at) ? Math.round(wall - (mono - at)) : -1;
  return {
    leader,
    term,
    highWatermark: commit,
    snapshotFailure,
    voters: voters.map((voter) => {
      if (voter === id) return { id: voter, logEndOffset: lastIndex, lastFetchMs: wall, lastCaughtUpMs: wall };
      // A new leader knows nothing about a follower until its first successful reply.
      const follower = followers.find((candidate) => candidate.id === voter && candidate.match > 0);
      return {
        id: voter,
        logEndOffset: follower?.match ?? -1,
        lastFetchMs: wallOf(follower?.answeredSentAt ?? -Infinity),
        lastCaughtUpMs: wallOf(follower?.caughtUpAt ?? -Infinity),
      };
    }),
  };
}
