/** Timeouts and limits of the connections between nodes. */

export interface PeerSettings {
  /** Timeout for opening a connection. */
  readonly connectMs: number;
  /**
   * Timeout for the handshake. Must be longer than two ping intervals: if the node id is already connected, the receiver waits that long to
   * see whether the old connection is still alive.
   */
  readonly helloMs: number;
  /**
   * Interval between pings. Detecting an unreachable follower takes up to three intervals, and producers stall until it leaves the ISR. A
   * shorter interval reduces this stall, but costs more CPU on idle nodes.
   */
  readonly pingMs: number;
  /** A connection is closed after this many pings in a row without any data from the other node. */
  readonly missedPingsMax: number;
  /** Initial delay between connection attempts. It doubles after each failure, up to `backoffMaxMs`. */
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
  /**
   * Time without a connection after which failed connection attempts are logged. The delay avoids warnings while the nodes of a new cluster
   * start one after another.
   */
  readonly logAfterMs: number;
  /** Maximum size of one message. */
  readonly messageBytesMax: number;
  /** Maximum number of messages in the send queue for one node. */
  readonly queueMessagesMax: number;
  readonly queueBytesMax: number;
  /** Size of the parts in which a snapshot is sent. */
  readonly snapshotChunkBytes: number;
  readonly snapshotBytesMax: number;
  /** Maximum number of incoming connections without a completed handshake. */
  readonly unidentifiedMax: number;
}

export const defaultPeerSettings: PeerSettings = {
  connectMs: 1_000,
  helloMs: 3_000,
  pingMs: 750,
  missedPingsMax: 2,
  backoffMinMs: 20,
  backoffMaxMs: 1_000,
  logAfterMs: 3_000,
  messageBytesMax: 128 << 20,
  queueMessagesMax: 64,
  queueBytesMax: 16 << 20,
  snapshotChunkBytes: 64 << 10,
  snapshotBytesMax: 1 << 30,
  unidentifiedMax: 64,
};
