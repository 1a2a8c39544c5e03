/**
 * Connects node settings and cluster metadata: builds the rules that validate metadata changes, and applies dynamic broker configs from the
 * metadata to this node.
 */
import { checkConfig, checkConfigs, checkGroupConfigs, clusterDefaults, listDefault, type NodeSettings } from "../config/mod.ts";
import { MIN_IN_SYNC_CONFIG, type NodeId, TRANSACTIONS_TOPIC } from "../protocol/mod.ts";
import type { MetadataRules } from "../state/mod.ts";
import { tieringProblem } from "./tiering_rules.ts";
import type { Controller } from "./types.ts";

/** Minimum replication factor of internal topics. If the cluster has fewer brokers than this, every broker holds a replica. */
const INTERNAL_REPLICATION_FACTOR = 3;

/**
 * Returns the rules that validate metadata changes. The rules read the node's current settings, so a changed default applies to the next
 * request.
 */
export function metadataRules(config: NodeSettings): MetadataRules {
  const { values: settings, startupValues } = config;
  return {
    hasDefaultTransactionMinInSync: !config.isGiven("transaction.state.log.min.isr"),
    get defaultPartitions() {
      return settings.numPartitions;
    },
    get defaultReplicationFactor() {
      return settings.defaultReplicationFactor;
    },
    internalReplicationFactor(topic) {
      const wanted = topic === TRANSACTIONS_TOPIC ? settings.transactionStateLogReplicationFactor : settings.offsetsTopicReplicationFactor;
      return Math.max(INTERNAL_REPLICATION_FACTOR, wanted);
    },
    // `settings` has only committed changes of the default. A decision must also see the pending ones, which `defaults` includes.
    minInSync(overrides, defaults) {
      const text = overrides.get(MIN_IN_SYNC_CONFIG) ?? defaults.get(MIN_IN_SYNC_CONFIG);
      return text === undefined ? startupValues.minInsyncReplicas : Number(text);
    },
    get partitionsPerTopicMax() {
      return settings.maxPartitionsPerTopic;
    },
    get partitionsPerClusterMax() {
      return settings.maxPartitions;
    },
    checkConfig,
    checkConfigs: (type, overrides) => checkConfigs(type, overrides) ?? (type === "group" ? checkGroupConfigs(settings, overrides) : null),
    checkChange: (...change) => tieringProblem(config, ...change),
    listDefault,
  };
}

/** Keeps `settings` in sync with the dynamic broker configs in the cluster metadata, until `cancel` is called. */
export function followBrokerConfigs(controller: Controller, id: NodeId, settings: NodeSettings): { cancel(): void } {
  const follow = (): void => settings.override(controller.image.configs("broker", String(id)), controller.image.configs("broker", ""));
  follow();
  return controller.onApplied((delta) => {
    if (delta.configsChanged.some(({ type, name }) => type === "broker" && (name === "" || name === String(id)))) follow();
  });
}

/** Keeps the default replication settings in step with the number of brokers. A new node counts once it can take replicas. */
export function followClusterSize(controller: Controller, founders: readonly NodeId[], settings: NodeSettings): void {
  const follow = (): void => {
    const { nodes, brokers, leaving } = controller.image;
    const counted = [...nodes.values()].filter(({ id, isBroker }) =>
      isBroker && !leaving.has(id) && (brokers.has(id) || founders.includes(id))
    );
    settings.setDefaults(clusterDefaults(nodes.size === 0 ? founders.length : counted.length, founders.length));
  };
  follow();
  controller.onApplied(({ brokersChanged }) => brokersChanged && follow());
}
