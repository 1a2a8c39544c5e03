/** Describes groups that use the consumer protocol of KIP-848, and share groups (KIP-932). */
import type { Deadline } from "../../io/mod.ts";
import { ConsumerGroupDescribe, errorName, type Infer, ShareGroupDescribe } from "../../protocol/mod.ts";
import type { GroupDescription, Outcome } from "../admin_types.ts";
import type { Cluster } from "../types.ts";
import { outcomeOf } from "./outcomes.ts";

/** Describes those groups in `ids` that use the consumer protocol. Returns an empty map if the cluster does not support this protocol. */
export async function describeConsumerGroups(
  cluster: Cluster,
  coordinator: number,
  ids: readonly string[],
  deadline: Deadline,
): Promise<ReadonlyMap<string, Outcome<GroupDescription>>> {
  if (ids.length === 0 || await cluster.featureLevel(coordinator, "group.version", deadline) < 1) return new Map();
  const request = { groupIds: ids, includeAuthorizedOperations: false };
  const { groups } = await cluster.call(coordinator, ConsumerGroupDescribe, request, { deadline });
  return outcomesOf(groups, "consumer", coordinator);
}

/** Describes the share groups in `ids`. Returns an empty map if the cluster does not support share groups. */
export async function describeShareGroups(
  cluster: Cluster,
  coordinator: number,
  ids: readonly string[],
  deadline: Deadline,
): Promise<ReadonlyMap<string, Outcome<GroupDescription>>> {
  if (ids.length === 0 || await cluster.versionOf(coordinator, ShareGroupDescribe, deadline) === null) return new Map();
  const { groups } = await cluster.call(coordinator, ShareGroupDescribe, { groupIds: ids, includeAuthorizedOperations: false }, {
    deadline,
  });
  return outcomesOf(groups, "share", coordinator);
}

function outcomesOf(
  groups: readonly GroupRow[],
  protocolType: string,
  coordinator: number,
): ReadonlyMap<string, Outcome<GroupDescription>> {
  // Apache Kafka returns UNSUPPORTED_VERSION if `group.coordinator.rebalance.protocols` disables the protocol, whatever the feature level.
  const found = groups.filter(({ errorCode }) => !["GROUP_ID_NOT_FOUND", "UNSUPPORTED_VERSION"].includes(errorName(errorCode)));
  return new Map(found.map((row) => {
    const action = `describe group "${row.groupId}"`;
    return [row.groupId, outcomeOf(row.errorCode, action, row.errorMessage, () => descriptionOf(row, protocolType, coordinator))];
  }));
}

type GroupRow = Infer<typeof ConsumerGroupDescribe.response | typeof ShareGroupDescribe.response>["groups"][number];

function descriptionOf(
  { groupId, groupState, assignorName, members }: GroupRow,
  protocolType: string,
  coordinator: number,
): GroupDescription {
  return {
    groupId,
    state: groupState,
    protocolType,
    protocol: assignorName,
    coordinator,
    members: members.map(({ memberId, clientId, clientHost, assignment: { topicPartitions }, ...member }) => ({
      memberId,
      groupInstanceId: "instanceId" in member ? member.instanceId : null,
      clientId,
      clientHost,
      assignment: topicPartitions.flatMap(({ topicName: topic, partitions }) => partitions.map((partition) => ({ topic, partition }))),
    })),
  };
}
