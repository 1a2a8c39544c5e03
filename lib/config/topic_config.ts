/** Merges a topic's settings with the broker's defaults, in the form that storage and the append path use. */
import { type BatchRules, type CompressionType, type ConfiguredMinInSync, type Int64, toNumberOrInfinity } from "../protocol/mod.ts";
import type { TopicRestore } from "../state/metadata/image.ts";
import type { LogSettings } from "../storage/types.ts";
import type { BrokerSettings } from "./node_settings.ts";
import { topicSettingByName } from "./names.ts";
import { parseValue, type SettingValue } from "./setting.ts";

export interface TopicConfig {
  readonly log: LogSettings;
  readonly batch: BatchRules;
  readonly minInsyncReplicas: ConfiguredMinInSync;
  /** Replicas whose copies are throttled even without a move: `*`, or entries of the form `PARTITION:BROKER`. */
  readonly throttledLeaders: ReadonlySet<string>;
  readonly throttledFollowers: ReadonlySet<string>;
  /** Whether the topic is being filled from the bucket. Clients cannot use it meanwhile. */
  readonly isFilling?: boolean;
}

const NO_REPLICAS: ReadonlySet<string> = new Set();

/** Returns the effective settings of a topic. @param overrides validated settings of the topic, from the metadata. */
export function resolveTopicConfig(overrides: ReadonlyMap<string, string>, broker: BrokerSettings): TopicConfig {
  const own = <T extends SettingValue | null>(name: string, fallback: T): T => {
    const text = overrides.get(name);
    const parsed = text === undefined ? null : parseValue(topicSettingByName.get(name)!, text);
    return parsed?.ok ? parsed.value as T : fallback;
  };
  const ownNumber = (name: string, otherwise: Int64) => toNumberOrInfinity(own(name, otherwise));
  const replicas = (name: string) => overrides.has(name) ? new Set(own<readonly string[]>(name, [])) : NO_REPLICAS;
  const cleanup = own("cleanup.policy", broker.logCleanupPolicy);
  return {
    log: {
      segmentBytes: own("internal.segment.bytes", own("segment.bytes", broker.logSegmentBytes)),
      segmentMs: ownNumber("segment.ms", broker.logRollMs),
      retentionBytes: ownNumber("retention.bytes", broker.logRetentionBytes),
      retentionMs: ownNumber("retention.ms", broker.logRetentionMs),
      indexIntervalBytes: own("index.interval.bytes", broker.logIndexIntervalBytes),
      cleanupPolicy: { delete: cleanup.includes("delete"), compact: cleanup.includes("compact") },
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
      compacted: cleanup.includes("compact"),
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

const codec = (name: string): BatchRules["compression"] => name === "uncompressed" ? "none" : name as CompressionType | "producer";
