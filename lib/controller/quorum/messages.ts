/** Messages on the Raft connections between nodes. They have custom API keys, because this Raft implementation differs from Kafka's. */
import {
  api,
  array,
  bool,
  bytes,
  float64,
  int32,
  int64,
  int8,
  message,
  optional,
  PEER_MESSAGE_VERSIONS as versions,
  tagged,
} from "../../protocol/mod.ts";

const SNAPSHOT_CHUNK_KEY = 10_006;

/**
 * One part of a Raft snapshot. The sender waits for each response before it sends the next part, so that a large snapshot does not delay
 * other messages on the connection.
 */
export const SnapshotChunk = api(
  "PeerSnapshotChunk",
  message({
    name: "PeerSnapshotChunkRequest",
    apiKey: SNAPSHOT_CHUNK_KEY,
    versions,
    flexible: 0,
    fields: {
      term: int64,
      sentAt: float64,
      /** Index and term of the last entry that the snapshot covers. */
      lastIndex: int64,
      lastTerm: int64,
      voters: array(int32),
      /** Size of the whole snapshot in bytes. */
      size: int64,
      /** CRC-32C of the whole snapshot. */
      checksum: int64,
      offset: int64,
      data: bytes,
    },
  }),
  message({
    name: "PeerSnapshotChunkResponse",
    apiKey: SNAPSHOT_CHUNK_KEY,
    versions,
    flexible: 0,
    fields: {
      /** Byte offset of the next snapshot part that the receiver expects. An interrupted transfer resumes here. */
      nextOffset: int64,
    },
  }),
);

/** Reports that the sender has synced all WAL frames below `sequence`. Precedes Raft messages and pings, and has no response. */
export const WalProgress = message({ name: "PeerWalProgress", apiKey: 10_011, versions, flexible: 0, fields: { sequence: int64 } });

// ── Raft messages without a response. Field names follow `raft/types.ts`. The connection identifies sender and receiver. ──

export const VoteRequest = message({
  name: "PeerVoteRequest",
  apiKey: 10_002,
  versions,
  flexible: 0,
  fields: { isPreVote: bool, isTransfer: optional(bool, false), term: int64, lastIndex: int64, lastTerm: int64 },
});

export const TimeoutNow = message({ name: "PeerTimeoutNow", apiKey: 10_007, versions, flexible: 0, fields: { term: int64 } });

export const VoteReply = message({
  name: "PeerVoteReply",
  apiKey: 10_003,
  versions,
  flexible: 0,
  fields: {
    isPreVote: bool,
    term: int64,
    granted: bool,
    isEmpty: bool,
    isCopying: tagged(0, 1, bool, false),
    hasLeader: tagged(1, 3, bool, false),
  },
});

export const Append = message({
  name: "PeerAppend",
  apiKey: 10_004,
  versions,
  flexible: 0,
  fields: {
    term: int64,
    prevIndex: int64,
    prevTerm: int64,
    commit: int64,
    /** Send time on the leader's clock, in fractional milliseconds. The follower must echo it unchanged in its reply. */
    sentAt: float64,
    /** Id of the learner (non-voting node) that this message promotes to voter, or 0 for none. */
    promotes: int64,
    /**
     * Start time of the follower's read lease (its permission to serve consumers), or 0 if this message grants none. The leader copies the
     * value from `repliedAt` in the follower's latest reply, so the time is on the follower's clock. See `raft/types.ts`.
     */
    leaseFrom: int64,
    /** Entries in order. Their indexes follow from `prevIndex`. */
    entries: array({ term: int64, kind: int8, data: bytes }),
  },
});

export const AppendReply = message({
  name: "PeerAppendReply",
  apiKey: 10_005,
  versions,
  flexible: 0,
  fields: {
    term: int64,
    success: bool,
    prevIndex: int64,
    index: int64,
    hintTerm: int64,
    sentAt: float64,
    /** 0 if the sender is a voter. If it is a learner (non-voting node), a random id that identifies it until its promotion. */
    learnerId: int64,
    commit: int64,
    /** Time at which the follower sent this reply, on its own clock, or 0 if not set. The leader echoes the value in `leaseFrom`. */
    repliedAt: int64,
  },
});
