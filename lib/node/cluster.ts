/** Connects the modules of a node to the other nodes of its cluster. Not used in single-node mode. */
import { IncomingRequests, type KafkaServer, OutgoingRequests } from "../broker/mod.ts";
import type { BrokerSettings } from "../config/mod.ts";
import {
  DiskStalls,
  Isolation,
  type LevelSettings,
  type Membership,
  type NodeController,
  RaftPeers,
  randomUuid,
  releaseOf,
  RemoteCommands,
  sameVoters,
} from "../controller/mod.ts";
import { type LocalCluster, type LocalNode, PeerNetwork, type PeerSecurity, peerSettingsFor, type RoundTrips } from "../peers/mod.ts";
import type { Io } from "../io/mod.ts";
import { OutdatedCheck } from "./repair.ts";
import { type NodeIdentity, Roster } from "./roster.ts";
import { StartWait } from "./start_wait.ts";
import { type NodeId, toNumberOrInfinity, type Uuid, ZERO_UUID } from "../protocol/mod.ts";
import { copyRates, type InSyncController, ReplicaReceiver, Replicator, type SenderSettings } from "../replication/mod.ts";
import { VERSION_LEVELS, versionLevel, worksWithout } from "../state/mod.ts";
import type { NodeStorage, Storage } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";

// The start of a node can throw this error, and `cli` may not import `controller`.
export { NotController } from "../controller/mod.ts";

/** Timeout for a request to the controller to change the in-sync replicas of a partition. */
const IN_SYNC_MS = 10_000;

const log = logOf("controller");

/** Compares each stall of this node's disk with the disks of the other nodes. Storage waits for its disk while they cannot take over. */
function watchStalls(storage: Storage, raft: RaftPeers, stallMs: number): DiskStalls {
  const { io, delays } = raft.network.context;
  const countVoters = () => ({ all: raft.voters.length, others: raft.voters.filter((id) => id !== raft.network.nodeId).length });
  const stalls = new DiskStalls({ io, countVoters, probeDisks: (done) => raft.probeDisks(done), delays, stallMs });
  stalls.follow(() => storage.extendDeadlines(stalls.state === "waiting"));
  storage.onHealth(({ state }) => stalls.setStalled(state === "stalled" || state === "failed"));
  return stalls;
}

/** Creates the connections of a new process to the other nodes, without connecting yet. */
export function peerNetwork(
  io: Io,
  local: Omit<LocalNode, "nodeId" | "incarnationId" | "voters"> & { readonly cluster: LocalCluster },
  { nodeId, founders }: NodeIdentity,
  settings: BrokerSettings,
): PeerNetwork {
  const own = { ...local, nodeId, incarnationId: randomUuid(io), voters: sameVoters(founders) };
  return new PeerNetwork(io, own, local.cluster.nodes.nodes, peerSettingsFor(settings.peerRoundTripMaxMs));
}

export interface ClusterLinksOptions {
  readonly io: Io;
  readonly settings: BrokerSettings;
  readonly storage: NodeStorage;
  readonly self: NodeIdentity;
  readonly directory: string;
  readonly security: PeerSecurity;
  /** Null if this node does not know the cluster id yet. */
  readonly clusterId: Uuid | null;
  /** Called during the start if the data directory is an old copy, or if the cluster refuses this node. */
  readonly interrupt: (error: Error) => void;
  readonly tuning: Partial<SenderSettings>;
  readonly levels: LevelSettings;
}

/** The modules that communicate with other nodes. They connect when `network` starts. */
export class ClusterLinks {
  readonly network: PeerNetwork;
  readonly roster: Roster;
  readonly disk: OutdatedCheck;
  readonly raft: RaftPeers;
  readonly roundTrips: RoundTrips;
  readonly stalls: DiskStalls;
  readonly wait: StartWait;
  readonly commands: RemoteCommands;
  readonly replicator: Replicator;
  readonly receiver: ReplicaReceiver;
  /** Executes client requests that other nodes forward to this node. */
  readonly incoming: IncomingRequests;
  /** Sends requests of this node's clients to other nodes. */
  readonly outgoing: OutgoingRequests;
  #controller: NodeController | null = null;

  constructor({ io, settings, storage, self, directory, security, clusterId, interrupt, tuning, levels }: ClusterLinksOptions) {
    const controller = () => this.#controller;
    this.disk = new OutdatedCheck(io, storage, controller, interrupt);
    const local = {
      disk: this.disk,
      security,
      clusterId: () => {
        const current = this.#controller?.image.clusterId ?? ZERO_UUID;
        return current === ZERO_UUID ? clusterId : current;
      },
      release: () => releaseOf(levels, this.#controller?.image ?? null),
      probeDisk: (done: () => void) => storage.probe(done),
    };
    const { directoryId } = storage.identity;
    this.roster = new Roster({ io, self, directory, directoryId, security, clusterId: local.clusterId, onRefused: interrupt });
    const network = this.network = peerNetwork(io, { ...local, cluster: this.roster }, self, settings);
    this.roundTrips = network.context.roundTrips;
    this.raft = new RaftPeers(network);
    this.stalls = watchStalls(storage, this.raft, toNumberOrInfinity(settings.walSyncStallMs));
    this.wait = new StartWait(this.raft, controller, settings.bucketUrl !== "");
    this.commands = new RemoteCommands(network);
    const lagMs = toNumberOrInfinity(settings.replicaLagTimeMaxMs);
    const rates = copyRates(io.clock, self.nodeId, () => this.#controller!.image, { ...settings });
    this.replicator = new Replicator(network, inSyncController(io, () => this.#controller!), { lagMs, ...tuning }, rates);
    this.commands.elections.onRequest = (partitions) => this.replicator.electPreferred(partitions);
    this.receiver = new ReplicaReceiver(network);
    this.incoming = new IncomingRequests(network);
    this.outgoing = new OutgoingRequests(network);
  }

  /**
   * Sets the controller. It cannot be passed in earlier, because it is created after this object. From then on, the controller does not
   * lead while only its disk is stalled: the other nodes could not even start.
   */
  setController(controller: NodeController): void {
    this.#controller = controller;
    this.raft.core = controller.core;
    controller.askLogEnds = async (node, partitions, deadline) =>
      node === this.network.nodeId ? this.receiver.logEnds(partitions) : await this.replicator.remote.logEnds(node, partitions, deadline);
    this.roster.follow(controller);
    this.stalls.follow(() => controller.setMayLead(this.stalls.state !== "yielding"));
  }

  /** The Raft term of this node. It is 0 until the node has voted or received entries. */
  get term(): number {
    return this.#controller?.core.status.term ?? 0;
  }

  /** Returns a message that explains what startup is waiting for, for example a leader election. */
  waitsFor(): string {
    return this.wait.explain();
  }

  /** Cleans up after a failed startup: closes the controller, if it was created, and the connections to other nodes. */
  async close(): Promise<void> {
    this.wait.end();
    this.stalls.close();
    await this.#controller?.close();
    this.network.close();
    await this.roster.close();
  }
}

function inSyncController(io: Io, controller: () => NodeController): InSyncController {
  return {
    get readLeaseMs() {
      return controller().readLease.maxMs;
    },
    get acceptsResignations() {
      return versionLevel(controller().image) >= VERSION_LEVELS.faultModel;
    },
    change: (changes) => controller().changeInSync(changes, io.deadlines.in("change in-sync replicas", IN_SYNC_MS)),
    isActive: (id) => controller().image.brokers.get(id)?.fenced === false,
  };
}

/** Reason that is passed to `KafkaServer.refuseClients` while the disk is stalled. */
export const DISK_STALLED = "the disk does not respond, and other brokers have taken over";
const CHECK_NETWORK = "Check the network between this node and the other nodes";
const OUTDATED =
  `other brokers have newer metadata, which this node has not received or cannot store. ${CHECK_NETWORK}, and its free disk space`;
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
  links.receiver.isDiskFull = () => storage.health.state === "full";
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
