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
  return { ...rest, elr: eligibleReplicas(rest, rest.isr, minInSync), partitionEpoch: partitionEpoch + 1 };
}

/** Marks a replica as doubtful. Also bumps the partition epoch, which invalidates ISR changes that rely on the reports of its last process. */
export function withDoubt(partition: PartitionImage, id: NodeId): PartitionImage {
  const { replicas, partitionEpoch } = partition;
  if (!replicas.includes(id) || replicas.length === 1) return partition;
  const doubtful = replicas.filter((other) => other === id || isDoubtful(partition, other));
  return { ...partition, doubtful, partitionEpoch: partitionEpoch + 1 };
}

/** Ends the doubt about these replicas. Changes no epoch. */
export function withoutDoubt({ doubtful: before, ...partition }: PartitionImage, ids: readonly number[]): PartitionImage {
  const doubtful = before?.filter((id) => !ids.includes(id)) ?? [];
  return doubtful.length === 0 ? partition : { ...partition, doubtful };
}

/** Returns whether the replica is in the ISR or the ELR, and so can win a clean election. */
export const mayBeElected = ({ isr, elr }: PartitionImage, id: NodeId): boolean => isr.includes(id) || elr.includes(id);

export const isDoubtful = ({ doubtful }: PartitionImage, id: NodeId): boolean => doubtful?.includes(id) === true;

/**
 * Elects a new leader unless the current one is active, in the ISR and not doubtful. The candidates are, in order of preference:
 * 1. The first active replica that is in the ISR.
 * 2. The first active replica that is an eligible leader replica (ELR).
 *
 * A doubtful replica is a candidate only if no other replica is eligible. Without a candidate, the partition has no leader and no ISR until
 * a candidate returns, or `bestLog` chooses among the doubtful replicas.
 */
export function electLeader(partition: PartitionImage, isActive: IsActive, minInSync: ConfiguredMinInSync): PartitionImage {
  const { leader, replicas, isr, elr } = partition;
  const isReliable = (id: NodeId) => isActive(id) && !isDoubtful(partition, id);
  if (isr.some((id) => id === leader && isReliable(id))) return partition;
  const hasChoice = isr.length + elr.length > 1;
  const candidates = replicas.filter(hasChoice ? isReliable : isActive);
  const inSync = candidates.find((id) => isr.includes(id));
  const eligible = candidates.find((id) => elr.includes(id));
  const next = inSync ?? eligible;
  if (next !== undefined) return withElected(partition, next, minInSync);
  return leader === -1 ? partition : withElected(partition, -1, minInSync);
}

/** Makes a replica of the ISR or the ELR the leader. With -1, all replicas of the ISR move to the ELR. */
export function withElected(partition: PartitionImage, leader: NodeId | -1, minInSync: ConfiguredMinInSync): PartitionImage {
  if (leader !== -1 && partition.isr.includes(leader)) return withLeader(partition, leader);
  const isr = leader === -1 ? [] : [leader];
  return { ...withLeader(partition, leader), isr, elr: eligibleReplicas(partition, isr, minInSync) };
}

/** Elects a successor for a leader that has resigned, and stays eligible. Without a candidate, the leader continues in a new epoch. */
export function replaceLeader(partition: PartitionImage, isActive: IsActive, minInSync: ConfiguredMinInSync): PartitionImage {
  const { leader, isr, elr } = partition;
  const next = [...isr, ...elr].find((id) => id !== leader && isActive(id) && !isDoubtful(partition, id));
  return next === undefined ? withLeader(partition, leader) : withElected(partition, next, minInSync);
}

/** Returns whether the first replica is in sync and not doubtful, but does not lead. */
export function mayElectPreferred(partition: PartitionImage): boolean {
  const { leader, replicas: [preferred], isr } = partition;
  if (preferred === undefined || preferred === leader) return false;
  return isr.includes(preferred) && !isDoubtful(partition, preferred);
}

/** Makes the first replica the leader if it is in sync. */
export function electPreferred(partition: PartitionImage): PartitionImage {
  return mayElectPreferred(partition) ? withLeader(partition, partition.replicas[0]!) : partition;
}

/**
 * Sets the leader, and bumps the leader epoch and the partition epoch. The leader epoch changes even if the same broker is elected again,
 * because that broker may have restarted and lost unsynced records.
 */
export function withLeader(partition: PartitionImage, leader: number): PartitionImage {
  const { leaderEpoch, partitionEpoch } = partition;
  return { ...withoutDoubt(partition, [leader]), leader, leaderEpoch: leaderEpoch + 1, partitionEpoch: partitionEpoch + 1 };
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
