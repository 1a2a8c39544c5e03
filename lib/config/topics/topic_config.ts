/** Merges a topic's settings with the broker's defaults, in the form that storage and the append path use. */
import { type BatchRules, type CompressionType, type ConfiguredMinInSync, type Int64, toNumberOrInfinity } from "../../protocol/mod.ts";
import type { TopicImage, TopicRestore } from "../../state/metadata/image.ts";
import type { LogSettings } from "../../storage/types.ts";
import type { BrokerSettings } from "../node_settings.ts";
import { topicSettingByName } from "../declarations/names.ts";
import { parseValue, type SettingValue } from "../declarations/setting.ts";
import type { TopicSettingName } from "../declarations/topic_settings.ts";

export interface TopicConfig {
  readonly log: LogSettings;
  readonly batch: BatchRules;
  readonly minInsyncReplicas: ConfiguredMinInSync;
  /** Replicas whose copies are throttled even without a move: `*`, or entries of the form `PARTITION:BROKER`. */
  readonly throttledLeaders: ReadonlySet<string>;
  readonly throttledFollowers: ReadonlySet<string>;
  /** Whether the topic is being filled from the bucket. Clients cannot use it meanwhile. */
  readonly isFilling?: boolean;
  readonly tiering: TieringConfig;
}

/** The settings of tiered storage (KIP-405, KIP-950). */
export interface TieringConfig {
  /** Whether tiering should begin. False for a compacted topic, and for one whose records are not copied to the bucket. */
  readonly isEnabled: boolean;
  /** Whether tiering should end, which deletes the records that only the bucket has. */
  readonly isEnding: boolean;
  readonly localRetention: NonNullable<LogSettings["localRetention"]>;
}

export const NO_TIERING: TieringConfig = { isEnabled: false, isEnding: false, localRetention: { ms: -1, bytes: -1, yieldsSpace: true } };

const NO_REPLICAS: ReadonlySet<string> = new Set();

/** Returns the value that a topic has of its own, or `otherwise`. */
export function topicValue<T extends SettingValue | null>(overrides: ReadonlyMap<string, string>, name: TopicSettingName, otherwise: T): T {
  const text = overrides.get(name);
  const parsed = text === undefined ? null : parseValue(topicSettingByName.get(name)!, text);
  return parsed?.ok ? parsed.value as T : otherwise;
}

/**
 * Returns the effective settings of a topic.
 * @param overrides validated settings of the topic, from the metadata.
 * @param isTiered whether tiering has begun. Only the topic's own settings end it, so that a forgotten flag deletes no records.
 */
export function resolveTopicConfig(overrides: ReadonlyMap<string, string>, broker: BrokerSettings, isTiered = false): TopicConfig {
  const own = <T extends SettingValue | null>(name: TopicSettingName, otherwise: T): T => topicValue(overrides, name, otherwise);
  const ownNumber = (name: TopicSettingName, otherwise: Int64) => toNumberOrInfinity(own(name, otherwise));
  const replicas = (name: TopicSettingName) => overrides.has(name) ? new Set(own<readonly string[]>(name, [])) : NO_REPLICAS;
  const cleanup = own("cleanup.policy", broker.logCleanupPolicy);
  const isCompacted = cleanup.includes("compact");
  const isEnding = !own("remote.storage.enable", true) && own("remote.log.delete.on.disable", false);
  const isRemote = isTiered ? !isEnding : own("remote.storage.enable", broker.logRemoteStorageEnable);
  const keepsAll = isCompacted || own("remote.log.copy.disable", false);
  // With -2, records leave the disks when they are deleted, or when space is short.
  const localLimit = (name: TopicSettingName, otherwise: Int64) => keepsAll ? -1 : Math.max(-1, ownNumber(name, otherwise));
  return {
    tiering: {
      isEnabled: isRemote && !isCompacted && own("bucket.enable", true),
      isEnding,
      localRetention: {
        ms: localLimit("local.retention.ms", broker.logLocalRetentionMs),
        bytes: localLimit("local.retention.bytes", broker.logLocalRetentionBytes),
        yieldsSpace: !keepsAll,
      },
    },
    log: {
      segmentBytes: own("internal.segment.bytes", own("segment.bytes", broker.logSegmentBytes)),
      segmentMs: ownNumber("segment.ms", broker.logRollMs),
      retentionBytes: ownNumber("retention.bytes", broker.logRetentionBytes),
      retentionMs: ownNumber("retention.ms", broker.logRetentionMs),
      indexIntervalBytes: own("index.interval.bytes", broker.logIndexIntervalBytes),
      cleanupPolicy: { delete: cleanup.includes("delete"), compact: isCompacted },
      minCompactionLagMs: ownNumber("min.compaction.lag.ms", broker.logCleanerMinCompactionLagMs),
      maxCompactionLagMs: ownNumber("max.compaction.lag.ms", broker.logCleanerMaxCompactionLagMs),
      minCleanableDirtyRatio: own("min.cleanable.dirty.ratio", broker.logCleanerMinCleanableRatio),
      deleteRetentionMs: ownNumber("delete.retention.ms", broker.logCleanerDeleteRetentionMs),
      fileDeleteDelayMs: ownNumber("file.delete.delay.ms", broker.logSegmentDeleteDelayMs),
    },
    batch: {
      maxMessageBytes: own("max.message.bytes", broker.messageMaxBytes),
      maxDecompressedBytes: own("max.decompressed.message.bytes", broker.maxDecompressedMessageBytes),
      timestampType: own<string>("message.timestamp.type", broker.logMessageTimestampType) as BatchRules["timestampType"],
      timestampBeforeMaxMs: own("message.timestamp.before.max.ms", broker.logMessageTimestampBeforeMaxMs),
      timestampAfterMaxMs: own("message.timestamp.after.max.ms", broker.logMessageTimestampAfterMaxMs),
      compression: codec(own("compression.type", broker.compressionType)),
      compacted: isCompacted,
    },
    minInsyncReplicas: own("min.insync.replicas", broker.minInsyncReplicas),
    throttledLeaders: replicas("leader.replication.throttled.replicas"),
    throttledFollowers: replicas("follower.replication.throttled.replicas"),
  };
}

/** Returns the settings that apply while the restore of a topic is unfinished. Nothing is deleted until an operator has confirmed it. */
export function duringRestore(config: TopicConfig, restore: TopicRestore | undefined): TopicConfig {
  if (restore === undefined) return config;
  const isFilling = restore.source !== null;
  const keepsAll = { ...config.log, retentionMs: -1, retentionBytes: -1, keepsDuplicates: true };
  return { ...config, isFilling, log: isFilling || restore.isUnconfirmed ? keepsAll : config.log };
}

/** Eviction deletes whole segments, so a log needs several of them. Smaller ones would be too many while the bucket is down. */
const TIERED_SEGMENT_BYTES_MIN = 16 * 1024 * 1024;

/**
 * Returns the settings that apply to a topic that is tiered, or is about to be. The controller then decides its retention.
 * @param mayBegin whether the cluster writes to a bucket, and the topic is not internal.
 */
export function withTiering(config: TopicConfig, { tiers }: Pick<TopicImage, "tiers">, mayBegin: boolean): TopicConfig {
  const tiering = mayBegin || !config.tiering.isEnabled ? config.tiering : { ...config.tiering, isEnabled: false };
  if (!tiering.isEnabled && tiers === undefined) return tiering === config.tiering ? config : { ...config, tiering };
  const { localRetention } = tiering;
  const segmentBytesMax = localRetention.bytes < 0 ? Infinity : Math.max(TIERED_SEGMENT_BYTES_MIN, Math.ceil(localRetention.bytes / 4));
  // Compaction would remove tombstones whose keys are still in the bucket.
  const log = { ...config.log, localRetention, keepsDuplicates: true, segmentBytes: Math.min(config.log.segmentBytes, segmentBytesMax) };
  return { ...config, tiering, log };
}

const codec = (name: string): BatchRules["compression"] => name === "uncompressed" ? "none" : name as CompressionType | "producer";
