/** Converts the random settings of a run, which are all numbers, to settings of the storage and of topics. */
import { INT64_MAX } from "../../protocol/mod.ts";
import { NO_TIERING, type TopicConfig } from "../../config/mod.ts";
import { DEFAULT_LOG_SETTINGS, DEFAULT_STORAGE_SETTINGS, type LogSettings, type StorageSettings } from "../../storage/mod.ts";

export type Knobs = Readonly<Record<string, number>>;

export const NODE_ID = 1;

/** Builds the storage settings from a run's random settings (`knobs`). Ignores entries that are not fields of `StorageSettings`. */
export function storageSettings(knobs: Knobs): Partial<StorageSettings> & { readonly nodeId: number } {
  const settings: Record<string, unknown> = { minFreeBytes: 0, retentionCheckMs: 0, idleBufferBytes: 0 };
  for (const [name, value] of Object.entries(knobs)) {
    if (name in DEFAULT_STORAGE_SETTINGS) settings[name] = name === "walPreallocate" ? value === 1 : value;
  }
  return { ...settings, nodeId: NODE_ID };
}

/** Builds a topic's config from a run's random settings (`knobs`). `compacted: 1` selects the policy `compact`, 2 `compact,delete`. */
export function topicConfig(knobs: Knobs): TopicConfig {
  const changed: Record<string, number> = {};
  for (const [name, value] of Object.entries(knobs)) if (name in DEFAULT_LOG_SETTINGS && name !== "cleanupPolicy") changed[name] = value;
  const compact = (knobs["compacted"] ?? 0) > 0;
  const cleanupPolicy = { delete: knobs["compacted"] !== 1, compact };
  const log: LogSettings = { ...DEFAULT_LOG_SETTINGS, segmentMs: 1e12, ...changed, cleanupPolicy };
  return {
    log,
    minInsyncReplicas: 1,
    tiering: NO_TIERING,
    throttledLeaders: new Set(),
    throttledFollowers: new Set(),
    batch: {
      maxMessageBytes: 1 << 20,
      timestampType: "CreateTime",
      timestampBeforeMaxMs: INT64_MAX,
      timestampAfterMaxMs: INT64_MAX,
      compression: "producer",
      compacted: compact,
    },
  };
}
