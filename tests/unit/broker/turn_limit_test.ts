import { expect, test } from "bun:test";
import { handler } from "../../../lib/broker/handler.ts";
import { type EchoCall, EchoDesk, echoReplies, echoRequest } from "./echo.ts";
import { fakePort } from "../../support/broker/fake_socket.ts";
import { join } from "../../support/broker/harness.ts";

/** Returns a broker with a limit of 50 ms per turn. Each request takes 20 ms. */
function slowBroker() {
  const desk = new EchoDesk();
  const slow = handler({
    ...desk.handler,
    handle(request: EchoCall, context) {
      broker.time.advance(20);
      return desk.handler.handle(request, context);
    },
  });
  const broker = fakePort([slow], { turnMsMax: 50 });
  return { desk, ...broker };
}

test("requests wait for the next turn of the event loop if this turn has taken too long, and all are answered in order", async () => {
  const { desk, time, connect } = slowBroker();
  const sockets = Array.from({ length: 10 }, () => connect());
  for (const socket of sockets) socket.deliver(join([echoRequest(1, "now"), echoRequest(2, "now")]));
  expect(desk.started.length).toBe(3);

  const startedAtTurn: number[] = [];
  const watch = (): void => {
    startedAtTurn.push(desk.started.length);
    if (desk.started.length < 20 && startedAtTurn.length < 100) time.timers.soon(watch);
  };
  watch();
  await time.settle();
  // Three requests reach the limit. One more can start before the measurement of the turn begins.
  expect(Math.max(...startedAtTurn.slice(1).map((count, turn) => count - startedAtTurn[turn]!))).toBe(4);
  for (const socket of sockets) {
    expect(echoReplies(join(socket.written)).map(({ correlationId }) => correlationId)).toEqual([1, 2]);
    expect(socket.isPaused).toBe(false);
  }
});

test("a connection that closes while it waits for the next turn leaves nothing behind", async () => {
  const { desk, time, connect, server } = slowBroker();
  const sockets = Array.from({ length: 5 }, () => connect());
  for (const socket of sockets) socket.deliver(echoRequest(1, "now"));
  sockets[3]!.destroy();
  await time.settle();
  expect(desk.started.length).toBe(4);
  expect(server.stats.buffers.pieces).toBe(0);
});
