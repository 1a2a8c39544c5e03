/** Registers, fences and unfences brokers, and moves partition leadership accordingly (KIP-500, KIP-966). */
import {
  type ConfiguredMinInSync,
  defaultMinInSync,
  effectiveMinInSync,
  MIN_IN_SYNC_CONFIG,
  type NodeId,
  TRANSACTIONS_TOPIC,
  ZERO_UUID,
} from "../../../protocol/mod.ts";
import type { Decision } from "../../machine.ts";
import type { BrokerInstance, BrokerToRegister } from "../commands.ts";
import { LOST_BROKER_EPOCH, type PartitionImage, type TopicImage } from "../image.ts";
import {
  electLeader,
  eligibleReplicas,
  forgetReplica,
  mayBeElected,
  shrinkInSync,
  withDoubt,
  withInSync,
} from "../partitions/leadership.ts";
import { targetReplicas } from "../partitions/moves.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import { type MetadataRules, minInSyncOf } from "../rules.ts";
import type { MetadataState } from "../state.ts";
import { growsWithCluster } from "../topics/topic_name.ts";
import { VERSION_LEVELS, versionLevel } from "../version_level.ts";

/**
 * Registers a starting broker under a new epoch, so that late requests from its previous process can be rejected.
 *
 * The broker gives up leadership of its partitions where possible, because the restart may have lost unsynced records. It stays in the
 * ISRs, because committed records are always synced. But unless its last process has stopped cleanly, its replicas are doubtful. A broker
 * with a new data directory has lost all its data, and is removed from the ISRs. Below version level 6, so is a broker with a shorter log.
 */
export function registerBroker(
  state: MetadataState,
  { id, rack, endpoints, directoryId = ZERO_UUID, cleanEpoch, shorterLogs = [] }: BrokerToRegister,
  rules: MetadataRules,
): Decision<MetadataRecord, number> {
  // The node was removed during its start. It exits when it learns that.
  if (state.nodes.size > 0 && !state.nodes.has(id)) return { records: [], reply: LOST_BROKER_EPOCH };
  const brokerEpoch = state.brokerEpoch + 1;
  const before = state.brokers.get(id)?.directoryId ?? ZERO_UUID;
  const hasLostData = before !== ZERO_UUID && before !== directoryId;
  const isOther = (other: NodeId) => other !== id && isActive(state, other);
  const storesDoubt = versionLevel(state) >= VERSION_LEVELS.faultModel;
  const isInDoubt = storesDoubt && cleanEpoch !== state.brokers.get(id)?.brokerEpoch;
  const longerOn = new Map(storesDoubt ? [] : shorterLogs.map((log) => [`${log.topicId}/${log.partition}`, log.longerOn]));
  const changed = changePartitions(state, (partition, topic) => {
    const minInSync = minInSyncOf(state, topic.configs, rules);
    let next = isInDoubt ? withDoubt(partition, id) : partition;
    const longer = longerOn.size === 0 ? undefined : longerOn.get(`${topic.topicId}/${partition.partition}`);
    // The broker names only the first longer log. That replica may have left the ISR since, because a third one has still more records.
    const isShorter = longer !== undefined && (mayBeElected(partition, longer) || partition.isr.some(isOther));
    if (hasLostData || isShorter) next = forgetReplica(next, id, minInSync);
    if (next.leader === id && (hasLostData || next.replicas.length > 1)) next = electLeader(next, isOther, minInSync);
    next = electLeader(next, (other) => other === id || isOther(other), minInSync);
    // The nodes may have restarted with a lower `min.insync.replicas`. The leader commits nothing while there are eligible leader replicas.
    const hasNeedlessElr = next.elr.length > 0 && eligibleReplicas(next, next.isr, minInSync).length === 0;
    if (hasNeedlessElr) next = withInSync(next, next.isr, minInSync);
    const mayGrow = growsWithCluster(topic.name) && !state.leaving.has(id);
    return mayGrow ? withReplica(next, id, rules.internalReplicationFactor(topic.name)) : next;
  });
  return {
    records: [
      { type: "brokerRegistered", broker: { id, rack, endpoints, directoryId, brokerEpoch, fenced: false } },
      ...changed,
      ...withSafeTransactions(state, changed, rules),
    ],
    reply: brokerEpoch,
  };
}

/** Fences brokers: removes them from all ISRs and elects new leaders. Ignores brokers that have restarted or are already fenced. */
export function fenceBrokers(
  state: MetadataState,
  brokers: readonly BrokerInstance[],
  rules: MetadataRules,
): Decision<MetadataRecord, null> {
  const leaving = brokers.filter((broker) => isCurrent(state, broker) && isActive(state, broker.id));
  const fenced = new Set(leaving.map(({ id }) => id));
  if (fenced.size === 0) return { records: [], reply: null };
  const records = [...fenced].map((id): MetadataRecord => ({ type: "brokerFenced", id, fenced: true }));
  const isLeft = (id: NodeId) => !fenced.has(id) && isActive(state, id);
  const changed = changePartitions(state, (partition, { configs }) => {
    const minInSync = minInSyncOf(state, configs, rules);
    return electLeader(shrinkInSync(partition, (id) => fenced.has(id), minInSync), isLeft, minInSync);
  });
  return { records: [...records, ...changed], reply: null };
}

/** Unfences a broker, and elects it as the leader of each leaderless partition for which it has all committed records. */
export function unfenceBroker(state: MetadataState, broker: BrokerInstance, rules: MetadataRules): Decision<MetadataRecord, null> {
  if (!isCurrent(state, broker) || isActive(state, broker.id)) return { records: [], reply: null };
  const isAvailable = (id: NodeId) => id === broker.id || isActive(state, id);
  const changed = changePartitions(
    state,
    (partition, { configs }) => electLeader(partition, isAvailable, minInSyncOf(state, configs, rules)),
  );
  return { records: [{ type: "brokerFenced", id: broker.id, fenced: false }, ...changed], reply: null };
}

export const isCurrent = (state: MetadataState, { id, brokerEpoch }: BrokerInstance): boolean =>
  state.brokers.get(id)?.brokerEpoch === brokerEpoch;

export const isActive = (state: MetadataState, id: NodeId): boolean => state.brokers.get(id)?.fenced === false;

/**
 * Calls `change` for every partition, and returns metadata records for the partitions that changed.
 * @param change returns the updated partition, or the same object to leave the partition unchanged.
 */
export function changePartitions(
  state: MetadataState,
  change: (partition: PartitionImage, topic: TopicImage) => PartitionImage,
): MetadataRecord[] {
  const records: MetadataRecord[] = [];
  for (const topic of state.topics.values()) {
    const partitions: PartitionImage[] = [];
    for (const partition of topic.partitions) {
      const next = change(partition, topic);
      if (next !== partition) partitions.push(next);
    }
    if (partitions.length > 0) records.push({ type: "partitionsChanged", topicId: topic.topicId, partitions });
  }
  return records;
}

/**
 * Returns records that clear the eligible leader replicas (ELR) of the partitions whose ISR meets a new `min.insync.replicas`. Their
 * leaders may then commit records that the ELR replicas do not have.
 *
 * All other partitions still commit nothing and keep their ELR. They need it if the last in-sync replica loses its disk.
 * @param minInSync returns the new setting of a topic.
 */
export function withoutEligible(state: MetadataState, minInSync: (topic: TopicImage) => ConfiguredMinInSync): MetadataRecord[] {
  return changePartitions(state, (partition, topic) => {
    if (partition.elr.length === 0 || partition.isr.length < effectiveMinInSync(minInSync(topic), partition)) return partition;
    return { ...partition, elr: [], partitionEpoch: partition.partitionEpoch + 1 };
  });
}

/** Adds a replica on this broker to a partition of an internal topic, if the partition has too few replicas. Writes do not wait for it. */
export function withReplica(partition: PartitionImage, id: NodeId, replicationFactor: number): PartitionImage {
  const { replicas, removing = [], neverInSync = [], partitionEpoch } = partition;
  const target = targetReplicas(partition);
  if (target.length >= replicationFactor || replicas.includes(id)) return partition;
  return { ...partition, replicas: [...target, id, ...removing], neverInSync: [...neverInSync, id], partitionEpoch: partitionEpoch + 1 };
}

/** Raises the minimum of in-sync replicas that `__transaction_state` got in a smaller cluster, if `changed` gives it a third replica. */
function withSafeTransactions(state: MetadataState, changed: readonly MetadataRecord[], rules: MetadataRules): readonly MetadataRecord[] {
  const topic = state.topics.get(TRANSACTIONS_TOPIC);
  if (topic?.configs.get(MIN_IN_SYNC_CONFIG) !== "1" || !rules.hasDefaultTransactionMinInSync) return [];
  const minimumOf = (partition: PartitionImage) => defaultMinInSync(targetReplicas(partition).length);
  const partitions = changed.flatMap((record) =>
    record.type === "partitionsChanged" && record.topicId === topic.topicId ? record.partitions : []
  );
  const grown = partitions.find((next) => minimumOf(next) > minimumOf(topic.partitions[next.partition]!));
  if (grown === undefined) return [];
  return [{ type: "configsChanged", resource: "topic", name: topic.name, changes: [[MIN_IN_SYNC_CONFIG, String(minimumOf(grown))]] }];
}
