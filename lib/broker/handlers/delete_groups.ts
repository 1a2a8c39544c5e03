/**
 * DeleteGroups, versions 0-3: deletes groups without members, and their offsets.
 * - A group with members gets NON_EMPTY_GROUP, an unknown group GROUP_ID_NOT_FOUND. If a group occurs twice in the request, the response
 *   contains it once.
 * - v3 has a message for each group. As in Kafka, it is null for these two errors, so that tools print their usual texts.
 */
import { DeleteGroups, type DeleteGroupsRequest, type DeleteGroupsResponse, errorCode } from "../../protocol/mod.ts";
import { groupWriteError } from "../error_mapping.ts";
import { denial, perItem } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

export const deleteGroups = handler<DeleteGroupsRequest, DeleteGroupsResponse>({
  api: DeleteGroups,
  access: perItem("groupsNames", "results", (groupId, context) => denial(context, "delete", "group", groupId)),

  async handle(request, { services, deadline }) {
    const rows = await services.groups.deleteGroups(request.groupsNames, deadline);
    return { results: rows.map(({ groupId, error }) => ({ groupId, errorCode: errorCode(groupWriteError(error)) })) };
  },

  refuse: (request, error, errorMessage) => ({
    results: request.groupsNames.map((groupId) => ({ groupId, errorCode: errorCode(error), errorMessage })),
  }),
});
