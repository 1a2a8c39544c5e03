import { describe, expect, test } from "bun:test";
import { EchoDesk, echoReplies, echoRequest } from "./echo.ts";
import { correlationIdOf, join, openPort } from "../../support/broker/harness.ts";

describe("KafkaServer on real sockets", () => {
  test("serves pipelined requests of all sizes in order", async () => {
    const desk = new EchoDesk();
    await using broker = await openPort([desk.handler]);
    const client = await broker.connect();
    const sizes = Array.from({ length: 300 }, (_, i) => i % 50 === 0 ? 1_500_000 : i % 7 * 100);
    client.send(...sizes.map((paddingBytes, i) => echoRequest(i, "now", { paddingBytes, replyBytes: i % 60 === 0 ? 700_000 : 10 })));
    await client.receive(sizes.length);
    expect(client.frames.map(correlationIdOf)).toEqual(sizes.map((_, i) => i));
    expect(broker.server.stats.buffers.pieces).toBe(0);
    expect(broker.server.stats.budget).toMatchObject({ heldBytes: 0, partialBytes: 0 });
  });

  test("limits the memory for a client that never reads its replies, and serves other clients", async () => {
    const desk = new EchoDesk();
    await using broker = await openPort([desk.handler]);
    const [deaf, good] = [await broker.connect({ isReading: false }), await broker.connect()];
    deaf.send(...Array.from({ length: 2000 }, (_, i) => echoRequest(i, "now", { replyBytes: 500_000 })));
    let answered = -1;
    // Continues until the broker stops handling requests of the client that does not read.
    for (let turns = 0; turns < 20 || answered !== desk.started.length - turns; turns++) {
      answered = desk.started.length - turns;
      good.send(echoRequest(turns, "now"));
      await good.receive(turns + 1);
    }
    expect(good.isClosed).toBe(false);
    // 8 MiB of unsent bytes, plus the socket buffers of the operating system.
    expect(desk.buffersHeld).toBeLessThan(20);
    expect(desk.started.length).toBeLessThan(2000);
    deaf.close();
    const received = good.frames.length;
    good.send(echoRequest(1, "now"));
    await good.receive(received + 1);
    expect(desk.buffersHeld).toBe(0);
  });

  test("closes the connection of an HTTP client", async () => {
    await using broker = await openPort([new EchoDesk().handler]);
    const client = await broker.connect();
    client.send(new TextEncoder().encode("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"));
    await client.closed();
    expect(broker.lines[0]).toContain("the bytes look like HTTP (peer 127.0.0.1:");
  });

  test("sends finished replies before it closes because of invalid bytes", async () => {
    const desk = new EchoDesk();
    await using broker = await openPort([desk.handler]);
    const client = await broker.connect();
    client.send(join([echoRequest(1, "now"), echoRequest(2, "now"), new Uint8Array([0xff, 0xff, 0xff, 0xff])]));
    await client.closed();
    expect(client.frames.map(correlationIdOf)).toEqual([1, 2]);
  });

  test("closes connections above the limit at once", async () => {
    await using broker = await openPort([new EchoDesk().handler], { connectionsPerIpMax: 3 });
    const clients = [await broker.connect(), await broker.connect(), await broker.connect()];
    for (const client of clients) {
      client.send(echoRequest(7, "now"));
      await client.receive(1);
      expect(echoReplies(join([new Uint8Array([0, 0, 0, client.frames[0]!.length]), client.frames[0]!]))[0]!.correlationId).toBe(7);
    }
    const refused = await broker.connect();
    await refused.closed();
    expect(broker.server.stats).toMatchObject({ connections: 3, refused: 1 });
  });

  test("closes all connections while other brokers serve the clients", async () => {
    await using broker = await openPort([new EchoDesk().handler]);
    const [before, other] = [await broker.connect(), await broker.connect()];
    broker.server.refuseClients("the disk does not respond");
    broker.server.refuseClients("the metadata is outdated");
    broker.server.acceptClients("the metadata is outdated");
    await Promise.all([before.closed(), other.closed()]);
    await (await broker.connect()).closed();
    broker.server.acceptClients("the disk does not respond");
    const after = await broker.connect();
    after.send(echoRequest(7, "now"));
    await after.receive(1);
    expect(broker.server.stats).toMatchObject({ connections: 1, refused: 1 });
  });
});
