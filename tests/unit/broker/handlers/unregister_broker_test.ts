import { expect, test } from "bun:test";
import type { RequestContext } from "../../../../lib/broker/handler.ts";
import { unregisterBroker } from "../../../../lib/broker/handlers/unregister_broker.ts";
import { errorName, nodeId, type UnregisterBrokerResponse } from "../../../../lib/protocol/mod.ts";
import { Model } from "../../state/balance/model.ts";

type Meanwhile = (model: Model, timeOut: () => void) => unknown;

/** Returns the error of a request to a cluster of two brokers. @param meanwhile runs while the handler waits. */
async function unregister(brokerId: number, meanwhile: Meanwhile, replicationFactor = 1) {
  const model = new Model(2);
  model.create("orders", [0], replicationFactor);
  const nothing = { cancel() {} };
  let applied = () => {};
  const controller = {
    image: model.state,
    setLeaving: (ids: readonly number[]) => Promise.resolve(model.setLeaving(ids)),
    onApplied: (listener: () => void) => (applied = listener, nothing),
  };
  const after = (_ms: number, fire: () => void) => (queueMicrotask(() => (meanwhile(model, fire), applied())), nothing);
  const services = { controller, io: { clock: { mono: () => 0 }, timers: { after } } };
  const context = { services, deadline: { at: 1_000 }, whenInterrupted: () => nothing } as unknown as RequestContext;
  return errorName((await unregisterBroker.handle({ brokerId }, context) as UnregisterBrokerResponse).errorCode);
}

test("UnregisterBroker succeeds only when the node is gone", async () => {
  expect(await unregister(2, (model) => model.run({ kind: "removeNode", id: nodeId(2) }))).toBe("NONE");
  expect(await unregister(2, (_, timeOut) => timeOut())).toBe("REQUEST_TIMED_OUT");
  expect(await unregister(2, (model) => model.setLeaving([2], false))).toBe("INVALID_REQUEST");
});

test("UnregisterBroker refuses an unknown broker, and one that a topic needs", async () => {
  for (const id of [-1, 3]) expect(await unregister(id, () => {})).toBe("BROKER_ID_NOT_REGISTERED");
  expect(await unregister(2, () => {}, 2)).toBe("INVALID_REQUEST");
});
