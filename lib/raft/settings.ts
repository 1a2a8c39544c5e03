/** Timeouts and limits of the Raft core, with checks of the relations between them. */
import { invariant } from "../base/mod.ts";

/** The timeouts may change while the core runs, so the core does not copy them. */
export interface RaftSettings {
  readonly heartbeatMs: number;
  /** Duration of the leader's lease. The lease starts when the leader sends a heartbeat that a majority acknowledges. */
  readonly leaseMs: number;
  /** How long a follower refuses to vote after a message from the leader. This protects the leader's lease. */
  readonly voteRefusalMs: number;
  /** Minimum election timeout. A leader also resigns if it has not heard from a majority for this long. */
  readonly electionMinMs: number;
  readonly electionMaxMs: number;
  /**
   * Delay between the start of a node and its first pre-vote.
   *
   * The delay need not outlast a leader lease. After a restart, a node refuses to vote while another node may hold a lease. A pre-vote
   * proves that its sender holds none, so after a restart of all voters, early pre-votes allow an immediate election.
   */
  readonly firstElectionMs: number;
  /** Limits for one append message. A single entry may exceed the byte limit. */
  readonly appendEntriesMax: number;
  readonly appendBytesMax: number;
  /** Maximum number of append messages with entries in flight to one follower. At this limit, the leader sends only heartbeats. */
  readonly inflightMax: number;
}

/**
 * The default settings. Election timeouts are at least ten times the longest expected event-loop pause (50 ms), to avoid needless
 * elections. The lease can be shorter, because its expiry is cheap: the leader just commits an extra entry to confirm its leadership.
 */
export const defaultRaftSettings: RaftSettings = {
  heartbeatMs: 100,
  leaseMs: 350,
  voteRefusalMs: 400,
  electionMinMs: 800,
  electionMaxMs: 1_600,
  firstElectionMs: 0,
  appendEntriesMax: 256,
  appendBytesMax: 1 << 20,
  inflightMax: 16,
};

export function checkRaftSettings(settings: RaftSettings): void {
  invariant(
    settings.leaseMs < settings.voteRefusalMs,
    "leaseMs must be less than voteRefusalMs, so that a lease ends before followers vote for another leader",
  );
  invariant(
    settings.voteRefusalMs <= settings.electionMinMs,
    "voteRefusalMs must not exceed electionMinMs, so that a follower can vote for itself after its timeout",
  );
  invariant(settings.heartbeatMs * 3 < settings.leaseMs, "leaseMs must be more than three heartbeats");
  invariant(
    settings.electionMinMs < settings.electionMaxMs,
    "electionMinMs must be less than electionMaxMs, so that election timeouts differ",
  );
  invariant(settings.appendEntriesMax >= 1 && settings.inflightMax >= 1, "appendEntriesMax and inflightMax must be at least 1");
}
