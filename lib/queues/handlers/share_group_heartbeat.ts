/**
 * ShareGroupHeartbeat, version 1: members of share groups join, learn their partitions, and leave (KIP-932).
 * - A member sends epoch 0 to join, and -1 to leave. The response to its first heartbeat has its partitions.
 * - When a member learns of a partition, the group has a position there. So the member gets each record that is written afterward.
 */
import { errorCode, ShareGroupHeartbeat, type ShareGroupHeartbeatRequest, type ShareGroupHeartbeatResponse } from "../../protocol/mod.ts";
import { LEAVE } from "../../state/groups/mod.ts";
import { asSubscriber, handler, type Outcome } from "../../broker/mod.ts";
import type { QueueContext } from "../services.ts";
import { invalid, MEMBER_ID_CHARS_MAX } from "./requests.ts";

export const shareGroupHeartbeat = handler<ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse>({
  api: ShareGroupHeartbeat,
  access: asSubscriber(),

  async handle(request, { services: { groups, shares }, deadline, clientId, connection }: QueueContext) {
    const refusal = shares.refusal() ?? problemOf(request);
    if (refusal !== null) return failure(refusal);
    const { subscribedTopicNames: topicNames, ...member } = request;
    const reply = await groups.shareHeartbeat(
      { ...member, topicNames, clientId: clientId ?? "", clientHost: `/${connection.remote.host}` },
      deadline,
    );
    if (reply.error !== "NONE") return failure(reply);
    const { memberId, memberEpoch, heartbeatIntervalMs, partitions } = reply;
    // If this fails, the first fetch tries it again.
    if (partitions !== null) await shares.initialize(request.groupId, partitions.map(({ topicId }) => topicId));
    return { errorCode: 0, memberId, memberEpoch, heartbeatIntervalMs, assignment: partitions && { topicPartitions: partitions } };
  },

  refuse: (_request, error, message) => failure({ error, message }),
});

const failure = ({ error, message }: Outcome): ShareGroupHeartbeatResponse => ({ errorCode: errorCode(error), errorMessage: message });

function problemOf({ groupId, memberId, memberEpoch, rackId, subscribedTopicNames }: ShareGroupHeartbeatRequest): Outcome | null {
  if (memberId.trim() === "" || memberId.length > MEMBER_ID_CHARS_MAX) {
    return invalid(`The member id must have 1 to ${MEMBER_ID_CHARS_MAX} characters`);
  }
  if (groupId.trim() === "") return invalid("The group id is empty");
  if (rackId?.trim() === "") return invalid("The rack id is empty");
  if (memberEpoch < LEAVE) return invalid(`The member epoch ${memberEpoch} is invalid`);
  return memberEpoch === 0 && !subscribedTopicNames?.length ? invalid("A joining member must send its subscription") : null;
}
