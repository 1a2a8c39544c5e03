/**
 * Pure functions that decide which replica leads a partition, and which replicas are in sync. Each returns a new partition with bumped
 * epochs, or the same object if nothing changes.
 * Sources: KIP-497 (ISR changes through the controller), KIP-966 (eligible leader replicas).
 */
import { type ConfiguredMinInSync, effectiveMinInSync, type NodeId } from "../../../protocol/mod.ts";
import type { PartitionImage } from "../image.ts";

type IsActive = (id: NodeId) => boolean;

/**
 * Removes replicas from the ISR, for example because their brokers are fenced. If the leader is one of them, call `electLeader` afterwards.
 */
export function shrinkInSync(partition: PartitionImage, isRemoved: IsActive, minInSync: ConfiguredMinInSync): PartitionImage {
  const { isr } = partition;
  return isr.some(isRemoved) ? withInSync(partition, isr.filter((id) => !isRemoved(id)), minInSync) : partition;
}

export function withInSync(partition: PartitionImage, isr: readonly NodeId[], minInSync: ConfiguredMinInSync): PartitionImage {
  const neverInSync = partition.neverInSync?.filter((id) => !isr.includes(id));
  const next = neverInSync === undefined ? partition : { ...partition, neverInSync };
  return { ...next, isr, elr: eligibleReplicas(next, isr, minInSync), partitionEpoch: partition.partitionEpoch + 1 };
}

/**
 * Removes a replica from the ISR and from the eligible leader replicas, so that it cannot be elected. Used when the replica has lost its
 * data. Also bumps the partition epoch, which invalidates any in-flight ISR change that would add the replica back.
 */
export function forgetReplica(partition: PartitionImage, id: NodeId, minInSync: ConfiguredMinInSync): PartitionImage {
  const { replicas, isr, elr, partitionEpoch } = partition;
  if (!replicas.includes(id)) return partition;
  const rest = { ...partition, isr: isr.filter((other) => other !== id), elr: elr.filter((other) => other !== id) };
  // If it was the last one, only an unclean election can follow. That election prefers the first replicas, so make this one the last.
  const wasLast = isr.length + elr.length > 0 && rest.isr.length + rest.elr.length === 0;
  const order = wasLast ? [...replicas.filter((other) => other !== id), id] : replicas;
  return { ...rest, replicas: order, elr: eligibleReplicas(rest, rest.isr, minInSync), partitionEpoch: partitionEpoch + 1 };
}

/**
 * Elects a new leader unless the current one is active and in the ISR. The candidates are, in order of preference:
 * 1. The first active replica that is in the ISR.
 * 2. The first active replica that is an eligible leader replica (ELR).
 *
 * Sets the leader to -1 if there is no candidate.
 */
export function electLeader(partition: PartitionImage, isActive: IsActive, minInSync: ConfiguredMinInSync): PartitionImage {
  const { leader, replicas, isr, elr } = partition;
  if (isr.some((id) => id === leader && isActive(id))) return partition;
  const next = replicas.find((id) => isr.includes(id) && isActive(id)) ?? replicas.find((id) => elr.includes(id) && isActive(id));
  if (next === undefined) return leader === -1 ? partition : withLeader(partition, -1);
  const elected = withLeader(partition, next);
  return isr.includes(next) ? elected : { ...elected, isr: [next], elr: eligibleReplicas(partition, [next], minInSync) };
}

/** Returns whether the first replica is in sync, but does not lead. */
export function mayElectPreferred({ leader, replicas: [preferred], isr }: PartitionImage): boolean {
  return preferred !== undefined && leader !== preferred && isr.includes(preferred);
}

/** Makes the first replica the leader if it is in sync. */
export function electPreferred(partition: PartitionImage): PartitionImage {
  return mayElectPreferred(partition) ? withLeader(partition, partition.replicas[0]!) : partition;
}

/** Performs an unclean election: if the partition has no leader, elects its first active replica. Committed records may be lost. */
export function electUnclean(partition: PartitionImage, isActive: IsActive): PartitionImage {
  const { leader, replicas, adding } = partition;
  if (leader !== -1) return partition;
  // A replica that a move adds may have only the oldest records.
  const next = replicas.find((id) => isActive(id) && !adding?.includes(id)) ?? replicas.find(isActive);
  if (next === undefined) return partition;
  const elected = withLeader(partition, next);
  return { ...elected, isr: [next], elr: [], uncleanEpoch: elected.leaderEpoch };
}

/**
 * Sets the leader, and bumps the leader epoch and the partition epoch. The leader epoch changes even if the same broker is elected again,
 * because that broker may have restarted and lost unsynced records.
 */
export function withLeader(partition: PartitionImage, leader: number): PartitionImage {
  return { ...partition, leader, leaderEpoch: partition.leaderEpoch + 1, partitionEpoch: partition.partitionEpoch + 1 };
}

/**
 * Returns the eligible leader replicas (ELR) after the ISR changes to `isr`. Returns none if `isr` meets `min.insync.replicas`.
 *
 * While the ISR is below that minimum, no records can be committed. Replicas that drop out of the ISR therefore still have all committed
 * records, and are safe to elect.
 */
export function eligibleReplicas(
  partition: PartitionImage,
  isr: readonly NodeId[],
  minInSync: ConfiguredMinInSync,
): readonly NodeId[] {
  const { replicas, isr: before, elr } = partition;
  if (isr.length >= effectiveMinInSync(minInSync, partition)) return [];
  return replicas.filter((id) => !isr.includes(id) && (before.includes(id) || elr.includes(id)));
}
