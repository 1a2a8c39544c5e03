/**
 * Decides which brokers and addresses a client sees. Normally, these are all brokers with an endpoint for the client's listener. On a
 * forwarding listener (`forwarding.listeners`), the client sees a single broker that appears to lead all partitions.
 */
import type { Controller } from "../../controller/types.ts";
import type { NodeId } from "../../protocol/ids.ts";
import type { BrokerImage, MetadataImage } from "../../state/mod.ts";
import type { ConnectionInfo } from "../handler.ts";

export interface NodeEndpoint {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
}

export interface ReachableBroker extends NodeEndpoint {
  readonly fenced: boolean;
}

/** The properties of a connection that determine which brokers and addresses its client sees. */
export type Viewpoint = Pick<ConnectionInfo, "listener" | "onlyBroker">;

/** Returns the brokers that the client sees, sorted by id. */
export function reachableBrokers(image: MetadataImage, { listener, onlyBroker }: Viewpoint): ReachableBroker[] {
  const reachable: ReachableBroker[] = [];
  for (const broker of [...image.brokers.values()].sort((a, b) => a.id - b.id)) {
    const endpoint = endpointOf(broker, listener);
    if (endpoint === null) continue;
    reachable.push({ nodeId: broker.id, host: endpoint.host, port: endpoint.port, rack: broker.rack, fenced: broker.fenced });
  }
  if (onlyBroker === null) return reachable;
  const own = reachable.find((broker) => broker.nodeId === onlyBroker);
  // Nodes behind a load balancer have the same address. All of them must return the same id, so that clients keep their connections.
  const first = reachable.find(({ host, port }) => host === own?.host && port === own.port);
  return first === undefined ? [] : [{ ...first, fenced: false }];
}

/** Returns whether the client uses a forwarding listener whose address also leads to another active node. */
export function isBehindLoadBalancer(image: MetadataImage, { listener, onlyBroker }: Viewpoint): boolean {
  const brokers = reachableBrokers(image, { listener, onlyBroker: null });
  const own = brokers.find(({ nodeId }) => nodeId === onlyBroker);
  return brokers.some(({ nodeId, host, port, fenced }) => nodeId !== onlyBroker && !fenced && host === own?.host && port === own.port);
}

/**
 * Returns the id and address that the client should use to reach `broker`, or null if there is no such address. A client on a forwarding
 * listener sees only one broker, so it always gets that broker.
 */
export function reachableBroker(image: MetadataImage, broker: number, viewpoint: Viewpoint): ReachableBroker | null {
  const brokers = reachableBrokers(image, viewpoint);
  return (viewpoint.onlyBroker === null ? brokers.find(({ nodeId }) => nodeId === broker) : brokers[0]) ?? null;
}

/**
 * Returns the leader id to report to the client: normally `leader`, or -1 if there is no leader. A client on a forwarding listener sees
 * only one broker, so that broker is reported as the leader.
 */
export function visibleLeader(image: MetadataImage, leader: number, viewpoint: Viewpoint): number {
  return viewpoint.onlyBroker === null || leader === -1 ? leader : reachableBrokers(image, viewpoint)[0]?.nodeId ?? -1;
}

/** Returns the id under which the client knows this node. Nodes behind a load balancer share one id. */
export function visibleNodeId(image: MetadataImage, own: NodeId, viewpoint: Viewpoint): number {
  return reachableBroker(image, own, viewpoint)?.nodeId ?? own;
}

/**
 * Returns the controller id to report to the client: the Raft leader if possible, otherwise any active broker, or -1 if none is active. Any
 * broker can act as the controller for clients, because brokers forward metadata changes to the Raft leader.
 */
export function controllerIdOf(controller: Controller, own: NodeId, brokers: readonly ReachableBroker[]): number {
  const active = brokers.filter(({ fenced }) => !fenced).map(({ nodeId }) => nodeId);
  const { leader } = controller.quorum();
  return [leader, own].find((id) => id !== null && active.includes(id)) ?? active[0] ?? -1;
}

function endpointOf(broker: BrokerImage, listener: string): { readonly host: string; readonly port: number } | null {
  return broker.endpoints.find((endpoint) => endpoint.listener === listener) ?? null;
}
