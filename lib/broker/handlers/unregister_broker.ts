/**
 * UnregisterBroker, version 0 (KIP-631). Apache Kafka only forgets the registration. Barnabas removes the node as `barnabas cluster remove`
 * does, and answers when it is gone. If its replicas take longer to move, the request times out and the removal continues.
 */
import { errorCode, nodeId, UnregisterBroker, type UnregisterBrokerRequest, type UnregisterBrokerResponse } from "../../protocol/mod.ts";
import { onCluster } from "../security/access/rules.ts";
import { type Handler, handler, type RequestContext } from "../handler.ts";

type Refuse = Handler<UnregisterBrokerRequest, UnregisterBrokerResponse>["refuse"];

/** Share of the request's time that is left for the response. */
const RESPONSE_FRACTION = 0.25;

const respond: Refuse = (_request, error, errorMessage) => ({ errorCode: errorCode(error), errorMessage });

export const unregisterBroker = handler<UnregisterBrokerRequest, UnregisterBrokerResponse>({
  api: UnregisterBroker,
  access: onCluster("alter"),

  async handle(request, context) {
    const { brokerId } = request;
    const { controller } = context.services;
    const row = brokerId < 0 ? null : await controller.setLeaving([nodeId(brokerId)], true, context.deadline);
    if (row === null || !row.ok && row.error === "BROKER_ID_NOT_REGISTERED") {
      return respond(request, "BROKER_ID_NOT_REGISTERED", `Broker ID ${brokerId} is not currently registered`);
    }
    if (!row.ok) return respond(request, row.error, row.message);
    await whileLeaving(brokerId, context);
    if (!controller.image.nodes.has(nodeId(brokerId))) return { errorCode: 0, errorMessage: null };
    if (!controller.image.leaving.has(nodeId(brokerId))) return respond(request, "INVALID_REQUEST", "The removal was cancelled");
    return respond(
      request,
      "REQUEST_TIMED_OUT",
      `Broker ${brokerId} is still leaving: run "barnabas cluster remove ${brokerId}" to follow`,
    );
  },

  refuse: respond,
});

async function whileLeaving(id: number, context: RequestContext): Promise<void> {
  const { controller, io } = context.services;
  const { promise, resolve } = Promise.withResolvers<void>();
  const check = () => void (controller.image.leaving.has(nodeId(id)) || resolve());
  const waits = [
    controller.onApplied(check),
    context.whenInterrupted(resolve),
    io.timers.after((context.deadline.at - io.clock.mono()) * (1 - RESPONSE_FRACTION), resolve),
  ];
  check();
  await promise;
  for (const wait of waits) wait.cancel();
}
