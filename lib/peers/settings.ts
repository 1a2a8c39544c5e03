/** Timeouts and limits of the connections between nodes. */

import type { PeerSecurity } from "./authentication.ts";
import { BASE_ROUND_TRIP_MAX_MS } from "./round_trips.ts";

export interface PeerSettings {
  /** Longest expected round trip to another node (`peer.round.trip.max.ms`). */
  readonly roundTripMaxMs: number;
  /** Timeout for opening a connection. */
  readonly connectMs: number;
  /**
   * Timeout for the handshake. Must exceed twice `pingMs`: when a node restarts, its peer may wait that long to be sure that the old
   * connection is dead before it answers the new handshake.
   */
  readonly helloMs: number;
  /**
   * Interval between pings. Detecting an unreachable node takes up to three intervals, during which producers may stall. A shorter interval
   * speeds up detection, but uses more CPU on idle nodes.
   */
  readonly pingMs: number;
  /** Replaces `pingMs` on connections without a pending request, except on Raft connections. */
  readonly unusedPingMs: number;
  /** A connection is closed after this many pings in a row without any data from the other node. */
  readonly missedPingsMax: number;
  /** Initial delay between connection attempts. It doubles after each failure, up to `backoffMaxMs`. */
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
  /**
   * Failed connection attempts are logged only after a node has been unreachable for this long. This avoids warnings while the nodes of a
   * new cluster start one after another.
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
  /** Maximum number of incoming connections without a completed handshake. Above it, the oldest one is closed. */
  readonly unidentifiedMax: number;
}

export const defaultPeerSettings: PeerSettings = {
  roundTripMaxMs: BASE_ROUND_TRIP_MAX_MS,
  connectMs: 1_000,
  helloMs: 3_000,
  pingMs: 750,
  unusedPingMs: 7_500,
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

/** Returns the timeout from the opening of a connection to the end of the handshake. TLS and the proofs take up to four round trips. */
export function handshakeMs({ helloMs, connectMs }: PeerSettings, { secrets, listen }: PeerSecurity): number {
  return helloMs + connectMs * (Number(secrets.length > 0) + Number(listen !== undefined));
}

/** Returns the timeouts for a network with round trips of up to `roundTripMaxMs`. Up to 500 ms, these are the default timeouts. */
export function peerSettingsFor(roundTripMaxMs: number): Partial<PeerSettings> {
  const { connectMs, helloMs, pingMs, missedPingsMax } = defaultPeerSettings;
  const extraMs = Math.max(0, 2 * roundTripMaxMs - connectMs);
  // `pingMs` stays the same, because each node expects the others to send pings at its own rate.
  return {
    roundTripMaxMs,
    connectMs: connectMs + extraMs,
    helloMs: helloMs + extraMs,
    missedPingsMax: missedPingsMax + Math.ceil(extraMs / 2 / pingMs),
  };
}
