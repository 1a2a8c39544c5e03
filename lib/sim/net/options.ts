/**
 * Properties of the simulated network without faults: delay, bandwidth, buffer sizes. Simulations of a complete broker choose them at
 * random.
 */

export interface NetworkOptions {
  /** Minimum base delay of a link between two machines. Each link gets a random base delay between this and `delayMsMax`. */
  readonly delayMsMin: number;
  readonly delayMsMax: number;
  /** Maximum random delay of a packet on top of the base delay, as a share of the base delay. */
  readonly jitter: number;
  /** Share of packets that are lost and retransmitted. A lost packet delays all later packets of its connection by 200 ms or more. */
  readonly lossShare: number;
  /** Bandwidth from one machine to another, shared by all connections between them. */
  readonly bytesPerMs: number;
  /**
   * Minimum TCP window: how many bytes a sender may write before the peer reads them. Each connection gets a random window between this and
   * `windowBytesMax`.
   */
  readonly windowBytesMin: number;
  readonly windowBytesMax: number;
  /** Share of writes that accept fewer bytes than the TCP window allows, as happens with real sockets. */
  readonly shortWriteShare: number;
  /** Share of received packets that are split into several chunks. */
  readonly cutShare: number;
  /** Share of packets that are joined with the previous packet, if the reader has not read that one yet. */
  readonly joinShare: number;
  /** Maximum number of connections that wait until the process accepts them. Further connection attempts get no answer. */
  readonly backlog: number;
}

export const NETWORK_DEFAULTS: NetworkOptions = {
  delayMsMin: 0.05,
  delayMsMax: 2,
  jitter: 0.5,
  lossShare: 0.001,
  bytesPerMs: 100_000,
  windowBytesMin: 4 * 1024,
  windowBytesMax: 256 * 1024,
  shortWriteShare: 0.02,
  cutShare: 0.05,
  joinShare: 0.5,
  backlog: 64,
};

/** Maximum number of bytes that a reader gets at once. */
export const CHUNK_BYTES_MAX = 64 * 1024;
/** Minimum TCP retransmission timeout. */
export const RETRANSMIT_MS = 200;
export const RETRANSMIT_MS_MAX = 3_000;
/** Time until an unanswered connection attempt is repeated. Doubles with each attempt. */
export const SYN_RETRY_MS = 1_000;
/**
 * TCP keepalive: after this time without traffic, the operating system checks whether the peer still exists. Real sockets of Barnabas use
 * the same value.
 */
export const KEEP_ALIVE_MS = 60_000;
/** Network cuts that last longer than this may end connections, because firewalls and NAT gateways drop idle connections. */
export const FORGETTING_CUT_MS = 3_000;
