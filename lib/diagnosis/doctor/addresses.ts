/**
 * Decides whether the advertised addresses lead to their nodes. Pure.
 *
 * An address need not work from everywhere: in containers, one listener often works only from inside, and another only from outside. So
 * there are up to two probes of each address: one by the node that makes the diagnosis, and one by the command line, where the user is.
 */
import type { BrokerIdentity } from "../../client/mod.ts";
import type { ClusterFacts, ListenerFacts } from "../facts/facts.ts";
import { type Finding, fix, nodesText } from "../findings/finding.ts";
import { brokersOf } from "../findings/cluster.ts";

export interface Advertised extends ListenerFacts {
  readonly node: number;
  readonly clusterId: string;
  /** Whether some client has produced to the node or fetched from it, on any listener. */
  readonly hasServedRecords: boolean;
}

export const OUTCOMES = ["ok", "misdirected", "unreachable"] as const;

export interface Probe {
  readonly outcome: (typeof OUTCOMES)[number];
  /** Description of the outcome, for example "leads to node 2". */
  readonly detail: string;
}

export interface ProbedAddress extends Advertised {
  readonly fromNode: Probe;
}

export interface AddressReport {
  readonly findings: readonly Finding[];
  /** Doubts that are no findings, because the addresses may work for clients in other places. */
  readonly notes: readonly string[];
}

/** Returns the addresses of all nodes that accept clients. */
export function advertisedIn(facts: ClusterFacts): readonly Advertised[] {
  return brokersOf(facts).filter(({ unready }) =>
    unready.every(({ code }) => !["draining", "refusing_clients", "cannot_forward"].includes(code))
  )
    .flatMap(({ id, listeners, hasServedRecords, metadata: { clusterId } }) =>
      listeners.map((listener) => ({ ...listener, node: id, clusterId, hasServedRecords }))
    );
}

/** Compares the broker that has answered at an address with the node that advertises the address. */
export function probeOf({ node, clusterId, isForwarding }: Advertised, found: BrokerIdentity): Probe {
  if (!found.ok) return { outcome: "unreachable", detail: `does not answer (${found.cause})` };
  if (found.clusterId !== clusterId) return { outcome: "misdirected", detail: `leads to another cluster, "${found.clusterId}"` };
  // On a forwarding listener, any node can serve the client.
  if (found.nodeId === node || found.nodeId === "hidden" || isForwarding) return { outcome: "ok", detail: "works" };
  return { outcome: "misdirected", detail: `leads to ${found.nodeId === null ? "another node" : `node ${found.nodeId}`}` };
}

/**
 * Returns the findings about the advertised addresses.
 * @param nodeId the node that has made the probes in `addresses`.
 * @param fromUser the probes of the command line, in the order of `addresses`. Null if there are none.
 */
export function addressReport(nodeId: number, addresses: readonly ProbedAddress[], fromUser: readonly Probe[] | null): AddressReport {
  // If both see the same, the command line may run in the container of the node. Its probes then say nothing about the outside.
  const isOutside = fromUser?.some(({ outcome }, at) => outcome !== addresses[at]!.fromNode.outcome) === true;
  const all = addresses.map((address, at) => ({ ...address, fromUser: isOutside ? fromUser![at]! : null }));
  const findings: Finding[] = [];
  const notes: string[] = [];
  for (const listener of Map.groupBy(all, ({ name }) => name).values()) {
    const isUsedHere = listener.some(({ fromUser }) => fromUser?.outcome === "ok");
    for (const same of Map.groupBy(listener, ({ address }) => address.toLowerCase()).values()) {
      const one = same[0]!;
      const nodes = same.map(({ node }) => node);
      const { fromNode, fromUser, mayBePublished, hasServedRecords } = one;
      const subject = `The address ${one.address}, which ${nodesText(nodes)} advertise${
        nodes.length === 1 ? "s" : ""
      } for listener ${one.name},`;
      const seenByNode = `${fromNode.detail} from node ${nodeId}`;
      if (same.length > 1 && !same.every(({ isForwarding }) => isForwarding)) findings.push(shared(one, nodes));
      else if (fromUser !== null) {
        if (fromUser.outcome === "ok") continue;
        const text = `${subject} ${fromUser.detail} from this machine. It ${seenByNode}`;
        if (fromNode.outcome !== "ok" || isUsedHere || mayBePublished) findings.push(failed(one, nodes, fromUser, text));
        else if (all.every((other) => other.fromUser!.outcome !== "ok")) notes.push(`${text}. That is fine if no clients run here`);
      } else if (fromNode.outcome !== "ok") {
        const text = `${subject} ${seenByNode}`;
        if (!mayBePublished && !hasServedRecords) findings.push(failed(one, nodes, fromNode, text));
        else notes.push(`${text}. It may work only from outside of a container: run "barnabas doctor" where the clients run`);
      }
    }
  }
  return { findings, notes };
}

const advertise = ({ name }: Advertised): string => `barnabas serve FLAGS --advertise ${name}://HOST:PORT`;

function shared(one: Advertised, nodes: readonly number[]): Finding {
  return {
    id: "address-shared",
    severity: "error",
    nodes,
    problem: `The same address, ${one.address}, is advertised for listener ${one.name} by ${nodesText(nodes)}`,
    impact: "Clients reach only one of these nodes. Their requests for the partitions of the others time out",
    fixes: [
      fix("Restart each node with an address of its own. Keep its other FLAGS", advertise(one)),
      fix(
        "If the address belongs to a load balancer, let the nodes forward requests instead",
        `barnabas serve FLAGS --set forwarding.listeners=${one.name}`,
      ),
    ],
  };
}

function failed(one: Advertised, nodes: readonly number[], { outcome }: Probe, problem: string): Finding {
  return {
    id: outcome === "misdirected" ? "address-misdirected" : "address-unreachable",
    severity: "error",
    nodes,
    problem,
    impact: "Clients are sent to this address after their first request. They then cannot use the partitions of the node",
    fixes: [
      fix("If the address is right, check DNS, firewalls and the published ports of containers"),
      fix(`Otherwise restart ${nodesText(nodes)} with the address at which clients reach it. Keep its other FLAGS`, advertise(one)),
      fix("If the address is meant to work only from another place, check it from there", "barnabas doctor --bootstrap HOST:PORT"),
    ],
  };
}
