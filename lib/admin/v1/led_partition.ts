/** Looks up a partition for operations that must run on its leader. */
import { confirmLeadership, leaderOf, leadershipOf, type PartitionName, type Services } from "../../broker/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { OnOtherNode, Refused } from "./status.ts";
import { topicNamed } from "./topic_schemas.ts";

/**
 * Returns a partition that this node leads.
 * @throws {OnOtherNode} if another node is the leader.
 * @throws {Refused} with 503 if there is no leader, or the leader is unknown.
 */
export async function led(services: Services, name: PartitionName, deadline: Deadline): Promise<Partition> {
  if (await mayBeReplaced(services, name, deadline)) {
    throw new Refused("LEADER_NOT_AVAILABLE", replacedText(`leader of partition ${name.partition} of "${name.topic}"`));
  }
  topicNamed(name.topic, services);
  const { topic, partition } = name;
  const leader = leaderOf(services, name);
  if (!leader.ok) throw new Refused(leader.error, leader.message);
  if (leader.value !== services.nodeId) {
    throw new OnOtherNode(leader.value, "LEADER_NOT_AVAILABLE", `leads partition ${partition} of "${topic}"`);
  }
  return services.partitions.byName(topic, partition)!;
}

/**
 * Returns true if this node acts as the leader of a partition, but cannot confirm its lease. Otherwise the partition's state, read after
 * this call, includes all changes that were acknowledged before the request arrived.
 */
export async function mayBeReplaced(services: Services, { topic, partition }: PartitionName, deadline: Deadline): Promise<boolean> {
  const local = services.partitions.byName(topic, partition);
  if (!local?.isLeader) return false;
  const leadership = leadershipOf(local);
  const isStillLed = await confirmLeadership([leadership], { services, deadline });
  return local.isLeader && !isStillLed(leadership);
}

export const replacedText = (role: string): string =>
  `This node may have been replaced as the ${role}: ask another node, and check that a majority of the nodes runs`;

/** @throws {Refused} with 503 if this node has just become the leader, and may know a high watermark that is too low (KIP-207). */
export function checkEndIsKnown({ topic, partition, isHighWatermarkCurrent }: Partition): void {
  if (isHighWatermarkCurrent) return;
  throw new Refused(
    "LEADER_NOT_AVAILABLE",
    `Cannot find the end of partition ${partition} of "${topic}": the new leader waits for its followers; retry in a moment`,
  );
}
