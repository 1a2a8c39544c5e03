/**
 * Kafka API that adds partitions to a transaction. Clients send versions 0 to 3, which hold one transaction. Brokers send versions 4 and 5,
 * which hold several transactions and can also just verify that a partition is in a transaction.
 * Source: KIP-98, KIP-890.
 */
import {
  anyInt64,
  api,
  array,
  bool,
  type Draft,
  type Infer,
  int16,
  int32,
  message,
  optional,
  since,
  string,
  until,
} from "../schema/mod.ts";

const topics = array({ name: string, partitions: array(int32) });
const topicResults = array({ name: string, resultsByPartition: array({ partitionIndex: int32, partitionErrorCode: int16 }) });

export const AddPartitionsToTxnRequest = message({
  name: "AddPartitionsToTxnRequest",
  apiKey: 24,
  versions: [0, 5],
  flexible: 3,
  fields: {
    transactions: since(
      4,
      array({
        transactionalId: string,
        producerId: anyInt64,
        producerEpoch: int16,
        /** True to check that the partitions are in the transaction, without adding them. */
        verifyOnly: optional(bool, false),
        topics,
      }),
      [],
    ),
    v3AndBelowTransactionalId: until(3, string, ""),
    v3AndBelowProducerId: until(3, anyInt64, 0),
    v3AndBelowProducerEpoch: until(3, int16, 0),
    v3AndBelowTopics: until(3, topics, []),
  },
});
export type AddPartitionsToTxnRequest = Infer<typeof AddPartitionsToTxnRequest>;

export const AddPartitionsToTxnResponse = message({
  name: "AddPartitionsToTxnResponse",
  apiKey: 24,
  versions: [0, 5],
  flexible: 3,
  fields: {
    throttleTimeMs: optional(int32, 0),
    errorCode: since(4, int16, 0),
    resultsByTransaction: since(4, array({ transactionalId: string, topicResults }), []),
    resultsByTopicV3AndBelow: until(3, topicResults, []),
  },
});
export type AddPartitionsToTxnResponse = Draft<typeof AddPartitionsToTxnResponse>;

export const AddPartitionsToTxn = api("AddPartitionsToTxn", AddPartitionsToTxnRequest, AddPartitionsToTxnResponse);
