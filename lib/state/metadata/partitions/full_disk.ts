/**
 * Decides, for each partition, whether the other replicas take over from a broker whose disk is full (docs/decisions/38_full_disks.md).
 * A partition that needs the broker keeps it: writes would fail in any case, and the broker still serves reads and deletions.
 */
import { type ConfiguredMinInSync, effectiveMinInSync, type NodeId } from "../../../protocol/mod.ts";
import type { Decision } from "../../machine.ts";
import type { BrokerInstance } from "../commands.ts";
import { changePartitions, isActive, isCurrent } from "../nodes/decide_brokers.ts";
import type { MetadataImage, PartitionImage } from "../image.ts";
import { electLeader, shrinkInSync, withLeader } from "./leadership.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import { type MetadataRules, minInSyncOf } from "../rules.ts";
import type { MetadataState } from "../state.ts";

/** Returns whether the other in-sync replicas of a partition meet `min.insync.replicas` without broker `id`. */
export function worksWithout(partition: PartitionImage, id: NodeId, minInSync: ConfiguredMinInSync): boolean {
  return partition.isr.length - Number(partition.isr.includes(id)) >= effectiveMinInSync(minInSync, partition);
}

const mayLeave = (partition: PartitionImage, id: NodeId, minInSync: ConfiguredMinInSync): boolean =>
  partition.isr.includes(id) && worksWithout(partition, id, minInSync);

/** Returns whether `handOverPartitions` would change a partition. */
export function hasPartitionsToHandOver(image: MetadataImage, id: NodeId, rules: MetadataRules): boolean {
  return image.topics.values().some(({ configs, partitions }) => {
    const minInSync = minInSyncOf(image, configs, rules);
    return partitions.some((partition) => mayLeave(partition, id, minInSync));
  });
}

/** Returns whether a partition with a replica on broker `id` cannot be written without this broker. */
export function isNeeded(image: MetadataImage, id: NodeId, rules: MetadataRules): boolean {
  return image.topics.values().some(({ configs, partitions }) => {
    const minInSync = minInSyncOf(image, configs, rules);
    return partitions.some((partition) => partition.replicas.includes(id) && !worksWithout(partition, id, minInSync));
  });
}

/** Removes a broker from the ISR of each partition that works without it, and elects other leaders where necessary. */
export function handOverPartitions(state: MetadataState, broker: BrokerInstance, rules: MetadataRules): Decision<MetadataRecord, null> {
  if (!isCurrent(state, broker)) return { records: [], reply: null };
  const records = changePartitions(state, (partition, { configs }) => {
    const minInSync = minInSyncOf(state, configs, rules);
    if (!mayLeave(partition, broker.id, minInSync)) return partition;
    const rest = shrinkInSync(partition, (id) => id === broker.id, minInSync);
    // A leader that stays gets a new epoch, too. Otherwise it would add the broker again at once, because of its earlier reports.
    return rest.leader === broker.id ? electLeader(rest, (id) => isActive(state, id), minInSync) : withLeader(rest, rest.leader);
  });
  return { records, reply: null };
}
