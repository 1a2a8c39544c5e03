/**
 * Handles requests for share groups (KIP-932) and streams groups (KIP-1071), which this broker does not support.
 *
 * ShareGroupDescribe, DescribeShareGroupOffsets, DeleteShareGroupOffsets and StreamsGroupDescribe always return GROUP_ID_NOT_FOUND. This
 * error makes admin clients try the other group types. The heartbeat APIs and AlterShareGroupOffsets have no handler.
 */
import {
  DeleteShareGroupOffsets,
  DescribeShareGroupOffsets,
  errorCode,
  type KafkaErrorName,
  ShareGroupDescribe,
  StreamsGroupDescribe,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { refused } from "../../state/mod.ts";
import { denial, onGroup, perItem, topicDenial } from "../security/access/rules.ts";
import { type AnyHandler, handler, refusingHandler, type RequestContext } from "../handler.ts";

export const newerGroups: readonly AnyHandler[] = [
  handler({
    api: ShareGroupDescribe,
    access: perItem("groupIds", "groups", (groupId, context) => denial(context, "describe", "group", groupId)),
    handle: ({ groupIds }, context) => ({ groups: groupIds.map((id) => ({ ...describe(id, "share", context), assignorName: "" })) }),
    refuse: ({ groupIds }, error, message) => ({
      groups: groupIds.map((id) => ({ ...errorRow(id, error, message), assignorName: "" })),
    }),
  }),

  handler({
    api: StreamsGroupDescribe,
    access: perItem("groupIds", "groups", (groupId, context) => denial(context, "describe", "group", groupId)),
    handle: ({ groupIds }, context) => ({ groups: groupIds.map((id) => describe(id, "streams", context)) }),
    refuse: ({ groupIds }, error, message) => ({ groups: groupIds.map((id) => errorRow(id, error, message)) }),
  }),

  // As in Apache Kafka, the offset of an unknown group or topic is -1.
  handler({
    api: DescribeShareGroupOffsets,
    access: perItem("groups", "groups", ({ groupId }, context) => denial(context, "describe", "group", groupId)),
    handle: ({ groups }, context) => ({
      groups: groups.map(({ groupId, topics }) => ({
        groupId,
        errorCode: 0,
        topics: (topics ?? []).map(({ topicName, partitions }) => withoutOffsets(topicName, partitions, context)),
      })),
    }),
    refuse: ({ groups }, error, errorMessage) => ({
      groups: groups.map(({ groupId }) => ({ groupId, topics: [], errorCode: errorCode(error), errorMessage })),
    }),
  }),

  refusingHandler(
    DeleteShareGroupOffsets,
    onGroup("delete"),
    ({ groupId }, context) => whyMissing(groupId, "share", context),
    (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage, responses: [] }),
  ),
];

type GroupType = "share" | "streams";

function withoutOffsets(topicName: string, partitions: readonly number[], context: RequestContext) {
  const error = topicDenial(context, "describe", topicName);
  const topic = error === null ? context.services.controller.image.topics.get(topicName) : undefined;
  return {
    topicName,
    topicId: topic?.topicId ?? ZERO_UUID,
    partitions: partitions.map((partitionIndex) => ({
      partitionIndex,
      startOffset: -1,
      leaderEpoch: 0,
      errorCode: errorCode(error ?? "NONE"),
    })),
  };
}

function describe(groupId: string, type: GroupType, context: RequestContext) {
  const { error, message } = whyMissing(groupId, type, context);
  return errorRow(groupId, error, message);
}

function whyMissing(groupId: string, type: GroupType, { services }: RequestContext) {
  if (groupId === "") return refused("INVALID_GROUP_ID", "The group id is invalid.");
  const { error, group } = services.groups.describe(groupId);
  if (error !== "NONE") return refused(error, `Group ${groupId} cannot be read now.`);
  const isUnknown = group === null && services.groups.describeConsumerGroup(groupId).group === null;
  return refused("GROUP_ID_NOT_FOUND", isUnknown ? `Group ${groupId} not found.` : `Group ${groupId} is not a ${type} group.`);
}

function errorRow(groupId: string, error: KafkaErrorName, errorMessage: string) {
  return { errorCode: errorCode(error), errorMessage, groupId, groupState: "", groupEpoch: 0, assignmentEpoch: 0, members: [] };
}
