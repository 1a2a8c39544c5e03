/**
 * Messages between the nodes of a cluster. They use Kafka's framing and request headers, but custom API keys, because this Raft
 * implementation differs from Kafka's. All messages except `Hello` use the version negotiated in the handshake.
 */
import {
  api,
  array,
  bool,
  bytes,
  explanation,
  float64,
  int32,
  int64,
  int8,
  message,
  nullable,
  optional,
  PEER_MESSAGE_VERSIONS as versions,
  string,
  tagged,
  uint16,
  uuid,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { BASE_ROUND_TRIP_MAX_MS } from "../round_trips.ts";

const HELLO_KEY = 10_000;
const PING_KEY = 10_001;
const SNAPSHOT_CHUNK_KEY = 10_006;
const COMMAND_KEY = 10_008;
const QUORUM_KEY = 10_010;
const FACTS_KEY = 10_040;

/** Fields with which a node introduces itself. */
const introduction = {
  /** Null if the node does not belong to a cluster yet. */
  clusterId: nullable(string),
  nodeId: int32,
  /** Unique id of the sender's process. It changes on every restart. */
  incarnationId: uuid,
  /** Ids of all nodes in this node's list of voters. */
  voters: array(int32),
  minVersion: uint16,
  maxVersion: uint16,
};

/** The sender's `peer.round.trip.max.ms`. */
const roundTripMaxMs = tagged(2, 0, int32, BASE_ROUND_TRIP_MAX_MS);

/**
 * The first request on a connection. It always has version 0, because the nodes do not know each other's versions yet. To extend it, add
 * tagged fields.
 */
export const Hello = api(
  "PeerHello",
  message({
    name: "PeerHelloRequest",
    apiKey: HELLO_KEY,
    versions: [0, 0],
    flexible: 0,
    fields: {
      ...introduction,
      /** Purpose of the connection, for example `raft`. */
      purpose: string,
      /** Node that the sender wants to reach. */
      receiverId: int32,
      /** Id of the sender's data directory. */
      directoryId: tagged(0, 0, uuid, ZERO_UUID),
      /** WAL sequence number that the sender had when it started. */
      recoveredSequence: tagged(1, 0, int64, 0),
      roundTripMaxMs,
    },
  }),
  message({
    name: "PeerHelloResponse",
    apiKey: HELLO_KEY,
    versions: [0, 0],
    flexible: 0,
    fields: {
      ...introduction,
      /** Why the connection was rejected, or null if it was accepted. */
      problem: nullable(explanation),
      /** WAL sequence number that earlier processes have reported for the data directory in the request. 0 if there is none. */
      reportedSequence: tagged(0, 0, int64, 0),
      roundTripMaxMs,
    },
  }),
);

/** Checks that the other node still answers. */
export const Ping = api(
  "PeerPing",
  message({
    name: "PeerPingRequest",
    apiKey: PING_KEY,
    versions,
    flexible: 0,
    fields: {
      /** Whether the receiver responds only after its disk has completed a sync. Older versions respond at once. */
      probesDisk: tagged(0, 1, bool, false),
    },
  }),
  message({ name: "PeerPingResponse", apiKey: PING_KEY, versions, flexible: 0, fields: {} }),
);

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

/** A metadata command for the controller, encoded as in `state/metadata/command_codec.ts`. */
export const Command = api(
  "PeerCommand",
  message({
    name: "PeerCommandRequest",
    apiKey: COMMAND_KEY,
    versions,
    flexible: 0,
    fields: {
      isDryRun: bool,
      /** Time limit for the command: milliseconds until the sender's deadline. */
      budgetMs: int32,
      command: bytes,
    },
  }),
  message({
    name: "PeerCommandResponse",
    apiKey: COMMAND_KEY,
    versions,
    flexible: 0,
    fields: {
      /** Why the command has failed: "not controller", "overloaded", "deadline", "too large" (the reply) or "failed". Null if it has succeeded. */
      failure: nullable(string),
      /** Whether the command may have been executed despite the failure. */
      isUnknown: bool,
      /** Node id of the controller according to the responding node, or -1 if unknown. */
      leader: int32,
      /** Raft index of the entry with the result. The node that sent the command waits until it has applied this entry. */
      index: int64,
      reply: bytes,
    },
  }),
);

/** Requests the state of the Raft group from its leader, because only the leader knows the progress of the followers. */
export const DescribeQuorum = api(
  "PeerDescribeQuorum",
  message({ name: "PeerDescribeQuorumRequest", apiKey: QUORUM_KEY, versions, flexible: 0, fields: {} }),
  message({
    name: "PeerDescribeQuorumResponse",
    apiKey: QUORUM_KEY,
    versions,
    flexible: 0,
    fields: {
      /** Node id of the Raft leader according to the responding node, or -1 if unknown. */
      leader: int32,
      term: int64,
      highWatermark: int64,
      voters: array({ id: int32, logEndOffset: int64, lastFetchMs: int64, lastCaughtUpMs: int64 }),
    },
  }),
);

/** Requests the facts for a diagnosis (`admin/diagnosis/facts.ts`). */
export const Facts = api(
  "PeerFacts",
  message({ name: "PeerFactsRequest", apiKey: FACTS_KEY, versions, flexible: 0, fields: {} }),
  message({
    name: "PeerFactsResponse",
    apiKey: FACTS_KEY,
    versions,
    flexible: 0,
    fields: {
      /** Why the node has no facts, or null. */
      failure: nullable(explanation),
      /** Version of the responding program. The format of `json` depends on it. */
      version: string,
      json: bytes,
    },
  }),
);

/** First version in which nodes send `WalProgress`. */
export const WAL_PROGRESS_SINCE = 4;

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
