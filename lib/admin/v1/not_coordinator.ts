/** Creates the error for a request about a group or transactional id that another node coordinates. */
import type { Services } from "../../broker/mod.ts";
import type { KafkaErrorName } from "../../protocol/mod.ts";
import { Refused } from "./status.ts";

/**
 * Returns the error for a request that reached the wrong coordinator. The message names the right node, if known.
 * @param what subject of the request in the message, for example `group "billing"`.
 * @param topic `__consumer_offsets` or `__transaction_state`.
 * @param partition the partition of `topic` whose leader is the right coordinator.
 */
export function notCoordinator({ controller }: Services, error: KafkaErrorName, what: string, topic: string, partition: number): Refused {
  const leader = controller.image.topics.get(topic)?.partitions[partition]?.leader ?? -1;
  return new Refused(error, `This node does not coordinate ${what}${leader === -1 ? "" : `: node ${leader} does`}`);
}
