/** Translates the broker's settings into the settings of each module. Contains no logic beyond that. */
import { type NodeId, toNumberOrInfinity, type Uuid } from "../protocol/mod.ts";
import type { BrokerLimits } from "../broker/mod.ts";
import type { BrokerSettings, NodeSettings } from "../config/mod.ts";
import { type ControllerSettings, loneController, metadataRules, type RaftDriverSettings, raftSettingsFor } from "../controller/mod.ts";
import type { Io } from "../io/mod.ts";
import type { RoundTrips } from "../peers/mod.ts";
import { VERSION_LEVEL_MAX } from "../state/mod.ts";
import { DEFAULT_STORAGE_SETTINGS, MEMORY_STORAGE_SETTINGS, type StorageSettings } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { VERSION } from "../version.ts";

/** Returns the memory in bytes that the node may use, or Infinity if neither a setting nor the system tells. */
export const memoryLimit = ({ memoryLimitBytes }: BrokerSettings, io: Pick<Io, "memoryBytes">): number =>
  memoryLimitBytes < 0 ? io.memoryBytes ?? Infinity : toNumberOrInfinity(memoryLimitBytes);

export function storageSettings(settings: BrokerSettings, inMemory: boolean): StorageSettings {
  return {
    ...DEFAULT_STORAGE_SETTINGS,
    nodeId: settings.nodeId,
    walFileBytes: settings.walFileBytes,
    commitBytesMax: settings.walCommitBytesMax,
    largeCommitBytes: settings.walLargeCommitBytes,
    queueBytesMax: settings.walQueueBytesMax,
    tailHeldBytesMax: Math.min(DEFAULT_STORAGE_SETTINGS.tailHeldBytesMax, Math.floor(requestBytesSoft(settings) * TAIL_SHARE)),
    syncStalledMs: toNumberOrInfinity(settings.walSyncStallMs),
    syncFatalMs: toNumberOrInfinity(settings.walSyncExitMs),
    minFreeBytes: settings.logMinFreeBytes < 0 ? null : toNumberOrInfinity(settings.logMinFreeBytes),
    producerIdExpirationMs: settings.producerIdExpirationMs,
    producersPerLogMax: settings.producersPerPartitionMax,
    retentionCheckMs: toNumberOrInfinity(settings.logRetentionCheckIntervalMs),
    compactionBufferBytes: toNumberOrInfinity(settings.logCleanerDedupeBufferSize),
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
const TAIL_SHARE = 1 / 6;

const requestBytesSoft = ({ queuedMaxRequestBytes }: BrokerSettings): number =>
  queuedMaxRequestBytes < 1 ? DEFAULT_REQUEST_BYTES : Math.min(toNumberOrInfinity(queuedMaxRequestBytes), REQUEST_BYTES_MAX);

/** Limits that apply only in a cluster, where a node must answer Raft's heartbeats in time. */
export const CLUSTER_LIMITS = { turnMsMax: 50 } satisfies Partial<BrokerLimits>;

export function kafkaLimits(settings: BrokerSettings) {
  const soft = requestBytesSoft(settings);
  return {
    frameBytesMax: settings.socketRequestMaxBytes,
    inFlightBytesSoft: soft,
    inFlightBytesResume: Math.floor(soft * 2 / 3),
    // Incomplete requests may use half of the hard limit. That half must hold the soft limit and the one request that may exceed it.
    inFlightBytesHard: Math.max(256 << 20, 2 * (soft + settings.socketRequestMaxBytes)),
    requestsInFlightMax: settings.connectionRequestsMax,
    unsentBytesMax: settings.connectionOutputBytesMax,
    idleMs: toNumberOrInfinity(settings.connectionsMaxIdleMs),
    connectionsMax: settings.maxConnections,
    connectionsPerIpMax: settings.maxConnectionsPerIp,
    acceptsPerSecondMax: settings.maxConnectionCreationRate,
  } satisfies Partial<BrokerLimits>;
}
