/** The coordinator's settings, read from the node's settings. */
import { toNumberOrInfinity } from "../protocol/mod.ts";
import { type BrokerSettings, limitedValue, resolveShareGroupConfig } from "../config/mod.ts";
import { type ConsumerGroupSettings, isAssignorName } from "../state/groups/mod.ts";
import type { InternalTopicSettings } from "./internal_topic.ts";
import type { CoordinatorSettings } from "./types.ts";

const MINUTE_MS = 60_000;
/** Timeout for new members that wait for their first JoinGroup response. Kafka uses the same constant. */
const NEW_MEMBER_JOIN_TIMEOUT_MS = 300_000;
/** Bytes per read when loading `__consumer_offsets`. Smaller than Kafka's 5 MiB, so that each read blocks the event loop only briefly. */
const LOAD_BUFFER_BYTES = 1024 * 1024;

/** The largest group, as a fraction of the node's memory. */
const GROUP_FRACTION = 1 / 16;

/** Maximum size of a batch in `__consumer_offsets`. The record of a group with 10,000 members has several MB. */
const MESSAGE_BYTES_MAX = 8 * 1024 * 1024;

/** Returns the settings with which `__consumer_offsets` is created. */
export const offsetsTopic = (settings: CoordinatorSettings): InternalTopicSettings => ({
  partitions: settings.offsetsTopicPartitions,
  replicationFactor: settings.offsetsTopicReplicationFactor,
  configs: [
    { name: "cleanup.policy", value: "compact" },
    { name: "compression.type", value: "producer" },
    { name: "max.message.bytes", value: String(MESSAGE_BYTES_MAX) },
    { name: "segment.bytes", value: String(settings.offsetsTopicSegmentBytes) },
  ],
});

/**
 * Returns a live view of the node's settings for the group coordinator, so that changes apply at once.
 * @param overridesOf returns the configs that were set for one group.
 * @param memoryBytes the memory of the node.
 */
export function coordinatorSettings(
  settings: BrokerSettings,
  overridesOf: (groupId: string) => ReadonlyMap<string, string> = () => new Map(),
  memoryBytes = Infinity,
): CoordinatorSettings {
  const consumerGroups = consumerGroupSettings(settings);
  return {
    consumerGroup(groupId) {
      const overrides = overridesOf(groupId);
      return overrides.size === 0 ? consumerGroups : overridden(consumerGroups, settings, overrides);
    },
    shareGroup: (groupId) => resolveShareGroupConfig(overridesOf(groupId), settings),
    get minSessionTimeoutMs() {
      return settings.groupMinSessionTimeoutMs;
    },
    get maxSessionTimeoutMs() {
      return settings.groupMaxSessionTimeoutMs;
    },
    get initialRebalanceDelayMs() {
      return settings.groupInitialRebalanceDelayMs;
    },
    get maxSize() {
      return settings.groupMaxSize;
    },
    groupBytesMax: memoryBytes * GROUP_FRACTION,
    newMemberJoinTimeoutMs: NEW_MEMBER_JOIN_TIMEOUT_MS,
    get offsetMetadataMaxSize() {
      return settings.offsetMetadataMaxBytes;
    },
    get offsetsRetentionMs() {
      return settings.offsetsRetentionMinutes * MINUTE_MS;
    },
    get offsetsTopicPartitions() {
      return settings.offsetsTopicNumPartitions;
    },
    get offsetsTopicReplicationFactor() {
      return settings.offsetsTopicReplicationFactor;
    },
    get offsetsTopicSegmentBytes() {
      return settings.offsetsTopicSegmentBytes;
    },
    get offsetsRetentionCheckIntervalMs() {
      return toNumberOrInfinity(settings.offsetsRetentionCheckIntervalMs);
    },
    offsetsLoadBufferBytes: LOAD_BUFFER_BYTES,
  };
}

/** Returns the broker-wide defaults for consumer groups. Each field is a getter, so a heartbeat looks up only the settings that it uses. */
function consumerGroupSettings(settings: BrokerSettings): ConsumerGroupSettings {
  return {
    get sessionTimeoutMs() {
      return settings.groupConsumerSessionTimeoutMs;
    },
    get heartbeatIntervalMs() {
      return settings.groupConsumerHeartbeatIntervalMs;
    },
    get assignmentIntervalMs() {
      return settings.groupConsumerAssignmentIntervalMs;
    },
    get maxSize() {
      return settings.groupConsumerMaxSize;
    },
    get defaultAssignor() {
      return settings.groupConsumerAssignors.find(isAssignorName) ?? "uniform";
    },
    get migration() {
      const policy = settings.groupConsumerMigrationPolicy;
      return {
        upgrade: policy === "bidirectional" || policy === "upgrade",
        downgrade: policy === "bidirectional" || policy === "downgrade",
      };
    },
  };
}

/** Returns the settings of one group: the defaults with the group's overrides applied. */
function overridden(
  byDefault: ConsumerGroupSettings,
  settings: BrokerSettings,
  overrides: ReadonlyMap<string, string>,
): ConsumerGroupSettings {
  return {
    ...byDefault,
    sessionTimeoutMs: limitedValue("consumer.session.timeout.ms", overrides, settings),
    heartbeatIntervalMs: limitedValue("consumer.heartbeat.interval.ms", overrides, settings),
    assignmentIntervalMs: limitedValue("consumer.assignment.interval.ms", overrides, settings),
  };
}
