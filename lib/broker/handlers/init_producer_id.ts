/**
 * InitProducerId, versions 0-5: returns a producer id and epoch.
 * - Without a transactional id, each request gets a new producer id with epoch 0, even if it contains the old id and epoch (KIP-360).
 * - With a transactional id, older instances of the producer are fenced, and their transaction is aborted (KIP-98).
 * - Producer id and epoch must be given together or not at all. Otherwise the error is INVALID_REQUEST.
 * - The transaction timeout must be positive and at most `transaction.max.timeout.ms`. It is ignored without a transactional id.
 */
import {
  errorCode,
  InitProducerId,
  type InitProducerIdRequest,
  type InitProducerIdResponse,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import { fencedError, producerIdError } from "../error_mapping.ts";
import { denial, whole } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

const FENCED_SINCE = 4;

export const initProducerId = handler<InitProducerIdRequest, InitProducerIdResponse>({
  api: InitProducerId,
  access: whole(({ transactionalId }, context) => {
    if (transactionalId !== null) return denial(context, "write", "transactional-id", transactionalId);
    // The permission to write to any topic is enough (KIP-679).
    return context.services.authorizer.allowsAny(context.connection, "write", "topic")
      ? null
      : denial(context, "idempotent-write", "cluster");
  }),

  async handle(request, { services, deadline, apiVersion }) {
    const { transactionalId, transactionTimeoutMs, producerId, producerEpoch } = request;
    if ((producerId === -1) !== (producerEpoch === -1)) return refusal("INVALID_REQUEST");
    if (transactionalId === "") return refusal("INVALID_REQUEST");
    if (transactionalId === null) {
      return await services.controller.nextProducerId(deadline).then(
        (id) => ({ throttleTimeMs: 0, errorCode: 0, producerId: id, producerEpoch: 0 }),
        (error: unknown) => refusal(producerIdError(error)),
      );
    }
    if (transactionTimeoutMs <= 0 || transactionTimeoutMs > services.settings.transactionMaxTimeoutMs) {
      return refusal("INVALID_TRANSACTION_TIMEOUT");
    }
    const reply = await services.transactions.initialize({
      transactionalId,
      timeoutMs: transactionTimeoutMs,
      producerId: Number(producerId),
      producerEpoch,
    }, deadline);
    if (reply.error !== "NONE") return refusal(fencedError(reply.error, apiVersion >= FENCED_SINCE));
    return { throttleTimeMs: 0, errorCode: 0, producerId: reply.producerId, producerEpoch: reply.producerEpoch };
  },

  refuse: (_request, error) => refusal(error),
});

function refusal(error: KafkaErrorName): InitProducerIdResponse {
  return { throttleTimeMs: 0, errorCode: errorCode(error), producerId: -1, producerEpoch: -1 };
}
