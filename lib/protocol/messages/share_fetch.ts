/**
 * Kafka API with which a member of a share group acquires records. The request can also carry acknowledgements.
 * Source: KIP-932, KIP-1206 (acquire modes), KIP-1222 (renew).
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
  records,
  since,
  string,
  uuid,
} from "../schema/mod.ts";
import { nodeEndpoints } from "./leader_hints.ts";
import { shareLeader, shareTopics } from "./share_acknowledge.ts";

/** With `batchOptimized`, the last batch is acquired to its end, even beyond `maxRecords`. */
export const SHARE_ACQUIRE_MODES = { batchOptimized: 0, recordLimit: 1 } as const;

/** Ranges in ascending order, with both ends included. The batches of a response can have other records too. */
export const acquiredRecords = array({ firstOffset: int64, lastOffset: int64, deliveryCount: int16 });

export const ShareFetchRequest = message({
  name: "ShareFetchRequest",
  apiKey: 78,
  versions: [1, 2],
  flexible: 0,
  fields: {
    groupId: optional(nullable(string), null),
    memberId: nullable(string),
    shareSessionEpoch: int32,
    maxWaitMs: int32,
    minBytes: int32,
    maxBytes: optional(int32, 0x7fffffff),
    maxRecords: int32,
    batchSize: int32,
    shareAcquireMode: since(2, int8, SHARE_ACQUIRE_MODES.batchOptimized),
    /** Must be true if any acknowledgement has the type `renew`. Such a request acquires nothing, and all of its limits must be 0. */
    isRenewAck: since(2, bool, false),
    /** These partitions are added to the session. */
    topics: shareTopics,
    forgottenTopicsData: array({ topicId: uuid, partitions: array(int32) }),
  },
});
export type ShareFetchRequest = Infer<typeof ShareFetchRequest>;

export const ShareFetchResponse = message({
  name: "ShareFetchResponse",
  apiKey: 78,
  versions: [1, 2],
  flexible: 0,
  fields: {
    throttleTimeMs: optional(int32, 0),
    errorCode: int16,
    errorMessage: optional(nullable(explanation), null),
    acquisitionLockTimeoutMs: int32,
    responses: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: int32,
        errorCode: int16,
        errorMessage: optional(nullable(explanation), null),
        acknowledgeErrorCode: int16,
        acknowledgeErrorMessage: optional(nullable(explanation), null),
        currentLeader: shareLeader,
        records: optional(records, new Uint8Array(0)),
        acquiredRecords,
      }),
    }),
    nodeEndpoints,
  },
});
export type ShareFetchResponse = Draft<typeof ShareFetchResponse>;

export const ShareFetch = api("ShareFetch", ShareFetchRequest, ShareFetchResponse);
