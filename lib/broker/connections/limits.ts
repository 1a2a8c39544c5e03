/**
 * Limits for each connection and for all connections together, and the consequence of reaching each limit. Source: HAZARDS N2, N3, N7, X1,
 * X2.
 */
import { REQUEST_ELEMENTS_MAX } from "../../protocol/mod.ts";

export interface BrokerLimits {
  /** Maximum size of a request in bytes. The broker closes a connection that announces a larger one, before reserving any memory. */
  readonly frameBytesMax: number;
  /** Maximum size of a request that appends no records. Such a request needs several times its size while it is handled. */
  readonly plainFrameBytesMax: number;
  /** A connection is not light while its frame or its latest chunk is larger than this (`recent_load.ts`). */
  readonly lightFrameBytesMax: number;
  /** Maximum number of array elements in a request. */
  readonly requestElementsMax: number;
  /** Maximum size of a response without its large record data. The connection is closed instead of sending a larger one. */
  readonly responseBytesMax: number;
  /** Soft limit of request bytes in memory, over all connections. Above it, the broker stops reading from sockets. */
  readonly inFlightBytesSoft: number;
  /** The broker resumes reading from sockets when the request bytes in memory drop to this value. Lower than `inFlightBytesSoft`. */
  readonly inFlightBytesResume: number;
  /** Hard limit of the memory that all connections hold. Above it, those that hold most are closed (`connection_memory.ts`). */
  readonly inFlightBytesHard: number;
  /** Maximum total size of the unused request buffers that are kept for reuse. Buffers beyond this limit are garbage-collected. */
  readonly idleBufferBytesMax: number;
  /** Maximum number of requests in progress on one connection. Further requests are not read from the socket. */
  readonly requestsInFlightMax: number;
  /** Maximum bytes of unsent replies per connection. Above this limit, the broker stops reading requests from the connection. */
  readonly unsentBytesMax: number;
  /** Limit of unsent reply bytes over all connections. Above it, each connection's limit drops to `unsentBytesScarce`. */
  readonly unsentBytesTotal: number;
  readonly unsentBytesScarce: number;
  /** A client that reads no reply bytes for this long is disconnected. */
  readonly drainMs: number;
  /** Maximum time from the first byte of a request to the end of its header. */
  readonly headerMs: number;
  /**
   * While a request is incomplete, at least `frameBytesPerWindowMin` bytes must arrive in each period of this length. Otherwise the
   * connection is closed.
   */
  readonly frameWindowMs: number;
  readonly frameBytesPerWindowMin: number;
  /**
   * Interval in which a client that is partway through a request must send at least `contendedBytesMin` bytes, or be passed over.
   * Applies only while other connections are waiting for memory.
   */
  readonly contendedWindowMs: number;
  readonly contendedBytesMin: number;
  /** An idle connection is closed after this time (`connections.max.idle.ms`). */
  readonly idleMs: number;
  /** Maximum number of open connections. Further connections are closed at once. */
  readonly connectionsMax: number;
  readonly connectionsPerIpMax: number;
  /** Maximum number of connections that are in their TLS handshake or their login. More would not finish before their deadlines. */
  readonly newcomersMax: number;
  /** Maximum number of new connections per second. */
  readonly acceptsPerSecondMax: number;
  /** Once requests have occupied one turn of the event loop for this long, further requests wait for the next turn. Those of heavy clients wait sooner. */
  readonly turnMsMax: number;
}

const MIB = 1024 * 1024;

export const DEFAULT_LIMITS: BrokerLimits = {
  frameBytesMax: 100 * MIB,
  plainFrameBytesMax: 100 * MIB,
  lightFrameBytesMax: 16 * 1024,
  requestElementsMax: REQUEST_ELEMENTS_MAX,
  responseBytesMax: 100 * MIB,
  inFlightBytesSoft: 24 * MIB,
  inFlightBytesResume: 16 * MIB,
  inFlightBytesHard: 256 * MIB,
  idleBufferBytesMax: 16 * MIB,
  requestsInFlightMax: 100,
  unsentBytesMax: 8 * MIB,
  unsentBytesTotal: 64 * MIB,
  unsentBytesScarce: 64 * 1024,
  drainMs: 30_000,
  headerMs: 5_000,
  frameWindowMs: 30_000,
  frameBytesPerWindowMin: 30 * 1024,
  contendedWindowMs: 1_000,
  contendedBytesMin: 64 * 1024,
  idleMs: 600_000,
  connectionsMax: 10_000,
  connectionsPerIpMax: 1_000,
  newcomersMax: 1_024,
  acceptsPerSecondMax: 500,
  turnMsMax: Infinity,
};
