/**
 * Kafka API that commits offsets of a group as part of a transaction.
 * Source: KIP-98, KIP-320 (leader epochs), KIP-447 (group members), KIP-890 (version 5 adds the group to the transaction),
 * KIP-1319 (topic ids).
 */
import {
  anyInt64,
  api,
  array,
  type Draft,
  type Infer,
  int16,
  int32,
  message,
  nullable,
  optional,
  since,
  string,
  until,
  uuid,
} from "../schema/mod.ts";

export const TxnOffsetCommitRequest = message({
  name: "TxnOffsetCommitRequest",
  apiKey: 28,
  versions: [0, 6],
  flexible: 3,
  fields: {
    transactionalId: string,
    groupId: string,
    producerId: anyInt64,
    producerEpoch: int16,
    /** -1 if the client is not a member of the group. */
    generationIdOrMemberEpoch: since(3, int32, -1),
    memberId: since(3, string, ""),
    groupInstanceId: since(3, nullable(string), null),
    topics: array({
      name: until(5, string),
      topicId: since(6, uuid),
      partitions: array({
        partitionIndex: int32,
        committedOffset: anyInt64,
        committedLeaderEpoch: since(2, int32, -1),
        committedMetadata: nullable(string),
      }),
    }),
  },
});
export type TxnOffsetCommitRequest = Infer<typeof TxnOffsetCommitRequest>;

export const TxnOffsetCommitResponse = message({
  name: "TxnOffsetCommitResponse",
  apiKey: 28,
  versions: [0, 6],
  flexible: 3,
  fields: {
    throttleTimeMs: optional(int32, 0),
    topics: array({ name: until(5, string), topicId: since(6, uuid), partitions: array({ partitionIndex: int32, errorCode: int16 }) }),
  },
});
export type TxnOffsetCommitResponse = Draft<typeof TxnOffsetCommitResponse>;

export const TxnOffsetCommit = api("TxnOffsetCommit", TxnOffsetCommitRequest, TxnOffsetCommitResponse);
