/**
 * The composition root. Builds the modules from settings and an `Io`, starts them in order and stops them in reverse order. All other logic
 * belongs in the modules.
 */
import { FactCollector, History } from "../diagnosis/mod.ts";
import { type AdminNode, adminRequestHandler, forwardedHttpHandler, openAdmin, openRegistry, type ProcessMeter } from "../admin/mod.ts";
import {
  AdvertisedCheck,
  Authorizer,
  type BrokerLimits,
  createFirstUser,
  DelayedFetches,
  describeDisk,
  FaultSet,
  FetchBudget,
  FetchSessions,
  Forwarding,
  guarded,
  handlersWith,
  inProcess,
  KafkaServer,
  type KafkaServerStats,
  Logins,
  NodeRequests,
  OWN_HANDLERS,
  PendingFailovers,
  Quotas,
  Readiness,
  remoteMarkers,
  type Services,
  StoppedBrokers,
  Traffic,
  TransactionPartitions,
} from "../broker/mod.ts";
import type { BucketLimits, NodeBucket } from "../bucket/mod.ts";
import {
  ADMIN_LISTENER,
  type BrokerSettings,
  checkConfig,
  checkConfigs,
  type ClusterAddresses,
  clusterIdOf,
  duringRestore,
  hostNamesOf,
  httpListenersOf,
  httpNeedsLogin,
  isHttpRestricted,
  isWildcard,
  type Listener,
  loginProblems,
  type NodeSettings,
  parseAddress,
  parseCluster,
  parseListeners,
  resolveTopicConfig,
  saslListenersOf,
  withTiering,
} from "../config/mod.ts";
import {
  Balancer,
  CommittedEntryLost,
  followBrokerConfigs,
  followClusterSize,
  hasLostData,
  logCopying,
  Membership,
  type NodeController,
  openController,
} from "../controller/mod.ts";
import { coordinatorSettings, Groups, MarkerWriter, Transactions, transactionSettings } from "../coordinator/mod.ts";
import { type Address, type Deadline, InvalidCredentials, type Io, MemoryBudget } from "../io/mod.ts";
import { ClusterClock, type ClusterList } from "../peers/mod.ts";
import { type NodeId, nodeId as toNodeId, type Uuid } from "../protocol/mod.ts";
import type { QueueServices } from "../queues/mod.ts";
import { ReplicaSet, type SenderSettings, verifyPart } from "../replication/mod.ts";
import { checkBucket, mayBeginTiering, openBucket, startBucket } from "./bucket.ts";
import { checkCleanup } from "./cleanup_check.ts";
import { ClusterLinks, DISK_STALLED, followHealth, peerNetwork } from "./cluster.ts";
import { rewind } from "./old_copies/rewind.ts";
import { openOrRepair, OutdatedDirectory, type Remedy } from "./repair.ts";
import { findPlace } from "./join.ts";
import { type NodeIdentity, nodeListOf } from "./roster.ts";
import { SettingsRefused, START_MS, StartAttempt } from "./start_attempt.ts";
import { type BoundListener, type NodeParts, stopNode } from "./stop.ts";
import { NodeTls } from "./tls.ts";
import {
  compactionPause,
  controllerSettings,
  fetchSessionLimits,
  kafkaLimits,
  levelSettings,
  memoryLimit,
  type RaftTuning,
  storageSettings,
} from "./settings.ts";
import { type MetadataRules, topicNameProblem, VERSION_LEVELS, versionLevel } from "../state/mod.ts";
import {
  DataDirectoryRefused,
  type DirectoryRepair,
  type LogSettings,
  type NodeStorage,
  openStorage,
  readIdentity,
  readNodeListFile,
  startupRollback,
  type StorageSettings,
  TopicNameLog,
} from "../storage/mod.ts";
import { refuseOldLevel, refuseOldLog } from "./old_level.ts";
import { logOf, type LogRing } from "../telemetry/mod.ts";
import { createFeatures, FEATURE_RULES } from "./features.ts";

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
  /** Whether to sample the last hour for the HTTP API. Default: true. */
  readonly keepsHistory?: boolean;
  /** Whether to check that the defaults for retention and compaction delete no records by surprise. Default: false. */
  readonly checksCleanup?: boolean;
  /** Faults for the requests of clients, which the test in this process controls. */
  readonly faults?: FaultSet;
}

/** Internal sizes that are not settings. The simulator sets them very low, so that rare cases happen often. */
export interface NodeTuning {
  readonly storage?: Partial<StorageSettings>;
  /** Overrides the log settings of all topics. */
  readonly log?: Partial<LogSettings>;
  readonly limits?: Partial<BrokerLimits>;
  readonly replication?: Partial<SenderSettings>;
  readonly raft?: RaftTuning;
  readonly bucket?: Partial<BucketLimits>;
  /** Makes the node behave like an older version that supports only this version level. */
  readonly levelMax?: number;
}

export interface BootTopic {
  readonly name: string;
  /** Number of partitions. -1 means the default, `num.partitions`. */
  readonly partitions: number;
  /** Default: `default.replication.factor`. */
  readonly replicationFactor?: number;
  readonly configs: ReadonlyMap<string, string>;
}

/** A node that is ready for clients. */
export class RunningNode {
  readonly services: QueueServices;
  readonly listeners: readonly BoundListener[];
  /** Address of the HTTP admin API. Null if `admin.listener` is "none". */
  readonly adminAddress: Address | null;
  /** Null if the schema registry is off. */
  readonly registryAddress: Address | null;
  readonly #parts: NodeParts;
  #stopping: Promise<void> | null = null;

  constructor(parts: NodeParts) {
    this.#parts = parts;
    this.services = parts.services;
    this.listeners = parts.listeners;
    this.adminAddress = parts.admin?.address ?? null;
    this.registryAddress = parts.registry?.address ?? null;
  }

  get controller(): NodeController {
    return this.#parts.controller;
  }
  /** Null without `bucket.url`. */
  get bucket(): NodeBucket | null {
    return this.#parts.bucket;
  }
  get history(): History {
    return this.#parts.history;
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
  // Each remedy removes its cause, so this ends.
  for (let remedy: Remedy = {};;) {
    try {
      return await start(options, remedy);
    } catch (error) {
      if (error instanceof CommittedEntryLost) remedy = { forkIndex: error.index };
      else if (error instanceof OutdatedDirectory) remedy = error.remedy;
      else throw error;
    }
  }
}

async function start(options: NodeOptions, remedy: Remedy): Promise<RunningNode> {
  const deadline = options.io.deadlines.in("start", START_MS);
  const plan = planOf(options);
  const attempt = new StartAttempt(
    options.io,
    deadline,
    await startupRollback(options.io, options.directory, deadline),
    options.interrupted,
  );
  try {
    const memory = new MemoryBudget(memoryLimit(plan.settings, options.io), options.io.deadlines);
    const early: EarlyContext = { ...options, ...plan, attempt, memory, tls: new NodeTls(options.io, options.config) };
    await loadCertificates(early);
    const { io, createBucket } = await openBucket(early);
    const facts = new FactCollector(early.io, early.settings, FEATURE_RULES);
    const http = await openHttpListeners(early, facts);
    const context = await findIdentity({ ...early, io }, facts);
    const { storage, topicNames } = await openDataDirectory(context, remedy, facts);
    const links = await connectToCluster(context, storage, facts);
    const { controller, rules } = await startController(context, storage, links, topicNames);
    const replicas = await startReplicas(context, storage, links, controller);
    const core = { storage, links, controller, replicas };
    const coordinators = startCoordinators(context, core);
    const broker = createBroker(context, core, coordinators, http, createBucket);
    const { services, features, forwarding, history, bucket } = broker;
    const { server, forwardingListeners } = createServer(context, broker, links);
    await checkBucket(attempt, bucket, controller, server);
    await attempt.unlessInterrupted(createFirstUser(context.io, controller, context.settings, attempt.deadline));
    if (options.checksCleanup) await checkCleanupDefaults(context, core, broker, facts);
    const listeners = await listen(context, server);
    const membership = await register(context, core, { server, listeners, rules });
    facts.isRestoring = controller.image.bucket?.isRestoring === true;
    await startBucket(attempt, bucket, server);
    await createBootTopics(context, core);
    const readiness = new Readiness(storage, controller, server, () => forwarding?.cutOffNodes(forwardingListeners) ?? []);
    const { groups, transactions } = coordinators;
    const parts = {
      ...core,
      groups,
      transactions,
      services,
      features,
      forwarding,
      membership,
      server,
      listeners,
      ...http,
      history,
      bucket,
      balancer: startBalancer(services),
      readiness,
      tls: context.tls,
    };
    beginServing(context, parts, facts);
    return new RunningNode(parts);
  } catch (error) {
    await attempt.undo(error);
    throw error;
  }
}

/** The settings of a node, parsed and checked. */
interface Plan {
  readonly settings: BrokerSettings;
  readonly listeners: readonly Listener[];
  /** Null for a single node. */
  readonly cluster: ClusterAddresses | null;
  /** Null if the setting is empty. */
  readonly clusterId: Uuid | null;
}

/** The argument of the steps before the node knows its id. */
type EarlyContext = NodeOptions & Plan & { readonly attempt: StartAttempt; readonly memory: MemoryBudget; readonly tls: NodeTls };

/** The first argument of each later step of the start. `self` is null for a single node. */
type StartContext = EarlyContext & { readonly nodeId: NodeId; readonly self: NodeIdentity | null };

/** The modules that hold the data of a node. All later steps build on them. */
interface Core extends Pick<NodeParts, "links" | "controller" | "replicas"> {
  readonly storage: NodeStorage;
}

type Coordinators = Pick<Services, "markers" | "nodeRequests"> & Pick<NodeParts, "groups" | "transactions">;

/** @throws {SettingsRefused} */
function planOf({ config, topics = [] }: NodeOptions): Plan {
  const settings = config.values;
  const listeners = parseListeners(settings);
  if (!listeners.ok) throw new SettingsRefused(listeners.problems.join("; "));
  const cluster = parseCluster(settings);
  if (!cluster.ok) throw new SettingsRefused(cluster.message);
  const refused = [...loginProblems(config), ...bootTopicProblems(topics, settings)];
  if (refused.length > 0) throw new SettingsRefused(refused.join("; "));
  return { settings, listeners: listeners.value, cluster: cluster.value, clusterId: clusterIdOf(settings.clusterId) };
}

async function loadCertificates({ tls, listeners, attempt }: EarlyContext): Promise<void> {
  attempt.onFailure(() => tls.close());
  await tls.load(listeners, attempt.deadline).catch((error) => {
    throw error instanceof InvalidCredentials ? new SettingsRefused(error.message) : error;
  });
}

/** Finds out which node this is. A new node joins its cluster here. All later steps use the time of the cluster. */
async function findIdentity(context: EarlyContext, facts: FactCollector): Promise<StartContext> {
  const { config, settings, cluster, tls, tuning } = context;
  const configured = toNodeId(settings.nodeId);
  if (cluster === null) return { ...context, nodeId: configured, self: null };
  const place = await findPlace({
    ...context,
    cluster,
    levelMax: levelSettings(settings, tuning?.levelMax).levelMax,
    security: tls.ofPeers(),
    nodeId: config.isGiven("node.id") ? configured : null,
    onProblem: (problem) => facts.startProblem = problem,
  });
  facts.startProblem = null;
  const nodeId = place.nodeId ?? configured;
  config.setDefaults(new Map([["node.id", String(nodeId)]]));
  const io = { ...context.io, clock: new ClusterClock(context.io.clock) };
  return { ...context, io, nodeId, self: { nodeId, cluster, founders: place.founders ?? [nodeId], list: place.list } };
}

async function openHttpListeners({ io, config, settings, meter, attempt, tls, memory }: EarlyContext, facts: FactCollector) {
  const open = async (name: "admin.listener" | "schema.registry.listener", listen: typeof openRegistry): Promise<AdminNode | null> => {
    const text = httpListenersOf(settings).get(name);
    if (text === undefined) return null;
    const parsed = parseAddress(text);
    if (!parsed.ok) throw new SettingsRefused(`Invalid "${name}": ${parsed.message}`);
    const security = {
      tls: tls.of(ADMIN_LISTENER),
      isRestricted: isHttpRestricted(config),
      needsLogin: httpNeedsLogin(config),
      origins: settings.adminOrigins,
      hosts: hostNamesOf(settings),
      memoryBytes: memory.budgetOf("httpConnections"),
    };
    const server = await listen(io, { host: parsed.value.host || "0.0.0.0", port: parsed.value.port }, attempt.deadline, security);
    attempt.onFailure(() => server.close());
    return server;
  };
  return {
    admin: await open("admin.listener", (io, ...rest) => openAdmin(io, facts, ...rest, meter)),
    registry: await open("schema.registry.listener", openRegistry),
  };
}

/** Recovers the data. A node of a cluster repairs damaged files with the help of the other nodes. */
async function openDataDirectory(context: StartContext, { repair, forkIndex }: Remedy, facts: FactCollector) {
  const { io, settings, nodeId, self, directory, inMemory, tuning, attempt } = context;
  const options = {
    ...storageSettings(settings, inMemory, context.memory.limitBytes),
    voters: self?.founders ?? [nodeId],
    isInCluster: self !== null,
    compactionPause: compactionPause(context.config),
    ...tuning?.storage,
  };
  const topicNames = new TopicNameLog(options.log);
  attempt.onFailure(() => topicNames.release());
  const open = (repair: DirectoryRepair | null) =>
    openStorage(io, { ...options, log: topicNames.log, repair, checkRaft: (stored) => refuseOldLog(directory, stored) }, directory, false);
  const network = async (removed: () => void) => {
    const identity = await readIdentity(io, directory, io.deadlines.in("start", START_MS));
    const cluster = { nodes: nodeListOf(self!), removed };
    return peerNetwork(io, { security: context.tls.ofPeers(), clusterId: () => identity?.clusterId ?? null, cluster }, self!, settings);
  };
  const hasOthers = self !== null && nodeListOf(self).nodes.some(({ id }) => id !== nodeId);
  const onProblem = (problem: string | null) => facts.startProblem = problem;
  const storage =
    await (!hasOthers ? open(repair ?? null) : openOrRepair({ directory, open, network, attempt, onProblem }, repair ?? null));
  attempt.onFailure(() => storage.close(attempt.deadline));
  if (self === null && storage.identity.voters !== undefined) {
    const list = await readNodeListFile(io, directory, io.deadlines.in("start", START_MS)) as ClusterList | null;
    refuseWithoutPeers(directory, list?.nodes.length ?? 0);
  }
  if (forkIndex !== undefined && !await rewind(io, storage, forkIndex)) throw new OutdatedDirectory("forked", { repair: "forked" });
  return { storage, topicNames };
}

/** Refuses to run as a single node after other nodes have joined. */
function refuseWithoutPeers(directory: string, nodeCount: number): void {
  if (nodeCount <= 1) return;
  throw new DataDirectoryRefused(
    `Cannot use data directory "${directory}" for a single node: it belongs to a cluster of ${nodeCount} nodes. Start with "--peer-listen" as before`,
  );
}

/** Listens for the other nodes and connects to them. Returns null for a single node. */
async function connectToCluster(context: StartContext, storage: NodeStorage, facts: FactCollector): Promise<ClusterLinks | null> {
  const { io, settings, self, directory, clusterId, tuning, attempt } = context;
  if (self === null) return null;
  const links = new ClusterLinks({
    io,
    settings,
    storage,
    self,
    directory,
    security: context.tls.ofPeers(),
    clusterId: clusterId ?? storage.identity.clusterId,
    interrupt: (error) => attempt.interrupt(error),
    tuning: tuning?.replication ?? {},
    levels: levelSettings(settings, tuning?.levelMax),
  });
  attempt.onFailure(() => links.close());
  facts.connect(links);
  await links.network.start(self.cluster.listen);
  // Keep the files after a failed start if the node has voted or stored Raft entries. Raft requires that it remembers them.
  attempt.isUnused = () => links.term === 0 && self.list === null;
  return links;
}

/** Starts Raft and waits until the metadata is usable. */
async function startController(context: StartContext, storage: NodeStorage, links: ClusterLinks | null, topicNames: TopicNameLog) {
  const { io, config, nodeId, self, clusterId, directory, tuning, attempt } = context;
  const cluster = links &&
    {
      voters: self!.founders,
      roundTrips: links.roundTrips,
      toleratedPauseMs: () => links.network.context.delays.toleratedMs("pauseMs"),
      mayFound: () => links.roster.mayFound,
    };
  const settings = controllerSettings(nodeId, config, clusterId, cluster, tuning?.raft);
  const levels = levelSettings(config.values, tuning?.levelMax);
  const controller = await attempt.unlessInterrupted(openController(io, { ...settings, ...levels }, storage.raft, links));
  links?.wait.end();
  topicNames.release((topicId) => controller.image.topicById(topicId)?.name);
  attempt.onFailure(() => controller.close());
  attempt.renewDeadline(); // Recovery and the wait for other nodes may take any time.
  if (links === null) attempt.isUnused = () => controller.image.topics.size === 0;
  refuseOtherCluster(controller, clusterId, directory);
  refuseOldLevel(directory, controller.image);
  followBrokerConfigs(controller, nodeId, config);
  if (links === null) refuseWithoutPeers(directory, controller.image.nodes.size);
  else followClusterSize(controller, self!.founders, config);
  return { controller, rules: settings.rules };
}

/** Opens the partitions of this node, and makes them follow the metadata. */
async function startReplicas(
  { io, nodeId, settings, tuning, attempt }: StartContext,
  storage: NodeStorage,
  links: ClusterLinks | null,
  controller: NodeController,
): Promise<ReplicaSet> {
  // Checks that the data directory belongs to this cluster. Must run before `ReplicaSet`, which removes the logs of topics that this
  // cluster has deleted.
  await storage.setClusterId(controller.image.clusterId, attempt.deadline);
  links?.disk.keeper.follow(controller);
  const replicas = new ReplicaSet({
    io,
    nodeId,
    storage,
    settingsOf: (topic) => {
      const config = resolveTopicConfig(topic.configs, settings, topic.tiers !== undefined);
      const tuned = tuning?.log === undefined ? config : { ...config, log: { ...config.log, ...tuning.log } };
      return withTiering(duringRestore(tuned, topic.restore), topic, mayBeginTiering(settings, controller.image, topic));
    },
    ...(links === null ? {} : { replicator: links.replicator }),
  });
  replicas.start(controller.image);
  if (links !== null) {
    links.receiver.serve(replicas);
    storage.repairFrom({ of: (id) => replicas.otherReplicasOf(id), read: (...range) => links.replicator.remote.read(...range) });
  }
  controller.onApplied((delta, image) => replicas.apply(delta, image));
  attempt.onFailure(() => replicas.close());
  return replicas;
}

function startCoordinators({ io, nodeId, settings, attempt, memory }: StartContext, { links, controller, replicas }: Core): Coordinators {
  const shared = { io, nodeId, controller, partitions: replicas, log: logOf("coordinator") };
  const groups = new Groups({
    ...shared,
    settings: coordinatorSettings(settings, (groupId) => controller.image.configs("group", groupId), memory.limitBytes),
  });
  attempt.onFailure(() => groups.close());
  const markers = new MarkerWriter({ io, controller, partitions: replicas, groups });
  const nodeRequests = links === null ? null : new NodeRequests({ io, controller }, links.outgoing);
  const remote = nodeRequests === null ? null : remoteMarkers(nodeRequests);
  const transactions = new Transactions({ ...shared, settings: transactionSettings(settings), writer: markers, remote });
  attempt.onFailure(() => transactions.close());
  return { groups, markers, nodeRequests, transactions };
}

/** Creates the handlers of the Kafka APIs and their dependencies. */
function createBroker(
  context: StartContext,
  { storage, links, controller, replicas }: Core,
  coordinators: Coordinators,
  http: Pick<NodeParts, "admin" | "registry">,
  createBucket: (services: Services) => NodeBucket | null,
) {
  const { io, nodeId, settings, config } = context;
  const core: Omit<Services, "recordCheck"> = {
    io,
    nodeId,
    settings,
    nodeSettings: config,
    controller,
    authorizer: new Authorizer(io.clock, controller, settings),
    quotas: new Quotas(io.clock, controller, settings),
    traffic: new Traffic(),
    logins: new Logins(io, config, controller),
    partitions: replicas,
    storage,
    ...coordinators,
    transactionPartitions: new TransactionPartitions(nodeId, controller, coordinators.transactions, coordinators.nodeRequests),
    fetchSessions: new FetchSessions(io.clock, io.random("fetch-session"), fetchSessionLimits(settings, context.memory.limitBytes)),
    memory: context.memory,
    fetchBudget: new FetchBudget(io.deadlines, context.memory.budgetOf("fetches")),
    delayedFetches: new DelayedFetches(io.deadlines),
    advertisedCheck: new AdvertisedCheck(io.clock, io.net.gateways ?? []),
    stoppedBrokers: new StoppedBrokers(io.clock, controller),
    pendingFailovers: links === null ? null : new PendingFailovers(io, controller, links.raft),
    faults: context.faults ?? (settings.adminFaultsEnable ? new FaultSet() : undefined),
    execute: (...request) => execute(...request),
  };
  const { services, features, history, bucket } = createFeatures(core, createBucket, context.attempt);
  replicas.remoteLogs = bucket?.remoteLogs ?? null;
  const forwarding = links === null ? null : new Forwarding(services, links.outgoing);
  const served = handlersWith([...OWN_HANDLERS, ...features.flatMap(({ handlers = [] }) => handlers), adminRequestHandler(http)]);
  const forwardedHttp = forwardedHttpHandler({ history, features, logs: context.logs ?? null, bucket });
  const ofNodes = [...features.flatMap(({ nodeHandlers = [] }) => nodeHandlers), forwardedHttp];
  const handlers = guarded(forwarding?.wrap([...served, ...ofNodes]) ?? served, services.authorizer);
  const execute = inProcess(services, handlers);
  return { services, features, forwarding, handlers, history, bucket };
}

/** Creates the server for Kafka's protocol. It executes forwarded requests at once, but does not listen for clients yet. */
function createServer(
  { settings, listeners, tuning, attempt }: StartContext,
  { services, forwarding, handlers }: ReturnType<typeof createBroker>,
  links: ClusterLinks | null,
) {
  const forwardingListeners = forwarding === null ? [] : listeners.filter(({ isForwarding }) => isForwarding).map(({ name }) => name);
  const server = new KafkaServer(services, handlers, {
    limits: { ...kafkaLimits(settings, services.memory.limitBytes), ...tuning?.limits },
    forwardingListeners,
    loginListeners: saslListenersOf(settings),
  });
  links?.incoming.serve(server);
  attempt.onFailure(() => server.stop(attempt.deadline));
  return { server, forwardingListeners };
}

function checkCleanupDefaults(
  context: StartContext,
  { controller, storage }: Core,
  { services, bucket }: ReturnType<typeof createBroker>,
  facts: FactCollector,
): Promise<void> {
  const { nodeId, self, topics = [], attempt } = context;
  const isEmpty = !controller.image.brokers.has(nodeId) || hasLostData(controller.image, nodeId, storage.identity.directoryId);
  return attempt.unlessInterrupted(
    checkCleanup(services, facts, { isEmptyBroker: isEmpty && self?.cluster.isBroker === true, topics, bucket }),
  );
}

async function listen({ listeners, attempt, tls }: StartContext, server: KafkaServer): Promise<readonly BoundListener[]> {
  const all: BoundListener[] = [];
  for (const listener of listeners) {
    const address = { host: listener.host || "0.0.0.0", port: listener.port };
    const bound = await server.listen(listener.name, address, attempt.deadline, tls.of(listener.name));
    all.push({ ...listener, bound });
  }
  return all;
}

/** Registers this node, and its broker if it has one. The broker can lead partitions from then on. */
async function register(
  { io, nodeId, self, settings, attempt }: StartContext,
  { storage, links, controller, replicas }: Core,
  { server, listeners, rules }: Pick<NodeParts, "server" | "listeners"> & { readonly rules: MetadataRules },
): Promise<Membership> {
  const { directoryId } = storage.identity;
  const departure = links?.replicator.departure ?? null;
  const membership = new Membership({ io, controller, id: nodeId, rules, departure, onReplaced: () => server.refuseClients(DISK_STALLED) });
  attempt.onFailure(() => membership.close());
  const isReplacement = links !== null && hasLostData(controller.image, nodeId, directoryId);
  links?.disk.registering(controller.image);
  const { cleanEpoch } = storage;
  const comparesLogs = links !== null && !isReplacement && versionLevel(controller.image) < VERSION_LEVELS.faultModel;
  const shorterLogs = comparesLogs ? await attempt.unlessInterrupted(links.replicator.shorterLogs(replicas.all())) : [];
  const registration = {
    id: nodeId,
    rack: settings.brokerRack || null,
    endpoints: listeners.map(endpointOf),
    directoryId,
    cleanEpoch,
    shorterLogs,
  };
  // Watch the disk before registering: from then on, producers may have to wait for this node.
  if (links !== null) followHealth({ storage, controller, membership, server, links, nodeId });
  if (links !== null) await attempt.untilAnswered((deadline) => links.roster.register(deadline));
  if (self?.cluster.isBroker !== false) {
    storage.brokerEpoch = links === null
      ? await attempt.unlessInterrupted(membership.register(registration, attempt.deadline))
      : await attempt.untilAnswered((deadline) => membership.register(registration, deadline));
  }
  // Clients can write from now on, and the wait for other brokers in the next step may be long.
  storage.beginBackgroundWork((topicId) => controller.image.topicById(topicId) !== null || controller.image.deletedTopics.has(topicId));
  if (isReplacement) logCopying(io.clock, controller, nodeId);
  return membership;
}

async function createBootTopics({ settings, self, topics = [], attempt }: StartContext, { links, controller }: Core): Promise<void> {
  // In a new cluster, the brokers for the other replicas of the topics may not have registered yet.
  const hasAllTopics = topics.every(({ name }) => controller.image.topics.has(name));
  const brokersNeeded = hasAllTopics ? 0 : Math.min(settings.defaultReplicationFactor, self?.founders.length ?? 1);
  if (links !== null && controller.image.brokers.size < brokersNeeded) {
    await attempt.unlessInterrupted(links.wait.forBrokers(brokersNeeded));
  }
  attempt.renewDeadline();
  await attempt.unlessInterrupted(createMissing(controller, topics, attempt.deadline));
}

function startBalancer(services: Services): Balancer {
  return new Balancer({ ...services, describeDisk: (id, deadline) => describeDisk(services, id, deadline) });
}

/** Opens the whole HTTP API, and reports the node as ready. */
function beginServing({ nodeId, logs = null, keepsHistory = true }: StartContext, parts: NodeParts & Core, facts: FactCollector): void {
  const { services, storage, links, server, listeners, admin, history, readiness } = parts;
  const certificates = () => parts.tls.certificates();
  facts.started({ services, server, readiness, features: parts.features, listeners, certificates });
  // In a cluster, the HTTP API of another node may ask for the history.
  if (keepsHistory && (admin !== null || links !== null)) history.start(server);
  const needs: Parameters<AdminNode["serve"]>[0] = {
    services,
    history,
    features: parts.features,
    balancer: parts.balancer,
    bucket: parts.bucket,
    isRemoved: () => links?.roster.isRemoved ?? false,
    server,
    readiness,
    logs,
    certificates,
    peerConnectionsCreated: () => links?.network.connectionsCreated ?? 0,
    followerLags: () => links?.replicator.lags() ?? [],
    verifyPart: (...part) => verifyPart(services.io.timers, nodeId, storage, links?.replicator.remote ?? null, ...part),
  };
  admin?.serve(needs);
  parts.registry?.serve(needs);
  readiness.phase = "serving";
  links?.disk.started();
  links?.roster.started();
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
export async function createMissing(controller: NodeController, topics: readonly BootTopic[], deadline: Deadline): Promise<void> {
  const missing = topics.filter(({ name }) => !controller.image.topics.has(name));
  if (missing.length === 0) return;
  const rows = await controller.createTopics(
    missing.map(({ name, partitions, replicationFactor = -1, configs }) => ({
      name,
      partitions,
      replicationFactor,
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
