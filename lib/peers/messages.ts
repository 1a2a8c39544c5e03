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
  int32,
  int64,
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
};

const release = { release: tagged(20, 0, string, ""), levelDelayMs: tagged(21, 0, int64, 0) };

/** The sender's `peer.round.trip.max.ms`. */
const roundTripMaxMs = tagged(2, 0, int32, BASE_ROUND_TRIP_MAX_MS);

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
      roundTripMaxMs,
      ...release,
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
