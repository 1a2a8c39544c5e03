/**
 * Entry point of `controller/peers`, which connects the nodes of a cluster. It is separate from `controller/mod.ts` because a single-node
 * broker does not need this code.
 */
export type { LocalDisk, LocalNode } from "./handshake.ts";
export type { IncomingConnection, PurposeHandler } from "./incoming.ts";
export type { OutgoingConnection } from "./outgoing.ts";
export type { PeerStats } from "./peer.ts";
export { PeerNetwork, type Voter } from "./peer_network.ts";
export { RaftPeers } from "./raft_peers.ts";
export { defaultPeerSettings, type PeerSettings, peerSettingsFor } from "./settings.ts";
