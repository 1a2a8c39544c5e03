/**
 * Pure functions that calculate the high watermark from the durable end offsets of the in-sync replicas.
 * Sources: KIP-966 (no progress below `min.insync.replicas`) and Kafka's `effectiveMinIsr`.
 */

export interface InSyncState {
  readonly highWatermark: number;
  /** End offset of the leader's records that are synced to disk. */
  readonly leaderEnd: number;
  /** For every other in-sync replica: end offset of its records that are synced to disk, as the replica has reported it. */
  readonly followerEnds: readonly number[];
  readonly minInsyncReplicas: number;
  readonly replicaCount: number;
}

/** Returns `min.insync.replicas`, limited to the number of replicas. A topic with one replica therefore stays writable with any setting. */
export function effectiveMinInsync(minInsyncReplicas: number, replicaCount: number): number {
  return Math.min(minInsyncReplicas, replicaCount);
}

/** Returns whether an append with acks=-1 is allowed. */
export function hasEnoughReplicas(inSyncCount: number, minInsyncReplicas: number, replicaCount: number): boolean {
  return inSyncCount >= effectiveMinInsync(minInsyncReplicas, replicaCount);
}

/**
 * Returns the new high watermark: the offset up to which all in-sync replicas have synced their logs.
 * The high watermark never decreases, and does not advance while there are too few in-sync replicas.
 */
export function nextHighWatermark(state: InSyncState): number {
  const inSyncCount = state.followerEnds.length + 1;
  if (!hasEnoughReplicas(inSyncCount, state.minInsyncReplicas, state.replicaCount)) return state.highWatermark;
  let end = state.leaderEnd;
  for (const followerEnd of state.followerEnds) if (followerEnd < end) end = followerEnd;
  return Math.max(state.highWatermark, end);
}
