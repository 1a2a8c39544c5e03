/** Connects the modules of a node to the other nodes of its cluster. Not used in single-node mode. */
import { IncomingRequests, type KafkaServer, OutgoingRequests } from "../broker/mod.ts";
import type { BrokerSettings, ClusterAddresses } from "../config/mod.ts";
import {
  DiskStalls,
  Isolation,
  type Membership,
  type NodeController,
  RaftPeers,
  randomUuid,
  RemoteCommands,
  untilRegistered,
} from "../controller/mod.ts";
import { type LocalNode, PeerNetwork, peerSettingsFor, type RoundTrips } from "../peers/mod.ts";
import type { Io, Timer } from "../io/mod.ts";
import { OutdatedCheck, type OutdatedDirectory } from "./repair.ts";
import { type NodeId, nodeId, toNumberOrInfinity, type Uuid, ZERO_UUID } from "../protocol/mod.ts";
import { ReplicaReceiver, Replicator, type SenderSettings } from "../replication/mod.ts";
import { worksWithout } from "../state/mod.ts";
import type { NodeStorage, Storage } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";

// The start of a node can throw this error, and `cli` may not import `controller`.
export { NotController } from "../controller/mod.ts";

/** Time that a starting node waits for the rest of the cluster before it logs the missing nodes. */
const WAITING_MS = 3_000;
/** Interval between two log lines about missing nodes. */
const REPEAT_MS = 300_000;
/** Timeout for a request to the controller to change the in-sync replicas of a partition. */
const IN_SYNC_MS = 10_000;

export interface ClusterLinks {
  readonly network: PeerNetwork;
  readonly disk: OutdatedCheck;
  readonly raft: RaftPeers;
  readonly roundTrips: RoundTrips;
  readonly stalls: DiskStalls;
  readonly commands: RemoteCommands;
  readonly replicator: Replicator;
  readonly receiver: ReplicaReceiver;
  /** Executes client requests that other nodes forward to this node. */
  readonly incoming: IncomingRequests;
  /** Sends requests of this node's clients to other nodes. */
  readonly outgoing: OutgoingRequests;
  /**
   * Sets the controller. It cannot be passed in earlier, because it is created after this object. From then on, the controller does not
   * lead while only its disk is stalled: the other nodes could not even start.
   */
  setController(controller: NodeController): void;
  /** Returns whether this node can reach a majority of the cluster, counting itself. */
  hasMajority(): boolean;
  /** Returns a message that explains what startup is waiting for, for example a leader election. */
  waitsFor(): string;
  /** Stops the periodic warnings that startup is still waiting. Call this once the metadata is usable. */
  started(): void;
  /** Waits without a time limit until `count` brokers have registered, and logs the missing ones meanwhile. */
  waitForBrokers(count: number): Promise<void>;
  /** Returns the Raft term of this node. It is 0 until the node has voted or received entries. */
  term(): number;
  /** Cleans up after a failed startup: closes the controller, if it was created, and the connections to other nodes. */
  close(): Promise<void>;
}

const log = logOf("controller");

/** Compares each stall of this node's disk with the disks of the other nodes. Storage waits for its disk while they cannot take over. */
function watchStalls(storage: Storage, raft: RaftPeers, graceMs: number): DiskStalls {
  const { context: { io }, others } = raft.network;
  const stalls = new DiskStalls({ io, voterCount: others.length + 1, probeDisks: (done) => raft.probeDisks(done), graceMs });
  stalls.follow(() => storage.setPatient(stalls.state === "waiting"));
  storage.onHealth(({ state }) => stalls.setStalled(state === "stalled" || state === "failed"));
  return stalls;
}

/** Creates the connections of a new process to the other nodes, without connecting yet. */
export function peerNetwork(
  io: Io,
  local: Omit<LocalNode, "incarnationId">,
  { voters }: ClusterAddresses,
  settings: BrokerSettings,
): PeerNetwork {
  const nodes = voters.map(({ id, host, port }) => ({ id: nodeId(id), address: { host, port } }));
  return new PeerNetwork(io, { ...local, incarnationId: randomUuid(io) }, nodes, peerSettingsFor(settings.peerRoundTripMaxMs));
}

/**
 * Creates the modules that communicate with other nodes, without connecting yet.
 * @param clusterId null if this node does not know the cluster id yet.
 * @param onOutdated called if another node shows during the start that the data directory is an old copy.
 */
export function clusterLinks(
  io: Io,
  settings: BrokerSettings,
  storage: NodeStorage,
  cluster: ClusterAddresses,
  clusterId: Uuid | null,
  onOutdated: (error: OutdatedDirectory) => void,
  tuning: Partial<SenderSettings> = {},
): ClusterLinks {
  const { voters } = cluster;
  let controller: NodeController | null = null;
  const disk = new OutdatedCheck(io, storage, () => controller, onOutdated);
  const local = {
    nodeId: nodeId(settings.nodeId),
    disk,
    clusterId: () => {
      const current = controller?.image.clusterId ?? ZERO_UUID;
      return current === ZERO_UUID ? clusterId : current;
    },
    probeDisk: (done: () => void) => storage.probe(done),
  };
  const network = peerNetwork(io, local, cluster, settings);
  const { roundTrips } = network.context;
  const inSync = {
    get readLeaseMs() {
      return controller!.readLease.maxMs;
    },
    change: (changes: Parameters<NodeController["changeInSync"]>[0]) =>
      controller!.changeInSync(changes, io.deadlines.in("change in-sync replicas", IN_SYNC_MS)),
    isActive: (id: Parameters<NodeController["image"]["brokers"]["get"]>[0]) => controller!.image.brokers.get(id)?.fenced === false,
  };
  const raft = new RaftPeers(network);
  const stalls = watchStalls(storage, raft, toNumberOrInfinity(settings.walSyncStallMs));
  const hasMajority = () => 2 * raft.problems().length < voters.length;
  /** Returns the nodes that started without data and cannot vote yet, if the others are too few to elect a leader (`raft/founding.ts`). */
  const emptyNodesThatBlock = (): readonly NodeId[] => {
    if (controller === null || controller.core.status.leader !== null) return [];
    const { lastIndex, isLearner } = controller.core.status;
    const copying = raft.nodesWithLog("copying");
    if (lastIndex === 0 && copying.length + raft.nodesWithLog("voting").length === 0) return []; // The cluster may be new.
    const own = lastIndex === 0 || isLearner ? [local.nodeId] : [];
    const empty = [...raft.nodesWithLog("empty"), ...copying, ...own].sort((a, b) => a - b);
    return 2 * (empty.length + raft.problems().length) < voters.length ? [] : empty;
  };
  const problems = () => [...raft.problems(), roundTrips.problem].filter((problem) => problem !== null);
  let brokersNeeded = 0;
  const waitsFor = () => {
    if (brokersNeeded > 0) {
      const missing = voters.map(({ id }) => nodeId(id)).filter((id) => !controller!.image.brokers.has(id));
      return `Waiting for brokers: the topics to create at startup need ${brokersNeeded} brokers (missing: ${missing.join(", ")})`;
    }
    if (!network.context.log.isStarting) return "This node is registering with the cluster";
    if (controller?.core.status.isLearner !== false && raft.problems().length > 0) {
      return `Waiting for other nodes: all ${voters.length} nodes must run when a cluster starts for the first time, or when a node has lost its data`;
    }
    const empty = emptyNodesThatBlock();
    if (empty.length > 0) {
      return `Waiting for nodes with data: nodes that started with an empty or outdated data directory (${
        empty.join(", ")
      }) cannot vote. ` +
        `Start a majority of the ${voters.length} nodes with their own data directory. If it is lost, see "barnabas cluster rescue --help"`;
    }
    return hasMajority() ? "The nodes are electing a leader" : `Waiting for other nodes: a majority of the ${voters.length} nodes must run`;
  };
  network.context.log.isStarting = true;
  let timer: Timer | null = null;
  const report = (): void => {
    log("warn", waitsFor(), { missing: problems() });
    timer = io.timers.after(REPEAT_MS, report);
  };
  timer = io.timers.after(WAITING_MS, report);
  // The empty nodes may start after the first report. Report them soon, not only after `REPEAT_MS`.
  raft.onPreVoteReply = () => {
    if (emptyNodesThatBlock().length === 0) return;
    raft.onPreVoteReply = () => {};
    timer?.cancel();
    timer = io.timers.after(WAITING_MS, report);
  };
  const started = () => {
    raft.onPreVoteReply = () => {};
    network.context.log.isStarting = false;
    timer?.cancel();
  };
  return {
    network,
    disk,
    raft,
    roundTrips,
    stalls,
    commands: new RemoteCommands(network),
    replicator: new Replicator(network, inSync, { lagMs: toNumberOrInfinity(settings.replicaLagTimeMaxMs), ...tuning }),
    receiver: new ReplicaReceiver(network),
    incoming: new IncomingRequests(network),
    outgoing: new OutgoingRequests(network),
    setController(created) {
      controller = created;
      stalls.follow(() => created.setMayLead(stalls.state !== "yielding"));
    },
    hasMajority,
    waitsFor: () => [waitsFor(), ...problems()].join("; "),
    started,
    async waitForBrokers(count) {
      brokersNeeded = count;
      timer = io.timers.after(WAITING_MS, report);
      await untilRegistered(controller!, count);
      brokersNeeded = 0;
      timer.cancel();
    },
    term: () => controller?.core.status.term ?? 0,
    async close() {
      started();
      stalls.close();
      await controller?.close();
      network.close();
    },
  };
}

/** Reason that is passed to `KafkaServer.refuseClients` while the disk is stalled. */
export const DISK_STALLED = "the disk does not respond, and other brokers have taken over";
const CHECK_NETWORK = "Check the network between this node and the other nodes";
const OUTDATED = `other brokers have newer metadata, and the controller's update has not arrived. ${CHECK_NETWORK}`;
const ISOLATED = `this broker cannot reach the controller. ${CHECK_NETWORK}`;

export interface HealthDependencies {
  readonly storage: Pick<Storage, "health" | "onHealth">;
  readonly controller: NodeController;
  readonly membership: Membership;
  readonly server: KafkaServer;
  readonly links: ClusterLinks;
  readonly nodeId: NodeId;
}

/**
 * Watches this node's health and moves work to other nodes when needed:
 * - If the disk stalls and others can take over, the node gives up its partitions. `ClusterLinks.setController` handles Raft leadership.
 * - If the disk is full, the node leaves the in-sync replicas of each partition that has enough others, until there is space.
 * - If the node is isolated or its metadata is outdated, it refuses clients, so that they use other nodes.
 */
export function followHealth({ storage, controller, membership, server, links, nodeId }: HealthDependencies): void {
  const refuse = (cause: string) => (isRefused: boolean): void => {
    if (isRefused) {
      log("warn", "Closing all client connections, so that clients use other brokers", { cause });
      server.refuseClients(cause);
    } else {
      server.acceptClients(cause);
      if (server.refusal === null) log("info", "Accepting clients again");
    }
  };
  links.replicator.onOutdated = refuse(OUTDATED);
  new Isolation({ io: links.network.context.io, controller, peers: links.raft, onChange: refuse(ISOLATED) });
  links.receiver.staysOutOfSync = ({ image, settings }) =>
    !image.isr.includes(nodeId) && storage.health.state === "full" && worksWithout(image, nodeId, settings.minInsyncReplicas);
  const follow = (): void => {
    const isResponding = links.stalls.state !== "yielding";
    if (isResponding) server.acceptClients(DISK_STALLED);
    membership.setDisk(!isResponding ? "stalled" : storage.health.state === "full" ? "full" : "ok");
  };
  storage.onHealth(follow);
  links.stalls.follow(follow); // The disk may have stalled earlier during the start.
}
