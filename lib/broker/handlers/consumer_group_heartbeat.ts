/**
 * ConsumerGroupHeartbeat, versions 0-1: members of consumer groups join, learn their partitions, and leave (KIP-848).
 * - The error is UNSUPPORTED_VERSION if an administrator has switched the feature `group.version` off.
 * - A member sends epoch 0 to join, -1 to leave, or -2 to leave temporarily (static members). Otherwise it must send its current epoch.
 * - A regular expression matches only topics that the client may describe.
 * - In v0, the broker creates the member id if the member has none.
 */
import {
  ConsumerGroupHeartbeat,
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  errorCode,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import { featureLevel } from "../../state/mod.ts";
import { ASSIGNOR_NAMES, type ConsumerHeartbeatReply, isAssignorName, LEAVE, LEAVE_TEMPORARILY } from "../../state/groups/mod.ts";
import { asSubscriber, maySee } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

/** First version of this API in which the client generates its own member id (KIP-1082). */
const CLIENT_MEMBER_ID_SINCE = 1;

export const consumerGroupHeartbeat = handler<ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse>({
  api: ConsumerGroupHeartbeat,
  access: asSubscriber(),

  handle(request, { services, deadline, apiVersion, clientId, connection }) {
    if (featureLevel(services.controller.image, "group.version") < 1) {
      return refusal("UNSUPPORTED_VERSION", "The consumer protocol is off: the feature group.version has level 0");
    }
    const problem = problemOf(request, apiVersion);
    if (problem !== null) return refusal("INVALID_REQUEST", problem);
    const { serverAssignor } = request;
    if (serverAssignor !== null && !isAssignorName(serverAssignor)) {
      return refusal(
        "UNSUPPORTED_ASSIGNOR",
        `Assignor "${serverAssignor}" is not supported. Supported are ${ASSIGNOR_NAMES.join(" and ")}`,
      );
    }
    const reply = services.groups.consumerHeartbeat(
      {
        groupId: request.groupId,
        memberId: request.memberId,
        memberEpoch: request.memberEpoch,
        instanceId: request.instanceId,
        rackId: request.rackId,
        rebalanceTimeoutMs: request.rebalanceTimeoutMs,
        topicNames: request.subscribedTopicNames,
        topicRegex: request.subscribedTopicRegex,
        assignor: serverAssignor,
        owned: request.topicPartitions,
        clientId: clientId ?? "",
        clientHost: `/${connection.remote.host}`,
      },
      deadline,
      (topic) => maySee({ services, connection }, "topic", topic),
    );
    return reply instanceof Promise ? reply.then(responseTo) : responseTo(reply);
  },

  refuse: (_request, error, message) => refusal(error, message),
});

function responseTo(
  { error, message, memberId, memberEpoch, heartbeatIntervalMs, partitions }: ConsumerHeartbeatReply,
): ConsumerGroupHeartbeatResponse {
  if (error !== "NONE") return refusal(error, message);
  return { errorCode: 0, memberId, memberEpoch, heartbeatIntervalMs, assignment: partitions && { topicPartitions: partitions } };
}

function refusal(error: KafkaErrorName, errorMessage: string | null): ConsumerGroupHeartbeatResponse {
  return { errorCode: errorCode(error), errorMessage };
}

/** Returns a description of what is wrong with a request, or null if it is valid. */
function problemOf(request: ConsumerGroupHeartbeatRequest, apiVersion: number): string | null {
  const { memberId, memberEpoch, groupId, instanceId, rackId, rebalanceTimeoutMs, topicPartitions } = request;
  const needsMemberId = apiVersion >= CLIENT_MEMBER_ID_SINCE || memberEpoch > 0 || memberEpoch === LEAVE;
  if (needsMemberId && memberId.trim() === "") return "The member id is empty";
  if (groupId.trim() === "") return "The group id is empty";
  if (instanceId?.trim() === "") return "The instance id is empty";
  if (rackId?.trim() === "") return "The rack id is empty";
  if (memberEpoch === LEAVE_TEMPORARILY && instanceId === null) return "A member without an instance id cannot leave temporarily";
  if (memberEpoch < LEAVE_TEMPORARILY) return `The member epoch ${memberEpoch} is invalid`;
  if (memberEpoch !== 0) return null;
  if (rebalanceTimeoutMs === -1) return "A joining member must send its rebalance timeout";
  if (topicPartitions === null || topicPartitions.length > 0) return "A joining member must own no partitions";
  return (request.subscribedTopicNames ?? request.subscribedTopicRegex) === null ? "A joining member must send its subscription" : null;
}
