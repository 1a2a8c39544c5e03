/** A connection that receives late, incomplete, unexpected or malformed responses, old API versions, or throttle times. */
import { expect, test } from "bun:test";
import { KafkaError, openCluster } from "../../../lib/client/mod.ts";
import type { ClientOptions, Cluster } from "../../../lib/client/mod.ts";
import { createDeadlines, type Io } from "../../../lib/io/mod.ts";
import { ApiVersions, DescribeCluster, Fetch, FindCoordinator, ListGroups, Metadata } from "../../../lib/protocol/mod.ts";
import { ManualTime } from "../../support/io/manual_time.ts";
import { type Script, ScriptedBroker, served } from "../../support/client/scripted_broker.ts";
import { io, soon } from "../../support/client/setup.ts";

const fast: Partial<ClientOptions> = { retryBackoffMs: 1, retryBackoffMaxMs: 2 };
const open = (broker: ScriptedBroker, options: Partial<ClientOptions> = {}): Cluster =>
  openCluster(io, { bootstrapServers: broker.address, ...fast, ...options });
const listGroups = (cluster: Cluster, deadline = soon()) => cluster.call(1, ListGroups, {}, { deadline });
const failureOf = (work: Promise<unknown>): Promise<KafkaError> =>
  work.then(() => Promise.reject(new Error("The call succeeded")), (error: KafkaError) => error);
const groups = { errorCode: 0, groups: [] };

test("a connection sends client name and version, and uses the newest common API version", async () => {
  using broker = await ScriptedBroker.start((requests, broker) => requests.api === ListGroups ? broker.reply(requests, groups) : undefined);
  await using cluster = open(broker, { clientId: "test client" });
  await listGroups(cluster);
  const [first] = broker.of(ApiVersions);
  expect(first).toMatchObject({ version: 5, clientId: "test client", request: { clientSoftwareName: "barnabas" } });
  expect(first!.request.clientSoftwareVersion).toMatch(/^\d+\.\d+\.\d+/);
  expect(broker.of(ListGroups)[0]!.version).toBe(ListGroups.maxVersion);
});

test("a connection repeats ApiVersions in the version that an older broker supports", async () => {
  const script: Script = (requests, broker) => {
    if (requests.api !== ApiVersions || requests.version <= 3) return undefined;
    return broker.reply({ ...requests, version: 0 }, { errorCode: 35, apiKeys: [{ apiKey: 18, minVersion: 0, maxVersion: 3 }] });
  };
  using broker = await ScriptedBroker.start(script);
  await using cluster = open(broker);
  expect(await cluster.clusterId(soon())).toBe("scripted");
  expect(broker.of(ApiVersions).map(({ version }) => version)).toEqual([5, 3]);
});

test("a connection repeats ApiVersions in version 0 if the broker lists no versions", async () => {
  const script: Script = (requests, broker) =>
    requests.api === ApiVersions && requests.version > 0
      ? broker.reply({ ...requests, version: 0 }, { errorCode: 35, apiKeys: [] })
      : undefined;
  using broker = await ScriptedBroker.start(script);
  await using cluster = open(broker);
  expect(await cluster.clusterId(soon())).toBe("scripted");
  expect(broker.of(ApiVersions).map(({ version }) => version)).toEqual([5, 0]);
});

test("a connection fails without a retry if the broker rejects every version of ApiVersions", async () => {
  using broker = await ScriptedBroker.start((requests, broker) =>
    requests.api === ApiVersions ? broker.reply({ ...requests, version: 0 }, { errorCode: 35, apiKeys: [] }) : undefined
  );
  await using cluster = open(broker);
  expect(await failureOf(cluster.retry(soon(), () => cluster.clusterId(soon())))).toMatchObject({ error: "UNSUPPORTED_VERSION" });
});

test("call() uses old versions with an old broker, and fails if the broker lacks a required version", async () => {
  const limits = { Metadata: [0, 5], FindCoordinator: [0, 2], Fetch: [4, 6], ListGroups: [0, 1] } as const;
  using broker = await ScriptedBroker.start((requests, broker) => {
    if (requests.api === ApiVersions) {
      return broker.reply(requests, {
        errorCode: 0,
        apiKeys: served(limits).filter(({ apiKey }) => apiKey !== DescribeCluster.key),
      });
    }
    if (requests.api === FindCoordinator) return broker.reply(requests, { errorCode: 0, nodeId: 1, host: "127.0.0.1", port: broker.port });
    return requests.api === ListGroups ? broker.reply(requests, groups) : undefined;
  });
  await using cluster = open(broker);
  expect((await cluster.topics(["orders"], soon())).get("orders")).toMatchObject({ name: "orders", partitions: [{ leader: 1 }] });
  expect(await Promise.all(["a", "b"].map((group) => cluster.coordinator("group", group, soon())))).toEqual([1, 1]);
  await listGroups(cluster);
  expect(broker.of(Metadata).map(({ version }) => version)).toEqual([5]);
  expect(broker.of(FindCoordinator).map(({ version, request }) => [version, request.key])).toEqual([[2, "a"], [2, "b"]]);
  expect(broker.of(ListGroups)[0]!.version).toBe(1);
  expect(await cluster.versionOf("any", Fetch, soon())).toBe(6);
  expect(await cluster.versionOf("any", DescribeCluster, soon())).toBeNull();
  const requests = cluster.call("any", ListGroups, { statesFilter: ["Empty"] }, { deadline: soon(), minVersion: 4 });
  expect(await failureOf(requests)).toMatchObject({ error: "UNSUPPORTED_VERSION", isOutcomeUnknown: false });
});

/** Calls ListGroups twice. `answer` changes the first response. */
async function callTwice(
  answer: (bytes: Uint8Array) => readonly Uint8Array[] | "close",
): Promise<{ readonly error: KafkaError; readonly connections: number }> {
  using broker = await ScriptedBroker.start((requests, broker) => {
    if (requests.api !== ListGroups) return undefined;
    const reply = broker.reply(requests, groups);
    return broker.of(ListGroups).length > 1 ? reply : answer(Buffer.concat(reply));
  });
  await using cluster = open(broker);
  await cluster.nodes(soon());
  const error = await failureOf(listGroups(cluster));
  await cluster.retry(soon(), () => listGroups(cluster));
  return { error, connections: broker.connections };
}

const unknown = { error: "NETWORK_EXCEPTION", retriable: true, isOutcomeUnknown: true };

test("a connection closed before the response makes the outcome unknown, and the next call reconnects", async () => {
  const { error, connections } = await callTwice(() => "close");
  expect(error).toMatchObject(unknown);
  // There is one connection to the bootstrap server, and there are two to the node.
  expect(connections).toBe(3);
});

test("an unknown correlation id closes the connection", async () => {
  const { error } = await callTwice((bytes) => {
    new DataView(bytes.buffer, bytes.byteOffset).setInt32(4, 4711);
    return [bytes];
  });
  expect(error).toMatchObject(unknown);
  expect(error.message).toContain("no request has the correlation id 4711");
});

test("a response that cannot be decoded closes the connection", async () => {
  const { error } = await callTwice((bytes) => [bytes.fill(0xff, 12)]);
  expect(error).toMatchObject(unknown);
  expect(error.message).toContain("Cannot decode");
});

test("bytes that are not a Kafka frame close the connection before memory is allocated for them", async () => {
  for (const [bytes, word] of [["HTTP/1.1 400 Bad Request\r\n", "1213486160 bytes"], ["\x15\x03\x03\0\x02\x02\x28", "TLS"]] as const) {
    const { error } = await callTwice(() => [Buffer.from(bytes, "latin1")]);
    expect(error).toMatchObject(unknown);
    expect(error.message).toContain(word);
  }
});

test("a response that arrives byte by byte is decoded", async () => {
  using broker = await ScriptedBroker.start((requests, broker) => {
    if (requests.api !== ListGroups) return undefined;
    const rows = Array.from(
      { length: 50 },
      (_, i) => ({ groupId: `group ${i}`, protocolType: "", groupState: "Empty", groupType: "classic" }),
    );
    return [...Buffer.concat(broker.reply(requests, { errorCode: 0, groups: rows }))].map((byte) => new Uint8Array([byte]));
  });
  await using cluster = open(broker);
  await cluster.nodes(soon());
  expect((await listGroups(cluster)).groups).toHaveLength(50);
});

test("a request that cannot be encoded fails alone", async () => {
  using broker = await ScriptedBroker.start((requests, broker) => requests.api === ListGroups ? broker.reply(requests, groups) : undefined);
  await using cluster = open(broker);
  await cluster.nodes(soon());
  const bad = cluster.call(1, ListGroups, { statesFilter: [7 as never] }, { deadline: soon() });
  const good = listGroups(cluster);
  expect(await failureOf(bad)).toMatchObject({ error: "INVALID_REQUEST", isOutcomeUnknown: false });
  await good;
  expect(broker.connections).toBe(2);
});

/** An `Io` with the real network and a clock that the test controls. */
function manualIo(): { readonly time: ManualTime; readonly io: Io } {
  const time = new ManualTime();
  return { time, io: { ...io, clock: time.clock, timers: time.timers, deadlines: createDeadlines(time.clock, time.timers) } };
}

test("a throttled connection delays requests for the throttle time", async () => {
  using broker = await ScriptedBroker.start((requests, broker) =>
    requests.api === ListGroups
      ? broker.reply(requests, { ...groups, throttleTimeMs: broker.of(ListGroups).length === 1 ? 20_000 : 0 })
      : undefined
  );
  const { time, io: manual } = manualIo();
  await using cluster = openCluster(manual, { bootstrapServers: broker.address });
  const deadline = manual.deadlines.in("test", 60_000);
  await cluster.nodes(deadline);
  await listGroups(cluster, deadline);
  const second = listGroups(cluster, deadline);
  // Another channel has its own connection, which is not throttled.
  await cluster.call(1, ListGroups, {}, { deadline, channel: "group" });
  expect(broker.of(ListGroups)).toHaveLength(2);
  time.advance(19_990);
  await cluster.call(1, ListGroups, {}, { deadline, channel: "group" });
  expect(broker.of(ListGroups)).toHaveLength(3);
  time.advance(10);
  await second;
  expect(broker.of(ListGroups)).toHaveLength(4);
});

test("a missing response makes the outcome unknown at the deadline, and closes the connection after the request timeout", async () => {
  let isSilent = true;
  using broker = await ScriptedBroker.start((requests, broker) =>
    requests.api !== ListGroups ? undefined : isSilent ? null : broker.reply(requests, groups)
  );
  const { time, io: manual } = manualIo();
  await using cluster = openCluster(manual, { bootstrapServers: broker.address, requestTimeoutMs: 30_000 });
  await cluster.nodes(manual.deadlines.in("test", 60_000));
  const shortCall = failureOf(listGroups(cluster, manual.deadlines.in("short", 1_000)));
  const longCall = failureOf(listGroups(cluster, manual.deadlines.in("long", 90_000)));
  await broker.until(() => broker.of(ListGroups).length === 2);
  time.advance(1_100);
  expect(await shortCall).toMatchObject({ error: "REQUEST_TIMED_OUT", isOutcomeUnknown: true });
  const open = broker.openConnections;
  time.advance(29_100);
  expect((await longCall).isOutcomeUnknown).toBe(true);
  await broker.until(() => broker.openConnections === open - 1);
  isSilent = false;
  const again = listGroups(cluster, manual.deadlines.in("again", 60_000));
  time.advance(1_000);
  await again;
});

test("an idle connection is closed, one that waits for a response is not", async () => {
  using broker = await ScriptedBroker.start((requests, broker) =>
    requests.api === ListGroups && requests.request.statesFilter.length === 0
      ? broker.reply(requests, groups)
      : requests.api === ListGroups
      ? null
      : undefined
  );
  const { time, io: manual } = manualIo();
  await using cluster = openCluster(manual, { bootstrapServers: broker.address, connectionsMaxIdleMs: 10_000, requestTimeoutMs: 90_000 });
  const deadline = manual.deadlines.in("test", 80_000);
  await cluster.nodes(deadline);
  await listGroups(cluster, deadline);
  const waiting = cluster.call(1, ListGroups, { statesFilter: ["Empty"] }, { deadline, channel: "group" }).catch((error: unknown) => error);
  await broker.until(() => broker.of(ListGroups).length === 2);
  expect(broker.openConnections).toBe(3);
  time.advance(10_001);
  await broker.until(() => broker.openConnections === 1);
  await listGroups(cluster, deadline);
  await cluster.close();
  expect(await waiting).toMatchObject({ error: "NETWORK_EXCEPTION", retriable: false });
});

test("reconnecting to an unreachable node uses exponential backoff, shared by all callers", async () => {
  let connectionAttempts = 0;
  const { time, io: manual } = manualIo();
  const unreachable: Io = {
    ...manual,
    net: {
      ...manual.net,
      dial: () => {
        connectionAttempts++;
        return Promise.reject(new Error("refused"));
      },
    },
  };
  await using cluster = openCluster(unreachable, { bootstrapServers: "localhost:1", retryBackoffMs: 1_000, retryBackoffMaxMs: 8_000 });
  const send = () =>
    cluster.call("any", ListGroups, {}, { deadline: manual.deadlines.in("test", 1_000_000) }).catch((error: unknown) => error);
  const counts: number[] = [];
  for (let i = 0; i < 4; i++) {
    const requests = [send(), send(), send()];
    await time.settle();
    // Longer than the maximum backoff with jitter at that point: 1.2, 2.4, 4.8 seconds.
    time.advance(i === 0 ? 0 : 1_200 * 2 ** (i - 1));
    await Promise.all(requests);
    counts.push(connectionAttempts);
  }
  expect(counts).toEqual([1, 2, 3, 4]);
});

test("a connection that the broker closes before the first request fails without waiting for a timeout", async () => {
  using broker = await ScriptedBroker.start();
  const closedAtOnce: Io["net"]["dial"] = (address, open, deadline) =>
    io.net.dial(address, (socket) => {
      const handler = open(socket);
      handler.onClose(null);
      return handler;
    }, deadline);
  await using cluster = openCluster({ ...io, net: { ...io.net, dial: closedAtOnce } }, { bootstrapServers: broker.address });
  expect((await failureOf(cluster.clusterId(soon()))).message).toContain("was closed");
});

test("a connection that closes right after its ApiVersions response is replaced by a new one", async () => {
  const unexpectedResponse = Uint8Array.of(0, 0, 0, 8, 0, 0, 0, 99, 0, 0, 0, 0);
  using broker = await ScriptedBroker.start((request, broker) =>
    request.api === ApiVersions && broker.of(ApiVersions).length === 1
      ? [Buffer.concat([...broker.reply(request, { errorCode: 0, apiKeys: served({}) }), unexpectedResponse])]
      : undefined
  );
  await using cluster = open(broker);
  const deadline = soon();
  expect(await cluster.retry(deadline, () => cluster.clusterId(deadline))).toBe("scripted");
  expect(broker.of(ApiVersions)).toHaveLength(2);
});

test("a throttled connection sends its queued requests even if the timer fires early", async () => {
  using broker = await ScriptedBroker.start((requests, broker) =>
    requests.api === ListGroups ? broker.reply(requests, { ...groups, throttleTimeMs: 100 }) : undefined
  );
  const { time, io: manual } = manualIo();
  // `setTimeout` counts whole milliseconds, so it can fire before the precise clock has reached its time.
  const timers: Io["timers"] = { ...time.timers, after: (ms, fire) => time.timers.after(ms - 0.5, fire) };
  await using cluster = openCluster({ ...manual, timers }, { bootstrapServers: broker.address });
  const deadline = manual.deadlines.in("test", 1_000);
  await listGroups(cluster, deadline);
  const second = failureOf(listGroups(cluster, deadline));
  time.advance(1_100);
  // The clock passes the deadline before the response can arrive. An unknown outcome shows that the request was sent.
  expect(await second).toMatchObject({ error: "REQUEST_TIMED_OUT", isOutcomeUnknown: true });
});

test("close() fails a call that waits for the backoff before a new connection", async () => {
  using broker = await ScriptedBroker.start(() => "close");
  const { time, io: manual } = manualIo();
  const cluster = openCluster(manual, { bootstrapServers: broker.address });
  const connect = () => failureOf(cluster.versionOf("any", Fetch, manual.deadlines.in("test", 30_000)));
  await connect();
  let failure: KafkaError | null = null;
  void connect().then((error) => failure = error);
  await time.settle();
  await cluster.close();
  await time.settle();
  expect(failure).toMatchObject({ message: "The client is closed", retriable: false });
});

test("a request that outlasts connectionsMaxIdleMs does not make the idle check poll", async () => {
  using broker = await ScriptedBroker.start();
  const { time, io: manual } = manualIo();
  await using cluster = openCluster(manual, { bootstrapServers: broker.address, connectionsMaxIdleMs: 1_000 });
  const waiting = listGroups(cluster, manual.deadlines.in("test", 20_000));
  await broker.until(() => broker.of(ListGroups).length === 1);
  const armedBefore = time.armed;
  time.advance(5_000);
  const armed = time.armed - armedBefore;
  broker.later(broker.of(ListGroups)[0]!, groups);
  await waiting;
  expect(armed).toBeLessThan(10);
  time.advance(1_000);
  await broker.until(() => broker.openConnections === 0);
});
