/**
 * Prevents stale reads by rechecking leadership after each read. A paused or isolated broker may have lost leadership without noticing.
 * The check uses a time-based lease: no other broker can become the leader until this broker's lease expires (`controller/brokers/read_lease.ts`).
 */
import type { Partition } from "../../replication/types.ts";
import type { RequestContext } from "../handler.ts";

/** A partition and its leader epoch at the time of a read. Used to detect a leader change before the response is sent. */
export interface Leadership {
  readonly partition: Partition;
  readonly leaderEpoch: number;
  /** Whether an in-sync follower may serve the read, too (KIP-392). */
  readonly allowsFollower?: boolean;
}

/** Captures the partition's current leader epoch for `confirmLeadership`. Call this before reading the partition. */
export const leadershipOf = (partition: Partition, allowsFollower = false): Leadership => ({
  partition,
  leaderEpoch: partition.leaderEpoch,
  allowsFollower,
});

const continues = ({ partition, leaderEpoch, allowsFollower }: Leadership): boolean =>
  (partition.isLeader || allowsFollower === true && partition.servesConsumers) && partition.leaderEpoch === leaderEpoch;

/**
 * Checks that this broker still leads the partitions that it has just read. Call this right before responding. If the broker's leader lease
 * has expired, waits up to two seconds for a renewal.
 * @returns a function that reports whether a partition passed the check. If not, respond with NOT_LEADER_OR_FOLLOWER.
 */
export async function confirmLeadership(
  read: readonly Leadership[],
  { services: { controller }, deadline }: Pick<RequestContext, "services" | "deadline">,
): Promise<(one: Leadership) => boolean> {
  const needsLease = (one: Leadership): boolean => one.partition.isReplicated && continues(one);
  if (!read.some(needsLease) || controller.readLease.isValid) return continues;
  const isConfirmed = await controller.readLease.confirmed(deadline, () => !read.some(needsLease));
  return (one) => continues(one) && (isConfirmed || !one.partition.isReplicated);
}
