/** The caller and the time limit of a request. Both stay with the request when it is forwarded (docs/decisions/41_one_set_of_operations.md). */
import type { Address, Deadline } from "../io/mod.ts";
import type { Api, NodeId } from "../protocol/mod.ts";
import { type GroupSet, NO_GROUPS } from "./security/login/groups.ts";
import type { Identity, SaslSession } from "./security/login/types.ts";

export interface Caller extends Identity {
  readonly remote: Address;
}

export interface Call {
  readonly caller: Caller;
  readonly deadline: Deadline;
}

export const NO_ADDRESS: Address = { host: "", port: 0 };

/** Principal of a client that has not logged in. */
export const ANONYMOUS = "User:ANONYMOUS";

/** Caller of the requests that a node needs for its own work, such as writing transaction markers. */
export const NODE_CALLER: Caller = { principal: "Barnabas:node", groups: NO_GROUPS, remote: NO_ADDRESS };

/** Caller of the methods of an embedded broker. */
export const EMBEDDING_CALLER: Caller = { principal: "Barnabas:embedding", groups: NO_GROUPS, remote: NO_ADDRESS };

/**
 * Executes a Kafka request for a caller in this process, with the handler that serves clients. Parts of the request that concern other
 * nodes are forwarded. The handler starts before this function returns.
 * @param read converts the response. Records in the response are valid only during this callback.
 * @throws {DeadlineExceeded} and the exceptions of the handler.
 */
export type Execute = <Request, Response, Result>(
  api: Api<Request, Response>,
  apiVersion: number,
  request: NoInfer<Request>,
  call: Call,
  read: (response: Response) => Result,
) => Promise<Result>;

export interface ConnectionInfo extends Caller {
  readonly id: number;
  /** Changes when the client has authenticated. */
  principal: string;
  /** Changes with each new token. */
  groups: GroupSet;
  /** Name of the listener that accepted the connection. */
  readonly listener: string;
  /** Id of the only broker that the client sees if it is connected to one of the `forwarding.listeners`. Null on other listeners. */
  readonly onlyBroker: NodeId | null;
  /** Whether the client is connected to another node, which forwards its requests to this one. */
  readonly isForwarded: boolean;
  /** Set if the request comes from the HTTP API or the embedded broker of this node, and not from a socket. */
  readonly isInProcess?: true;
  readonly local: Address;
  /** Name of the client's software, from its ApiVersions request (v3 or newer, KIP-511). Empty if unknown. */
  clientSoftwareName: string;
  clientSoftwareVersion: string;
  /** Client id in the latest request. Null if that request has none. */
  clientId: string | null;
  /** Set only for a socket of a listener with SASL. */
  readonly sasl?: SaslSession | null;
}

/** Returned by a handler if the request has no response (Produce with acks=0). */
export const NO_REPLY: unique symbol = Symbol("no reply");

/** Returns the name under which a caller shares memory and live tails with others: the user, or else the address. */
export const clientOf = ({ principal, remote }: Caller): string => principal === ANONYMOUS ? remote.host : principal;
