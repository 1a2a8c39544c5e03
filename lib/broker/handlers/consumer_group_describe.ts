/**
 * ConsumerGroupDescribe, versions 0-1: state, epochs and members of consumer groups (KIP-848).
 * - The error for classic groups is GROUP_ID_NOT_FOUND. Admin clients then send DescribeGroups.
 * - The client must be allowed to describe the group and all topics in its assignments.
 * - Deleted topics are left out of the assignments.
 */
import {
  ConsumerGroupDescribe,
  type ConsumerGroupDescribeRequest,
  type ConsumerGroupDescribeResponse,
  errorCode,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import type { DescribedConsumerGroup } from "../../state/groups/mod.ts";
import type { MetadataImage } from "../../state/mod.ts";
import { authorizedOperations } from "../security/access/authorized_operations.ts";
import { fewRepeats } from "../duplicates.ts";
import { missingGroup } from "../operations/missing_group.ts";
import { denial, perItem, topicDenial } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

type GroupRow = ConsumerGroupDescribeResponse["groups"][number];
type Member = DescribedConsumerGroup["members"][number];

/** Value of `memberType` for a member that uses the classic protocol. */
const CLASSIC_MEMBER = 0;
const CONSUMER_MEMBER = 1;

export const consumerGroupDescribe = handler<ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse>({
  api: ConsumerGroupDescribe,
  access: perItem("groupIds", "groups", (groupId, context) => denial(context, "describe", "group", groupId)),

  handle({ groupIds, includeAuthorizedOperations }, context) {
    return {
      groups: groupIds.filter(fewRepeats()).map((groupId) => {
        const row = describe(groupId, context);
        if (row.errorCode !== 0 || !includeAuthorizedOperations) return row;
        return { ...row, authorizedOperations: authorizedOperations(context, "group", groupId) };
      }),
    };
  },

  refuse: ({ groupIds }, error, message) => ({ groups: groupIds.map((groupId) => errorRow(groupId, error, message)) }),
});

function describe(groupId: string, context: RequestContext): GroupRow {
  const { services } = context;
  if (groupId === "") return errorRow(groupId, "INVALID_GROUP_ID", "The group id is empty");
  const { group } = services.groups.describeConsumerGroup(groupId);
  if (group === null) {
    const missing = missingGroup(services, groupId, "consumer");
    return errorRow(groupId, missing.error, missing.message);
  }
  const members = group.members.map((member) => memberRow(member, services.controller.image));
  const assigned = members.flatMap((member) => [...member.assignment.topicPartitions, ...member.targetAssignment.topicPartitions]);
  if (assigned.some(({ topicName }) => topicDenial(context, "describe", topicName) !== null)) {
    return errorRow(groupId, "TOPIC_AUTHORIZATION_FAILED", "The group uses topics that the client may not describe");
  }
  return {
    errorCode: 0,
    groupId,
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.targetEpoch,
    assignorName: group.assignor,
    members,
  };
}

function memberRow(member: Member, image: MetadataImage): GroupRow["members"][number] {
  const assignment = (partitions: Member["assignment"]) => ({
    topicPartitions: partitions.flatMap(({ topicId, partitions }) => {
      const topic = image.topicById(topicId);
      return topic === null ? [] : [{ topicId, topicName: topic.name, partitions }];
    }),
  });
  return {
    memberId: member.memberId,
    instanceId: member.instanceId,
    rackId: member.rackId,
    memberEpoch: member.epoch,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribedTopicNames: member.topicNames,
    subscribedTopicRegex: member.topicRegex,
    assignment: assignment(member.assignment),
    targetAssignment: assignment(member.target),
    memberType: member.classic === null ? CONSUMER_MEMBER : CLASSIC_MEMBER,
  };
}

function errorRow(groupId: string, error: KafkaErrorName, errorMessage: string | null): GroupRow {
  const empty = { groupState: "", groupEpoch: 0, assignmentEpoch: 0, assignorName: "", members: [] };
  return { errorCode: errorCode(error), errorMessage, groupId, ...empty };
}
