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
} from "../../protocol/mod.ts";

/** Name that identifies connections for forwarded client requests in the handshake between nodes. */
export const PURPOSE = "clients";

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
      /** Listener that the client is connected to. `host` and `port` are the client's address. */
      listener: string,
      /** True if the client uses a forwarding listener, and therefore sees the sender as the only broker. */
      isGateway: bool,
      host: string,
      port: int32,
      /**
       * Raft index up to which the sender has applied the metadata. The receiver executes the request when it has applied this entry, too.
       */
      metadataIndex: int64,
      /** Time limit for the request: milliseconds until the sender's deadline. */
      budgetMs: int32,
      /** The request in Kafka's protocol, with its length and header. */
      request: records,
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
       * True if the forwarding node must send `Release` when it is done with the response. Until then, the responding node counts the
       * response against its memory limits.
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
 * Tells the node that produced a response to stop counting it against its memory limits. Sent when the client has received the response or
 * has disconnected. `Release` itself is not answered.
 */
export const Release = message({ name: "PeerRelease", apiKey: RELEASE_KEY, versions, flexible: 0, fields: { id: int32 } });
