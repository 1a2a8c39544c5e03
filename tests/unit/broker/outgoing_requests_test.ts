/** Tests the requests that a node forwards to another node, with a connection that the test controls. */
import { expect, test } from "bun:test";
import type { Forward } from "../../../lib/broker/forwarding/messages.ts";
import { type ForwardedBy, OutgoingRequests } from "../../../lib/broker/forwarding/outgoing.ts";
import { NO_REPLY } from "../../../lib/broker/handler.ts";
import type { PeerNetwork } from "../../../lib/peers/mod.ts";
import { DecodeError, type Infer, nodeId, Produce, ZERO_UUID } from "../../../lib/protocol/mod.ts";

function setUp() {
  const responders: ((response: Infer<typeof Forward.response>) => void)[] = [];
  const connection = { isOpen: true, request: (_api: unknown, _draft: unknown, respond: () => void) => responders.push(respond) };
  const network = { perNode: () => new Map([[nodeId(2), connection]]), context: { settings: { messageBytesMax: 1 << 20 } } };
  const outgoing = new OutgoingRequests(network as unknown as PeerNetwork);
  const closeReasons: string[] = [];
  const context = {
    closeConnection: (why: string) => closeReasons.push(why),
    apiVersion: 9,
    clientId: "test",
    connection: { id: 1, listener: "PLAINTEXT", onlyBroker: null, remote: { host: "10.0.0.7", port: 1 } },
    deadline: { op: "test", at: 1_000 },
    services: { io: { clock: { mono: () => 0 } }, controller: { image: { index: 1 } } },
  } as unknown as ForwardedBy;
  const produce = (bytes: number) => {
    const topicData = [{ name: "orders", topicId: ZERO_UUID, partitionData: [{ index: 0, records: new Uint8Array(bytes) }] }];
    return outgoing.send(nodeId(2), Produce, { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData }, context).response;
  };
  return { responders, closeReasons, produce };
}

test("a forwarded request fails if its response cannot be decoded", async () => {
  const { responders, produce } = setUp();
  const response = produce(100);
  responders[0]!({ response: new Uint8Array(9), isCounted: false, problem: null });
  expect(await response.catch((error: unknown) => error)).toBeInstanceOf(DecodeError);
});

test("a request that is too large for the connection between nodes disconnects only its own client", async () => {
  const { responders, closeReasons, produce } = setUp();
  const response = produce(1 << 20);
  expect([responders.length, closeReasons]).toEqual([0, [expect.stringContaining("the request has")]]);
  expect(await response).toBe(NO_REPLY);
  void produce(900_000);
  expect([responders.length, closeReasons.length]).toEqual([1, 1]);
});
