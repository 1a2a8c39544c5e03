/**
 * Kafka API with which a member of a share group reports the outcome of the records that it has acquired.
 * Source: KIP-932, KIP-1222 (renew).
 */
import {
  api,
  array,
  bool,
  type Draft,
  explanation,
  type Infer,
  int16,
  int32,
  int64,
  int8,
  message,
  nullable,
  optional,
  since,
  string,
  struct,
  uuid,
} from "../schema/mod.ts";
import { nodeEndpoints } from "./leader_hints.ts";

/** The index of each type is its code. `gap` reports an offset without a record. */
export const ACKNOWLEDGE_TYPES = ["gap", "accept", "release", "reject", "renew"] as const;
export type AcknowledgeType = typeof ACKNOWLEDGE_TYPES[number];

/** The session epochs that open and close a share session. Each other request has the epoch of the previous one plus 1. */
export const SHARE_SESSION_EPOCHS = { open: 0, close: -1 } as const;

/** Ranges in ascending order, with both ends included. Each has one type for all of its offsets, or one type per offset. */
export const acknowledgementBatches = array({ firstOffset: int64, lastOffset: int64, acknowledgeTypes: array(int8) });

/** The partitions of a ShareFetch or ShareAcknowledge request. */
export const shareTopics = array({ topicId: uuid, partitions: array({ partitionIndex: int32, acknowledgementBatches }) });

/** Kafka sends 0 and 0 unless the error is about the leader. */
export const shareLeader = struct({ leaderId: int32, leaderEpoch: int32 });

export const ShareAcknowledgeRequest = message({
  name: "ShareAcknowledgeRequest",
  apiKey: 79,
  versions: [1, 2],
  flexible: 0,
  fields: {
    groupId: optional(nullable(string), null),
    memberId: nullable(string),
    shareSessionEpoch: int32,
    /** Must be true if any acknowledgement has the type `renew`. */
    isRenewAck: since(2, bool, false),
    topics: shareTopics,
  },
});
export type ShareAcknowledgeRequest = Infer<typeof ShareAcknowledgeRequest>;

export const ShareAcknowledgeResponse = message({
  name: "ShareAcknowledgeResponse",
  apiKey: 79,
  versions: [1, 2],
  flexible: 0,
  fields: {
    throttleTimeMs: optional(int32, 0),
    errorCode: int16,
    errorMessage: optional(nullable(explanation), null),
    acquisitionLockTimeoutMs: since(2, int32, 0),
    responses: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: int32,
        errorCode: int16,
        errorMessage: optional(nullable(explanation), null),
        currentLeader: shareLeader,
      }),
    }),
    nodeEndpoints,
  },
});
export type ShareAcknowledgeResponse = Draft<typeof ShareAcknowledgeResponse>;

export const ShareAcknowledge = api("ShareAcknowledge", ShareAcknowledgeRequest, ShareAcknowledgeResponse);
