/** Calculates the high watermark from the durable end offsets of the in-sync replicas. */

export interface InSyncState {
  readonly highWatermark: number;
  /** End offset of the leader's records that are synced to disk. */
  readonly leaderEnd: number;
  /** For every other in-sync replica: end offset of its records that are synced to disk, as the replica has reported it. */
  readonly followerEnds: readonly number[];
}

/** Returns the new high watermark: the offset up to which all in-sync replicas have synced their logs. It never decreases. */
export function nextHighWatermark(state: InSyncState): number {
  let end = state.leaderEnd;
  for (const followerEnd of state.followerEnds) if (followerEnd < end) end = followerEnd;
  return Math.max(state.highWatermark, end);
}
