/** Starts, replaces and cancels moves of partitions (KIP-455). The messages are Kafka's. The leader of each partition ends its move. */
import type { NodeId } from "../../../protocol/mod.ts";
import type { Decision } from "../../machine.ts";
import { done, type Reassignment, type Refusal, refused, type Result } from "../commands.ts";
import { ChangedPartitions } from "./decide_leaders.ts";
import type { PartitionImage, TopicImage } from "../image.ts";
import { isMoving, originalReplicas, withTarget } from "./moves.ts";
import { pinRecords } from "./pins.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import type { MetadataState } from "../state.ts";

export function reassignPartitions(
  state: MetadataState,
  reassignments: readonly Reassignment[],
): Decision<MetadataRecord, readonly Result<PartitionImage>[]> {
  const changed = new ChangedPartitions();
  const seen = new Set<PartitionImage>();
  const placedByHand = new Set<TopicImage>();
  const reply = reassignments.map((reassignment): Result<PartitionImage> => {
    const topic = state.topics.get(reassignment.topic);
    if (topic === undefined) return refused("UNKNOWN_TOPIC_OR_PARTITION", `Unable to find a topic named ${reassignment.topic}.`);
    const name = `${topic.name}:${reassignment.partition}`;
    const partition = topic.partitions[reassignment.partition];
    if (partition === undefined) return refused("UNKNOWN_TOPIC_OR_PARTITION", `Unable to find partition ${name}.`);
    if (seen.has(partition)) return refused("INVALID_REQUEST", `Cannot move partition ${name}: the request names it more than once`);
    const { replicas, plannedFor } = reassignment;
    if (plannedFor && (plannedFor.topicId !== topic.topicId || plannedFor.partitionEpoch !== partition.partitionEpoch)) {
      return refused("INVALID_UPDATE_VERSION", `Cannot move partition ${name}: it has changed since the move was planned`);
    }
    const refusal = refusalOf(state, partition, reassignment);
    if (refusal !== null) return refusal;
    seen.add(partition);
    const next = withTarget(partition, replicas as readonly NodeId[] | null ?? originalReplicas(partition));
    if (next !== partition) changed.add(topic, next);
    if (next !== partition && !plannedFor && replicas?.length === originalReplicas(partition).length) placedByHand.add(topic);
    return done(next);
  });
  return { records: [...changed.records(), ...pinRecords(state, placedByHand)], reply };
}

function refusalOf(state: MetadataState, partition: PartitionImage, { replicas, keepsReplicationFactor }: Reassignment): Refusal | null {
  if (replicas === null) {
    return isMoving(partition) ? null : refused("NO_REASSIGNMENT_IN_PROGRESS", "No partition reassignment is in progress.");
  }
  const invalid = (why: string) => refused("INVALID_REPLICA_ASSIGNMENT", `The manual partition assignment includes ${why}`);
  if (replicas.length === 0) return invalid("an empty replica list.");
  const unknown = replicas.find((id) => !state.brokers.has(id as NodeId));
  if (unknown !== undefined) return invalid(`broker ${unknown}, but no such broker is registered.`);
  const twice = replicas.find((id, at) => replicas.indexOf(id) !== at);
  if (twice !== undefined) return invalid(`the broker ${twice} more than once.`);
  const leaving = (replicas as readonly NodeId[]).find((id) => state.leaving.has(id) && !partition.replicas.includes(id));
  if (leaving !== undefined) return invalid(`broker ${leaving}, which is leaving the cluster.`);
  const factor = originalReplicas(partition).length;
  if (keepsReplicationFactor !== true || replicas.length === factor) return null;
  return refused("INVALID_REPLICATION_FACTOR", `The replication factor is changed from ${factor} to ${replicas.length}`);
}
