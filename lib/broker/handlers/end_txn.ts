/**
 * EndTxn, versions 0-5: commits or aborts a transaction (KIP-98).
 * - Responds when the decision is durable. The markers are written afterwards, and the producer's next transaction waits for them.
 * - Since v5, the producer gets a new epoch for its next transaction (KIP-890). A repeated request gets the same response.
 */
import { EndTxn, type EndTxnRequest, type EndTxnResponse, errorCode } from "../../protocol/mod.ts";
import { onTransaction } from "../security/access/rules.ts";
import { handler } from "../handler.ts";
import { fencedError } from "../error_mapping.ts";

const NEW_EPOCHS_SINCE = 5;

export const endTxn = handler<EndTxnRequest, EndTxnResponse>({
  api: EndTxn,
  access: onTransaction(),

  async handle({ transactionalId, producerId, producerEpoch, committed }, { services, deadline, apiVersion }) {
    const reply = await services.transactions.end({
      transactionalId,
      producerId: Number(producerId),
      producerEpoch,
      isCommit: committed,
      version: apiVersion >= NEW_EPOCHS_SINCE ? 2 : 1,
    }, deadline);
    const error = fencedError(reply.error, apiVersion >= 2);
    return { errorCode: errorCode(error), producerId: reply.producerId, producerEpoch: reply.producerEpoch };
  },

  refuse: (_request, error) => ({ errorCode: errorCode(error), producerId: -1, producerEpoch: -1 }),
});
