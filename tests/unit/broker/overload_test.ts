import { describe, expect, test } from "bun:test";
import { handler } from "../../../lib/broker/handler.ts";
import { anyone } from "../../../lib/broker/security/access/rules.ts";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { kafkaLimits } from "../../../lib/node/mod.ts";
import { encodeRequest, Metadata, Writer, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { type EchoCall, EchoDesk, echoReplies, echoRequest } from "./echo.ts";
import { fakePort, type FakeSocket } from "../../support/broker/fake_socket.ts";
import { join } from "../../support/broker/harness.ts";

const MIB = 1024 * 1024;
const SMALL_NODE = kafkaLimits(new NodeSettings().values, 512 * MIB);

/** Repeats the names of the request, like the real handler for unknown topics. */
const metadata = handler({
  api: Metadata,
  access: anyone(),
  handle: ({ topics }) => ({
    brokers: [],
    topics: topics!.map(({ name }) => ({ errorCode: 3, name, topicId: ZERO_UUID, partitions: [] })),
  }),
  refuse: () => ({ brokers: [], topics: [] }),
});

function metadataRequest(count: number, nameLength: number): Uint8Array {
  const topics = Array(count).fill({ name: "x".repeat(nameLength), topicId: ZERO_UUID });
  return join(encodeRequest(Metadata, { apiVersion: 9, correlationId: 1, clientId: "test" }, { topics }, new Writer()));
}

function port(limits: Parameters<typeof fakePort>[1]) {
  const desk = new EchoDesk();
  return { desk, ...fakePort([desk.handler, desk.solo, metadata], limits) };
}

const repliesOf = (socket: FakeSocket): number => echoReplies(join(socket.written)).length;
const pipelined = (count: number, how: string, paddingBytes = 100) => join(Array(count).fill(echoRequest(1, how, { paddingBytes })));

describe("a light client goes ahead", () => {
  test("while the memory for requests is used up", async () => {
    const { connect, time } = port({ inFlightBytesSoft: 1_000_000, inFlightBytesResume: 600_000 });
    const [heavy, light] = [connect(), connect()];
    heavy.deliver(pipelined(11, "later", 100_000));
    for (let sent = 1; sent <= 3; sent++) {
      light.deliver(echoRequest(sent, "now"));
      await time.settle();
      expect([heavy.isPaused, light.isPaused, repliesOf(light)]).toEqual([true, false, sent]);
    }
  });

  test("while producers wait for the disk, unless the reserve is used up or the node hands over its partitions", async () => {
    const { connect, time, backpressure, server } = port({});
    const repliesAfter = async (request: Uint8Array) => {
      const socket = connect();
      socket.deliver(request);
      await time.settle();
      return repliesOf(socket);
    };
    backpressure.set(true);
    expect(await repliesAfter(echoRequest(1, "now"))).toBe(0);
    backpressure.hasReserve = true;
    expect(await repliesAfter(echoRequest(1, "now"))).toBe(1);
    expect(await repliesAfter(echoRequest(1, "now", { paddingBytes: 100_000 }))).toBe(0);
    expect(await repliesAfter(pipelined(1_000, "now"))).toBe(0);
    server.router.waitingProducers.hold();
    expect(await repliesAfter(echoRequest(1, "now"))).toBe(0);
  });

  test("while it has sent little lately, and no longer afterward", async () => {
    const { connect, time, backpressure } = port({});
    backpressure.hasReserve = true;
    backpressure.set(true);
    const [calm, eager] = [connect(), connect()];
    for (let sent = 0; sent < 200; sent++) {
      calm.deliver(echoRequest(sent, "now", { paddingBytes: 1_000 }));
      if (!eager.isPaused) eager.deliver(echoRequest(sent, "now", { paddingBytes: 15_000 }));
      time.advance(100);
      await time.settle();
    }
    expect([repliesOf(calm), calm.isPaused, eager.isPaused]).toEqual([200, false, true]);
  });

  test("in a turn of the event loop, and the heavy clients follow from the least load to the most", async () => {
    const order: string[] = [];
    const desk = new EchoDesk();
    const slow = handler({
      ...desk.handler,
      handle(request: EchoCall, context) {
        time.advance(12);
        order.push(context.connection.remote.host);
        return desk.handler.handle(request, context);
      },
    });
    const { connect, time } = fakePort([slow], { turnMsMax: 50 });
    for (const paddingBytes of [20_000, 900_000, 300_000, 600_000, 10]) {
      connect(String(paddingBytes)).deliver(echoRequest(1, "now", { paddingBytes }));
    }
    await time.settle();
    expect(order).toEqual(["20000", "10", "300000", "600000", "900000"]);
  });
});

describe("a node of 512 MiB", () => {
  test("slows down 900 connections that pipeline small requests, and closes none", async () => {
    const { connect, time, desk, server } = port({ ...SMALL_NODE, acceptsPerSecondMax: 1_000 });
    const sockets = Array.from({ length: 900 }, () => connect());
    // The system delivers at most twice the size that was set.
    const chunk = pipelined(1_000, "later").subarray(0, 2 * sockets[0]!.bufferBytes);
    for (const socket of sockets) socket.deliver(chunk);
    await time.settle();
    expect(sockets.filter(({ isClosed, isPaused }) => isClosed || !isPaused)).toEqual([]);
    expect(desk.parked.length).toBeLessThan(7_000);
    expect(server.stats.connectionBytes).toBeLessThan(96 * MIB);
    // Each connection has a request in progress, so none waits for the others.
    expect(new Set(desk.contexts.map(({ connection }) => connection.id)).size).toBe(900);
  });

  test("gives each socket its part of the memory, and returns to automatic sizes when few are left", () => {
    const { connect } = port({ ...SMALL_NODE, acceptsPerSecondMax: 1_000 });
    const first = connect();
    expect(first.bufferBytes).toBe(Infinity);
    const others = Array.from({ length: 499 }, () => connect());
    expect(new Set([first, ...others].map(({ bufferBytes }) => bufferBytes))).toEqual(new Set([24 * 1024]));
    for (const socket of others) socket.destroy();
    expect(first.bufferBytes).toBe(Infinity);
  });

  test("refuses a Metadata request of 91 MB at its first bytes, and one with too many topics", () => {
    const { connect, lines, server } = port(SMALL_NODE);
    for (const length of [91_000_000, 5_000_000]) {
      const head = metadataRequest(1, 1);
      new DataView(head.buffer).setInt32(0, length);
      connect().deliver(head);
    }
    connect().deliver(metadataRequest(33_000, 10));
    expect(lines).toEqual([
      expect.stringContaining("8 to 33554432 are accepted"),
      expect.stringContaining('this node accepts 4194304: split the request, or raise "memory.limit.bytes"'),
      expect.stringContaining("more than 32768 array elements"),
    ]);
    expect([server.stats.connections, server.stats.buffers.pieces]).toEqual([0, 0]);
  });
});

test("a caller without any permission may name only a few resources in a request", () => {
  const config = new NodeSettings(new Map([["authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"]]));
  const { connect, access } = fakePort([metadata], {}, config);
  const isAnswered = (topics: number, nameLength = 10) => {
    const socket = connect();
    socket.deliver(metadataRequest(topics, nameLength));
    return !socket.isClosed && socket.writtenBytes > 0;
  };
  const acl = { resourceType: "topic", resourceName: "t", patternType: "literal", host: "*", operation: "write" } as const;
  const add = (principal: string, permission: "allow" | "deny") =>
    access.replay({ type: "aclChanged", acl: { ...acl, principal, permission }, isPresent: true });
  add("User:other", "allow");
  add("User:ANONYMOUS", "deny");
  expect([isAnswered(2_000), isAnswered(2_001), isAnswered(1_000, 600)]).toEqual([true, false, false]);
  add("User:ANONYMOUS", "allow");
  expect([isAnswered(2_001), isAnswered(1_000, 600)]).toEqual([true, true]);
});

test("large requests take turns, also after their clients have left, and small ones pass", async () => {
  const running: (() => void)[] = [];
  const waiting = handler({
    ...metadata,
    handle: (request, context) => new Promise<void>((resolve) => running.push(resolve)).then(() => metadata.handle(request, context)),
  });
  const { connect, time } = fakePort([waiting]);
  const sockets = [connect(), connect(), connect()];
  for (const socket of sockets) socket.deliver(metadataRequest(30_000, 10));
  sockets[0]!.destroy();
  const runningAfter = async (ms: number) => {
    await time.settle();
    time.advance(ms);
    await time.settle();
    return running.length;
  };
  expect(await runningAfter(300)).toBe(1);
  running[0]!();
  // The pause is as long as the work.
  expect([await runningAfter(290), await runningAfter(20)]).toEqual([1, 2]);
  connect().deliver(metadataRequest(1, 10));
  expect(running.length).toBe(3);
  // A request that only waits does not hold the others back for long.
  expect([await runningAfter(1_000), await runningAfter(1_000)]).toEqual([3, 4]);
});

describe("when nothing else frees memory, the clients that hold most are closed:", () => {
  const limits = { inFlightBytesSoft: MIB, inFlightBytesHard: 4 * MIB };

  test("those that do not read large responses", async () => {
    const { connect, time, server, lines } = port(limits);
    const leaveUnread = async (request: Uint8Array) => {
      const socket = connect();
      socket.window = 0;
      socket.deliver(request);
      await time.settle();
      expect(server.stats.connectionBytes).toBeLessThanOrEqual(4 * MIB);
      return socket;
    };
    const modest = await leaveUnread(metadataRequest(10, 200));
    for (let count = 0; count < 20; count++) await leaveUnread(metadataRequest(4_000, 200));
    expect(modest.isClosed).toBe(false);
    expect(server.stats.connections).toBeLessThanOrEqual(6);
    expect(lines[0]).toContain("this client holds most of it");
  });

  test("those whose waiting requests keep much", () => {
    const { connect, desk } = port(limits);
    const [modest, greedy] = [connect(), connect()];
    for (const socket of [modest, greedy]) socket.deliver(echoRequest(1, "later"));
    desk.contexts[1]!.holds!(3 * MIB);
    desk.contexts[0]!.holds!(1 * MIB);
    expect([modest.isClosed, greedy.isClosed]).toEqual([false, true]);
  });
});

test("a small reply that must wait does not keep the encoder's buffer alive", async () => {
  const { connect, time } = port({});
  const socket = connect();
  const offered: Uint8Array[] = [];
  socket.write = (bytes) => (offered.push(bytes), offered.length === 1 ? 0 : bytes.length);
  socket.deliver(echoRequest(1, "now", { replyBytes: 20_000 }));
  socket.deliver(metadataRequest(100, 200));
  await time.settle();
  socket.handler!.onDrain();
  expect(offered.at(-1)!.buffer.byteLength).toBe(offered.at(-1)!.length);
});

describe("clients that do not finish their requests", () => {
  const limits = { inFlightBytesSoft: 1_000_000, inFlightBytesResume: 600_000, inFlightBytesHard: 2_500_000 };
  const request = (paddingBytes: number) => echoRequest(1, "now", { paddingBytes });
  const pass = async (time: ReturnType<typeof fakePort>["time"], totalMs: number) => {
    for (let ms = 0; ms < totalMs; ms += 100) {
      time.advance(100);
      await time.settle();
    }
  };

  test("are closed before a client that holds more", async () => {
    const { connect, time } = port(limits);
    const stalled = Array.from({ length: 7 }, () => connect());
    for (const socket of stalled) socket.deliver(request(300_000).subarray(0, 290_000));
    await pass(time, 4_500);
    const [honest, bytes] = [connect(), request(900_000)];
    honest.deliver(bytes.subarray(0, 800_000));
    expect([honest.isClosed, stalled.some(({ isClosed }) => isClosed)]).toEqual([false, true]);
  });

  test.each([["one large request", 1, 5_000_000], ["many small requests", 200, 70_000]])(
    "do not make other clients wait, with %s",
    async (_name, count, paddingBytes) => {
      const { connect, time } = port({ ...limits, inFlightBytesHard: 100 * MIB });
      const slow = Array.from({ length: count }, () => connect("10.0.0.66"));
      for (const socket of slow) socket.deliver(request(paddingBytes).subarray(0, paddingBytes / 2));
      const [bulk, bytes] = [connect(), request(70_000)];
      for (let round = 0; round < 20; round++) {
        bulk.deliver(bytes.subarray(0, 30_000));
        await time.settle();
        expect(bulk.isPaused).toBe(false);
        bulk.deliver(bytes.subarray(30_000));
      }
      expect([repliesOf(bulk), slow.some(({ isClosed }) => isClosed)]).toEqual([20, false]);
    },
  );

  test("cannot announce large ones without any permission, and get memory last", async () => {
    const config = new NodeSettings(new Map([["authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"]]));
    const { connect, time, access } = fakePort([new EchoDesk().handler], limits, config);
    const large = connect();
    large.deliver(request(600_000).subarray(0, 100));
    expect(large.isClosed).toBe(true);
    for (let count = 0; count < 40; count++) connect().deliver(request(500_000).subarray(0, 20_000));
    const acl = { resourceType: "topic", resourceName: "t", patternType: "literal", host: "*", operation: "write" } as const;
    access.replay({ type: "aclChanged", acl: { ...acl, principal: "User:ANONYMOUS", permission: "allow" }, isPresent: true });
    const honest = connect();
    honest.deliver(request(900_000).subarray(0, 100_000));
    await time.settle();
    expect(honest.isPaused).toBe(true);
    await pass(time, 1_500);
    expect(honest.isPaused).toBe(false);
  });
});

test("a large request that has got memory keeps it while turns of the event loop are long", async () => {
  const { connect, time } = port({ inFlightBytesSoft: 1_000_000, inFlightBytesResume: 600_000, turnMsMax: 50 });
  const bytes = echoRequest(1, "now", { paddingBytes: 5_000_000 });
  const [first, second] = [connect(), connect()];
  for (const socket of [first, second]) socket.deliver(bytes.subarray(0, 1_100_000));
  time.advance(10);
  await time.settle();
  expect([first.isPaused, second.isPaused]).toEqual([false, true]);
  time.advance(10);
  connect().deliver(echoRequest(1, "now"));
  time.advance(20);
  first.deliver(bytes.subarray(1_100_000, 1_200_000));
  expect([first.isPaused, second.isPaused]).toEqual([false, true]);
});
