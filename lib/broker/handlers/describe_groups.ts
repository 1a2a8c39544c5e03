/**
 * DescribeGroups, versions 0-6: state, protocol and members of groups.
 * - An unknown group has the state `Dead` and no members, and from v6 also the error GROUP_ID_NOT_FOUND (KIP-1043).
 * - The protocol and the metadata of members are included only while the group is stable.
 * - Authorized operations are included on request (v3, KIP-430).
 */
import {
  DescribeGroups,
  type DescribeGroupsRequest,
  type DescribeGroupsResponse,
  errorCode,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import { authorizedOperations } from "../security/access/authorized_operations.ts";
import { fewRepeats } from "../duplicates.ts";
import { denial, perItem } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";

const NOT_FOUND_SINCE = 6;

type DescribedGroup = DescribeGroupsResponse["groups"][number];

export const describeGroups = handler<DescribeGroupsRequest, DescribeGroupsResponse>({
  api: DescribeGroups,
  access: perItem("groups", "groups", (groupId, context) => denial(context, "describe", "group", groupId)),

  handle(request, context) {
    return {
      groups: request.groups.filter(fewRepeats()).map((groupId) => {
        const row = describe(groupId, context);
        if (!request.includeAuthorizedOperations || row.errorCode !== 0) return row;
        return { ...row, authorizedOperations: authorizedOperations(context, "group", groupId) };
      }),
    };
  },

  refuse: (request, error, message) => ({ groups: request.groups.map((groupId) => errorRow(groupId, error, message, "")) }),
});

function describe(groupId: string, { services, apiVersion }: RequestContext): DescribedGroup {
  const { error, group } = services.groups.describe(groupId);
  if (error !== "NONE") return errorRow(groupId, error, null, "");
  if (group === null) {
    return errorRow(groupId, apiVersion >= NOT_FOUND_SINCE ? "GROUP_ID_NOT_FOUND" : "NONE", `Group ${groupId} not found.`, "Dead");
  }
  return {
    errorCode: 0,
    groupId,
    groupState: group.state,
    protocolType: group.protocolType,
    protocolData: group.protocolName,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      memberMetadata: member.metadata,
      memberAssignment: member.assignment,
    })),
  };
}

function errorRow(groupId: string, error: KafkaErrorName, errorMessage: string | null, groupState: string): DescribedGroup {
  return { errorCode: errorCode(error), errorMessage, groupId, groupState, protocolType: "", protocolData: "", members: [] };
}
