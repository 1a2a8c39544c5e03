/** The transport between the nodes of a cluster: connections, handshake, pings and round trips. Other modules send their messages on it. */
export type { PeerSecurity } from "./authentication.ts";
export { type LocalDisk, type LocalNode, RAFT_PURPOSE, type Release, type VoterRule } from "./handshake.ts";
export type { IncomingConnection, PurposeHandler } from "./incoming.ts";
export { Ping } from "./messages.ts";
export type { OutgoingConnection, PeerContext } from "./outgoing.ts";
export { PeerNetwork, type PeerNode } from "./peer_network.ts";
export { BASE_ROUND_TRIP_MAX_MS, type MeasuredRoundTrips, type RoundTrip, RoundTrips } from "./round_trips.ts";
export { defaultPeerSettings, type PeerSettings, peerSettingsFor } from "./settings.ts";
