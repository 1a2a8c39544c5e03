/**
 * Kafka API that appends record batches to partitions.
 * Source: KIP-98 (batch format), KIP-467 (record errors), KIP-516 (topic ids), KIP-951 (leader hints).
 */
import {
  anyInt64,
  api,
  array,
  type Draft,
  explanation,
  type Infer,
  int16,
  int32,
  int64,
  message,
  nullable,
  optional,
  records,
  since,
  string,
  tagged,
  until,
  uuid,
} from "../schema/mod.ts";
import { currentLeader, nodeEndpoints } from "./leader_hints.ts";

export const ProduceRequest = message({
  name: "ProduceRequest",
  apiKey: 0,
  versions: [3, 13],
  flexible: 9,
  fields: {
    transactionalId: optional(nullable(string), null),
    /** Acknowledgments that the producer requires: -1 from all in-sync replicas, 1 from the leader, 0 none. With 0 there is no response. */
    acks: int16,
    timeoutMs: int32,
    topicData: array({
      name: until(12, string),
      topicId: since(13, uuid),
      partitionData: array({ index: int32, records: nullable(records) }),
    }),
  },
});
export type ProduceRequest = Infer<typeof ProduceRequest>;

export const ProduceResponse = message({
  name: "ProduceResponse",
  apiKey: 0,
  versions: [3, 13],
  flexible: 9,
  fields: {
    responses: array({
      name: until(12, string),
      topicId: since(13, uuid),
      partitionResponses: array({
        index: int32,
        errorCode: int16,
        baseOffset: int64,
        /** Timestamp that the broker gave the records. -1 unless the topic has `message.timestamp.type=LogAppendTime`. */
        logAppendTimeMs: optional(anyInt64, -1),
        logStartOffset: since(5, int64, -1),
        /** Records that caused the broker to reject the whole batch. */
        recordErrors: since(8, array({ batchIndex: int32, batchIndexErrorMessage: optional(nullable(string), null) }), []),
        errorMessage: since(8, nullable(explanation), null),
        currentLeader: tagged(0, 10, currentLeader),
      }),
    }),
    throttleTimeMs: optional(int32, 0),
    nodeEndpoints: tagged(0, 10, nodeEndpoints),
  },
});
export type ProduceResponse = Draft<typeof ProduceResponse>;

/** The broker rejects Produce v0 to v2 but still advertises them, because librdkafka would otherwise disable compression (KAFKA-18659). */
export const Produce = api("Produce", ProduceRequest, ProduceResponse, { advertisedMinVersion: 0 });
