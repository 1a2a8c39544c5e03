import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { handler } from "../../../lib/broker/handler.ts";
import { apiVersions } from "../../../lib/broker/handlers/api_versions.ts";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { kafkaLimits } from "../../../lib/node/mod.ts";
import { encodeRequest, Produce, Writer } from "../../../lib/protocol/mod.ts";
import { EchoDesk, echoReplies, echoRequest } from "./echo.ts";
import { type FakePort, fakePort, type FakeSocket } from "../../support/broker/fake_socket.ts";
import { join } from "../../support/broker/harness.ts";
import { anyone } from "../../../lib/broker/security/access/rules.ts";

function port(limits: Parameters<typeof fakePort>[1] = {}) {
  const desk = new EchoDesk();
  return { desk, ...fakePort([desk.handler, desk.solo], limits) };
}

const repliesOf = (socket: FakeSocket) => echoReplies(join(socket.written));
const encode = (text: string) => new TextEncoder().encode(text);

function expectNothingHeld({ server }: FakePort, desk: EchoDesk): void {
  expect(server.stats.buffers.pieces).toBe(0);
  expect(server.stats.budget).toMatchObject({ heldBytes: 0, partialBytes: 0, waiting: 0 });
  expect(server.stats.unsentBytes).toBe(0);
  if (server.stats.connections === 0) expect(server.stats.connectionBytes).toBe(0);
  expect(desk.buffersHeld).toBe(0);
}

describe("Connection", () => {
  test("sends replies in the order of the requests, for any chunk sizes, latencies, disk pauses and requests without reply", async () => {
    const request = fc.record({
      how: fc.constantFrom("now", "later", "later", "reject", "throw", "silent"),
      replyBytes: fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 40_000 })),
      paddingBytes: fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 3_000 }), fc.integer({ min: 60_000, max: 300_000 })),
    });
    // No bias: a stream of zeros would deliver megabytes one byte at a time.
    const choices = fc.infiniteStream(fc.noBias(fc.nat()));
    await fc.assert(
      fc.asyncProperty(fc.array(request, { minLength: 1, maxLength: 30 }), choices, async (requests, choice) => {
        const broker = port({ requestsInFlightMax: 5, inFlightBytesSoft: 100_000, unsentBytesMax: 50_000 });
        const { desk, time } = broker;
        const next = (below: number) => choice.next().value % below;
        const socket = broker.connect();
        socket.window = 0;
        const bytes = join(requests.map(({ how, ...sizes }, i) => echoRequest(i, how, sizes)));
        const silent = requests.filter(({ how }) => how === "silent").length;
        for (let at = 0, steps = 0; repliesOf(socket).length < requests.length - silent || desk.started.length < requests.length; steps++) {
          expect(steps).toBeLessThan(20_000);
          if (at < bytes.length && !socket.isPaused && next(2) === 0) {
            const size = [1, 7, 1000, 70_000, bytes.length][next(5)]!;
            socket.deliver(bytes.subarray(at, at + size));
            at += size;
          }
          if (desk.parked.length > 0 && next(2) === 0) desk.parked.splice(next(desk.parked.length), 1)[0]!();
          if (next(2) === 0) socket.read([1, 100, 30_000][next(3)]!);
          if (next(4) === 0) broker.backpressure.set(next(2) === 0);
          await time.settle();
          expect(desk.parked.length).toBeLessThanOrEqual(5);
        }
        broker.backpressure.set(false);
        socket.read(Infinity);
        await time.settle();
        expect(desk.started).toEqual(requests.map(({ how }) => how));
        const replies = repliesOf(socket);
        const expected = requests.map(({ how, replyBytes }, correlationId) => ({ how, replyBytes, correlationId })).filter(({ how }) =>
          how !== "silent"
        );
        expect(replies.map(({ correlationId }) => correlationId)).toEqual(expected.map(({ correlationId }) => correlationId));
        replies.forEach(({ text, payloadBytes }, i) => {
          const { how, replyBytes } = expected[i]!;
          if (how === "throw" || how === "reject") expect(text).toStartWith("UNKNOWN_SERVER_ERROR");
          else expect({ text, payloadBytes }).toEqual({ text: how, payloadBytes: replyBytes });
        });
        expectNothingHeld(broker, desk);
        socket.destroy();
        expect(broker.server.stats.connections).toBe(0);
      }),
      { numRuns: 60 },
    );
  }, 60_000);

  test("continues reading if the socket accepts more reply bytes than the limit at once", async () => {
    const broker = port({ unsentBytesMax: 50_000 });
    const socket = broker.connect();
    // The first two replies together exceed the limit. The third request has already arrived.
    const requests = [29_037, 20_920, 0].map((replyBytes) => ({ replyBytes, paddingBytes: 0 }));
    socket.deliver(join(requests.map((sizes, i) => echoRequest(i, "now", sizes))));
    await broker.time.settle();
    expect(repliesOf(socket).map(({ correlationId }) => correlationId)).toEqual([0, 1, 2]);
    expect(socket.isPaused).toBe(false);
    socket.destroy();
  });

  test("releases all memory when the connection is lost at any moment", async () => {
    const request = fc.record({ how: fc.constantFrom("now", "later", "silent"), paddingBytes: fc.integer({ min: 0, max: 200_000 }) });
    await fc.assert(
      fc.asyncProperty(fc.array(request, { minLength: 1, maxLength: 12 }), fc.nat(), fc.boolean(), async (requests, cut, reads) => {
        const broker = port({ requestsInFlightMax: 4, inFlightBytesSoft: 100_000 });
        const { desk, time } = broker;
        const socket = broker.connect();
        if (!reads) socket.window = 10;
        const bytes = join(requests.map(({ how, paddingBytes }, i) => echoRequest(i, how, { paddingBytes, replyBytes: 100 })));
        const end = cut % (bytes.length + 1);
        for (let at = 0; at < end && !socket.isPaused; at += 50_000) socket.deliver(bytes.subarray(at, Math.min(end, at + 50_000)));
        await time.settle();
        socket.destroy();
        for (const answer of desk.parked) answer();
        await time.settle();
        expectNothingHeld(broker, desk);
      }),
      { numRuns: 100 },
    );
  });

  test("calls whenInterrupted() listeners once after a disconnect, and later ones at once", async () => {
    const { desk, ...broker } = port();
    const socket = broker.connect();
    socket.deliver(echoRequest(1, "later"));
    socket.deliver(echoRequest(2, "later"));
    const told: string[] = [];
    const [first, second] = desk.contexts;
    first!.whenInterrupted(() => told.push("first"));
    second!.whenInterrupted(() => told.push("second")).cancel();
    expect([first!.isGone, told]).toEqual([false, []]);
    socket.destroy();
    second!.whenInterrupted(() => told.push("late"));
    expect([first!.isGone, second!.isGone, told]).toEqual([true, true, ["first", "late"]]);
  });

  test("reads requests that arrive one byte at a time", async () => {
    const { desk, time, ...broker } = port();
    const socket = broker.connect();
    const bytes = join([echoRequest(1, "now"), echoRequest(-5, "now", { paddingBytes: 20 })]);
    for (let i = 0; i < bytes.length; i++) socket.deliver(bytes.subarray(i, i + 1));
    await time.settle();
    expect(repliesOf(socket).map(({ correlationId }) => correlationId)).toEqual([1, -5]);
    expect(desk.started.length).toBe(2);
  });

  test("sends the replies of one event-loop turn in one write", async () => {
    const { time, desk, ...broker } = port();
    const socket = broker.connect();
    socket.deliver(join(Array.from({ length: 50 }, (_, i) => echoRequest(i, "now"))));
    expect(socket.written.length).toBe(1);
    socket.deliver(join(Array.from({ length: 50 }, (_, i) => echoRequest(i, "later"))));
    for (const answer of desk.parked) answer();
    await time.settle();
    expect(socket.written.length).toBe(2);
    expect(repliesOf(socket).length).toBe(100);
  });

  test("stops reading at the limit of requests in progress, and continues with the bytes it had received", async () => {
    const { desk, time, ...broker } = port({ requestsInFlightMax: 10 });
    const socket = broker.connect();
    socket.deliver(join(Array.from({ length: 35 }, (_, i) => echoRequest(i, "later"))));
    await time.settle();
    expect(desk.parked.length).toBe(10);
    expect(socket.isPaused).toBe(true);
    let most = 0;
    while (repliesOf(socket).length < 35) {
      desk.parked.shift()!();
      await time.settle();
      most = Math.max(most, desk.parked.length);
    }
    expect(most).toBeLessThanOrEqual(10);
    expect(socket.isPaused).toBe(false);
  });

  test("does not read requests that append records while the disk is too slow, but all others", async () => {
    const broker = port();
    const { desk, time, backpressure } = broker;
    const [first, second, other, gone] = [broker.connect(), broker.connect(), broker.connect(), broker.connect()];
    backpressure.set(true);
    first.deliver(join([echoRequest(0, "now"), echoRequest(1, "now")]));
    second.deliver(echoRequest(2, "now"));
    gone.deliver(echoRequest(3, "now"));
    other.deliver(join([echoRequest(4, "now", { isSolo: true }), echoRequest(5, "now", { isSolo: true })]));
    await time.settle();
    gone.destroy();
    expect([first, second, other].map((socket) => repliesOf(socket).length)).toEqual([0, 0, 2]);
    expect([first, second, other].map(({ isPaused }) => isPaused)).toEqual([true, true, false]);
    backpressure.set(false);
    await time.settle();
    expect([first, second].map((socket) => repliesOf(socket).length)).toEqual([2, 1]);
    expect([first, second].map(({ isPaused }) => isPaused)).toEqual([false, false]);
    for (const socket of [first, second, other]) socket.destroy();
    expectNothingHeld(broker, desk);
  });

  test("clients with incomplete requests do not block clients with complete ones, and are passed over if others need the memory", async () => {
    const { time, ...broker } = port({ inFlightBytesSoft: 100_000, inFlightBytesResume: 60_000, inFlightBytesHard: 4_000_000 });
    const stuck = Array.from({ length: 5 }, () => broker.connect());
    const large = echoRequest(1, "now", { paddingBytes: 200_000 });
    for (const socket of stuck) {
      socket.deliver(large.subarray(0, 70_000));
      await time.settle();
    }
    const whole = broker.connect();
    whole.deliver(echoRequest(2, "now"));
    await time.settle();
    whole.deliver(echoRequest(3, "now"));
    await time.settle();
    expect(repliesOf(whole).map(({ correlationId }) => correlationId)).toEqual([2, 3]);
    const inParts = broker.connect();
    inParts.deliver(large.subarray(0, 70_000));
    await time.settle();
    expect(inParts.isPaused).toBe(true);
    for (let second = 0; second < 10 && inParts.isPaused; second++) {
      time.advance(1_050);
      await time.settle();
    }
    inParts.deliver(large.subarray(70_000));
    await time.settle();
    expect(repliesOf(inParts).length).toBe(1);
    // They may only have had a long pause.
    stuck[1]!.deliver(large.subarray(70_000));
    expect([repliesOf(stuck[1]!).length, broker.lines]).toEqual([1, []]);
    for (let second = 0; second < 80; second++) {
      time.advance(1_000);
      await time.settle();
    }
    expect(stuck.map(({ isClosed }) => isClosed)).toEqual([true, false, true, true, true]);
  });

  describe("while incomplete requests fill the memory,", () => {
    const limits = { inFlightBytesSoft: 100_000, inFlightBytesResume: 60_000, inFlightBytesHard: 4_000_000 };
    const large = echoRequest(2, "now", { paddingBytes: 120_000, isSolo: true });

    test.each([
      ["has no request to send", 0],
      ["must wait for the disk", 1_000],
    ])("a client that %s does not block the others", async (_, nextRequestBytes) => {
      const { time, desk, ...broker } = port(limits);
      const [first, second] = [broker.connect(), broker.connect()];
      first.deliver(echoRequest(1, "later", { paddingBytes: 110_000 }));
      first.deliver(echoRequest(2, "now", { paddingBytes: 2_000 }).subarray(0, nextRequestBytes));
      second.deliver(large.subarray(0, 70_000));
      expect([first.isPaused, second.isPaused]).toEqual([true, true]);
      broker.backpressure.set(true);
      desk.parked[0]!();
      await time.settle();
      expect(second.isPaused).toBe(false);
      second.deliver(large.subarray(70_000));
      expect(repliesOf(second).length).toBe(1);
    });

    test("a client has the full time for each request that may exceed the limit", async () => {
      const { time, ...broker } = port(limits);
      const [prompt, other] = [broker.connect(), broker.connect()];
      prompt.deliver(large.subarray(0, -100));
      await time.settle();
      prompt.deliver(large.subarray(-100));
      time.advance(900);
      other.deliver(large.subarray(0, 65_000));
      prompt.deliver(large.subarray(0, 65_000));
      await time.settle();
      other.deliver(join([large.subarray(65_000), large.subarray(0, 65_000)]));
      await time.settle();
      expect([prompt.isPaused, other.isPaused]).toEqual([false, true]);
      time.advance(200);
      await time.settle();
      expect([prompt.isClosed, other.isPaused]).toEqual([false, true]);
    });
  });

  test("limits the unsent bytes of all clients together, and still serves clients that read", async () => {
    const { time, ...broker } = port({ unsentBytesMax: 1000, unsentBytesTotal: 5000, unsentBytesScarce: 100 });
    const request = echoRequest(1, "now", { replyBytes: 300 });
    const sockets = Array.from({ length: 50 }, () => broker.connect());
    for (const socket of sockets) {
      socket.window = 0;
      for (let i = 0; i < 100 && !socket.isPaused; i++) {
        socket.deliver(request);
        await time.settle();
      }
      expect(socket.isPaused).toBe(true);
    }
    // Each client may exceed its limit by one reply.
    expect(broker.server.stats.unsentBytes).toBeLessThan(5000 + 50 * 400);
    const reader = broker.connect();
    for (let i = 0; i < 10; i++) reader.deliver(request);
    await time.settle();
    expect(repliesOf(reader).length).toBe(10);
    for (const socket of sockets) {
      socket.read(1_000_000);
      await time.settle();
      expect(socket.isPaused).toBe(false);
      socket.destroy();
    }
    expect(broker.server.stats.unsentBytes).toBe(0);
  });

  test("limits the unsent bytes of a client that does not read, then disconnects it", async () => {
    const { desk, time, ...broker } = port({ unsentBytesMax: 1000, drainMs: 30_000 });
    const socket = broker.connect();
    socket.window = 100;
    const request = echoRequest(1, "now", { replyBytes: 300 });
    for (let i = 0; i < 100 && !socket.isPaused; i++) socket.deliver(request);
    expect(socket.isPaused).toBe(true);
    expect(desk.started.length).toBeLessThan(6);
    time.advance(29_000);
    socket.read(50);
    time.advance(29_000);
    expect(socket.isClosed).toBe(false);
    time.advance(1_100);
    expect(socket.isClosed).toBe(true);
    expect(broker.lines[0]).toMatch(
      /^Closed a connection: the client read none of \d+ bytes of replies within 30000 ms \(peer 10\.0\.0\.1:\d+\)$/,
    );
    expect(desk.buffersHeld).toBe(0);
  });

  test("closes if the header of a request does not arrive within 5 s", () => {
    const broker = port();
    const socket = broker.connect();
    socket.deliver(new Uint8Array([0, 0, 1]));
    time(broker, 4_900);
    expect(socket.isClosed).toBe(false);
    time(broker, 200);
    expect(socket.isClosed).toBe(true);
    expect(broker.lines[0]).toContain("the header of a request did not arrive within 5000 ms");
    expectNothingHeld(broker, broker.desk);
  });

  test("closes if a request arrives at less than 1 KiB/s", () => {
    const broker = port();
    const bytes = echoRequest(1, "now", { paddingBytes: 200_000 });
    const [slow, steady] = [broker.connect(), broker.connect()];
    slow.deliver(bytes.subarray(0, 100));
    steady.deliver(bytes.subarray(0, 100));
    for (let second = 1; second <= 100 && !steady.isClosed; second++) {
      slow.deliver(bytes.subarray(100 + second, 101 + second));
      steady.deliver(bytes.subarray(100 + (second - 1) * 1200, 100 + second * 1200));
      time(broker, 1000);
      if (second === 34) expect(slow.isClosed).toBe(false);
    }
    expect(slow.isClosed).toBe(true);
    expect(steady.isClosed).toBe(false);
    steady.deliver(bytes.subarray(100 + 100 * 1200));
    expect(repliesOf(steady).length).toBe(1);
  });

  test("closes after 10 idle minutes, but not while it waits for a reply", () => {
    const broker = port();
    const [idle, waiting] = [broker.connect(), broker.connect()];
    idle.deliver(echoRequest(1, "now"));
    waiting.deliver(echoRequest(1, "later"));
    time(broker, 599_000);
    expect(idle.isClosed).toBe(false);
    time(broker, 2_000);
    expect(idle.isClosed).toBe(true);
    expect(waiting.isClosed).toBe(false);
  });

  test("starts the idle timeout at the last reply, even after a long request", async () => {
    const broker = port();
    const socket = broker.connect();
    socket.deliver(echoRequest(1, "later"));
    time(broker, 1_190_000);
    broker.desk.parked.shift()!();
    await Promise.resolve();
    time(broker, 599_000);
    expect([repliesOf(socket).length, socket.isClosed]).toEqual([1, false]);
    time(broker, 602_000);
    expect(socket.isClosed).toBe(true);
  });

  test.each([
    ["a TLS hello", new Uint8Array([0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3]), "the bytes look like TLS"],
    ["an HTTP request", encode("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"), "the bytes look like HTTP"],
    ["a negative length", new Uint8Array([0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0]), "Cannot read a frame of -1 bytes"],
    ["a length of 0", new Uint8Array(4), "Cannot read a frame of 0 bytes"],
    ["a length above the limit", new Uint8Array([0x06, 0x40, 0, 1]), "Cannot read a frame of 104857601 bytes"],
    ["an unknown API", new Uint8Array([0, 0, 0, 10, 0x7f, 0xff, 0, 0, 0, 0, 0, 1, 0xff, 0xff]), "API key 32767 is not supported"],
    [
      "an unsupported version",
      new Uint8Array([0, 0, 0, 10, 0x03, 0x84, 0, 9, 0, 0, 0, 1, 0xff, 0xff]),
      "Echo v9 is not supported, only versions 1 to 2 are",
    ],
    ["a header without client id", new Uint8Array([0, 0, 0, 8, 0x03, 0x84, 0, 1, 0, 0, 0, 1]), "Cannot decode request header"],
    ["a body that ends early", new Uint8Array([0, 0, 0, 10, 0x03, 0x84, 0, 1, 0, 0, 0, 1, 0xff, 0xff]), "Cannot decode EchoRequest v1"],
  ])("closes on %s, logs the reason and the client, and still serves other clients", async (_what, bytes, why) => {
    const broker = port();
    const [bad, good] = [broker.connect("10.1.2.3"), broker.connect()];
    bad.deliver(bytes);
    expect(bad.isClosed).toBe(true);
    expect(broker.lines.length).toBe(1);
    expect(broker.lines[0]).toContain(why);
    expect(broker.lines[0]).toContain("(peer 10.1.2.3:");
    good.deliver(echoRequest(1, "now"));
    await broker.time.settle();
    expect(repliesOf(good).length).toBe(1);
    expectNothingHeld(broker, broker.desk);
  });

  test("ignores bytes after the request body, as Kafka does", async () => {
    const broker = port();
    const client = broker.connect();
    const request = echoRequest(1, "now");
    client.deliver(join([new Uint8Array([0, 0, 0, request.length - 4 + 3]), request.subarray(4), new Uint8Array(3)]));
    await broker.time.settle();
    expect(client.isClosed).toBe(false);
    expect(repliesOf(client).length).toBe(1);
  });

  test("never stops the node because of invalid bytes", () => {
    fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 200 }), { maxLength: 10 }), fc.boolean(), (chunks, isFramed) => {
        const broker = port();
        const socket = broker.connect();
        for (const chunk of chunks) {
          socket.deliver(isFramed ? join([new Uint8Array([0, 0, 0, chunk.length]), chunk]) : chunk);
        }
        socket.destroy();
        expect(broker.fatal).toEqual([]);
        expectNothingHeld(broker, broker.desk);
      }),
      { numRuns: 300 },
    );
  });

  test("limits log lines about clients, and logs how many were suppressed", () => {
    const broker = port();
    for (let i = 0; i < 300; i++) broker.connect().deliver(new Uint8Array(4));
    expect(broker.lines.length).toBe(5);
    expect(broker.server.stats.peerEvents.get("badFrame")).toBe(300);
    time(broker, 10_001);
    broker.connect().deliver(new Uint8Array(4));
    expect(broker.lines.slice(5).map((line) => line.replace(/ \(peer.*/, ""))).toEqual([
      "295 Suppressed repeated log lines",
      "Closed a connection: Cannot read a frame of 0 bytes: 8 to 104857600 are accepted",
    ]);
  });

  test("reserves no memory for a large frame before its bytes arrive", () => {
    const broker = port();
    const claim = echoRequest(1, "now", { paddingBytes: 90_000_000 }).slice(0, 1000);
    for (let i = 0; i < 50; i++) broker.connect().deliver(claim);
    expect(broker.server.stats.budget.partialBytes).toBeLessThan(50 * 65_537);
    expect(broker.server.stats.buffers.usedBytes).toBeLessThan(8_000_000);
  });

  test("stops reading above the memory limit for requests, and continues when requests complete", async () => {
    const broker = port({ inFlightBytesSoft: 1_000_000 });
    const sockets = Array.from({ length: 20 }, () => broker.connect());
    const request = echoRequest(1, "later", { paddingBytes: 400_000 });
    const sent = new Map(sockets.map((socket) => [socket, 0]));
    let most = 0;
    for (let round = 0; [...sent.values()].some((bytes) => bytes < request.length); round++) {
      expect(round).toBeLessThan(10_000);
      for (const socket of sockets) {
        const at = sent.get(socket)!;
        if (socket.isPaused || at >= request.length) continue;
        socket.deliver(request.subarray(at, at + 50_000));
        sent.set(socket, at + 50_000);
      }
      const { heldBytes, partialBytes } = broker.server.stats.budget;
      most = Math.max(most, heldBytes + partialBytes);
      if (round % 3 === 2) { for (const answer of broker.desk.parked.splice(0)) answer(); }
      await broker.time.settle();
    }
    for (const answer of broker.desk.parked.splice(0)) answer();
    await broker.time.settle();
    expect(most).toBeLessThan(1_000_000 + 20 * 65_536 + 400_000);
    expect(broker.server.stats.budget.pauses).toBeGreaterThan(0);
    expect(sockets.every((socket) => repliesOf(socket).length === 1)).toBe(true);
    expectNothingHeld(broker, broker.desk);
  });

  test("pauses producers instead of closing them if queued.max.request.bytes is large", async () => {
    const broker = port(kafkaLimits(new NodeSettings(new Map([["queued.max.request.bytes", `${256 << 20}`]])).values, 512 << 20));
    const start = echoRequest(1, "now", { paddingBytes: 1_000_000 }).subarray(0, 65_000);
    const sockets = Array.from({ length: 400 }, () => broker.connect());
    for (const socket of sockets) socket.deliver(start);
    await broker.time.settle();
    expect(sockets.filter(({ isClosed }) => isClosed).length).toBe(0);
    expect(sockets.some(({ isPaused }) => isPaused)).toBe(true);
  });

  test("closes a connection that would exceed the hard memory limit for requests", () => {
    const broker = port({ inFlightBytesSoft: 100_000, inFlightBytesHard: 150_000 });
    const request = echoRequest(1, "later", { paddingBytes: 1_000_000 });
    const socket = broker.connect();
    for (let at = 0; at < request.length && !socket.isClosed; at += 60_000) socket.deliver(request.subarray(at, at + 60_000));
    expect(socket.isClosed).toBe(true);
    expect(broker.lines[0]).toContain("the memory for requests is exhausted");
    expectNothingHeld(broker, broker.desk);
  });

  test("sends an error if the handler exceeds its deadline, and ignores the later result", async () => {
    const { desk, ...broker } = port();
    const socket = broker.connect();
    socket.deliver(join([echoRequest(1, "later"), echoRequest(2, "now")]));
    time(broker, 1900);
    expect(repliesOf(socket)).toEqual([]);
    time(broker, 200);
    await broker.time.settle();
    expect(repliesOf(socket).map(({ correlationId, text }) => [correlationId, text.split(":")[0]])).toEqual([[1, "REQUEST_TIMED_OUT"], [
      2,
      "now",
    ]]);
    expect(broker.server.stats.buffers.pieces).toBe(1); // The handler still uses the request's buffer.
    desk.parked[0]!();
    await broker.time.settle();
    expect(repliesOf(socket).length).toBe(2);
    expectNothingHeld(broker, desk);
  });

  test("stops the node after a broken invariant in a handler", async () => {
    const broker = port();
    const socket = broker.connect();
    socket.deliver(echoRequest(1, "broken"));
    await broker.time.settle();
    expect(broker.fatal.length).toBe(1);
    expect(broker.fatal[0]).toContain("broken by the test");
    expect(socket.isClosed).toBe(true);
    expectNothingHeld(broker, broker.desk);
  });

  describe("starts requests in order:", () => {
    const solo = { isSolo: true };

    test("requests of a pipelined API run at the same time, any other request runs alone", async () => {
      const broker = port();
      const { desk, time } = broker;
      const socket = broker.connect();
      const sent = [{}, {}, solo, solo, {}, {}];
      socket.deliver(join(sent.map((options, at) => echoRequest(at, "later", options))));
      const running: number[] = [];
      while (desk.parked.length > 0) {
        running.push(desk.parked.length);
        for (const answer of desk.parked.splice(0)) answer();
        await time.settle();
      }
      expect(running).toEqual([2, 1, 1, 2]);
      expect(repliesOf(socket).map(({ correlationId }) => correlationId)).toEqual([0, 1, 2, 3, 4, 5]);
      expect(socket.isPaused).toBe(false);
      expectNothingHeld(broker, desk);
    });

    test("a request without a reply holds later ones back until it is done, a failed one does not", async () => {
      const { desk, time, ...broker } = port();
      const socket = broker.connect();
      const sent = ["silent later", "now", "reject", "now", "throw", "now"];
      socket.deliver(join(sent.map((how, at) => echoRequest(at, how, { isSolo: at % 2 === 1 }))));
      await time.settle();
      expect(desk.started).toEqual(["silent later"]);
      desk.parked.shift()!();
      await time.settle();
      expect(desk.started).toEqual(["silent later", "now", "reject"]);
      desk.parked.shift()!();
      await time.settle();
      expect(repliesOf(socket).map(({ correlationId }) => correlationId)).toEqual([1, 2, 3, 4, 5]);
    });

    test("the deadline of a request begins when it starts", async () => {
      const { desk, ...broker } = port();
      const socket = broker.connect();
      socket.deliver(join([echoRequest(1, "later", solo), echoRequest(2, "later", solo)]));
      time(broker, 1_500);
      desk.parked.shift()!();
      await broker.time.settle();
      time(broker, 1_500);
      expect(repliesOf(socket).map(({ text }) => text)).toEqual(["later"]);
      desk.parked.shift()!();
      await broker.time.settle();
      expect(repliesOf(socket).map(({ text }) => text)).toEqual(["later", "later"]);
    });

    test("a large request that waits takes no memory from other connections", async () => {
      const broker = port({ inFlightBytesSoft: 100_000, inFlightBytesResume: 60_000, inFlightBytesHard: 4_000_000 });
      const { desk, time } = broker;
      const large = echoRequest(2, "now", { paddingBytes: 1_000_000 });
      const waiting = Array.from({ length: 5 }, () => broker.connect());
      for (const socket of waiting) {
        socket.deliver(echoRequest(1, "later", solo));
        // The header alone, and with the beginning of the body.
        for (const [from, to] of [[0, 5], [5, 6], [6, 40_000]]) if (!socket.isPaused) socket.deliver(large.subarray(from, to));
        expect(socket.isPaused).toBe(true);
      }
      expect(broker.server.stats.buffers.usedBytes).toBeLessThan(5 * 65_536);
      const other = broker.connect();
      for (let at = 0; at < large.length; at += 50_000) {
        expect(other.isPaused).toBe(false);
        other.deliver(large.subarray(at, at + 50_000));
        await time.settle();
      }
      expect(repliesOf(other).length).toBe(1);
      for (const socket of waiting) socket.destroy();
      for (const answer of desk.parked) answer();
      await time.settle();
      expectNothingHeld(broker, desk);
    });

    test("requests behind one that closes the connection, or behind a client that is gone, are dropped", async () => {
      const broker = port();
      const { desk, time } = broker;
      const [refused, gone] = [broker.connect(), broker.connect()];
      for (const socket of [refused, gone]) socket.deliver(join([echoRequest(1, "later", solo), echoRequest(2, "now")]));
      desk.contexts[0]!.closeConnection("as the test wants it");
      gone.destroy();
      for (const answer of desk.parked) answer();
      await time.settle();
      expect(desk.started).toEqual(["later", "later"]);
      expectNothingHeld(broker, desk);
    });
  });

  test("uses the flexible header for flexible versions", async () => {
    const broker = port();
    const socket = broker.connect();
    socket.deliver(echoRequest(9, "now", { version: 2 }));
    await broker.time.settle();
    expect(echoReplies(join(socket.written), 2)).toEqual([{ correlationId: 9, text: "now", payloadBytes: 0 }]);
  });
});

describe("KafkaServer", () => {
  test("refuses connections above its limits, and accepts new ones after others have closed", () => {
    const broker = port({ connectionsMax: 4, connectionsPerIpMax: 2 });
    const open = [broker.connect("10.0.0.1"), broker.connect("10.0.0.1")];
    expect(refused(broker, "10.0.0.1")).toContain("2 are open from this address");
    open.push(broker.connect("10.0.0.2"), broker.connect("10.0.0.3"));
    expect(refused(broker, "10.0.0.4")).toContain("4 are open");
    open[0]!.destroy();
    const again = broker.connect("10.0.0.1");
    expect(again.isClosed).toBe(false);
    expect(broker.server.stats).toMatchObject({ connections: 4, accepted: 5, refused: 2 });
  });

  test("refuses connections above the rate limit", () => {
    const broker = port({ acceptsPerSecondMax: 3 });
    for (let i = 0; i < 3; i++) broker.connect();
    expect(refused(broker, "10.0.0.1")).toContain("more than 3 were opened within a second");
    time(broker, 400);
    expect(broker.connect().isClosed).toBe(false);
    expect(refused(broker, "10.0.0.1")).toContain("more than 3");
  });

  test("stop() completes requests in progress, starts no new ones, and closes", async () => {
    const broker = port();
    const [busy, idle] = [broker.connect(), broker.connect()];
    busy.deliver(echoRequest(1, "later"));
    const stopped = broker.server.stop({ op: "stop", at: broker.time.clock.mono() + 5000 });
    expect(idle.isClosed).toBe(true);
    expect(busy.isClosed).toBe(false);
    busy.deliver(echoRequest(2, "now"));
    expect(broker.desk.started).toEqual(["later"]);
    broker.desk.parked[0]!();
    await stopped;
    expect(repliesOf(busy).map(({ correlationId }) => correlationId)).toEqual([1]);
    expect(busy.isClosed).toBe(true);
    expect(refused(broker, "10.0.0.9")).toContain("the broker is stopping");
  });

  test("stop() closes busy connections at its deadline", async () => {
    const broker = port();
    const busy = broker.connect();
    busy.deliver(echoRequest(1, "later"));
    const stopped = broker.server.stop({ op: "stop", at: broker.time.clock.mono() + 500 });
    time(broker, 600);
    await stopped;
    expect(busy.isClosed).toBe(true);
  });
});

describe("ApiVersions", () => {
  const ask = async (frame: readonly number[]) => {
    const desk = new EchoDesk();
    const handlers: Parameters<typeof fakePort>[0][number][] = [desk.handler];
    handlers.push(apiVersions(() => handlers));
    const broker = fakePort(handlers);
    const socket = broker.connect();
    socket.deliver(new Uint8Array([0, 0, 0, frame.length, ...frame]));
    await broker.time.settle();
    return Array.from(join(socket.written));
  };
  const LISTED = [0, 0, 0, 2, 0, 18, 0, 0, 0, 5, 0x03, 0x84, 0, 1, 0, 2];

  test("lists all handlers in the order of their API keys", async () => {
    expect(await ask([0, 18, 0, 0, 0, 0, 0, 7, 0xff, 0xff])).toEqual([0, 0, 0, 22, 0, 0, 0, 7, 0, 0, ...LISTED]);
  });

  test.each([[6], [99], [0x7fff], [-1]])(
    "responds to version %d in version 0, with UNSUPPORTED_VERSION and the whole list",
    async (version) => {
      const header = [0, 18, (version >> 8) & 0xff, version & 0xff, 0, 0, 0, 7];
      expect(await ask(header)).toEqual([0, 0, 0, 22, 0, 0, 0, 7, 0, 35, ...LISTED]);
    },
  );

  test("stores the name of the client's software, and refuses an invalid one", async () => {
    const invalid = [0, 18, 0, 3, 0, 0, 0, 7, 0xff, 0xff, 0, 4, 97, 32, 98, 2, 49, 0];
    expect(await ask(invalid)).toEqual([0, 0, 0, 12, 0, 0, 0, 7, 0, 42, 1, 0, 0, 0, 0, 0]);
    const empty = [0, 18, 0, 3, 0, 0, 0, 7, 0xff, 0xff, 0, 1, 1, 0];
    expect((await ask(empty)).slice(8, 10)).toEqual([0, 42]);
    const valid = [0, 18, 0, 3, 0, 0, 0, 7, 0xff, 0xff, 0, 4, 97, 45, 98, 2, 49, 0];
    expect((await ask(valid)).slice(8, 11)).toEqual([0, 0, 3]);
  });
});

function refused(broker: FakePort, host: string): string {
  const before = broker.lines.length;
  const socket = broker.connect(host);
  expect(socket.isClosed).toBe(true);
  return broker.lines.slice(before).join();
}

function time({ time }: { readonly time: FakePort["time"] }, ms: number): void {
  time.advance(ms);
}

test("KafkaServer.release() closes a connection after its next reply, but lets a producer catch up first", async () => {
  const desk = new EchoDesk();
  const response = { responses: [] };
  const produce = handler({ api: Produce, access: anyone(), handle: () => response, refuse: () => response });
  const { server, time, connect } = fakePort([desk.handler, produce]);
  const header = { apiVersion: 9, correlationId: 0, clientId: null };
  const produceRequest = join(encodeRequest(Produce, header, { acks: -1, timeoutMs: 1_000, topicData: [] }, new Writer()));
  const [producer, other] = [connect(), connect()];
  const sendRequests = async () => {
    producer.deliver(produceRequest);
    if (!other.isClosed) other.deliver(echoRequest(0, "now"));
    await time.settle();
    return [producer.isClosed, other.isClosed];
  };
  expect(await sendRequests()).toEqual([false, false]);
  producer.deliver(echoRequest(1, "now"));
  await time.settle();
  const released = server.release({ op: "test", at: Infinity }, 60);
  time.advance(59);
  expect(await sendRequests()).toEqual([false, true]);
  time.advance(1);
  expect(await sendRequests()).toEqual([true, true]);
  await released;
});
