/** AddOffsetsToTxn, versions 0-4: adds a consumer group to a transaction. Producers send it before TxnOffsetCommit (KIP-98). */
import {
  AddOffsetsToTxn,
  type AddOffsetsToTxnRequest,
  type AddOffsetsToTxnResponse,
  errorCode,
  OFFSETS_TOPIC,
} from "../../protocol/mod.ts";
import { both, onGroup, onTransaction } from "../security/access/rules.ts";
import { handler } from "../handler.ts";
import { fencedError } from "../error_mapping.ts";

export const addOffsetsToTxn = handler<AddOffsetsToTxnRequest, AddOffsetsToTxnResponse>({
  api: AddOffsetsToTxn,
  access: both(onTransaction(), onGroup("read")),

  async handle({ transactionalId, producerId, producerEpoch, groupId }, { services, deadline, apiVersion }) {
    const { error } = await services.transactions.addPartitions({
      transactionalId,
      producerId: Number(producerId),
      producerEpoch,
      partitions: new Map([[OFFSETS_TOPIC, [services.groups.partitionFor(groupId)]]]),
      isCheck: false,
      version: 1,
    }, deadline);
    return { errorCode: errorCode(fencedError(error, apiVersion >= 2)) };
  },

  refuse: (_request, error) => ({ errorCode: errorCode(error) }),
});
