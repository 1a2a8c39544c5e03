/** Chooses the protocol for a consumer group: the classic one, or the consumer protocol of KIP-848. */
import type { Deadline } from "../../../io/mod.ts";
import type { KafkaErrorName } from "../../../protocol/mod.ts";
import type { Cluster, ConsumerOptions } from "../../types.ts";

export type GroupProtocol = NonNullable<ConsumerOptions["groupProtocol"]>;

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
): Promise<GroupProtocol> {
  const { groupId, assignors, sessionTimeoutMs, heartbeatIntervalMs } = options;
  if (groupId === undefined || (assignors ?? sessionTimeoutMs ?? heartbeatIntervalMs) !== undefined) return "classic";
  const level = await cluster.retry(deadline, () => cluster.featureLevel("any", "group.version", deadline));
  return level >= CONSUMER_PROTOCOL_SINCE ? "consumer" : "classic";
}

/**
 * Returns whether the error of a heartbeat means that the member can join only with the classic protocol. The feature level shows neither
 * case in advance:
 * - UNSUPPORTED_VERSION: the protocol is disabled, for example by Apache Kafka's `group.coordinator.rebalance.protocols`.
 * - GROUP_ID_NOT_FOUND for a join: the group has classic members, and the coordinator refuses to convert it.
 */
export const needsClassicProtocol = (error: KafkaErrorName): boolean => error === "UNSUPPORTED_VERSION" || error === "GROUP_ID_NOT_FOUND";

/** Returns the reason for a refused heartbeat. Adds advice if the coordinator has refused the protocol. */
export function explainRefusal(error: KafkaErrorName, why: string | null): string | null {
  if (!needsClassicProtocol(error)) return why;
  const advice = `To join with the classic protocol, set "groupProtocol" to "classic"`;
  if (error === "GROUP_ID_NOT_FOUND") return `${why?.replace(/\.$/, "") || "the broker refuses to convert the group"}. ${advice}`;
  return `the cluster does not support the consumer protocol, or has disabled it. ${advice}. To enable the consumer protocol, ` +
    `set the feature group.version to 1, and in Apache Kafka 4 also add "consumer" to group.coordinator.rebalance.protocols`;
}
