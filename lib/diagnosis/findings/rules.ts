/** Turns the facts of a cluster into findings. Pure. The advertised addresses are checked in `addresses.ts`. */
import { sizeText, sumOf } from "../../base/mod.ts";
import { type EffectiveSettings, lossOfSettings } from "../../config/mod.ts";
import { ALLOW_LOSS_CONFIG, OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from "../../protocol/mod.ts";
import { allowLossCommand, isProtectedTopic, ONLY_REPLICA } from "../../state/mod.ts";
import { VERSION } from "../../version.ts";
import {
  type Answered,
  type BrokerFacts,
  type ClusterFacts,
  ELECTIONS_WINDOW_MS,
  IDLE_TRANSACTION_MS,
  type ImpairedPartitions,
  LONG_TRANSACTION_MS,
  type MetadataFacts,
  type PartitionProblem,
  RESTORING,
  type Sample,
  sampleOf,
} from "../facts/facts.ts";
import { checkFailed, type Finding, type Fix, fix, nodesText, ordered, REPORT, sampleText } from "./finding.ts";
import { setAsideFindings } from "./set_aside.ts";

/** Smallest difference between two clocks that is reported. Synchronized clocks differ by milliseconds. */
const CLOCK_DIFFERENCE_MS = 2_000;
/** Median duration of a group commit from which a disk counts as slow. Even a spinning disk needs only a tenth of this. */
const SLOW_COMMIT_MS = 250;
/** Free share of a disk below which it is nearly full. */
const FREE_SHARE_MIN = 0.15;
/** Free space that is enough on any disk, as long as the partitions could also double in size. */
const AMPLE_BYTES = 10 * 2 ** 30;
/** Time before its expiry from which a certificate is reported. Tools that renew certificates do so 30 days ahead. */
const EXPIRY_NOTICE_MS = 14 * 86_400_000;
const INTERNAL_REPLICAS_MIN = 3;

/** The facts, in the form that the rules need. */
interface Cluster extends ClusterFacts {
  readonly answered: readonly Answered[];
  /** The nodes that have started. */
  readonly brokers: readonly Broker[];
  /** The newest metadata of any node. Null if no node has started. */
  readonly metadata: MetadataFacts | null;
}

type Broker = BrokerFacts & { readonly id: number };

/**
 * The rules of a feature, for the `Facts` that it adds to those of each broker. They are no part of `Feature`, because a node that cannot
 * start judges the facts of the other nodes too.
 */
export interface FeatureRules<Facts = unknown> {
  ofBroker?(broker: Broker & Facts): Iterable<Finding>;
  ofCluster?(brokers: readonly (Broker & Facts)[]): Iterable<Finding>;
  /** Returns facts that may be intended. */
  notes?(brokers: readonly (Broker & Facts)[]): readonly string[];
}

export function findingsOf(facts: ClusterFacts, ofFeatures: readonly FeatureRules[]): readonly Finding[] {
  const answered = facts.nodes.filter((node) => node.kind === "answered");
  const brokers = brokersOf(facts);
  const metadata = brokers.map(({ metadata }) => metadata).sort((a, b) => b.index - a.index)[0] ?? null;
  const cluster = { ...facts, answered, brokers, metadata };
  const run = (rule: () => Iterable<Finding>): readonly Finding[] => {
    try {
      return [...rule()];
    } catch (error) {
      return [checkFailed(facts.nodeId, "some facts of the nodes", error)];
    }
  };
  return ordered([
    ...answered.flatMap(({ id, facts: { failure } }) => failure === undefined ? [] : [checkFailed(id, "its own state", failure)]),
    ...[missingNodes, startingNodes, connections, largePackets, controller, clocks, partitions, internalTopics, transactions]
      .flatMap((rule) => run(() => rule(cluster))),
    ...[retention, singleReplicas, throttles, protections, faults, setAsideFindings].flatMap((rule) => run(() => rule(cluster))),
    ...[availability, diskState, diskLimits, damage, certificates].flatMap((rule) =>
      brokers.flatMap((broker) => run(() => rule(broker, cluster)))
    ),
    ...ofFeatures.flatMap((rules) => run(() => rules.ofCluster?.(brokers) ?? [])),
    ...ofFeatures.flatMap((rules) => brokers.flatMap((broker) => run(() => rules.ofBroker?.(broker) ?? []))),
  ]);
}

/** Returns the facts of the nodes that have answered and have started. */
export function brokersOf({ nodes }: ClusterFacts): readonly Broker[] {
  return nodes.flatMap((node) => node.kind === "answered" && node.facts.broker !== null ? [{ ...node.facts.broker, id: node.id }] : []);
}

/** Returns the defaults that decide which records each broker keeps. */
export function cleanupDefaultsOf(facts: ClusterFacts): readonly { readonly id: number; readonly defaults: EffectiveSettings }[] {
  return brokersOf(facts).flatMap(({ id, cleanupDefaults }) =>
    cleanupDefaults ? [{ id, defaults: new Map(Object.entries(cleanupDefaults)) }] : []
  );
}

const isInCluster = ({ nodes }: Cluster): boolean => nodes.length > 1;
/** Returns the severity of a problem that stops one node. In a cluster, the other nodes take over. */
const severityOfOutage = (cluster: Cluster): Finding["severity"] => isInCluster(cluster) ? "warning" : "error";
const reasonOf = ({ unready }: Broker, code: Broker["unready"][number]["code"]): string | undefined =>
  unready.find((reason) => reason.code === code)?.message;

function lacksMajority({ nodes, metadata }: Cluster): boolean {
  const voters = nodes.filter(({ id }) => metadata?.voters.includes(id) ?? true);
  return 2 * voters.filter(({ kind }) => kind !== "silent").length <= voters.length;
}

const CHECK_NETWORK = fix("Check the network and the firewalls between the nodes, and the addresses in --voters or --peer-advertise");
const CHECK_MTU = fix(
  "Test large packets between the machines, and correct the MTU of their interfaces and tunnels",
  "ping -M do -s 1472 HOST",
);
const RESCUE = fix(
  "Only if most nodes have lost their data for good: stop all nodes, and let the one with the newest data continue alone. The command shows what may be lost",
  "barnabas cluster rescue --data DIRECTORY",
);

// ── nodes ───────────────────────────────────────────────────────────────────────────────────────────────────────────────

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
function runsUnheard({ nodeId, answered, metadata }: Cluster, id: number): boolean {
  const isConnected = answered.some((node) => node.id !== nodeId && node.facts.unreachable.every(({ node }) => node !== id));
  return isConnected && metadata?.fenced.includes(id) === false;
}

const linksWithoutLargePackets = ({ answered }: Cluster) =>
  answered.flatMap(({ id, facts }) => (facts.withoutLargePackets ?? []).map((to) => [id, to] as const));

/** Returns the node that all links with a loss of large packets have in common. Without such a node, returns all their ends. */
function losersOfLargePackets(cluster: Cluster): readonly number[] {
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

// ── disks ───────────────────────────────────────────────────────────────────────────────────────────────────────────────

const checkDisk = (id: number): Fix => fix(`Look for errors of the disk on the machine of node ${id}`, "dmesg");

const freeSpace = ({ bucket }: Broker): readonly Fix[] => [
  fix("Enlarge the disk, or delete files of other programs. Never remove files from the data directory"),
  fix("Or find the largest topics", "barnabas cluster log-dirs --replicas"),
  ...bucket?.state === "copying"
    ? [
      fix(
        "Let their old records leave the disks. They stay readable from the bucket",
        "barnabas config set topic/TOPIC remote.storage.enable=true",
      ),
    ]
    : [],
  fix(
    `${bucket?.state === "copying" ? "Or" : "Then"} keep their records for a shorter time. This deletes older records`,
    "barnabas config set topic/TOPIC retention.ms=3600000",
  ),
  fix("Or delete all their records now. The space is free a minute later", "barnabas topic delete-records TOPIC --before latest"),
];

const spaceText = ({ disk }: Broker): string =>
  disk === null ? "" : `: ${sizeText(disk.usableBytes)} of ${sizeText(disk.totalBytes)} are free`;

function* diskState(broker: Broker, cluster: Cluster): Iterable<Finding> {
  const { id, snapshotFailure } = broker;
  const about = { severity: "error", nodes: [id] } as const;
  const takeOver = isInCluster(cluster) ? ". Other nodes take over its partitions if they can" : "";
  const failure = reasonOf(broker, "storage_failed");
  if (failure !== undefined) {
    const fixes = [checkDisk(id), fix("Then start the node again")];
    yield { id: "disk-failed", ...about, problem: `Node ${id}: ${failure}`, impact: `The node stores nothing and exits${takeOver}`, fixes };
  }
  if (reasonOf(broker, "storage_stalled") !== undefined) {
    const impact = `The node acknowledges no records, and may exit after "wal.sync.exit.ms"${takeOver}`;
    yield { id: "disk-stalled", ...about, problem: `The disk of node ${id} does not complete a write`, impact, fixes: [checkDisk(id)] };
  }
  if (reasonOf(broker, "storage_full") !== undefined) {
    const impact = `The node rejects new records with KAFKA_STORAGE_ERROR until it has space again${takeOver}`;
    yield { id: "disk-full", ...about, problem: `The disk of node ${id} is full${spaceText(broker)}`, impact, fixes: freeSpace(broker) };
  }
  if (snapshotFailure !== null) {
    yield {
      id: "snapshot-failed",
      severity: "warning",
      nodes: [id],
      problem: `Node ${id} cannot store a snapshot of the metadata: ${snapshotFailure}`,
      impact: "Nothing is lost, but the metadata log grows, and the next start takes longer",
      fixes: [checkDisk(id)],
    };
  }
}

/** Finds disks that still work, but are close to their limits. */
function* diskLimits(broker: Broker): Iterable<Finding> {
  const { id, disk, logBytes, recentCommitMs, unready } = broker;
  if (unready.some(({ code }) => code.startsWith("storage_"))) return;
  if (disk !== null && disk.usableBytes < Math.min(disk.totalBytes * FREE_SHARE_MIN, Math.max(AMPLE_BYTES, logBytes))) {
    yield {
      id: "disk-nearly-full",
      severity: "warning",
      nodes: [id],
      problem: `The disk of node ${id} is nearly full${spaceText(broker)}`,
      impact: "When the disk is full, the node rejects new records",
      fixes: freeSpace(broker),
    };
  }
  if (recentCommitMs >= SLOW_COMMIT_MS) {
    yield {
      id: "disk-slow",
      severity: "warning",
      nodes: [id],
      problem: `The disk of node ${id} is slow: a write takes ${Math.round(recentCommitMs)} ms`,
      impact: "Producers wait for this disk, with acks=all also if the node is only a follower",
      fixes: [fix("Check whether other programs use the disk, or whether it has reached a limit of its provider"), checkDisk(id)],
    };
  }
}

function problemsText({ count, examples }: Sample<PartitionProblem>): string {
  return `${sampleText({ count, examples: examples.map(({ partition }) => partition) }, "partition")}: ${examples[0]!.cause}`;
}

function* damagedRecords({ id, lostRecords, unrepairedRecords }: Broker, cluster: Cluster): Iterable<Finding> {
  const about = { id: "records-damaged", nodes: [id] } as const;
  if (lostRecords.count > 0) {
    // Records of protected topics cannot be skipped or deleted.
    const skippable = lostRecords.examples.find(({ partition }) => !isProtectedTopic(partition.split(":")[0]!));
    yield {
      ...about,
      severity: "error",
      problem: `Node ${id} has damaged records without an intact copy in ${problemsText(lostRecords)}`,
      impact: "Consumers get CORRUPT_MESSAGE for these records, and do not skip them by themselves" +
        (isInCluster(cluster) ? ". New replicas cannot copy past them" : ""),
      fixes: [
        ...isInCluster(cluster) ? [] : [fix("Stop the broker, restore the damaged file from a backup, and start it again")],
        ...skippable === undefined ? [checkDisk(id)] : [
          fix("Move the consumers to the OFFSET after the damage"),
          fix(
            "Or delete the damaged records. This also deletes all intact records before them",
            `barnabas topic delete-records ${skippable.partition} --before OFFSET`,
          ),
        ],
      ],
    };
  }
  if (unrepairedRecords.count > 0) {
    yield {
      ...about,
      severity: "warning",
      problem: `Node ${id} cannot repair damaged records yet in ${problemsText(unrepairedRecords)}`,
      impact: "These records have one copy fewer, and consumers wait for them while this node leads the partition",
      fixes: [fix(`Start all nodes: the repair continues by itself. The log of node ${id} names what it waits for`)],
    };
  }
}

/** Returns the steps that delete a topic. */
function deletion(topic: string, action: string): readonly Fix[] {
  const [allow, remove] = [allowLossCommand(topic), `barnabas topic delete ${topic}`];
  return allow === null ? [fix(action, remove)] : [fix(`${action}. First accept this loss`, allow), fix("Then delete the topic", remove)];
}

function* damage(broker: Broker, cluster: Cluster): Iterable<Finding> {
  const { id, offlineReplicas, unloadableGroups, unloadableTransactions } = broker;
  yield* damagedRecords(broker, cluster);
  const restore = isInCluster(cluster)
    ? fix(`Start all nodes, so that damaged records can be restored. If node ${id} cannot use a file, remove the cause and restart it`)
    : fix("Stop the broker, restore the damaged files from a backup, and start it again");
  const about = { severity: "error", nodes: [id] } as const;
  if (offlineReplicas.count > 0) {
    const [topic] = offlineReplicas.examples[0]!.partition.split(":");
    const giveUp = deletion(topic!, "Without a backup, delete the topic. This deletes the records of all its partitions");
    yield {
      id: "replicas-offline",
      ...about,
      problem: `Node ${id} has missing or damaged files in ${problemsText(offlineReplicas)}`,
      impact: isInCluster(cluster)
        ? "Clients can use these partitions only if another replica is in sync"
        : "Clients cannot use these partitions",
      fixes: isInCluster(cluster) ? [restore] : [restore, ...giveUp],
    };
  }
  if (unloadableGroups.count > 0) {
    yield {
      id: "groups-not-loaded",
      ...about,
      problem: `Node ${id} cannot load the consumer groups of ${problemsText(unloadableGroups)}`,
      impact: "These groups get COORDINATOR_NOT_AVAILABLE, and no groups can be listed",
      fixes: [restore, ...deletion(OFFSETS_TOPIC, "As a last resort, delete the committed offsets of all groups")],
    };
  }
  if (unloadableTransactions.count > 0) {
    yield {
      id: "transactions-not-loaded",
      ...about,
      problem: `Node ${id} cannot load the transactions of ${problemsText(unloadableTransactions)}`,
      impact: "Their producers get COORDINATOR_NOT_AVAILABLE, and their open transactions block consumers with read_committed",
      fixes: [
        restore,
        ...deletion(TRANSACTIONS_TOPIC, "As a last resort, delete the state of all transactions. Open ones then hang"),
      ],
    };
  }
}

// ── partitions and transactions ─────────────────────────────────────────────────────────────────────────────────────────

function* partitions(cluster: Cluster): Iterable<Finding> {
  const { metadata, brokers } = cluster;
  // Without a majority, the metadata cannot record which replicas have failed.
  if (metadata === null || lacksMajority(cluster)) return;
  const { leaderless, lost, underMinInSync, underReplicated, fenced } = metadata;
  const bringBack = (nodes: readonly number[]): readonly Fix[] => {
    const active = nodes.filter((id) => !fenced.includes(id) && brokers.some((broker) => broker.id === id && broker.unready.length === 0));
    const away = nodes.filter((id) => !active.includes(id));
    return [
      ...away.length > 0 ? [fix(`Bring ${nodesText(away)} back: see the other findings`)] : [],
      ...active.length > 0
        ? [
          fix(`Wait for ${nodesText(active)} to copy the missing records. This shows the rest`, "barnabas cluster info"),
          fix(`If that makes no progress, look for errors in the log of ${nodesText(active)}`),
        ]
        : [],
    ];
  };
  if (lost.count > 0) {
    const down = lost.nodes.filter((id) => !brokers.some((broker) => broker.id === id));
    yield {
      id: "partitions-lost",
      severity: "error",
      nodes: lost.nodes,
      problem: `No replica is known to have all records of ${sampleText(lost, "partition")}`,
      impact: "These partitions have no leader, and cannot be read or written",
      fixes: [
        ...down.length > 0 ? [fix(`Start ${nodesText(down)} with the data that is left, even if that is an empty directory`)] : [],
        ...uncleanElection(lost, "Continue with the best log that a running replica has. This loses all others, even acknowledged ones"),
      ],
    };
  }
  if (leaderless.count > 0) {
    yield {
      id: "partitions-leaderless",
      severity: "error",
      nodes: leaderless.nodes,
      problem: `There is no leader for ${sampleText(leaderless, "partition")}`,
      impact: "These partitions cannot be read or written. They continue without a loss when the replicas that were last in sync return",
      fixes: [
        fix(`Bring ${nodesText(leaderless.nodes)} back: see the other findings`),
        ...uncleanElection(leaderless, "Only if that is impossible, let the best running replica lead. This can lose acknowledged records"),
      ],
    };
  }
  // A leader with a broken network removes its healthy followers.
  const unheard = cluster.nodes.filter(({ id, kind }) => kind === "silent" && runsUnheard(cluster, id)).map(({ id }) => id);
  const suspects = [...new Set([...losersOfLargePackets(cluster), ...unheard])];
  if (underMinInSync.count > 0) {
    const isNetwork = suspects.length > 0 && !underMinInSync.nodes.some((id) => fenced.includes(id));
    yield {
      id: "partitions-under-min-isr",
      severity: "error",
      nodes: isNetwork ? suspects : underMinInSync.nodes,
      problem: `Fewer replicas than "min.insync.replicas" are in sync in ${sampleText(underMinInSync, "partition")}`,
      impact: "Producers with acks=all get NOT_ENOUGH_REPLICAS, and consumers get no new records",
      fixes: isNetwork ? [fix(`Repair the network of ${nodesText(suspects)}: see the other findings`)] : bringBack(underMinInSync.nodes),
    };
  }
  if (underReplicated.count > 0) {
    yield {
      id: "partitions-under-replicated",
      severity: "warning",
      nodes: underReplicated.nodes,
      problem: `Replicas on ${nodesText(underReplicated.nodes)} are not in sync in ${sampleText(underReplicated, "partition")}`,
      impact: "Another failure may stop these partitions. Do not stop another node now",
      fixes: bringBack(underReplicated.nodes),
    };
  }
}

function uncleanElection({ electable }: ImpairedPartitions, action: string): readonly Fix[] {
  return electable.length === 0 ? [] : [fix(action, `barnabas cluster elect-leaders ${electable.join(" ")} --lose-records`)];
}

function* internalTopics({ metadata }: Cluster): Iterable<Finding> {
  for (const { name, replicaCount, otherBrokers } of metadata?.internalTopics ?? []) {
    if (replicaCount >= INTERNAL_REPLICAS_MIN || otherBrokers.length === 0) continue;
    yield {
      id: "internal-topic-replicas",
      severity: "warning",
      nodes: otherBrokers,
      problem: `Partitions of ${name} have only ${replicaCount} of the ${replicaCount + otherBrokers.length} possible replicas`,
      impact: "The failure of one node can stop consumer groups or transactions, and the loss of its disk can lose their state",
      fixes: [fix("Restart the nodes, one after the other. Each node gets the missing replicas when it starts")],
    };
  }
}

function* transactions({ brokers, nodes }: Cluster): Iterable<Finding> {
  // A transaction hangs if no coordinator knows it. That is certain only if all coordinators have answered.
  const isComplete = brokers.length === nodes.length && brokers.every(({ transactions }) => transactions.knownProducers !== null);
  const known = new Set(brokers.flatMap(({ transactions }) => transactions.knownProducers ?? []));
  const unknown = brokers.flatMap(({ transactions }) => transactions.idle).filter(({ producerId }) => !known.has(producerId));
  if (isComplete && unknown.length > 0) {
    const hanging = sampleOf([...new Set(unknown.map(({ partition }) => partition))]);
    const olderThan = `--older-than ${IDLE_TRANSACTION_MS / 60_000}m`;
    yield {
      id: "transactions-hanging",
      severity: "error",
      nodes: [],
      problem: `Transactions that no coordinator knows are open in ${sampleText(hanging, "partition")}`,
      impact: "These transactions never end. Consumers with read_committed get no newer records, and compaction stops",
      fixes: [
        fix("List them", `barnabas transaction find-hanging ${olderThan}`),
        fix("Abort them", `barnabas transaction abort-hanging ${hanging.examples.join(" ")} ${olderThan}`),
      ],
    };
  }
  const count = sumOf(brokers, ({ transactions }) => transactions.long.count);
  if (count > 0) {
    const { examples } = sampleOf(brokers.flatMap(({ transactions }) => transactions.long.examples));
    const minutes = LONG_TRANSACTION_MS / 60_000;
    yield {
      id: "transactions-long",
      severity: "warning",
      nodes: [],
      problem: `Open for more than ${minutes} minutes: ${sampleText({ count, examples }, "transaction")}`,
      impact: "Consumers with read_committed get no newer records until the producer ends its transaction, or its timeout passes",
      fixes: [
        fix(
          "Check whether their applications are slow or have stopped",
          `barnabas transaction list --state Ongoing --older-than ${minutes}m`,
        ),
        // Clients choose these ids. Only harmless ones may appear in a command that the user copies into a shell.
        fix("Abort a transaction, and then restart its application", `barnabas transaction abort ${examples.find(isPlainWord) ?? "ID"}`),
      ],
    };
  }
}

const isPlainWord = (text: string): boolean => /^\w[\w.:@/+-]*$/.test(text);

// ── settings ────────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Returns the last step for a list of which the commands cover only the start. */
const repeatFor = ({ count, examples }: Sample<unknown>): readonly Fix[] =>
  count > examples.length ? [fix(`Then run "barnabas doctor" again, for the other ${count - examples.length}`)] : [];

function* retention(cluster: Cluster): Iterable<Finding> {
  const all = cleanupDefaultsOf(cluster);
  const losses = all.flatMap(({ id, defaults }) =>
    all.flatMap((other) => {
      const loss = lossOfSettings(other.defaults, defaults);
      return loss === null ? [] : [{ id, text: `than node ${other.id}: by default, ${loss} are deleted` }];
    }).slice(0, 1)
  );
  for (const [text, group] of Map.groupBy(losses, ({ text }) => text)) {
    const nodes = group.map(({ id }) => id);
    yield {
      id: "retention-differs",
      severity: "warning",
      nodes,
      problem: `Fewer records are kept on ${nodesText(nodes)} ${text}`,
      impact: "When a partition moves there, or gets its leader there, all its replicas lose these records",
      fixes: [
        fix(
          'Start all nodes with the same "log.retention.*" and "log.cleanup.policy". To see the settings of one',
          `barnabas config get broker/${nodes[0]}`,
        ),
        fix("Or set the value for the whole cluster, which overrides the settings of each start", "barnabas config set broker NAME=VALUE"),
      ],
    };
  }
}

function* singleReplicas({ metadata }: Cluster): Iterable<Finding> {
  if (metadata === null || metadata.singleReplica.count === 0) return;
  const { singleReplica: topics } = metadata;
  // A name that starts with "-" would count as a flag.
  const names = topics.examples.filter((name) => !name.startsWith("-")).join(" ") || "TOPIC";
  yield {
    id: "topics-single-replica",
    severity: "warning",
    nodes: [],
    problem: `Partitions have only one replica in ${sampleText(topics, "topic")}`,
    impact: "These partitions stop whenever their node stops, and the loss of its disk loses all their records",
    fixes: [
      fix("Add replicas. Clients continue meanwhile", `barnabas topic set-replicas ${names} --to ${topics.replicasWanted} --wait`),
      fix(
        "Or accept the risk for a topic whose records you can lose",
        `barnabas topic alter TOPIC --set ${ALLOW_LOSS_CONFIG}=${ONLY_REPLICA}`,
      ),
      ...repeatFor(topics),
    ],
  };
}

function* throttles({ metadata }: Cluster): Iterable<Finding> {
  if (metadata === null || metadata.oldThrottles.count === 0) return;
  const { count, examples } = metadata.oldThrottles;
  const places = sampleText({ count, examples: examples.map(({ resource }) => resource) }, "place");
  yield {
    id: "throttles-left",
    severity: "warning",
    nodes: [],
    problem:
      `Replication throttles that belong to no running move are set in ${places}. kafka-reassign-partitions leaves them without --verify`,
    impact: 'The rates replace "move.bytes.per.second" for every move, and the listed replicas catch up slowly after an outage',
    fixes: [
      ...examples.map(({ resource, settings }) =>
        fix(`Remove the throttle of ${resource}`, `barnabas config unset ${resource} ${settings.join(" ")}`)
      ),
      ...repeatFor(metadata.oldThrottles),
    ],
  };
}

function* protections({ metadata }: Cluster): Iterable<Finding> {
  for (const topic of metadata?.unprotectedTopics ?? []) {
    yield {
      id: "protection-off",
      severity: "warning",
      nodes: [],
      problem: `Topic ${topic} has the setting "${ALLOW_LOSS_CONFIG}"`,
      impact: "One command can delete this topic, in which the cluster stores its own state",
      fixes: [fix("Unless you are about to delete it, protect it again", `barnabas config unset topic/${topic} ${ALLOW_LOSS_CONFIG}`)],
    };
  }
}

function* faults({ brokers }: Cluster): Iterable<Finding> {
  const nodes = brokers.filter(({ allowsFaults }) => allowsFaults).map(({ id }) => id);
  if (nodes.length === 0) return;
  yield {
    id: "faults-enabled",
    severity: "warning",
    nodes,
    problem: `Faults for tests are on at ${nodesText(nodes)}`,
    impact: "Every HTTP client can make Kafka requests fail. /v1/faults lists the current faults",
    fixes: [fix('Unless this is a test, restart without --faults and "admin.faults.enable"')],
  };
}

// ── TLS ─────────────────────────────────────────────────────────────────────────────────────────────────────────────────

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
