/** Chooses the protocol for a consumer group: the classic one, or the consumer protocol of KIP-848. */
import type { Deadline } from "../../io/mod.ts";
import type { Cluster, ConsumerOptions } from "../types.ts";

/** Lowest `group.version` feature level that supports the consumer protocol (KIP-848). */
const CONSUMER_PROTOCOL_SINCE = 1;

/**
 * Returns the default for the `groupProtocol` option. This is `"consumer"` (KIP-848) if the cluster supports it, `groupId` is set, and no
 * option specific to classic groups is set. Otherwise it is `"classic"`.
 * @throws {KafkaError} if no broker answers.
 */
export async function defaultGroupProtocol(
  options: ConsumerOptions,
  cluster: Cluster,
  deadline: Deadline,
): Promise<"classic" | "consumer"> {
  const { groupId, assignors, sessionTimeoutMs, heartbeatIntervalMs } = options;
  if (groupId === undefined || (assignors ?? sessionTimeoutMs ?? heartbeatIntervalMs) !== undefined) return "classic";
  const level = await cluster.retry(deadline, () => cluster.featureLevel("any", "group.version", deadline));
  return level >= CONSUMER_PROTOCOL_SINCE ? "consumer" : "classic";
}
