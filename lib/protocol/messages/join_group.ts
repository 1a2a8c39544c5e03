/**
 * Kafka API that adds a member to a classic group. The response is sent when all members have joined or the rebalance times out.
 * Source: KIP-62 (rebalance timeout), KIP-345 (static members), KIP-394 (member id first), KIP-559 (protocol type), KIP-800 (reason),
 * KIP-814 (skipped assignment).
 */
import {
  api,
  array,
  bool,
  bytes,
  type Draft,
  type Infer,
  int16,
  int32,
  message,
  nullable,
  optional,
  since,
  string,
} from "../schema/mod.ts";

export const JoinGroupRequest = message({
  name: "JoinGroupRequest",
  apiKey: 11,
  versions: [0, 9],
  flexible: 6,
  fields: {
    groupId: string,
    sessionTimeoutMs: int32,
    /** How long the coordinator waits for members to rejoin in a rebalance. -1 in v0 requests, which use the session timeout instead. */
    rebalanceTimeoutMs: since(1, int32, -1),
    /** Empty in the first request of a new member. */
    memberId: string,
    groupInstanceId: since(5, nullable(string), null),
    protocolType: string,
    /** Assignment strategies that the member supports, the preferred one first. */
    protocols: array({ name: string, metadata: bytes }),
    reason: since(8, nullable(string), null),
  },
});
export type JoinGroupRequest = Infer<typeof JoinGroupRequest>;

export const JoinGroupResponse = message({
  name: "JoinGroupResponse",
  apiKey: 11,
  versions: [0, 9],
  flexible: 6,
  fields: {
    throttleTimeMs: since(2, int32, 0),
    errorCode: int16,
    generationId: optional(int32, -1),
    protocolType: since(7, nullable(string), null),
    protocolName: nullable(string, 7),
    /** Member id of the group leader, which assigns the partitions. */
    leader: string,
    /** Whether the leader must keep the current assignment instead of computing a new one. */
    skipAssignment: since(9, bool, false),
    memberId: string,
    /** All members of the group. Sent only to the group leader. */
    members: array({ memberId: string, groupInstanceId: since(5, nullable(string), null), metadata: bytes }),
  },
});
export type JoinGroupResponse = Draft<typeof JoinGroupResponse>;

export const JoinGroup = api("JoinGroup", JoinGroupRequest, JoinGroupResponse);
