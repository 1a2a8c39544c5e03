/** Types for client connections: the resources that they share, and the per-connection state that the HTTP API reports. */
import type { BufferPool, ByteBudget, Io } from "../../io/mod.ts";
import type { Connection } from "./connection.ts";
import type { ConnectionInfo } from "../handler.ts";
import type { BrokerLimits } from "./limits.ts";
import type { UnsentTotal } from "./reply_writer.ts";
import type { Router } from "../router.ts";
import type { TurnLimit } from "./turn_limit.ts";

/** Dependencies and limits that all connections of a broker share. */
export interface SharedResources {
  readonly io: Io;
  readonly limits: BrokerLimits;
  readonly pool: BufferPool;
  readonly budget: ByteBudget;
  /** Shared buffer in which small replies are joined into one write. */
  readonly scratch: Uint8Array;
  readonly unsent: UnsentTotal;
  readonly router: Router;
  readonly turnLimit: TurnLimit;
  /** Listeners whose clients see this node as the only broker (`forwarding.listeners`). */
  readonly gateways: ReadonlySet<string>;
  /** Called once, after the connection has closed and released its buffers. */
  readonly onClosed: (connection: Connection) => void;
}

export interface ConnectionState {
  readonly info: ConnectionInfo;
  /** Milliseconds since 1970. */
  readonly openedAtMs: number;
  /** Milliseconds since the connection last received data or finished answering its requests, whichever is later. */
  readonly idleMs: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly requestsInFlight: number;
  /** Bytes of replies that the socket has not accepted yet. */
  readonly unsentBytes: number;
}
