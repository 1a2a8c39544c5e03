/** Messages on the connections for commands between nodes. */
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
  uuid,
} from "../../protocol/mod.ts";

const COMMAND_KEY = 10_008;
const YIELD_KEY = 10_009;
const QUORUM_KEY = 10_010;
const FACTS_KEY = 10_040;

/** A metadata command for the controller, encoded as in `state/metadata/encoding/command_codec.ts`. */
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

/** Asks the leader of partitions to hand them over to their preferred leaders. */
export const YieldLeadership = api(
  "PeerYieldLeadership",
  message({
    name: "PeerYieldLeadershipRequest",
    apiKey: YIELD_KEY,
    versions,
    flexible: 0,
    fields: { partitions: array({ topicId: uuid, partition: int32 }) },
  }),
  message({ name: "PeerYieldLeadershipResponse", apiKey: YIELD_KEY, versions, flexible: 0, fields: {} }),
);

const quorumReplicas = array({ id: int32, logEndOffset: int64, lastFetchMs: int64, lastCaughtUpMs: int64 });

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
      voters: quorumReplicas,
      observers: quorumReplicas,
    },
  }),
);

/** Requests the facts for a diagnosis (`diagnosis/facts/facts.ts`). */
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
