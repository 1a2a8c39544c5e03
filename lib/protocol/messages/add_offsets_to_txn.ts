/**
 * Kafka API that adds a consumer group to a transaction, so that the transaction can commit the group's offsets. Producers skip this
 * request if `transaction.version` is 2.
 * Source: KIP-98, KIP-890.
 */
import { anyInt64, api, type Draft, type Infer, int16, int32, message, optional, string } from "../schema/mod.ts";

export const AddOffsetsToTxnRequest = message({
  name: "AddOffsetsToTxnRequest",
  apiKey: 25,
  versions: [0, 4],
  flexible: 3,
  fields: {
    transactionalId: string,
    producerId: anyInt64,
    producerEpoch: int16,
    groupId: string,
  },
});
export type AddOffsetsToTxnRequest = Infer<typeof AddOffsetsToTxnRequest>;

export const AddOffsetsToTxnResponse = message({
  name: "AddOffsetsToTxnResponse",
  apiKey: 25,
  versions: [0, 4],
  flexible: 3,
  fields: {
    throttleTimeMs: optional(int32, 0),
    errorCode: int16,
  },
});
export type AddOffsetsToTxnResponse = Draft<typeof AddOffsetsToTxnResponse>;

export const AddOffsetsToTxn = api("AddOffsetsToTxn", AddOffsetsToTxnRequest, AddOffsetsToTxnResponse);
