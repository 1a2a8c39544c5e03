/**
 * Kafka API that reads record batches. Consumers and followers use it.
 * Source: KIP-74 (size limits), KIP-227 (sessions), KIP-320 (leader epochs), KIP-392 (racks), KIP-516 (topic ids), KIP-903, KIP-951,
 * KIP-1166.
 */
import { INT64_MAX } from "../int64.ts";
import {
  anyInt64,
  api,
  array,
  type Draft,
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
  struct,
  tagged,
  until,
  uuid,
} from "../schema/mod.ts";
import { currentLeader, nodeEndpoints } from "./leader_hints.ts";

export const FetchRequest = message({
  name: "FetchRequest",
  apiKey: 1,
  versions: [4, 18],
  flexible: 12,
  fields: {
    /** Cluster id of a follower or observer, null if unknown. Consumers do not send it. */
    clusterId: tagged(0, 12, nullable(string), null),
    /** Broker id of a follower, -1 for consumers. */
    replicaId: until(14, int32, -1),
    replicaState: tagged(1, 15, struct({ replicaId: optional(int32, -1), replicaEpoch: optional(anyInt64, -1) })),
    maxWaitMs: int32,
    minBytes: int32,
    /** Maximum bytes of records in the response. The first batch is returned even if it is larger. */
    maxBytes: optional(int32, 0x7fffffff),
    /** 0 (read uncommitted) reads up to the high watermark, 1 (read committed) up to the last stable offset. */
    isolationLevel: optional(int8, 0),
    sessionId: since(7, int32, 0),
    /** -1 to fetch without a session, 0 to start a session, otherwise the number of the request within the session. */
    sessionEpoch: since(7, int32, -1),
    topics: array({
      topic: until(12, string),
      topicId: since(13, uuid),
      partitions: array({
        partition: int32,
        currentLeaderEpoch: since(9, int32, -1),
        fetchOffset: anyInt64,
        /** Leader epoch of the last record in the follower's log, -1 if unknown. The leader uses it to detect that the two logs differ. */
        lastFetchedEpoch: since(12, int32, -1),
        logStartOffset: since(5, anyInt64, -1),
        partitionMaxBytes: int32,
        replicaDirectoryId: tagged(0, 17, uuid),
        /** The follower's current high watermark. `INT64_MAX` if the follower omits this field. */
        highWatermark: tagged(1, 18, anyInt64, INT64_MAX),
      }),
    }),
    /** Partitions to remove from the session. */
    forgottenTopicsData: since(7, array({ topic: until(12, string), topicId: since(13, uuid), partitions: array(int32) }), []),
    rackId: since(11, string, ""),
  },
});
export type FetchRequest = Infer<typeof FetchRequest>;

export const FetchResponse = message({
  name: "FetchResponse",
  apiKey: 1,
  versions: [4, 18],
  flexible: 12,
  fields: {
    throttleTimeMs: optional(int32, 0),
    errorCode: since(7, int16),
    /** 0 if the broker did not create a session. */
    sessionId: since(7, int32, 0),
    responses: array({
      topic: until(12, string),
      topicId: since(13, uuid),
      partitions: array({
        partitionIndex: int32,
        errorCode: int16,
        highWatermark: int64,
        lastStableOffset: optional(int64, -1),
        logStartOffset: since(5, int64, -1),
        /** Set if the follower's log differs from the leader's log. The follower must truncate its log to this epoch and offset. */
        divergingEpoch: tagged(0, 12, struct({ epoch: optional(int32, -1), endOffset: optional(int64, -1) })),
        currentLeader: tagged(1, 12, currentLeader),
        snapshotId: tagged(2, 12, struct({ endOffset: optional(int64, -1), epoch: optional(int32, -1) })),
        /** Aborted transactions, sorted by first offset. Set only for isolation level 1 (read committed). */
        abortedTransactions: nullable(array({ producerId: int64, firstOffset: int64 })),
        /** Broker from which the consumer should read next, -1 to keep reading from this one. */
        preferredReadReplica: since(11, int32, -1),
        records: nullable(records),
      }),
    }),
    nodeEndpoints: tagged(0, 16, nodeEndpoints),
  },
});
export type FetchResponse = Draft<typeof FetchResponse>;

export const Fetch = api("Fetch", FetchRequest, FetchResponse);
