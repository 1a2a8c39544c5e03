/** Chooses the protocol for a consumer group: the classic one, or the consumer protocol of KIP-848. */
import type { Deadline } from "../../io/mod.ts";
import type { Cluster, ConsumerOptions } from "../types.ts";

/** Lowest `group.version` feature level that supports the consumer protocol (KIP-848). */
const CONSUMER_PROTOCOL_SINCE = 1;

/**
 * Chooses the group protocol if `groupProtocol` is not set. Returns `"classic"` if there is no `groupId`, if an option for classic groups
 * is set, or if the cluster does not support KIP-848. Otherwise returns `"consumer"`.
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
