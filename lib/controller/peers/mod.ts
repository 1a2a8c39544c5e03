/**
 * Entry point of `controller/peers`: connections between the nodes of a cluster. Not part of `controller/mod.ts`, because a single node
 * does not need it.
 */
export type { LocalNode } from "./handshake.ts";
export type { IncomingConnection, PurposeHandler } from "./incoming.ts";
export type { OutgoingConnection } from "./outgoing.ts";
export type { PeerStats } from "./peer.ts";
export { PeerNetwork, type Voter } from "./peer_network.ts";
export { RaftPeers } from "./raft_peers.ts";
export { defaultPeerSettings, type PeerSettings } from "./settings.ts";
