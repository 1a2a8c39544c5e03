/** Tests the requests that other nodes forward to a broker, with a connection that the test controls. */
import { expect, test } from "bun:test";
import { IncomingRequests } from "../../../lib/broker/mod.ts";
import { Forward, Proceed, Release } from "../../../lib/broker/forwarding/messages.ts";
import type { RequestContext } from "../../../lib/broker/handler.ts";
import type { IncomingConnection, PeerNetwork } from "../../../lib/peers/mod.ts";
import { type Draft, encode, type Message, nodeId, PEER_VERSIONS, Reader, Writer } from "../../../lib/protocol/mod.ts";
import { type EchoCall, EchoDesk, echoReplies, echoRequest } from "./echo.ts";
import { fakePort } from "../../support/broker/fake_socket.ts";
import { join } from "../../support/broker/harness.ts";

/** @param workMs time that each request takes. That of an API without pipelining follows after an `await`. */
function setUp(workMs = 0) {
  const desk = new EchoDesk();
  const work = async (request: EchoCall, context: RequestContext) => {
    await null;
    port.time.advance(workMs);
    return desk.solo.handle(request, context);
  };
  const slow: typeof desk.handler.handle = (request, context) => (port.time.advance(workMs), desk.handler.handle(request, context));
  const port = workMs === 0
    ? fakePort([desk.handler, desk.solo])
    : fakePort([{ ...desk.handler, handle: slow }, { ...desk.solo, handle: work }], { turnMsMax: 50 });
  const incoming = new IncomingRequests({ handle() {}, context: { settings: { messageBytesMax: 1 << 20 } } } as unknown as PeerNetwork);
  incoming.serve(port.server);
  const answers: string[] = [];
  const connection = {
    nodeId: nodeId(2),
    respond(_api: unknown, id: number, { response, isCounted, problem }: Draft<typeof Forward.response>) {
      const replies = response === null ? [] : echoReplies(join(response as Uint8Array[]));
      answers.push(
        [id, ...replies.map(({ text }) => text), isCounted ? "counted" : "", problem ?? ""].filter((part) => part !== "").join(" "),
      );
    },
  } as unknown as IncomingConnection;
  incoming.onOpen(connection);
  const receive = <Fields>(message: Message<unknown, Fields>, id: number, fields: Fields): void => {
    const writer = new Writer();
    const version = PEER_VERSIONS.maxVersion;
    encode(message, version, fields, writer);
    incoming.onRequest(connection, { apiKey: message.apiKey!, apiVersion: version, correlationId: id }, new Reader(writer.finishJoined()));
  };
  return {
    ...{ desk, answers, backpressure: port.backpressure, server: port.server, time: port.time },
    forward(id: number, request: Uint8Array, connection = 1): void {
      const client = { connection, listener: "PLAINTEXT", isForwardingListener: true, host: "10.0.0.7", port: 1 };
      receive(Forward.request, id, { id, ...client, metadataIndex: 0, budgetMs: 1_000, request });
    },
    proceed: (id: number) => receive(Proceed, id, { id }),
    release: (id: number) => receive(Release, id, { id }),
    setUnsentBytes(unsentBytes: number): void {
      Object.assign(connection, { unsentBytes });
      if (unsentBytes === 0) incoming.onWritable(connection);
    },
    close: () => incoming.onClose(connection),
  };
}

test("requests that append records wait for a slow disk in order, and others do not", () => {
  const { desk, backpressure, forward, answers } = setUp();
  backpressure.set(true);
  forward(1, echoRequest(0, "now"));
  forward(2, echoRequest(0, "silent"));
  forward(3, echoRequest(0, "now", { isSolo: true }), 2);
  expect(answers).toEqual(["3 now counted"]);
  backpressure.set(false);
  expect([desk.started, answers]).toEqual([["now", "now", "silent"], ["3 now counted", "1 now counted", "2"]]);
});

test("a response counts for the memory limits until the client has received it, or the other node is lost", async () => {
  const { desk, forward, release, close } = setUp();
  forward(1, echoRequest(0, "now"));
  forward(2, echoRequest(0, "now"));
  forward(3, echoRequest(0, "later", { isSolo: true }));
  expect(desk.buffersHeld).toBe(2);
  release(1);
  expect(desk.buffersHeld).toBe(1);
  close();
  expect([desk.buffersHeld, desk.contexts[2]!.isGone]).toEqual([0, true]);
  desk.parked[0]!();
  await Promise.resolve();
  expect(desk.buffersHeld).toBe(0);
});

test("a waiting request ends early when its sender needs the response", () => {
  const { desk, forward, proceed } = setUp();
  forward(1, echoRequest(0, "later"));
  const ended: string[] = [];
  const context = desk.contexts[0]!;
  context.whenInterrupted(() => ended.push("waiting"));
  context.whenInterrupted(() => ended.push("cancelled")).cancel();
  proceed(1);
  context.whenInterrupted(() => ended.push("late"));
  expect([ended, context.isGone]).toEqual([["waiting", "late"], false]);
});

test("after a request that this node cannot read, the sender must disconnect the client", () => {
  const { forward, answers } = setUp();
  forward(1, echoRequest(0, "now", { version: 2 }).with(5, 99));
  expect(answers).toEqual(["1 API key 867 is not supported"]);
});

test("a node that refuses clients ends their forwarded requests, but not the requests of other nodes", async () => {
  const { desk, backpressure, server, forward, release, answers } = setUp();
  forward(1, echoRequest(0, "now"));
  forward(2, echoRequest(0, "later"));
  forward(3, echoRequest(0, "later", { isSolo: true }), 0);
  backpressure.set(true);
  forward(4, echoRequest(0, "silent"));
  server.refuseClients("stalled");
  forward(5, echoRequest(0, "silent"));
  expect(answers.splice(0)).toEqual(["1 now counted", "2 stalled", "4 stalled", "5 stalled"]);
  // The first response may still be in the socket's queue.
  expect(desk.buffersHeld).toBe(1);
  release(1);

  server.acceptClients("stalled");
  backpressure.set(false);
  for (const complete of desk.parked) complete();
  await Promise.resolve();
  forward(6, echoRequest(0, "now"));
  expect([desk.started, answers, desk.buffersHeld]).toEqual([["now", "later", "later", "now"], ["3 later counted", "6 now counted"], 2]);
});

// The sender closes the connection of all its clients if it receives a response that belongs to no request.
test("a request that has timed out gets no second response when its handler fails later", () => {
  const { desk, time, forward, answers } = setUp();
  forward(1, echoRequest(0, "silent later"));
  time.advance(3_000);
  expect(answers.splice(0)).toEqual([expect.stringContaining("1 REQUEST_TIMED_OUT")]);
  desk.contexts[0]!.closeConnection("the append has failed");
  expect(answers).toEqual([]);
});

test("a response that is too large for the connection between nodes disconnects only its own client", () => {
  const { desk, forward, release, answers } = setUp();
  forward(1, echoRequest(0, "now", { replyBytes: 1 << 20 }));
  forward(2, echoRequest(0, "now", { replyBytes: 900_000 }));
  expect(answers).toEqual([expect.stringContaining("1 counted the response has"), "2 now counted"]);
  release(1);
  expect(desk.buffersHeld).toBe(1);
});

test.each([false, true])("expensive requests that arrive together leave time for other work (after an await: %p)", async (isSolo) => {
  const { desk, time, forward } = setUp(20);
  for (let id = 1; id <= 20; id++) forward(id, echoRequest(0, "now", { isSolo }), id);
  let startedInTurn = 0;
  time.timers.soon(() => startedInTurn = desk.started.length);
  await time.settle();
  expect([startedInTurn <= 4, desk.started.length]).toEqual([true, 20]);
});

test("a light client goes ahead of a heavy one on the same connection, whose requests keep their order", async () => {
  const { time, forward, answers } = setUp(20);
  const heavy = [1, 2, 3, 4, 5];
  for (const id of heavy) forward(id, echoRequest(0, "now", { paddingBytes: 100_000 }));
  forward(9, echoRequest(0, "now"), 2);
  await time.settle();
  expect(answers.map((answer) => parseInt(answer))).toEqual([1, 9, 2, 3, 4, 5]);
});

test("no request starts while the other node has many responses to read", async () => {
  const { desk, time, forward, setUnsentBytes } = setUp();
  setUnsentBytes(20 << 20);
  forward(1, echoRequest(0, "now"));
  await time.settle();
  expect(desk.started).toEqual([]);
  setUnsentBytes(0);
  await time.settle();
  expect(desk.started).toEqual(["now"]);
});
