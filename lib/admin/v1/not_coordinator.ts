/** Checks that this node coordinates a group or transactional id, and otherwise finds the coordinator. */
import type { PartitionName, Services } from "../../broker/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import { nodeId as toNodeId } from "../../protocol/mod.ts";
import { mayBeReplaced, replacedText } from "./led_partition.ts";
import { shortWait } from "./short_wait.ts";
import { OnOtherNode, Refused } from "./status.ts";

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
