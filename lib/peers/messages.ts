/**
 * The messages of the transport itself. Each user of the transport declares its own. All use Kafka's framing and request headers, but
 * custom API keys. The messages up to `Hello` have version 0. Later ones use the version negotiated in the handshake.
 */
import {
  api,
  array,
  bool,
  bytes,
  explanation,
  type HeaderOf,
  int16,
  int32,
  int64,
  type Message,
  message,
  nullable,
  PEER_MESSAGE_VERSIONS as versions,
  string,
  tagged,
  uint16,
  uuid,
  ZERO_UUID,
} from "../protocol/mod.ts";
import { BASE_ROUND_TRIP_MAX_MS } from "./round_trips.ts";

const HELLO_KEY = 10_000;
const PING_KEY = 10_001;
const CHALLENGE_KEY = 10_050;
const PROOF_KEY = 10_051;
const JOIN_KEY = 10_052;

/** The header and the request and response schemas of an API between nodes. */
export type PeerApi<Draft, Response> = HeaderOf & {
  readonly request: Message<unknown, Draft>;
  readonly response: Message<Response, never>;
};

const party = { nodeId: int32, nonce: uuid };

/** The first request of a node that has a cluster secret. Exchanges the inputs of the proofs (`authentication.ts`). */
export const Challenge = api(
  "PeerChallenge",
  message({ name: "PeerChallengeRequest", apiKey: CHALLENGE_KEY, versions: [0, 0], flexible: 0, fields: party }),
  message({ name: "PeerChallengeResponse", apiKey: CHALLENGE_KEY, versions: [0, 0], flexible: 0, fields: party }),
);

/** Follows `Challenge`. The response has no proof if the request had no right one. */
export const Proof = api(
  "PeerProof",
  message({ name: "PeerProofRequest", apiKey: PROOF_KEY, versions: [0, 0], flexible: 0, fields: { proofs: array({ code: bytes }) } }),
  message({ name: "PeerProofResponse", apiKey: PROOF_KEY, versions: [0, 0], flexible: 0, fields: { proof: nullable(bytes) } }),
);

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
  // See `Announcement` in `node_list.ts`.
  originId: tagged(10, 0, uuid, ZERO_UUID),
  listIndex: tagged(11, 0, int64, 0),
  host: tagged(12, 0, string, ""),
  port: tagged(13, 0, int32, 0),
  hasMoved: tagged(14, 0, bool, false),
};

const release = {
  release: tagged(20, 0, string, ""),
  levelDelayMs: tagged(21, 0, int64, 0),
  apis: tagged(22, 0, array({ key: int16, maxVersion: int16 })),
};

/** The sender's `peer.round.trip.max.ms`. */
const roundTripMaxMs = tagged(2, 0, int32, BASE_ROUND_TRIP_MAX_MS);

/** The wall clock of the responding node. 0 from an executable with only version level 5. */
const wallMs = tagged(23, 0, int64, 0);

/**
 * The first request after the authentication. It always has version 0, because the nodes do not know each other's versions yet. To extend
 * it, add tagged fields.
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
      /** Whether the sender's cluster has a list of nodes and a controller. */
      hasController: tagged(16, 0, bool, false),
      /** See `RaftHistory`. `commit` is -1 if the sender has none. */
      commit: tagged(30, 0, int64, -1),
      terms: tagged(31, 0, array({ index: int64, term: int64, id: int64, wallMs: int64 })),
      roundTripMaxMs,
      ...release,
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
      /** Whether the problem is that the cluster has removed the sender of the request. */
      isRemoved: tagged(15, 0, bool, false),
      roundTripMaxMs,
      ...release,
      wallMs,
    },
  }),
);

/** Replaces `Hello` on the connection of a node that wants to join, or to find its cluster again. Always has version 0. */
export const Join = api(
  "PeerJoin",
  message({
    name: "PeerJoinRequest",
    apiKey: JOIN_KEY,
    versions: [0, 0],
    flexible: 0,
    fields: {
      /** Whether the sender has joined earlier, and only asks for the list of nodes. */
      isLookup: bool,
      /** -1 lets the cluster choose. */
      nodeId: int32,
      clusterId: nullable(string),
      originId: uuid,
      directoryId: uuid,
      host: string,
      port: uint16,
      isBroker: bool,
      mayVote: bool,
      versionLevelMax: uint16,
    },
  }),
  message({
    name: "PeerJoinResponse",
    apiKey: JOIN_KEY,
    versions: [0, 0],
    flexible: 0,
    fields: {
      problem: nullable(explanation),
      /** Whether another attempt would have the same problem. */
      isFinal: bool,
      /** Id of the node that has sent the request. */
      nodeId: int32,
      clusterId: nullable(string),
      founders: array(int32),
      nodes: array({ id: int32, host: string, port: uint16, hasMoved: bool, hasReported: bool }),
      /** Id of the responding node. The remaining fields are its announcement. */
      responderId: int32,
      originId: uuid,
      listIndex: int64,
      host: string,
      port: uint16,
      hasMoved: bool,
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
      /** Whether the receiver responds only after its disk has completed a sync. */
      probesDisk: tagged(0, 1, bool, false),
      /** Makes the request large. The receiver ignores it. */
      padding: tagged(1, 1, string, ""),
    },
  }),
  message({
    name: "PeerPingResponse",
    apiKey: PING_KEY,
    versions,
    flexible: 0,
    /** The `DelayReport` and the time of the responding node. */
    fields: { syncMs: tagged(0, 1, int32, 0), pauseMs: tagged(1, 1, int32, 0), wallMs },
  }),
);
