/** Finds the leader of a partition, or explains why there is none. */
import { type KafkaErrorName, type NodeId, nodeId } from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import { refused, type Result } from "../../state/mod.ts";
import type { Services } from "../services.ts";

export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

/** Returns a partition that this node leads, or an error that names the partition's leader. */
export function ledPartition(services: Services, topic: string, index: number): Result<Partition> {
  const partition = services.partitions.byName(topic, index);
  if (partition?.isFilling) {
    return refused("NOT_LEADER_OR_FOLLOWER", `"${topic}" is being restored from the bucket: "barnabas bucket status" shows the progress`);
  }
  if (partition?.isLeader) return { ok: true, value: partition };
  const image = services.controller.image.topics.get(topic);
  if (image === undefined) return refused("UNKNOWN_TOPIC_OR_PARTITION", `There is no topic "${topic}"`);
  const leader = image.partitions[index]?.leader ?? -1;
  if (leader === services.nodeId) {
    return refused("NOT_LEADER_OR_FOLLOWER", `Partition ${index} of "${topic}" is still being opened: try again`);
  }
  const error = partition === null ? missingPartition(services, topic, index) : "NOT_LEADER_OR_FOLLOWER";
  if (error === "UNKNOWN_TOPIC_OR_PARTITION") {
    return refused(
      error,
      `There is no partition ${index} of "${topic}": the topic has ${image.partitions.length} partitions, starting at 0`,
    );
  }
  return refused(error, `This node does not lead partition ${index} of "${topic}"${leader === -1 ? "" : `: node ${leader} does`}`);
}

/** Returns the node that leads a partition. Fails with LEADER_NOT_AVAILABLE if there is no leader that works and is reachable. */
export function leaderOf(services: Services, { topic, partition }: PartitionName): Result<NodeId> {
  const led = ledPartition(services, topic, partition);
  if (led.ok) return { ok: true, value: services.nodeId };
  const leader = services.controller.image.topics.get(topic)?.partitions[partition]?.leader;
  if (leader === undefined) return led;
  if (leader === services.nodeId) return refused("LEADER_NOT_AVAILABLE", led.message);
  if (leader !== -1 && services.nodeRequests?.canReach(nodeId(leader))) return { ok: true, value: nodeId(leader) };
  return refused(
    "LEADER_NOT_AVAILABLE",
    leader === -1
      ? `Partition ${partition} of "${topic}" has no leader: see /v1/under-replicated-partitions`
      : `Cannot reach node ${leader}, which leads partition ${partition} of "${topic}": retry in a moment`,
  );
}

/** Returns NOT_LEADER_OR_FOLLOWER if another node hosts the partition, otherwise UNKNOWN_TOPIC_OR_PARTITION. */
export function missingPartition({ controller }: Services, topic: string, partition: number): KafkaErrorName {
  const exists = controller.image.topics.get(topic)?.partitions[partition] !== undefined;
  return exists ? "NOT_LEADER_OR_FOLLOWER" : "UNKNOWN_TOPIC_OR_PARTITION";
}
