/**
 * The settings and validation functions that metadata commands depend on. The controller supplies them, because the `state` module must not
 * import the `config` module.
 */
import type { ConfiguredMinInSync } from "../../protocol/mod.ts";
import type { ConfigResourceType, MetadataImage } from "./image.ts";

export interface MetadataRules {
  /** Number of partitions if a request does not specify it. At least 1. */
  readonly defaultPartitions: number;
  readonly defaultReplicationFactor: number;
  /** Returns the replication factor of an internal topic. A cluster with fewer brokers puts one replica on each broker. */
  internalReplicationFactor(topic: string): number;
  /** Whether `transaction.state.log.min.isr` has its default, which depends on the number of replicas. */
  readonly hasDefaultTransactionMinInSync?: boolean;
  readonly partitionsPerTopicMax: number;
  readonly partitionsPerClusterMax: number;
  /** Returns why a value is invalid, or null. Unknown settings are invalid. */
  checkConfig(type: ConfigResourceType, key: string, value: string): string | null;
  /** Validates a resource's config overrides in combination. Returns an error message if they conflict, or null. */
  checkConfigs(type: ConfigResourceType, overrides: ReadonlyMap<string, string>): string | null;
  /** Validates the new overrides of a resource against the state of the cluster. Returns an error message, or null. */
  checkChange?(image: MetadataImage, type: ConfigResourceType, name: string, overrides: ReadonlyMap<string, string>): string | null;
  /** Returns a topic's configured `min.insync.replicas`, given its config overrides and the dynamic defaults of all brokers. */
  minInSync(overrides: ReadonlyMap<string, string>, defaults: ReadonlyMap<string, string>): ConfiguredMinInSync;
  /**
   * Returns the default value of a list-valued config, or null if the config is not a list. APPEND in IncrementalAlterConfigs starts from
   * this value if the config is not set.
   */
  listDefault(type: ConfigResourceType, key: string): string | null;
}

/** Returns the configured `min.insync.replicas` of a topic with these config overrides, using the default in `image`. */
export const minInSyncOf = (image: MetadataImage, overrides: ReadonlyMap<string, string>, rules: MetadataRules): ConfiguredMinInSync =>
  rules.minInSync(overrides, image.configs("broker", ""));

/** Maximum number of partitions that one request can create, as in Kafka. */
export const PARTITIONS_PER_REQUEST_MAX = 10_000;
