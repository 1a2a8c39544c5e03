/**
 * Keys and values of the records in `__transaction_state`, in Kafka's format. A key starts with an int16 that contains its type, and a
 * value with an int16 that contains its version. A null value deletes the key.
 * Source: KIP-98, KIP-890.
 */
import { array, type Draft, type Infer, int16, int32, int64, int8, message, nullable, string, tagged } from "../schema/mod.ts";

export const TRANSACTION_KEY_TYPE = 0;

export const TransactionLogKey = message({ name: "TransactionLogKey", versions: [0, 0], fields: { transactionalId: string } });
export type TransactionLogKey = Infer<typeof TransactionLogKey>;

export const TransactionLogValue = message({
  name: "TransactionLogValue",
  versions: [0, 1],
  flexible: 1,
  fields: {
    producerId: int64,
    /** Producer id of the last transaction that has ended. */
    previousProducerId: tagged(0, 1, int64, -1),
    /** New producer id to use after this transaction. Set only if the current producer id has run out of epochs. */
    nextProducerId: tagged(1, 1, int64, -1),
    producerEpoch: int16,
    transactionTimeoutMs: int32,
    transactionStatus: int8,
    transactionPartitions: nullable(array({ topic: string, partitionIds: array(int32) })),
    transactionLastUpdateTimestampMs: int64,
    transactionStartTimestampMs: int64,
    clientTransactionVersion: tagged(2, 1, int16, 0),
  },
});
export type TransactionLogValue = Infer<typeof TransactionLogValue>;
export type TransactionLogValueDraft = Draft<typeof TransactionLogValue>;
