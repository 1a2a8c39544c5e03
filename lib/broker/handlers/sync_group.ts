/**
 * SyncGroup, versions 0-5: the group leader sends the assignment, and every member receives its part when the assignment is durable.
 * - Supports static members since v3.
 * - Since v5, the request's protocol type and name must match those of the group (KIP-559).
 */
import { errorCode, SyncGroup, type SyncGroupRequest, type SyncGroupResponse } from "../../protocol/mod.ts";
import { onGroup } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

const PROTOCOL_MANDATORY_SINCE = 5;
/** Time limit for a SyncGroup request. It is generous because the group leader may need minutes to compute the assignment. */
const BUDGET_MS = 300_000;
const NO_BYTES = new Uint8Array(0);

export const syncGroup = handler<SyncGroupRequest, SyncGroupResponse>({
  api: SyncGroup,
  access: onGroup("read"),

  budgetMs: () => BUDGET_MS,

  async handle(request, { services, deadline, apiVersion }) {
    if (apiVersion >= PROTOCOL_MANDATORY_SINCE && (request.protocolType === null || request.protocolName === null)) {
      return { errorCode: errorCode("INCONSISTENT_GROUP_PROTOCOL"), assignment: NO_BYTES };
    }
    const { error, protocolType, protocolName, assignment } = await services.groups.sync({
      groupId: request.groupId,
      memberId: request.memberId,
      instanceId: request.groupInstanceId,
      generation: request.generationId,
      protocolType: request.protocolType,
      protocolName: request.protocolName,
      assignments: request.assignments,
    }, deadline);
    return { errorCode: errorCode(error), protocolType, protocolName, assignment };
  },

  refuse: (_request, error) => ({ errorCode: errorCode(error), assignment: NO_BYTES }),
});
