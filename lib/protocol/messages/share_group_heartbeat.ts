/**
 * Kafka API with which a member joins a share group, receives its assignment and leaves.
 * Source: KIP-932.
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
  string,
  struct,
  uuid,
} from "../schema/mod.ts";

/** A null field means that the value has not changed since the last request. */
export const ShareGroupHeartbeatRequest = message({
  name: "ShareGroupHeartbeatRequest",
  apiKey: 76,
  versions: [1, 1],
  flexible: 0,
  fields: {
    groupId: string,
    memberId: string,
    /** 0 to join, -1 to leave. */
    memberEpoch: int32,
    rackId: optional(nullable(string), null),
    subscribedTopicNames: optional(nullable(array(string)), null),
  },
});
export type ShareGroupHeartbeatRequest = Infer<typeof ShareGroupHeartbeatRequest>;

export const ShareGroupHeartbeatResponse = message({
  name: "ShareGroupHeartbeatResponse",
  apiKey: 76,
  versions: [1, 1],
  flexible: 0,
  fields: {
    throttleTimeMs: optional(int32, 0),
    errorCode: int16,
    errorMessage: optional(nullable(explanation), null),
    memberId: optional(nullable(string), null),
    memberEpoch: optional(int32, 0),
    heartbeatIntervalMs: optional(int32, 0),
    /** Null if the assignment has not changed. */
    assignment: optional(nullable(struct({ topicPartitions: array({ topicId: uuid, partitions: array(int32) }) })), null),
  },
});
export type ShareGroupHeartbeatResponse = Draft<typeof ShareGroupHeartbeatResponse>;

export const ShareGroupHeartbeat = api("ShareGroupHeartbeat", ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse);
