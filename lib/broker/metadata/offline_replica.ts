/** Finds the offline replicas of this node, for the `offlineReplicas` in responses (KIP-112). */
import type { NodeId, Uuid } from "../../protocol/mod.ts";
import type { Services } from "../services.ts";

/**
 * Returns the id of this node if its log of the partition is offline, or else null. A node does not know about the logs of other nodes.
 * Uses the storage, because a lookup in `services.partitions` would open postponed partitions.
 */
export function offlineReplica({ storage, nodeId }: Pick<Services, "storage" | "nodeId">, topicId: Uuid, partition: number): NodeId | null {
  if (!storage.mayHaveOfflineLogs) return null;
  return (storage.log(topicId, partition)?.offlineReason ?? null) === null ? null : nodeId;
}
