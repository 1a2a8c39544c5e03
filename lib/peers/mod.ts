/** The transport between the nodes of a cluster: connections, handshake, pings and round trips. Other modules send their messages on it. */
export type { PeerSecurity } from "./authentication.ts";
export { ClusterClock } from "./cluster_clock.ts";
export { Delays } from "./delays.ts";
export {
  type Introduction,
  type LocalCluster,
  type LocalDisk,
  type LocalNode,
  RAFT_PURPOSE,
  type RaftHistory,
  type Release,
  type VoterRule,
} from "./handshake.ts";
export type { IncomingConnection, PurposeHandler } from "./incoming.ts";
export { Ping } from "./messages.ts";
export type { OutgoingConnection, PeerContext } from "./outgoing.ts";
export { type JoinProblem, type JoinRequest, type JoinResponse, requestJoin } from "./join.ts";
export { type ClusterList, isSameAddress, type ListedNode, NodeList, type PeerNode } from "./node_list.ts";
export { PeerNetwork } from "./peer_network.ts";
export { BASE_ROUND_TRIP_MAX_MS, type MeasuredRoundTrips, type RoundTrip, RoundTrips } from "./round_trips.ts";
export { defaultPeerSettings, type PeerSettings, peerSettingsFor } from "./settings.ts";
