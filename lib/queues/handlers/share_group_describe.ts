/**
 * ShareGroupDescribe, version 1: state and members of share groups (KIP-932).
 * - The error for groups of other types is GROUP_ID_NOT_FOUND.
 * - The client must be allowed to describe the group and all topics in its assignments.
 */
import {
  errorCode,
  type KafkaErrorName,
  ShareGroupDescribe,
  type ShareGroupDescribeRequest,
  type ShareGroupDescribeResponse,
} from "../../protocol/mod.ts";
import {
  authorizedOperations,
  denial,
  fewRepeats,
  handler,
  missingGroup,
  perItem,
  type RequestContext,
  topicDenial,
} from "../../broker/mod.ts";

type GroupRow = ShareGroupDescribeResponse["groups"][number];

export const shareGroupDescribe = handler<ShareGroupDescribeRequest, ShareGroupDescribeResponse>({
  api: ShareGroupDescribe,
  access: perItem("groupIds", "groups", (groupId, context) => denial(context, "describe", "group", groupId)),

  handle: ({ groupIds, includeAuthorizedOperations }, context) => ({
    groups: groupIds.filter(fewRepeats()).map((groupId) => {
      const row = describe(groupId, context);
      if (row.errorCode !== 0 || !includeAuthorizedOperations) return row;
      return { ...row, authorizedOperations: authorizedOperations(context, "group", groupId) };
    }),
  }),

  refuse: ({ groupIds }, error, message) => ({ groups: groupIds.map((groupId) => errorRow(groupId, error, message)) }),
});

function describe(groupId: string, context: RequestContext): GroupRow {
  const { groups, controller: { image } } = context.services;
  const { group } = groups.describeShareGroup(groupId);
  if (group === null) {
    const { error, message } = missingGroup(context.services, groupId, "share");
    return errorRow(groupId, error, message);
  }
  const members = group.members.map(({ epoch, topicNames, assignment, ...member }) => ({
    ...member,
    memberEpoch: epoch,
    subscribedTopicNames: topicNames,
    assignment: { topicPartitions: assignment.map((topic) => ({ ...topic, topicName: image.topicById(topic.topicId)!.name })) },
  }));
  const topics = new Set(members.flatMap(({ assignment }) => assignment.topicPartitions.map(({ topicName }) => topicName)));
  if ([...topics].some((name) => topicDenial(context, "describe", name) !== null)) {
    return errorRow(groupId, "TOPIC_AUTHORIZATION_FAILED", "The group uses topics that the client may not describe");
  }
  return {
    errorCode: 0,
    groupId,
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.epoch,
    assignorName: "simple",
    members,
  };
}

function errorRow(groupId: string, error: KafkaErrorName, errorMessage: string): GroupRow {
  return {
    errorCode: errorCode(error),
    errorMessage,
    groupId,
    groupState: "",
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: "",
    members: [],
  };
}
