/**
 * Kafka API for members of consumer groups that use the protocol of KIP-848. A member joins, reports its partitions, receives its
 * assignment and leaves with this request. Source: KIP-848.
 */
import {
  api,
  array,
  type Draft,
  explanation,
  type Infer,
  int16,
  int32,
  message,
  nullable,
  optional,
  since,
  string,
  struct,
  uuid,
} from "../schema/mod.ts";

const topicPartitions = { topicId: uuid, partitions: array(int32) };

/** A null field, or a rebalance timeout of -1, means that the value has not changed since the last request. */
export const ConsumerGroupHeartbeatRequest = message({
  name: "ConsumerGroupHeartbeatRequest",
  apiKey: 68,
  versions: [0, 1],
  flexible: 0,
  fields: {
    groupId: string,
    memberId: string,
    /** 0 to join, -1 to leave, -2 if a static member leaves temporarily. */
    memberEpoch: int32,
    instanceId: optional(nullable(string), null),
    rackId: optional(nullable(string), null),
    rebalanceTimeoutMs: optional(int32, -1),
    subscribedTopicNames: optional(nullable(array(string)), null),
    subscribedTopicRegex: since(1, nullable(string), null),
    serverAssignor: optional(nullable(string), null),
    topicPartitions: optional(nullable(array(topicPartitions)), null),
  },
});
export type ConsumerGroupHeartbeatRequest = Infer<typeof ConsumerGroupHeartbeatRequest>;

export const ConsumerGroupHeartbeatResponse = message({
  name: "ConsumerGroupHeartbeatResponse",
  apiKey: 68,
  versions: [0, 1],
  flexible: 0,
  fields: {
    throttleTimeMs: optional(int32, 0),
    errorCode: int16,
    errorMessage: optional(nullable(explanation), null),
    memberId: optional(nullable(string), null),
    memberEpoch: optional(int32, 0),
    heartbeatIntervalMs: optional(int32, 0),
    /** Null if the assignment has not changed. */
    assignment: optional(nullable(struct({ topicPartitions: array(topicPartitions) })), null),
  },
});
export type ConsumerGroupHeartbeatResponse = Draft<typeof ConsumerGroupHeartbeatResponse>;

export const ConsumerGroupHeartbeat = api("ConsumerGroupHeartbeat", ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse);
