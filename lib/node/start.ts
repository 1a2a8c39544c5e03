/**
 * The composition root. Builds the modules from settings and an `Io`, starts them in order and stops them in reverse order. All other logic
 * belongs in the modules.
 */
import { type AdminNode, FactCollector, openAdmin, type ProcessMeter } from "../admin/mod.ts";
import {
  AdvertisedCheck,
  type BrokerLimits,
  DelayedFetches,
  FETCH_SESSION_LIMITS,
  FetchBudget,
  FetchSessions,
  Forwarding,
  HANDLERS,
  KafkaServer,
  type KafkaServerStats,
  NodeRequests,
  PendingFailovers,
  Readiness,
  remoteMarkers,
  type Services,
  StoppedBrokers,
  TransactionPartitions,
} from "../broker/mod.ts";
import {
  type BrokerSettings,
  checkConfig,
  checkConfigs,
  clusterIdOf,
  isWildcard,
  type Listener,
  type NodeSettings,
  parseAddress,
  parseCluster,
  parseListeners,
  resolveTopicConfig,
} from "../config/mod.ts";
import { followBrokerConfigs, hasLostData, logCopying, Membership, type NodeController, openController } from "../controller/mod.ts";
import { coordinatorSettings, Groups, MarkerWriter, Transactions, transactionSettings } from "../coordinator/mod.ts";
import { type Address, type Deadline, type Io } from "../io/mod.ts";
import { nodeId as toNodeId, type Uuid } from "../protocol/mod.ts";
import { ReplicaSet, type SenderSettings, verifyPart } from "../replication/mod.ts";
import { clusterLinks, DISK_STALLED, followHealth, peerNetwork } from "./cluster.ts";
import { openOrRepair, OutdatedDirectory } from "./repair.ts";
import { type NodeParts, stopNode } from "./stop.ts";
import { CLUSTER_LIMITS, controllerSettings, kafkaLimits, type RaftTuning, storageSettings } from "./settings.ts";
import { topicNameProblem } from "../state/mod.ts";
import {
  DataDirectoryRefused,
  type DirectoryRepair,
  type LogSettings,
  openStorage,
  readIdentity,
  startupRollback,
  type StorageSettings,
  TopicNameLog,
} from "../storage/mod.ts";
import { logOf, type LogRing } from "../telemetry/mod.ts";

export interface NodeOptions {
  readonly io: Io;
  readonly config: NodeSettings;
  /** Data directory. Ignored for a disk in memory. */
  readonly directory: string;
  readonly inMemory: boolean;
  /** Topics that the node creates at startup, unless they exist. */
  readonly topics?: readonly BootTopic[];
  /** Buffer with the latest log lines, for the admin API. */
  readonly logs?: LogRing | null;
  /** Source of the process metrics. The simulator passes its own. */
  readonly meter?: ProcessMeter;
  readonly tuning?: NodeTuning;
  /** Signal that aborts startup while the node waits for the rest of the cluster. `startNode` then throws `StartInterrupted`. */
  readonly interrupted?: AbortSignal;
}

/** Internal sizes that are not settings. The simulator sets them very low, so that rare cases happen often. */
export interface NodeTuning {
  readonly storage?: Partial<StorageSettings>;
  /** Overrides the log settings of all topics. */
  readonly log?: Partial<LogSettings>;
  readonly limits?: Partial<BrokerLimits>;
  readonly replication?: Partial<SenderSettings>;
  readonly raft?: RaftTuning;
}

export interface BootTopic {
  readonly name: string;
  /** Number of partitions. -1 means the default, `num.partitions`. */
  readonly partitions: number;
  readonly configs: ReadonlyMap<string, string>;
}

/** A setting or flag is invalid. The message says what to do. */
export class SettingsRefused extends Error {
  /** Class name that Node.js prints for this error. Set explicitly, because the bundler may rename the class. */
  static override readonly name = "SettingsRefused";
  override readonly name = "SettingsRefused";
}

/** Thrown by `startNode` if the caller aborts startup. All files and connections have been closed. */
export class StartInterrupted extends Error {
  override readonly name = "StartInterrupted";
}

const START_MS = 60_000;
/** Maximum time to close connections and files after a failed start. */
const UNDO_MS = 10_000;

export interface BoundListener extends Listener {
  readonly bound: Address;
}

/** A node that is ready for clients. */
export class RunningNode {
  readonly services: Services;
  readonly listeners: readonly BoundListener[];
  /** Address of the HTTP admin API. Null if `admin.listener` is "none". */
  readonly adminAddress: Address | null;
  readonly #parts: NodeParts;
  #stopping: Promise<void> | null = null;

  constructor(parts: NodeParts) {
    this.#parts = parts;
    this.services = parts.services;
    this.listeners = parts.listeners;
    this.adminAddress = parts.admin?.address ?? null;
  }

  get controller(): NodeController {
    return this.#parts.controller;
  }
  /** Whether `/readyz` reports success. */
  get isReady(): boolean {
    return this.#parts.readiness.reasons().length === 0;
  }
  /** Statistics of the Kafka listeners and their connections. */
  get traffic(): KafkaServerStats {
    return this.#parts.server.stats;
  }

  /**
   * Stops accepting connections, completes requests in progress, syncs the data and closes everything. Requests that take longer than
   * `budgetMs` are dropped, but acknowledged writes are never lost. Later calls wait for the same shutdown.
   */
  stop(budgetMs = 10_000): Promise<void> {
    return this.#stopping ??= stopNode(this.#parts, budgetMs);
  }
}

/**
 * Starts a node and resolves when clients can connect. On an error, everything that was opened is closed again.
 * @throws {SettingsRefused} @throws {DataDirectoryRefused} @throws {IoFailed}
 */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  try {
    return await start(options, null);
  } catch (error) {
    if (!(error instanceof OutdatedDirectory)) throw error;
    return await start(options, "outdated");
  }
}

async function start(
  { io, config, directory, inMemory, topics = [], logs = null, meter, tuning = {}, interrupted }: NodeOptions,
  repair: DirectoryRepair | null,
): Promise<RunningNode> {
  let deadline = io.deadlines.in("start", START_MS);
  const settings = config.values;
  const nodeId = toNodeId(settings.nodeId);
  const planned = parseListeners(settings);
  if (!planned.ok) throw new SettingsRefused(planned.problems.join("; "));
  const cluster = parseCluster(settings);
  if (!cluster.ok) throw new SettingsRefused(cluster.message);
  const refused = bootTopicProblems(topics, settings);
  if (refused.length > 0) throw new SettingsRefused(refused.join("; "));

  const rollback = await startupRollback(io, directory, deadline);
  const opened: (() => Promise<void> | void)[] = [];
  let isUnused = () => true;
  const { unlessInterrupted, interrupt } = interruptible(interrupted);
  try {
    const facts = new FactCollector(io, nodeId);
    const admin = await openAdminListener(io, facts, settings.adminListener, deadline, meter);
    opened.push(() => admin?.close());

    const voters = cluster.value?.voters.map(({ id }) => id) ?? [settings.nodeId];
    const storageOptions = { ...storageSettings(settings, inMemory), voters, isInCluster: cluster.value !== null, ...tuning.storage };
    const named = new TopicNameLog(storageOptions.log);
    opened.push(() => named.release());
    const open = (repair: DirectoryRepair | null) => openStorage(io, { ...storageOptions, log: named.log, repair }, directory, false);
    const network = async () => {
      const identity = await readIdentity(io, directory, io.deadlines.in("start", START_MS));
      return peerNetwork(io, { nodeId, clusterId: () => identity?.clusterId ?? null }, cluster.value!, settings);
    };
    const storage = await (cluster.value === null ? open(null) : openOrRepair({ directory, open, network, interrupted }, repair));
    opened.push(() => storage.close(deadline));

    const clusterId = clusterIdOf(settings.clusterId);
    const links = cluster.value === null
      ? null
      : clusterLinks(io, settings, storage, cluster.value, clusterId ?? storage.identity.clusterId, interrupt, tuning.replication);
    if (links !== null) {
      opened.push(() => links.close());
      facts.connect(links);
      await links.network.start(cluster.value!.listen);
      // Keep the files after a failed start if the node has voted or stored Raft entries. Raft requires that it remembers them.
      isUnused = () => links.term() === 0;
    }
    const controllerOptions = controllerSettings(nodeId, config, clusterId, cluster.value, links?.roundTrips ?? null, tuning.raft);
    const controller = await unlessInterrupted(openController(io, controllerOptions, storage.raft, links));
    links?.started();
    named.release((topicId) => controller.image.topicById(topicId)?.name);
    opened.push(() => controller.close());
    deadline = io.deadlines.in("start", START_MS); // Restart the time limit: recovery and the wait for other nodes may take any time.
    if (links === null) isUnused = () => controller.image.topics.size === 0;
    refuseOtherCluster(controller, clusterId, directory);
    followBrokerConfigs(controller, nodeId, config);

    // Checks that the data directory belongs to this cluster. Must run before `ReplicaSet`, which removes the logs of topics that this
    // cluster has deleted.
    await storage.setClusterId(controller.image.clusterId, deadline);
    const replicas = new ReplicaSet({
      io,
      nodeId,
      storage,
      settingsOf: (topic) => {
        const config = resolveTopicConfig(topic.configs, settings);
        return tuning.log === undefined ? config : { ...config, log: { ...config.log, ...tuning.log } };
      },
      ...(links === null ? {} : { replicator: links.replicator }),
    });
    replicas.start(controller.image);
    links?.receiver.serve(replicas);
    const remoteReplicas = links?.replicator.remote ?? null;
    if (remoteReplicas !== null) {
      storage.repairFrom({
        of: (id) => replicas.otherReplicasOf(id),
        read: (...range) => remoteReplicas.read(...range),
      });
    }
    controller.onApplied((delta, image) => replicas.apply(delta, image));
    opened.push(() => replicas.close());

    const groups = new Groups({
      io,
      nodeId,
      controller,
      partitions: replicas,
      settings: coordinatorSettings(settings, (groupId) => controller.image.configs("group", groupId)),
      log: logOf("coordinator"),
    });
    opened.push(() => groups.close());
    const markers = new MarkerWriter({ io, controller, partitions: replicas, groups });
    const nodeRequests = links === null ? null : new NodeRequests({ io, controller }, links.outgoing);
    const transactions = new Transactions({
      io,
      nodeId,
      controller,
      partitions: replicas,
      settings: transactionSettings(settings),
      writer: markers,
      remote: nodeRequests === null ? null : remoteMarkers(nodeRequests),
      log: logOf("coordinator"),
    });
    opened.push(() => transactions.close());

    const services: Services = {
      io,
      nodeId,
      settings,
      nodeSettings: config,
      controller,
      partitions: replicas,
      storage,
      groups,
      transactions,
      transactionPartitions: new TransactionPartitions(nodeId, controller, transactions, nodeRequests),
      markers,
      fetchSessions: new FetchSessions(io.clock, io.random("fetch-session"), {
        ...FETCH_SESSION_LIMITS,
        slots: settings.maxIncrementalFetchSessionCacheSlots,
      }),
      fetchBudget: new FetchBudget(io.deadlines),
      delayedFetches: new DelayedFetches(io.deadlines),
      advertisedCheck: new AdvertisedCheck(io.clock, io.net.gateways ?? []),
      nodeRequests,
      stoppedBrokers: new StoppedBrokers(io.clock, controller),
      pendingFailovers: links === null ? null : new PendingFailovers(io, controller, links.raft),
    };

    const forwarding = links === null ? null : new Forwarding(services, links.outgoing);
    const gateways = forwarding === null ? [] : planned.value.filter(({ isForwarding }) => isForwarding).map(({ name }) => name);
    const server = new KafkaServer(services, forwarding?.wrap(HANDLERS) ?? HANDLERS, {
      limits: { ...kafkaLimits(settings), ...links === null ? {} : CLUSTER_LIMITS, ...tuning.limits },
      gateways,
    });
    links?.incoming.serve(server);
    opened.push(() => server.stop(deadline));
    const listeners: BoundListener[] = [];
    for (const listener of planned.value) {
      const bound = await server.listen(listener.name, { host: listener.host || "0.0.0.0", port: listener.port }, deadline);
      listeners.push({ ...listener, bound });
    }
    const { directoryId } = storage.identity;
    const onReplaced = () => server.refuseClients(DISK_STALLED);
    const membership = new Membership({ io, controller, id: nodeId, rules: controllerOptions.rules, onReplaced });
    opened.push(() => membership.close());
    const isReplacement = links !== null && hasLostData(controller.image, nodeId, directoryId);
    const shorterLogs = links === null || isReplacement ? [] : await unlessInterrupted(links.replicator.shorterLogs(replicas.all()));
    const registration = { id: nodeId, rack: settings.brokerRack || null, endpoints: listeners.map(endpointOf), directoryId, shorterLogs };
    // Watch the disk before registering: from then on, producers may have to wait for this node.
    if (links !== null) followHealth({ storage, controller, membership, server, links, nodeId });
    await unlessInterrupted(membership.register(registration, deadline));
    storage.beginBackgroundWork(); // Clients can write from now on, and the wait for other brokers below may be long.
    if (isReplacement) logCopying(io.clock, controller, nodeId);
    // In a new cluster, the brokers for the other replicas of the topics may not have registered yet.
    const hasAllTopics = topics.every(({ name }) => controller.image.topics.has(name));
    const brokersNeeded = hasAllTopics ? 0 : Math.min(settings.defaultReplicationFactor, voters.length);
    if (links !== null && controller.image.brokers.size < brokersNeeded) await unlessInterrupted(links.waitForBrokers(brokersNeeded));
    deadline = io.deadlines.in("start", START_MS);
    await unlessInterrupted(createMissing(controller, topics, deadline));

    const readiness = new Readiness(storage, controller, server, () => forwarding?.cutOffNodes(gateways) ?? []);
    const followerLags = () => links?.replicator.lags() ?? [];
    const peerConnectionsCreated = () => links?.network.connectionsCreated ?? 0;
    facts.started({ services, server, readiness, listeners });
    admin?.serve({
      services,
      server,
      readiness,
      logs,
      peerConnectionsCreated,
      followerLags,
      verifyPart: (...part) => verifyPart(nodeId, storage, remoteReplicas, ...part),
    });
    readiness.phase = "serving";
    links?.disk.started();
    return new RunningNode({
      services,
      storage,
      controller,
      links,
      forwarding,
      membership,
      replicas,
      groups,
      transactions,
      server,
      listeners,
      admin,
      readiness,
    });
  } catch (error) {
    deadline = io.deadlines.in("start.undo", UNDO_MS); // The time limit of the start may have passed.
    for (const close of opened.reverse()) {
      await Promise.resolve(close()).catch((cause: unknown) =>
        logOf("node")("warn", "Cannot close after a failed start", { cause: String(cause) })
      );
    }
    // Removes the files that this failed start has created, if there are no topics and therefore no data. Does not change a refused
    // directory, because it belongs to another cluster or node.
    if (isUnused() && !(error instanceof DataDirectoryRefused)) {
      await rollback.takeBack().catch((cause: unknown) =>
        logOf("node")("warn", "Cannot remove new files after a failed start", { cause: String(cause) })
      );
    }
    throw error;
  }
}

/**
 * Lets events end the start while it waits. A promise that `unlessInterrupted` wraps rejects with the error passed to `interrupt`, or with
 * `StartInterrupted` if `signal` is aborted.
 */
function interruptible(signal: AbortSignal | undefined) {
  const { promise: interruption, resolve: interrupt } = Promise.withResolvers<Error>();
  const stop = () => interrupt(new StartInterrupted("The start was interrupted"));
  if (signal?.aborted) stop();
  else signal?.addEventListener("abort", stop, { once: true });
  const unlessInterrupted = <T>(work: Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      interruption.then(reject);
      work.then(resolve, reject);
    });
  return { unlessInterrupted, interrupt };
}

/** Returns the advertised endpoint of a listener, to which clients connect. */
function endpointOf({ name, securityProtocol, advertised, bound, host }: BoundListener) {
  const address = advertised ?? { host: isWildcard(host) ? bound.host : host, port: bound.port };
  return { listener: name, securityProtocol, host: address.host, port: address.port || bound.port };
}

function refuseOtherCluster(controller: NodeController, wanted: Uuid | null, directory: string): void {
  const { clusterId } = controller.image;
  if (wanted === null || clusterId === wanted) return;
  throw new SettingsRefused(
    `Cannot use data directory "${directory}" for cluster "${wanted}": it belongs to cluster "${clusterId}". Set "cluster.id" (or CLUSTER_ID) to that cluster, or use another directory`,
  );
}

/** Validates the topics to create at startup, and returns one message per problem. Called before the node opens any file. */
export function bootTopicProblems(topics: readonly BootTopic[], settings: BrokerSettings): readonly string[] {
  return topics.flatMap(({ name, partitions, configs }, at) => {
    const limit = settings.maxPartitionsPerTopic;
    return [
      topicNameProblem(name),
      topics.findIndex((other) => other.name === name) < at ? "Cannot create a topic more than once: list each topic only once" : null,
      partitions === 0 || partitions > limit
        ? `Cannot create ${partitions} partitions: the number must be from 1 to ${limit} ("max.partitions.per.topic")`
        : null,
      ...[...configs].map(([key, value]) => checkConfig("topic", key, value)),
      checkConfigs("topic", configs),
    ].flatMap((problem) => problem === null ? [] : [`${problem} (topic "${name}")`]);
  });
}

/** Creates all missing topics in one Raft entry. Leaves existing topics unchanged. */
async function createMissing(controller: NodeController, topics: readonly BootTopic[], deadline: Deadline): Promise<void> {
  const missing = topics.filter(({ name }) => !controller.image.topics.has(name));
  if (missing.length === 0) return;
  const rows = await controller.createTopics(
    missing.map(({ name, partitions, configs }) => ({
      name,
      partitions,
      replicationFactor: -1,
      assignments: [],
      configs: [...configs].map(([key, value]) => ({ name: key, value })),
    })),
    false,
    deadline,
  );
  // Another node may have created a topic at the same time.
  const refused = rows.flatMap((row, at) =>
    row.ok || row.error === "TOPIC_ALREADY_EXISTS" ? [] : [`"${missing[at]!.name}": ${row.message}`]
  );
  if (refused.length > 0) throw new SettingsRefused(`Cannot create topics at startup: ${refused.join("; ")}`);
}

async function openAdminListener(
  io: Io,
  facts: FactCollector,
  listener: string,
  deadline: Deadline,
  meter?: ProcessMeter,
): Promise<AdminNode | null> {
  if (listener === "none") return null;
  const parsed = parseAddress(listener);
  if (!parsed.ok) throw new SettingsRefused(`Invalid "admin.listener": ${parsed.message}`);
  return await openAdmin(io, facts, { host: parsed.value.host || "0.0.0.0", port: parsed.value.port }, deadline, meter);
}
