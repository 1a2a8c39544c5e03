/**
 * JoinGroup, versions 0-9: adds a member to a group. Responds when the rebalance has collected all members.
 * - A new dynamic member first gets its member id and must then join again with this id (v4, KIP-394).
 * - Supports static members since v5 (KIP-345) and `skipAssignment` since v9 (KIP-814).
 * - v0 has no rebalance timeout and uses the session timeout.
 * - Only the leader gets the list of members.
 */
import type { JoinReply } from "../../state/groups/mod.ts";
import { errorCode, JoinGroup, type JoinGroupRequest, type JoinGroupResponse, type KafkaErrorName } from "../../protocol/mod.ts";
import { maySee, onGroup } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

const KNOWN_MEMBER_ID_SINCE = 4;
const NULLABLE_PROTOCOL_SINCE = 7;
const SKIP_ASSIGNMENT_SINCE = 9;
/** Time that a JoinGroup request may take beyond the rebalance timeout. The rebalance alone can use up that whole timeout. */
const GRACE_MS = 10_000;
const BUDGET_MS_MIN = 30_000;

export const joinGroup = handler<JoinGroupRequest, JoinGroupResponse>({
  api: JoinGroup,
  access: onGroup("read"),

  budgetMs: (request) => Math.max(BUDGET_MS_MIN, rebalanceTimeoutMs(request) + GRACE_MS),

  async handle(request, { services, deadline, apiVersion, clientId, connection }) {
    const reply = await services.groups.join(
      {
        groupId: request.groupId,
        memberId: request.memberId,
        instanceId: request.groupInstanceId,
        clientId: clientId ?? "",
        clientHost: `/${connection.remote.host}`,
        sessionTimeoutMs: request.sessionTimeoutMs,
        rebalanceTimeoutMs: rebalanceTimeoutMs(request),
        protocolType: request.protocolType,
        protocols: request.protocols,
        requireKnownMemberId: apiVersion >= KNOWN_MEMBER_ID_SINCE,
        canSkipAssignment: apiVersion >= SKIP_ASSIGNMENT_SINCE,
      },
      deadline,
      (topic) => maySee({ services, connection }, "topic", topic),
    );
    return response(reply, apiVersion);
  },

  // This response must be valid in all versions of the API, so it contains only fields and values that exist in each of them.
  refuse: (request, error) => refusal(request.memberId, error),
});

function rebalanceTimeoutMs(request: JoinGroupRequest): number {
  return request.rebalanceTimeoutMs === -1 ? request.sessionTimeoutMs : request.rebalanceTimeoutMs;
}

function response(reply: JoinReply, apiVersion: number): JoinGroupResponse {
  return {
    errorCode: errorCode(reply.error),
    generationId: reply.generation,
    protocolType: reply.protocolType,
    protocolName: reply.protocolName ?? (apiVersion < NULLABLE_PROTOCOL_SINCE ? "" : null),
    leader: reply.leader,
    skipAssignment: reply.skipAssignment,
    memberId: reply.memberId,
    members: reply.members.map(({ memberId, instanceId, metadata }) => ({ memberId, groupInstanceId: instanceId, metadata })),
  };
}

function refusal(memberId: string, error: KafkaErrorName): JoinGroupResponse {
  return { errorCode: errorCode(error), protocolName: "", leader: "", memberId, members: [] };
}
