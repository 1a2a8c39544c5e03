/**
 * StreamsGroupDescribe, versions 0-1. This broker does not support streams groups (KIP-1071), so the error is always GROUP_ID_NOT_FOUND.
 * It makes admin clients try the other group types.
 */
import { errorCode, type KafkaErrorName, StreamsGroupDescribe } from "../../protocol/mod.ts";
import { handler } from "../handler.ts";
import { missingGroup } from "../operations/missing_group.ts";
import { denial, perItem } from "../security/access/rules.ts";

export const streamsGroupDescribe = handler({
  api: StreamsGroupDescribe,
  access: perItem("groupIds", "groups", (groupId, context) => denial(context, "describe", "group", groupId)),
  handle: ({ groupIds }, { services }) => ({ groups: groupIds.map((id) => errorRow(id, missingGroup(services, id, "streams"))) }),
  refuse: ({ groupIds }, error, message) => ({ groups: groupIds.map((id) => errorRow(id, { error, message })) }),
});

function errorRow(groupId: string, { error, message }: { readonly error: KafkaErrorName; readonly message: string }) {
  return { errorCode: errorCode(error), errorMessage: message, groupId, groupState: "", groupEpoch: 0, assignmentEpoch: 0, members: [] };
}
