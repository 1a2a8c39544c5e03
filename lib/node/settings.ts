/** Translates the broker's settings into the settings of each module. Contains no logic beyond that. */
import { type NodeId, toNumberOrInfinity, type Uuid } from "../protocol/mod.ts";
import { type BrokerLimits, DEFAULT_LIMITS, FETCH_SESSION_LIMITS } from "../broker/mod.ts";
import type { BrokerSettings, NodeSettings } from "../config/mod.ts";
import { type ControllerSettings, loneController, metadataRules, type RaftDriverSettings, raftSettingsFor } from "../controller/mod.ts";
import { budgetBytes, type Io, timestampSearchBytes } from "../io/mod.ts";
import type { RoundTrips } from "../peers/mod.ts";
import { VERSION_LEVEL_MAX } from "../state/mod.ts";
import { DEFAULT_STORAGE_SETTINGS, MEMORY_STORAGE_SETTINGS, type StorageSettings } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { VERSION } from "../version.ts";

/** Returns the memory in bytes that the node may use, or Infinity if neither a setting nor the system tells. */
export const memoryLimit = ({ memoryLimitBytes }: BrokerSettings, io: Pick<Io, "memoryBytes">): number =>
  memoryLimitBytes < 0 ? io.memoryBytes ?? Infinity : toNumberOrInfinity(memoryLimitBytes);

/** The largest cache of segment indexes, as a fraction of the node's memory. */
const INDEX_CACHE_FRACTION = 1 / 32;
/** The most replayed records that a start keeps in memory, as a fraction of the node's memory. */
const RECOVERY_FRACTION = 1 / 8;

/** Returns `wanted`, or a fraction of the node's memory if that is less. */
const fitting = (wanted: number, memoryBytes: number, fraction: number): number => Math.min(wanted, Math.floor(memoryBytes * fraction));

export function storageSettings(settings: BrokerSettings, inMemory: boolean, memoryBytes: number): StorageSettings {
  return {
    ...DEFAULT_STORAGE_SETTINGS,
    nodeId: settings.nodeId,
    walFileBytes: settings.walFileBytes,
    commitBytesMax: settings.walCommitBytesMax,
    largeCommitBytes: settings.walLargeCommitBytes,
    queueBytesMax: settings.walQueueBytesMax,
    tailHeldBytesMax: Math.min(DEFAULT_STORAGE_SETTINGS.tailHeldBytesMax, Math.floor(requestBytesSoft(settings) * TAIL_FRACTION)),
    syncStalledMs: toNumberOrInfinity(settings.walSyncStallMs),
    syncFatalMs: toNumberOrInfinity(settings.walSyncExitMs),
    minFreeBytes: settings.logMinFreeBytes < 0 ? null : toNumberOrInfinity(settings.logMinFreeBytes),
    producerIdExpirationMs: settings.producerIdExpirationMs,
    producersPerLogMax: settings.producersPerPartitionMax,
    retentionCheckMs: toNumberOrInfinity(settings.logRetentionCheckIntervalMs),
    compactionBufferBytes: toNumberOrInfinity(settings.logCleanerDedupeBufferSize),
    indexCacheBytes: fitting(DEFAULT_STORAGE_SETTINGS.indexCacheBytes, memoryBytes, INDEX_CACHE_FRACTION),
    recoveryMemoryBytes: fitting(DEFAULT_STORAGE_SETTINGS.recoveryMemoryBytes, memoryBytes, RECOVERY_FRACTION),
    searchedBytesMax: timestampSearchBytes(memoryBytes),
    scrubBytesPerSecond: toNumberOrInfinity(settings.logScrubBytesPerSecond),
    scrubIntervalMs: toNumberOrInfinity(settings.logScrubIntervalMs),
    log: logOf("storage"),
    ...(inMemory ? MEMORY_STORAGE_SETTINGS : {}),
  };
}

export const compactionPause = (config: NodeSettings): StorageSettings["compactionPause"] => ({
  ms: () => toNumberOrInfinity(config.values.logCleanerBackoffMs),
  subscribe: (changed) => config.subscribe(changed),
});

/** Overrides for the Raft settings that users cannot change. */
export type RaftTuning = Partial<RaftDriverSettings>;

export const levelSettings = ({ versionLevelDelayMs }: BrokerSettings, levelMax = VERSION_LEVEL_MAX) => (
  { release: VERSION, levelMax, levelDelayMs: Math.min(toNumberOrInfinity(versionLevelDelayMs), Number.MAX_SAFE_INTEGER) }
);

/** Builds the controller's settings from the broker's settings. `cluster` is null for a single node. */
export function controllerSettings(
  id: NodeId,
  config: NodeSettings,
  clusterId: Uuid | null,
  cluster: Required<Pick<ControllerSettings, "voters" | "mayFound" | "toleratedPauseMs">> & { readonly roundTrips: RoundTrips } | null,
  tuning: RaftTuning = {},
): ControllerSettings {
  const defaults = loneController(id, metadataRules(config), clusterId);
  // Raft writes to the WAL, so it must wait for the disk at least as long as the WAL does.
  const persistMs = Math.max(defaults.driver.persistMs, toNumberOrInfinity(config.values.walSyncExitMs));
  const quorum = {
    size: config.startupValues.controllerQuorumSize,
    get replaceAfterMs() {
      return config.values.controllerQuorumReplaceAfterMs;
    },
  };
  const lone = { ...defaults, quorum, driver: { ...defaults.driver, persistMs, ...tuning } };
  if (cluster === null) return lone;
  // A single node has a time limit for its start. A node of a cluster waits for the other nodes as long as necessary.
  return { ...lone, ...cluster, startMs: Infinity, raft: raftSettingsFor(cluster.roundTrips, cluster.toleratedPauseMs) };
}

/** Memory limit for requests that applies if `queued.max.request.bytes` is -1. In Kafka, -1 means unlimited. */
const DEFAULT_REQUEST_BYTES = 24 << 20;
/** More memory than any machine has. The limit must be finite, because other limits are fractions of it. */
const REQUEST_BYTES_MAX = 2 ** 50;
/**
 * Maximum fraction of `queued.max.request.bytes` that may hold records not yet flushed to segment files.
 *
 * Keep this below 2/3. Connections pause when the request memory is full, and resume only when usage falls to 2/3. If unflushed records
 * could take more than that, all connections could stay paused until the next checkpoint.
 */
const TAIL_FRACTION = 1 / 6;

const requestBytesSoft = ({ queuedMaxRequestBytes }: BrokerSettings): number =>
  queuedMaxRequestBytes < 1 ? DEFAULT_REQUEST_BYTES : Math.min(toNumberOrInfinity(queuedMaxRequestBytes), REQUEST_BYTES_MAX);

/** Memory of the node for each Kafka connection that it accepts. One with TLS needs about half of this while it is idle. */
const BYTES_PER_CONNECTION = 128 * 1024;
/** Memory of the node for each array element that a request may have, and for each partition in the fetch sessions. */
const BYTES_PER_ELEMENT = 16 * 1024;
/** The largest request with records and the largest response, as a fraction of the node's memory. */
const FRAME_FRACTION = 1 / 16;
/** The largest request without records, as a fraction of the node's memory. */
const PLAIN_FRAME_FRACTION = 1 / 128;
/** A node must answer Raft's heartbeats and its light clients in time. */
const TURN_MS_MAX = 50;

/** @param memoryBytes the memory of the node, which may be Infinity. */
export function kafkaLimits(settings: BrokerSettings, memoryBytes: number) {
  const soft = requestBytesSoft(settings);
  const frameBytesMax = fitting(settings.socketRequestMaxBytes, memoryBytes, FRAME_FRACTION);
  return {
    frameBytesMax,
    plainFrameBytesMax: fitting(frameBytesMax, memoryBytes, PLAIN_FRAME_FRACTION),
    lightFrameBytesMax: Math.min(DEFAULT_LIMITS.lightFrameBytesMax, Math.floor(Math.min(soft, settings.walQueueBytesMax) / 16)),
    requestElementsMax: fitting(DEFAULT_LIMITS.requestElementsMax, memoryBytes, 1 / BYTES_PER_ELEMENT),
    responseBytesMax: fitting(DEFAULT_LIMITS.responseBytesMax, memoryBytes, FRAME_FRACTION),
    inFlightBytesSoft: soft,
    inFlightBytesResume: Math.floor(soft * 2 / 3),
    // Must hold the soft limit, and the requests that may exceed it.
    inFlightBytesHard: Math.max(budgetBytes("connections", memoryBytes), 2 * soft + frameBytesMax),
    requestsInFlightMax: settings.connectionRequestsMax,
    unsentBytesMax: settings.connectionOutputBytesMax,
    unsentBytesTotal: budgetBytes("fetches", memoryBytes),
    idleMs: toNumberOrInfinity(settings.connectionsMaxIdleMs),
    connectionsMax: fitting(settings.maxConnections, memoryBytes, 1 / BYTES_PER_CONNECTION),
    connectionsPerIpMax: settings.maxConnectionsPerIp,
    acceptsPerSecondMax: settings.maxConnectionCreationRate,
    turnMsMax: TURN_MS_MAX,
  } satisfies Partial<BrokerLimits>;
}

export const fetchSessionLimits = (settings: BrokerSettings, memoryBytes: number): typeof FETCH_SESSION_LIMITS => ({
  ...FETCH_SESSION_LIMITS,
  slots: settings.maxIncrementalFetchSessionCacheSlots,
  totalPartitionsMax: fitting(FETCH_SESSION_LIMITS.totalPartitionsMax, memoryBytes, 1 / BYTES_PER_ELEMENT),
});
