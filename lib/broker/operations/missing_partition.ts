/** Returns the error for a partition that this node does not host. */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { Services } from "../services.ts";

/** Returns NOT_LEADER_OR_FOLLOWER if another node hosts the partition, otherwise UNKNOWN_TOPIC_OR_PARTITION. */
export function missingPartition({ controller }: Services, topic: string, partition: number): KafkaErrorName {
  const exists = controller.image.topics.get(topic)?.partitions[partition] !== undefined;
  return exists ? "NOT_LEADER_OR_FOLLOWER" : "UNKNOWN_TOPIC_OR_PARTITION";
}
