/**
 * Pure functions that describe, start and end the move of a partition to other brokers (KIP-455, decision 57). During a move, `replicas`
 * has the target replicas first, and then those that will be removed.
 */
import { type ConfiguredMinInSync, effectiveMinInSync, type NodeId } from "../../../protocol/mod.ts";
import type { MetadataImage, PartitionImage } from "../image.ts";
import { isDoubtful, mayBeElected, withLeader, withoutDoubt } from "./leadership.ts";

const NONE: readonly NodeId[] = [];

const without = (ids: readonly NodeId[], others = NONE): readonly NodeId[] =>
  others.length === 0 ? ids : ids.filter((id) => !others.includes(id));

export const isMoving = ({ adding, removing }: PartitionImage): boolean => adding !== undefined || removing !== undefined;

/** Returns the replicas that a partition has when its move is complete. */
export const targetReplicas = ({ replicas, removing }: PartitionImage): readonly NodeId[] => without(replicas, removing);

/** Returns the replicas that a partition had before its move. */
export const originalReplicas = ({ replicas, adding }: PartitionImage): readonly NodeId[] => without(replicas, adding);

/** Returns the target replicas that the partition did not have before its move. */
export const newReplicas = ({ adding = NONE, removing }: PartitionImage): readonly NodeId[] => without(adding, removing);

/** Returns whether fewer replicas are in sync than the partition should have. Replicas that a move still copies are not missed. */
export const isUnderReplicated = (partition: PartitionImage): boolean => partition.isr.length < originalReplicas(partition).length;

/** Returns why a move may not end before a node returns, or null. */
export function moveObstacle({ brokers }: Pick<MetadataImage, "brokers">, partition: PartitionImage): string | null {
  if (partition.leader === -1) return "the partition has no leader";
  const isDown = (id: NodeId) => brokers.get(id)?.fenced !== false;
  const missing = newReplicas(partition).filter((id) => !partition.isr.includes(id));
  const down = (missing.length > 0 ? missing : targetReplicas(partition)).find(isDown);
  return down === undefined ? null : `node ${down} is down`;
}

/**
 * Starts a move to `target`, or replaces the running one. The original replicas as `target` cancel a move. New replicas that are no longer
 * wanted are removed at once, unless they may be elected.
 */
export function withTarget(partition: PartitionImage, target: readonly NodeId[]): PartitionImage {
  if (target.join() === targetReplicas(partition).join()) return partition;
  const original = originalReplicas(partition);
  const removing = without(partition.replicas, target).filter((id) => original.includes(id) || mayBeElected(partition, id));
  const replicas = [...target, ...removing];
  return withReplicas(partition, replicas, without(replicas, original), removing);
}

/** Returns whether the target replicas can take over: the new ones are in sync, and the partition stays as safe and as writable. */
export function mayEndMove(partition: PartitionImage, minInSync: ConfiguredMinInSync): boolean {
  const { isr, adding, removing, neverInSync } = partition;
  if (!isMoving(partition) || !newReplicas(partition).every((id) => isr.includes(id))) return false;
  if (isr.some((id) => isDoubtful(partition, id))) return false;
  const replicas = targetReplicas(partition);
  const inSyncBefore = Math.min(without(isr, adding).length, replicas.length);
  const inSyncAfter = without(isr, removing).length;
  const neededForWrites = effectiveMinInSync(minInSync, { replicas, neverInSync });
  return inSyncAfter >= Math.max(inSyncBefore, neededForWrites);
}

/**
 * Ends a move for which `mayEndMove` is true. A leader that the move removes only hands over, and stays in sync. Its successor ends the
 * move when it knows that the former leader no longer answers consumers.
 */
export function endMove(partition: PartitionImage): PartitionImage {
  const target = targetReplicas(partition);
  const isr = without(partition.isr, partition.removing);
  if (!target.includes(partition.leader as NodeId)) return withLeader(partition, target.find((id) => isr.includes(id))!);
  return withReplicas({ ...partition, isr, elr: [] }, target, NONE, NONE);
}

/**
 * Sets the replicas. A removal begins a new leader epoch. The leader then forgets what the removed replica has reported, and records that
 * it sent there before a crash cannot be mistaken for later ones if the replica returns.
 */
function withReplicas(
  { adding: _adding, removing: _removing, neverInSync: before = NONE, ...partition }: PartitionImage,
  replicas: readonly NodeId[],
  adding: readonly NodeId[],
  removing: readonly NodeId[],
): PartitionImage {
  const neverInSync = before.filter((id) => replicas.includes(id));
  const removed = without(partition.replicas, replicas);
  return {
    ...withoutDoubt(partition, removed),
    replicas,
    leaderEpoch: partition.leaderEpoch + Number(removed.length > 0),
    partitionEpoch: partition.partitionEpoch + 1,
    ...neverInSync.length > 0 && { neverInSync },
    ...adding.length > 0 && { adding },
    ...removing.length > 0 && { removing },
  };
}
