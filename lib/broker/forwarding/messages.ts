/** Messages with which a node forwards the requests of its clients to other nodes. */
import {
  api,
  bool,
  explanation,
  int32,
  int64,
  message,
  nullable,
  PEER_MESSAGE_VERSIONS as versions,
  records,
  string,
  tagged,
} from "../../protocol/mod.ts";
import { ANONYMOUS } from "../call.ts";
import { NO_GROUPS } from "../security/login/groups.ts";

/** Connection type that a node announces in the handshake when it opens a connection for forwarding client requests. */
export const PURPOSE = "clients";

/** Connection id of the requests that do not come from a Kafka client. Real connections never have this id. */
export const OWN_CONNECTION_ID = 0;

const FORWARD_KEY = 10_030;
const PROCEED_KEY = 10_031;
const RELEASE_KEY = 10_032;

export const Forward = api(
  "PeerForward",
  message({
    name: "PeerForwardRequest",
    apiKey: FORWARD_KEY,
    versions,
    flexible: 0,
    fields: {
      /** Identifies the request on this connection. `Proceed` and `Release` refer to it. */
      id: int32,
      /** Id of the client's connection to the node that forwards the request. */
      connection: int32,
      /** Name of the listener that the client is connected to. */
      listener: string,
      /** True if the client is connected to one of the `forwarding.listeners`, where it sees the forwarding node as the only broker. */
      isForwardingListener: bool,
      host: string,
      port: int32,
      /** Raft index of the sender's metadata. The receiver delays the request until its own metadata reaches this index. */
      metadataIndex: int64,
      /** Time limit for the request: milliseconds until the sender's deadline. */
      budgetMs: int32,
      /** The request in Kafka's protocol, with its length and header. */
      request: records,
      /** Principal of the caller. */
      principal: tagged(0, 1, string, ANONYMOUS),
      groups: tagged(1, 9, string, NO_GROUPS),
    },
  }),
  message({
    name: "PeerForwardResponse",
    apiKey: FORWARD_KEY,
    versions,
    flexible: 0,
    fields: {
      /** The Kafka response, including its length and header. Null for acks=0, or if `problem` is set. */
      response: nullable(records),
      /**
       * True if the responding node keeps memory reserved for this response. The forwarding node must then send `Release` when it is done
       * with the response.
       */
      isCounted: bool,
      /** Why the client must be disconnected, or null. */
      problem: nullable(explanation),
    },
  }),
);

/** Tells the receiver to answer a delayed fetch at once. This message has no response. */
export const Proceed = message({ name: "PeerProceed", apiKey: PROCEED_KEY, versions, flexible: 0, fields: { id: int32 } });

/**
 * Tells a node to free the memory that it reserved for a response. The forwarding node sends this message once the client has received the
 * response or has disconnected. There is no reply.
 */
export const Release = message({ name: "PeerRelease", apiKey: RELEASE_KEY, versions, flexible: 0, fields: { id: int32 } });

/** Space in a `Forward` message for the header and for all fields except the Kafka request or response. */
const ENVELOPE_BYTES = 64 * 1024;

/**
 * Returns why a Kafka request or response does not fit into a `Forward` message, or null if it fits. The other node would close the
 * connection that all clients share.
 */
export function sizeProblem(kind: "request" | "response", chunks: readonly Uint8Array[], messageBytesMax: number): string | null {
  const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
  const bytesMax = messageBytesMax - ENVELOPE_BYTES;
  if (bytes <= bytesMax) return null;
  const advice = kind === "request" ? "send smaller requests" : "ask for less data in one request";
  return `the ${kind} has ${bytes} bytes, but nodes forward at most ${bytesMax}: ${advice}, or use a listener without forwarding`;
}
