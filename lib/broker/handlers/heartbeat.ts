/**
 * Heartbeat, versions 0-4: keeps a group member alive. Returns REBALANCE_IN_PROGRESS if the member must rejoin.
 * - The member id, instance id (v3) and generation in the request must match the group's current state.
 * - Heartbeats succeed even while the coordinator is still loading its groups.
 */
import { errorCode, Heartbeat, type HeartbeatRequest, type HeartbeatResponse } from "../../protocol/mod.ts";
import type { HeartbeatReply } from "../../state/groups/mod.ts";
import { maySee, onGroup } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

export const heartbeat = handler<HeartbeatRequest, HeartbeatResponse>({
  api: Heartbeat,
  access: onGroup("read"),

  handle({ groupId, memberId, groupInstanceId, generationId }, { services, connection, deadline }) {
    const member = { groupId, memberId, instanceId: groupInstanceId, generation: generationId };
    const reply = services.groups.heartbeat(member, deadline, (topic) => maySee({ services, connection }, "topic", topic));
    return reply instanceof Promise ? reply.then(responseTo) : responseTo(reply);
  },

  refuse: (_request, error) => responseTo({ error }),
});

function responseTo({ error }: HeartbeatReply): HeartbeatResponse {
  return { errorCode: errorCode(error) };
}
