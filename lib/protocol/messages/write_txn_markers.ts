/**
 * Kafka API that appends the commit or abort markers of transactions to partitions. The transaction coordinator sends it to the leaders,
 * and admin tools send it to abort a hanging transaction.
 * Source: KIP-98, KIP-664, KIP-1228 (transaction version).
 */
import { anyInt64, api, array, bool, type Draft, type Infer, int16, int32, int8, message, since, string } from "../schema/mod.ts";

export const WriteTxnMarkersRequest = message({
  name: "WriteTxnMarkersRequest",
  apiKey: 27,
  versions: [1, 2],
  flexible: 1,
  fields: {
    markers: array({
      producerId: anyInt64,
      producerEpoch: int16,
      /** True for a commit marker, false for an abort marker. */
      transactionResult: bool,
      topics: array({ name: string, partitionIndexes: array(int32) }),
      /** Leader epoch of the coordinator's partition of `__transaction_state`. */
      coordinatorEpoch: int32,
      /**
       * The `transaction.version` of the transaction. With version 2, the marker must have a higher producer epoch than the transaction's
       * records.
       */
      transactionVersion: since(2, int8, 0),
    }),
  },
});
export type WriteTxnMarkersRequest = Infer<typeof WriteTxnMarkersRequest>;

export const WriteTxnMarkersResponse = message({
  name: "WriteTxnMarkersResponse",
  apiKey: 27,
  versions: [1, 2],
  flexible: 1,
  fields: {
    markers: array({
      producerId: anyInt64,
      topics: array({ name: string, partitions: array({ partitionIndex: int32, errorCode: int16 }) }),
    }),
  },
});
export type WriteTxnMarkersResponse = Draft<typeof WriteTxnMarkersResponse>;

export const WriteTxnMarkers = api("WriteTxnMarkers", WriteTxnMarkersRequest, WriteTxnMarkersResponse);
