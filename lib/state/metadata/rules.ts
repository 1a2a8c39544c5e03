/** Settings and checks that metadata decisions need. The controller provides them, because `state` must not import `config`. */
import type { ConfigResourceType } from "./image.ts";

export interface MetadataRules {
  /** Number of partitions if a request does not specify it. At least 1. */
  readonly defaultPartitions: number;
  readonly defaultReplicationFactor: number;
  /** Replication factor of internal topics. A cluster with fewer brokers puts one replica on each broker. */
  readonly internalReplicationFactor: number;
  readonly partitionsPerTopicMax: number;
  readonly partitionsPerClusterMax: number;
  /** Returns why a value is invalid, or null. Unknown settings are invalid. */
  checkConfig(type: ConfigResourceType, key: string, value: string): string | null;
  /** Returns why these overrides cannot be used together, or null. */
  checkConfigs(type: ConfigResourceType, overrides: ReadonlyMap<string, string>): string | null;
  /** Returns the effective `min.insync.replicas` of a topic with these overrides. */
  minInSync(overrides: ReadonlyMap<string, string>): number;
  /** Returns the default value of a list setting, or null for other settings. The operation "append" adds to this default. */
  listDefault(type: ConfigResourceType, key: string): string | null;
}

/** Maximum number of partitions that one request can create, as in Kafka. */
export const PARTITIONS_PER_REQUEST_MAX = 10_000;
