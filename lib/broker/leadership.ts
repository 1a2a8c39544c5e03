/**
 * Prevents stale reads by checking after a read that this broker is still the leader. A paused or isolated broker may not know that it has
 * been replaced. The check uses the read lease, a time-limited guarantee that no other broker takes over (`controller/read_lease.ts`).
 */
import type { Partition } from "../replication/types.ts";
import type { RequestContext } from "./handler.ts";

/** A partition and its leader epoch at the time of a read. Used to detect a leader change before the response is sent. */
export interface Leadership {
  readonly partition: Partition;
  readonly leaderEpoch: number;
}

/** Captures the partition's current leader epoch for `confirmLeadership`. Call this before reading the partition. */
export const leadershipOf = (partition: Partition): Leadership => ({ partition, leaderEpoch: partition.leaderEpoch });

const continues = ({ partition, leaderEpoch }: Leadership): boolean => partition.isLeader && partition.leaderEpoch === leaderEpoch;

/**
 * Returns a function that checks whether this broker still leads a partition that it has read. Call this right before responding, and
 * answer NOT_LEADER_OR_FOLLOWER where the check fails. If the read lease has expired, first waits up to two seconds for its renewal, so
 * that short pauses cause no errors.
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
