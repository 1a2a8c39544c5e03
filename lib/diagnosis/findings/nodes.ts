/** The findings about nodes: their connections, controller, clocks and certificates. */
import { VERSION } from "../../version.ts";
import { type Answered, ELECTIONS_WINDOW_MS, RESTORING } from "../facts/facts.ts";
import { type Finding, fix, nodesText, REPORT } from "./finding.ts";
import { type Broker, type Cluster, isInCluster, lacksMajority, reasonOf, type Rules, severityOfOutage } from "./cluster.ts";
import { checkDisk } from "./disks.ts";

/** Smallest difference between two clocks that is reported. Synchronized clocks differ by milliseconds. */
const CLOCK_DIFFERENCE_MS = 2_000;
/** Time before its expiry from which a certificate is reported. Tools that renew certificates do so 30 days ahead. */
const EXPIRY_NOTICE_MS = 14 * 86_400_000;

export const nodeRules: Rules = {
  ofCluster: [missingNodes, startingNodes, connections, largePackets, controller, clocks],
  ofBroker: [availability, certificates],
};

const CHECK_NETWORK = fix("Check the network and the firewalls between the nodes, and the addresses in --voters or --peer-advertise");
const CHECK_MTU = fix(
  "Test large packets between the machines, and correct the MTU of their interfaces and tunnels",
  "ping -M do -s 1472 HOST",
);
const RESCUE = fix(
  "Only if most nodes have lost their data for good: stop all nodes, and let the one with the newest data continue alone. The command shows what may be lost",
  "barnabas cluster rescue --data DIRECTORY",
);

function* missingNodes(cluster: Cluster): Iterable<Finding> {
  const { nodeId, nodes } = cluster;
  const silent = nodes.filter((node) => node.kind === "silent");
  if (lacksMajority(cluster)) {
    const ids = silent.map(({ id }) => id);
    yield {
      id: "no-majority",
      severity: "error",
      nodes: ids,
      problem: `Node ${nodeId} reaches no majority of the ${nodes.length} nodes: ${
        silent.map(({ id, cause }) => `node ${id} at ${cause}`).join("; ")
      }`,
      impact:
        "Without a majority, producers and consumers wait, and topics cannot be changed. No record is lost while the missing nodes keep their data",
      fixes: [
        fix("Start the missing nodes with their own settings and data directories"),
        fix(`If they run, node ${nodeId} is cut off. Ask one of them`, "barnabas doctor --url HOST:PORT"),
        RESCUE,
      ],
    };
    return;
  }
  for (const { id, cause } of silent) {
    yield {
      id: "node-unreachable",
      severity: "warning",
      nodes: [id],
      problem: `Node ${nodeId} gets no answer from node ${id} at ${cause}`,
      impact: "The cluster works only while a majority of its nodes run and reach each other",
      fixes: runsUnheard(cluster, id) ? [CHECK_NETWORK, CHECK_MTU] : [
        fix(`Start node ${id} with the same settings and data directory. If it exits, the last line of its log names the reason`),
        fix(
          "If its data is lost, start it with the same --node-id, the same --voters or --join, and an empty data directory. It copies everything",
        ),
        fix("If it runs, it may be recovering its data, or be cut off. Ask it directly", "barnabas doctor --url HOST:PORT"),
      ],
    };
  }
  for (const { id, version } of nodes.filter((node) => node.kind === "other version")) {
    yield {
      id: "versions-differ",
      severity: "warning",
      nodes: [id],
      problem: `Node ${id} runs version ${version}, and node ${nodeId} version ${VERSION}`,
      impact: `The features of the newer version stay off, and this diagnosis does not cover node ${id}`,
      fixes: [
        fix(
          "Upgrade the remaining nodes, one at a time. Before each restart, wait until the node may stop",
          "barnabas cluster may-stop NODE --wait 10m",
        ),
      ],
    };
  }
}

/** Returns whether a node that has not answered is active, and connected to another node. */
export function runsUnheard({ nodeId, answered, metadata }: Cluster, id: number): boolean {
  const isConnected = answered.some((node) => node.id !== nodeId && node.facts.unreachable.every(({ node }) => node !== id));
  return isConnected && metadata?.fenced.includes(id) === false;
}

const linksWithoutLargePackets = ({ answered }: Cluster) =>
  answered.flatMap(({ id, facts }) => (facts.withoutLargePackets ?? []).map((to) => [id, to] as const));

/** Returns the node that all links with a loss of large packets have in common. Without such a node, returns all their ends. */
export function losersOfLargePackets(cluster: Cluster): readonly number[] {
  const links = linksWithoutLargePackets(cluster);
  const ends = [...new Set(links.flat())];
  const common = ends.filter((id) => links.every((link) => link.includes(id)));
  return common.length > 0 ? common : ends;
}

function* largePackets(cluster: Cluster): Iterable<Finding> {
  const nodes = losersOfLargePackets(cluster);
  if (nodes.length === 0) return;
  const links = linksWithoutLargePackets(cluster).map(([from, to]) => `from node ${from} to node ${to}`);
  yield {
    id: "large-packets-lost",
    severity: "warning",
    nodes,
    problem: `The network of ${nodesText(nodes)} loses large packets, although small ones arrive: ${links.join(", ")}`,
    impact: "No records are copied on these links. A leader that reaches no follower hands its partitions over",
    fixes: [CHECK_MTU],
  };
}

function* startingNodes(cluster: Cluster): Iterable<Finding> {
  const isDown = cluster.brokers.length === 0;
  const mayLackData = isDown && isInCluster(cluster) && !lacksMajority(cluster);
  for (const [waitsFor, nodes] of Map.groupBy(cluster.answered, ({ facts }) => facts.waitsFor)) {
    if (waitsFor === null) continue;
    const ids = nodes.map(({ id }) => id);
    yield {
      id: "node-starting",
      severity: isDown ? "error" : "warning",
      nodes: ids,
      problem: `The start of ${nodesText(ids)} is not complete: ${waitsFor}`,
      impact: "A node serves no clients until it has started",
      fixes: waitsFor === RESTORING
        ? [fix("Wait for the download. The log of the controller shows the progress, and what holds it up")]
        : [fix("Start any missing nodes. A waiting node continues by itself, so do not restart it"), ...mayLackData ? [RESCUE] : []],
    };
  }
}

/** Finds nodes that run, but cannot reach each other. */
function* connections({ answered }: Cluster): Iterable<Finding> {
  const broken = answered.flatMap(({ id, facts }) =>
    facts.unreachable.filter(({ node }) => answered.some((other) => other.id === node)).map((link) => ({ id, ...link }))
  );
  for (const { id, node, cause } of broken) {
    if (node < id && broken.some((back) => back.id === node && back.node === id)) continue;
    yield {
      id: "nodes-disconnected",
      severity: "warning",
      nodes: [id, node],
      problem: `Nodes ${id} and ${node} run, but are not connected. Node ${id} reports: ${cause}`,
      impact: "These nodes cannot copy records from each other, and cannot form a majority together",
      fixes: [CHECK_NETWORK],
    };
  }
}

function* controller(cluster: Cluster): Iterable<Finding> {
  const { brokers, nodes } = cluster;
  const without = brokers.filter((broker) => reasonOf(broker, "no_metadata_leader") !== undefined).map(({ id }) => id);
  if (without.length > 0 && !lacksMajority(cluster)) {
    const voters = nodes.filter(({ id }) => cluster.metadata!.voters.includes(id));
    const silent = voters.filter(({ kind }) => kind === "silent").map(({ id }) => id);
    const starting = voters.filter((node) => node.kind === "answered" && node.facts.waitsFor !== null).map(({ id }) => id);
    const needsSilent = silent.length > 0 && 2 * (silent.length + starting.length) >= voters.length;
    yield {
      id: "no-controller",
      severity: "error",
      nodes: needsSilent ? silent : without,
      problem: needsSilent
        ? `There is no controller without ${nodesText(silent)}, because the start of ${nodesText(starting)} is not complete. ` +
          "A node that has lost its data cannot vote until it has copied the metadata from a controller"
        : `A majority of the nodes run, but no controller is known to ${nodesText(without)}`,
      impact: "Without a controller, consumers wait, topics cannot be changed, and failed leaders are not replaced",
      fixes: needsSilent
        ? [fix(`Start ${nodesText(silent)} with the same settings and data. The other nodes then continue by themselves`), RESCUE]
        : [
          fix("Fix the problems of disks and of starting nodes first: such nodes may be unable to vote"),
          CHECK_NETWORK,
          RESCUE,
          REPORT,
        ],
    };
  }
  const elections = Math.max(0, ...brokers.map(({ recentElections }) => recentElections));
  // A rolling restart causes up to one election for each node.
  if (elections > nodes.length) {
    yield {
      id: "repeated-elections",
      severity: "warning",
      nodes: [],
      problem: `The nodes have elected a controller ${elections} times in the last ${ELECTIONS_WINDOW_MS / 60_000} minutes`,
      impact: "Clients wait during each election. Unless nodes were restarted, the network, a disk or a machine is unreliable",
      fixes: [fix("Check the machines for restarts, overload and swapping"), CHECK_NETWORK],
    };
  }
}

function* availability(broker: Broker, cluster: Cluster): Iterable<Finding> {
  const { id, unready } = broker;
  const severity = severityOfOutage(cluster);
  if (reasonOf(broker, "draining") !== undefined) {
    const fixes = [fix("Start the node again after it has exited")];
    yield { id: "node-stopping", severity, nodes: [id], problem: `Node ${id} is stopping`, impact: "It will serve no more clients", fixes };
    return;
  }
  const refusals = unready.filter(({ code }) => code === "refusing_clients" || code === "cannot_forward");
  if (refusals.length > 0) {
    yield {
      id: "node-refuses-clients",
      severity,
      nodes: [id],
      problem: refusals.map(({ message }) => message.replace("The node", `Node ${id}`)).join(". "),
      impact: "Clients must use other nodes. The node accepts them again by itself when the cause is gone",
      fixes: [reasonOf(broker, "storage_stalled") === undefined ? CHECK_NETWORK : checkDisk(id)],
    };
  }
  const withoutLease = reasonOf(broker, "no_read_lease");
  if (withoutLease !== undefined) {
    yield {
      id: "node-without-lease",
      severity: "error",
      nodes: [id],
      problem: withoutLease.replace("The node", `Node ${id}`),
      impact: "Consumers get no records from the replicated partitions that this node leads",
      fixes: [fix("If the network is slow, restart the nodes one by one with --set peer.round.trip.max.ms=MILLISECONDS"), CHECK_NETWORK],
    };
  }
  if (cluster.metadata!.fenced.includes(id)) {
    yield {
      id: "node-fenced",
      severity,
      nodes: [id],
      problem: `Node ${id} runs, but is fenced`,
      impact: "The node leads no partitions and is not in sync. It returns by itself when the cause is gone",
      fixes: [unready.some(({ code }) => code.startsWith("storage_")) ? fix(`Fix the problem of the disk of node ${id}`) : CHECK_NETWORK],
    };
  }
}

/** Compares each clock with the median one, so that the finding names the clock that is probably wrong. */
function* clocks({ answered }: Cluster): Iterable<Finding> {
  const middleOf = ({ clockAheadMs: { min, max } }: Answered) => (min + max) / 2;
  const median = answered.toSorted((a, b) => middleOf(a) - middleOf(b))[answered.length >> 1]!;
  for (const node of answered) {
    const certainMs = Math.max(node.clockAheadMs.min - median.clockAheadMs.max, median.clockAheadMs.min - node.clockAheadMs.max);
    if (certainMs < CLOCK_DIFFERENCE_MS) continue;
    const seconds = Math.round((middleOf(node) - middleOf(median)) / 1000);
    yield {
      id: "clocks-differ",
      severity: "warning",
      nodes: [node.id],
      problem: `The clock of node ${node.id} is ${Math.abs(seconds)} s ${seconds > 0 ? "ahead of" : "behind"} that of node ${median.id}`,
      impact: "The cluster uses the median of its clocks. A second wrong clock can make retention delete records too early",
      fixes: [fix("Synchronize the clocks of all machines, for example with systemd", "timedatectl set-ntp true")],
    };
  }
}

function* certificates({ id, certificates }: Broker, { answered }: Cluster): Iterable<Finding> {
  const { wallMs } = answered.find((node) => node.id === id)!.facts;
  for (const { listener, expiresAtMs, refusal } of certificates) {
    if (refusal !== null) {
      yield {
        id: "certificate-refused",
        severity: "warning",
        nodes: [id],
        problem: `Node ${id} has refused the changed TLS files of listener ${listener}. ${refusal}`,
        impact: "The node uses the previous files, but it could not start again",
        fixes: [fix("Replace the files with valid ones. The node loads them within seconds")],
      };
    }
    if (expiresAtMs - wallMs > EXPIRY_NOTICE_MS) continue;
    const hasExpired = expiresAtMs < wallMs;
    yield {
      id: "certificate-expires",
      severity: hasExpired ? "error" : "warning",
      nodes: [id],
      problem: `A certificate of listener ${listener} on node ${id} ${hasExpired ? "expired" : "expires"} at ${
        new Date(expiresAtMs).toISOString()
      }`,
      impact: "New connections fail from then on",
      fixes: [fix("Replace the files of the key store or trust store. The node loads them without a restart")],
    };
  }
}
