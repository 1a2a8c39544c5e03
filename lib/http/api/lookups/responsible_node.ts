/** Checks that this node leads a partition, or coordinates a group or transaction. Otherwise finds the node that does. */
import { confirmLeadership, leaderOf, leadershipOf, type PartitionName, type Services } from "../../../broker/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { nodeId as toNodeId } from "../../../protocol/mod.ts";
import type { Partition } from "../../../replication/types.ts";
import { shortWait } from "../short_wait.ts";
import { OnOtherNode, Refused } from "../status.ts";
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
async function mayBeReplaced(services: Services, { topic, partition }: PartitionName, deadline: Deadline): Promise<boolean> {
  const local = services.partitions.byName(topic, partition);
  if (!local?.isLeader) return false;
  const leadership = leadershipOf(local);
  const isStillLed = await confirmLeadership([leadership], { services, deadline });
  return local.isLeader && !isStillLed(leadership);
}

const replacedText = (role: string): string =>
  `This node may have been replaced as the ${role}: ask another node, and check that a majority of the nodes runs`;

/** @throws {Refused} with 503 if this node has just become the leader, and may know a high watermark that is too low (KIP-207). */
export function checkEndIsKnown({ topic, partition, isHighWatermarkCurrent }: Partition): void {
  if (isHighWatermarkCurrent) return;
  throw new Refused(
    "LEADER_NOT_AVAILABLE",
    `Cannot find the end of partition ${partition} of "${topic}": the new leader waits for its followers; retry in a moment`,
  );
}

/**
 * Prevents stale reads from a coordinator that has been replaced without noticing. Call this before reading the coordinator's state.
 * @param what subject of the request in the message, for example `group "billing"`.
 * @param name the partition of the internal topic that stores this state.
 * @throws {Refused} with 503.
 */
export async function confirmCoordinator(services: Services, what: string, name: PartitionName, deadline: Deadline): Promise<void> {
  const { controller, io } = services;
  // Without the internal topic, callers report that nothing exists. Other nodes may have created the topic while this node was cut off.
  if (!controller.image.topics.has(name.topic) && !await controller.current(shortWait(io, deadline))) {
    throw new Refused(
      "COORDINATOR_NOT_AVAILABLE",
      `Cannot find the coordinator of ${what}, because the metadata of this node may be outdated: ask another node`,
    );
  }
  if (await mayBeReplaced(services, name, deadline)) throw new Refused("COORDINATOR_NOT_AVAILABLE", replacedText(`coordinator of ${what}`));
}

/**
 * Returns the exception that forwards a request to the right coordinator. If no other node is responsible, the status is 503.
 * @param what subject of the request in the message, for example `group "billing"`.
 * @param topic `__consumer_offsets` or `__transaction_state`.
 * @param partition the partition of `topic` whose leader is the right coordinator.
 */
export function notCoordinator(
  { controller, nodeId }: Services,
  what: string,
  topic: string,
  partition: number,
): Refused {
  const leader = controller.image.topics.get(topic)?.partitions[partition]?.leader ?? -1;
  if (leader !== -1 && leader !== nodeId) return new OnOtherNode(toNodeId(leader), "COORDINATOR_NOT_AVAILABLE", `coordinates ${what}`);
  const cause = leader === -1 ? "has no leader: see /v1/under-replicated-partitions" : "is not loaded: retry in a moment, or see /v1/logs";
  return new Refused(
    "COORDINATOR_NOT_AVAILABLE",
    `There is no coordinator of ${what}, because partition ${partition} of "${topic}" ${cause}`,
  );
}
