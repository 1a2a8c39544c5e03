/** Client quotas: precedence and buckets, pauses of connections under a manual clock, and the APIs of a running broker. */
import { describe, expect, test } from "bun:test";
import { anyone } from "../../../../lib/broker/security/access/rules.ts";
import { handler } from "../../../../lib/broker/handler.ts";
import {
  AlterClientQuotas,
  type AnyApi,
  CreatePartitions,
  CreateTopics,
  cutFrames,
  decodeResponse,
  DeleteTopics,
  DescribeClientQuotas,
  encodeRequest,
  errorName,
  Fetch,
  ListGroups,
  Metadata,
  Produce,
  RESPONSE_BYTES_MIN,
  Writer,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";
import type { QuotaEntity, QuotaKey } from "../../../../lib/state/mod.ts";
import { Broker } from "../../../../mod.ts";
import { fakePort, type FakeSocket } from "../../../support/broker/fake_socket.ts";
import { TestClient } from "../../../support/node/client.ts";

const produceOf = (bytes: number, acks = 1) => ({
  transactionalId: null,
  acks,
  timeoutMs: 1_000,
  topicData: [{ name: "t", topicId: ZERO_UUID, partitionData: [{ index: 0, records: new Uint8Array(bytes) }] }],
});
const FETCH = { maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20, topics: [] };
const VERSIONS = new Map([[Produce.key, 9], [Fetch.key, 12], [ListGroups.key, 4]]);

/** A listener whose Fetch handler returns as many bytes as it may, and whose ListGroups handler takes 500 ms of the thread. */
function throttledPort() {
  const started: string[] = [];
  const refuse = (): never => {
    throw new Error("no request of this test fails");
  };
  const start = <Response>(name: string, response: Response): Response => (started.push(name), response);
  const port = fakePort([
    handler({ access: anyone(), api: Produce, isPipelined: true, handle: () => start("Produce", { responses: [] }), refuse }),
    handler({
      access: anyone(),
      api: Fetch,
      handle: ({ maxBytes }) => {
        const partitions = [{
          partitionIndex: 0,
          errorCode: 0,
          highWatermark: 0,
          abortedTransactions: null,
          records: new Uint8Array(maxBytes),
        }];
        return start(`Fetch ${maxBytes}`, { errorCode: 0, responses: [{ topic: "t", topicId: ZERO_UUID, partitions }] });
      },
      refuse,
    }),
    handler({
      access: anyone(),
      api: ListGroups,
      handle: () => (port.time.advance(500), start("ListGroups", { errorCode: 0, groups: [] })),
      refuse,
    }),
  ]);
  return {
    ...port,
    started,
    quotas: port.server.router.services.quotas,
    set: (entity: QuotaEntity, key: QuotaKey, value: number | null) => port.access.replay({ type: "quotaChanged", entity, key, value }),
    async pass(ms: number) {
      port.time.advance(ms);
      await port.time.settle();
      port.time.advance(0);
    },
  };
}

function send(socket: FakeSocket, api: AnyApi, body: unknown, clientId = "app"): void {
  const header = { apiVersion: VERSIONS.get(api.key)!, correlationId: 0, clientId };
  socket.deliver(new Uint8Array(Buffer.concat(encodeRequest(api as never, header, body as never, new Writer()))));
}

function lastThrottleMs(socket: FakeSocket, api: AnyApi): number {
  const frame = cutFrames(new Uint8Array(Buffer.concat(socket.written)), 1 << 24, RESPONSE_BYTES_MIN).frames.at(-1)!;
  return (decodeResponse(api as never, VERSIONS.get(api.key)!, 0, frame) as { throttleTimeMs: number }).throttleTimeMs;
}

describe("which quota applies", () => {
  const client = { principal: "User:alice", clientId: "app" };

  test("follows Kafka's order of precedence, for each quota separately", () => {
    const { set, quotas } = throttledPort();
    const [both, user, id] = ['{"user":"alice","clientId":"app"}', '{"user":"alice"}', '{"clientId":"app"}'];
    const order: [QuotaEntity, string][] = [
      [{ user: "alice", clientId: "app" }, both],
      [{ user: "alice", clientId: null }, both],
      [{ user: "alice" }, user],
      [{ user: null, clientId: "app" }, both],
      [{ user: null, clientId: null }, both],
      [{ user: null }, user],
      [{ clientId: "app" }, id],
      [{ clientId: null }, id],
    ];
    set({ clientId: null }, "consumer_byte_rate", 77);
    set({ user: "bob" }, "producer_byte_rate", 99);
    order.forEach(([entity], at) => set(entity, "producer_byte_rate", at + 1));
    order.forEach(([entity, group], at) => {
      expect(quotas.limitsOf(client)).toMatchObject({
        producer_byte_rate: { perSecond: at + 1, group },
        consumer_byte_rate: { perSecond: 77 },
      });
      set(entity, "producer_byte_rate", null);
    });
    expect(quotas.limitsOf(client).producer_byte_rate).toBeUndefined();
  });

  test("the requests of nodes have no quota", () => {
    const { set, quotas } = throttledPort();
    set({ clientId: null }, "producer_byte_rate", 1);
    expect(quotas.limitsOf({ principal: "Barnabas:node" })).toEqual({});
  });
});

describe("a connection", () => {
  test("gets its response at once, and then pauses for the time in the response", async () => {
    const port = throttledPort();
    port.set({ clientId: "app" }, "producer_byte_rate", 1_000);
    const socket = port.connect();
    send(socket, Produce, produceOf(11_000));
    expect(lastThrottleMs(socket, Produce)).toBe(0);
    send(socket, Produce, produceOf(2_500));
    expect(lastThrottleMs(socket, Produce)).toBe(2_500);
    send(socket, Produce, produceOf(100));
    for (const ms of [1_000, 1_000, 490]) await port.pass(ms);
    expect([port.started.length, socket.isPaused]).toEqual([2, true]);
    await port.pass(10);
    expect([port.started.length, socket.isPaused]).toEqual([3, false]);
    expect(port.quotas.exceeded.get("producer_byte_rate")).toBe(2);
  });

  test("keeps the rate of a client that ignores the pause", async () => {
    const port = throttledPort();
    port.set({ user: null }, "producer_byte_rate", 1_000);
    const socket = port.connect();
    for (let at = 0; at < 100; at++) send(socket, Produce, produceOf(1_000));
    for (let at = 0; at < 200; at++) await port.pass(100);
    // The burst, 20 seconds, and the request that exceeds the quota.
    expect(port.started.length).toBe(11 + 20 + 1);
  });

  test("cannot escape by reconnecting, and does not delay other clients or other APIs", async () => {
    const port = throttledPort();
    port.set({ clientId: null }, "producer_byte_rate", 1_000);
    const [first, second, other] = [port.connect(), port.connect(), port.connect()];
    send(first, Produce, produceOf(12_000));
    send(second, Fetch, FETCH);
    send(second, Produce, produceOf(1));
    send(other, Produce, produceOf(1), "other");
    expect(port.started).toEqual(["Produce", `Fetch ${1 << 20}`, "Produce"]);
    await port.pass(1_000);
    expect(port.started.length).toBe(4);
  });

  test("continues when its quota is raised, but not after an unrelated change", async () => {
    const port = throttledPort();
    port.set({ user: "ANONYMOUS" }, "producer_byte_rate", 1);
    const socket = port.connect();
    send(socket, Produce, produceOf(10_000));
    send(socket, Produce, produceOf(10_000));
    port.set({ user: "bob" }, "producer_byte_rate", 5);
    await port.pass(1_000);
    expect(port.started.length).toBe(1);
    port.set({ user: "ANONYMOUS" }, "producer_byte_rate", 1_000_000);
    await port.pass(1_000);
    expect(port.started.length).toBe(2);
  });

  test("fetches one window of its quota at a time", () => {
    const port = throttledPort();
    port.set({ clientId: "app" }, "consumer_byte_rate", 1_000);
    const socket = port.connect();
    for (let at = 0; at < 20; at++) send(socket, Fetch, FETCH);
    expect(port.started).toEqual(new Array(12).fill("Fetch 1000"));
    expect(lastThrottleMs(socket, Fetch)).toBe(1_000);
  });

  test("pauses for at most one window because of request time", async () => {
    const port = throttledPort();
    port.set({ clientId: "app" }, "request_percentage", 1);
    const socket = port.connect();
    for (let at = 0; at < 2; at++) send(socket, ListGroups, {});
    await port.pass(990);
    expect(port.started.length).toBe(1);
    await port.pass(10);
    expect(port.started.length).toBe(2);
  });
});

describe("a broker", () => {
  const part = (entityType: string, entityName: string | null) => ({ entityType, entityName });
  const op = (key: string, value: number | null) => ({ key, value: value ?? 0, remove: value === null });
  type Entry = { entity: ReturnType<typeof part>[]; ops: ReturnType<typeof op>[] };
  const alter = async (client: TestClient, entries: Entry[], validateOnly = false) =>
    (await client.call(AlterClientQuotas, { entries, validateOnly })).entries.map(({ errorMessage }) => errorMessage);
  const errors = (rows: readonly { errorCode: number }[]) => rows.map(({ errorCode }) => errorName(errorCode));
  const topicsOf = (...names: string[]) => ({
    topics: names.map((name) => ({ name, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] })),
    timeoutMs: 10_000,
    validateOnly: false,
  });

  test("stores, filters and removes quotas", async () => {
    await using broker = await Broker.start({ storage: "memory" });
    using client = await TestClient.connect(broker);
    const entities = [[part("user", "a")], [part("user", null)], [part("user", "a"), part("client-id", "x")]];
    await alter(client, entities.map((entity, at) => ({ entity, ops: [op("producer_byte_rate", 1_000 + at)] })));
    await alter(client, [{ entity: [part("user", "b")], ops: [op("producer_byte_rate", 5)] }], true);
    const found = async (matchType: number, match: string | null, strict: boolean) =>
      (await client.call(DescribeClientQuotas, { components: [{ entityType: "user", matchType, match }], strict })).entries!
        .map(({ values }) => values[0]!.value - 1_000);
    expect([await found(0, "a", false), await found(0, "a", true), await found(1, null, false), await found(2, null, false)])
      .toEqual([[0, 2], [0], [1], [0, 1, 2]]);
    await alter(client, [{ entity: entities[2]!.toReversed(), ops: [op("producer_byte_rate", null)] }]);
    expect(await found(2, null, false)).toEqual([0, 1]);
  });

  test("refuses all changes of an invalid entry", async () => {
    await using broker = await Broker.start({ storage: "memory" });
    using client = await TestClient.connect(broker);
    const valid = op("consumer_byte_rate", 1);
    const bad = [0, NaN, Infinity, 1.5].map((value) => op("producer_byte_rate", value)).concat(op("tea", 1), valid);
    const messages = await alter(client, [
      ...bad.map((second, at) => ({ entity: [part("user", `u${at}`)], ops: [valid, second] })),
      { entity: [part("ip", "10.0.0.1")], ops: [op("connection_creation_rate", 1)] },
      { entity: [part("user", "a"), part("user", "b")], ops: [valid] },
      { entity: [part("user", "twice")], ops: [valid] },
      { entity: [part("user", "twice")], ops: [valid] },
    ]);
    expect(messages).not.toContain(null);
    expect((await client.call(DescribeClientQuotas, { components: [], strict: false })).entries).toEqual([]);
  });

  test("refuses changes of topics over the quota, except in versions that lack the error", async () => {
    await using broker = await Broker.start({ storage: "memory", topics: [{ name: "old" }] });
    // Each call has its own connection, because a connection pauses after such a response.
    const call: TestClient["call"] = async (...request) => {
      using client = await TestClient.connect(broker);
      return await client.call(...request);
    };
    const entries = [{ entity: [part("user", null)], ops: [op("controller_mutation_rate", 0.001)] }];
    await call(AlterClientQuotas, { entries, validateOnly: false });
    const over = "THROTTLING_QUOTA_EXCEEDED";
    expect(errors((await call(CreateTopics, topicsOf("old"))).topics)).toEqual(["TOPIC_ALREADY_EXISTS"]);
    const created = await call(CreateTopics, topicsOf("a", "b"));
    expect(errors(created.topics)).toEqual(["NONE", over]);
    expect(created.throttleTimeMs).toBeGreaterThan(0);
    const more = { topics: [{ name: "a", count: 3, assignments: null }], timeoutMs: 10_000, validateOnly: false };
    expect(errors((await call(CreatePartitions, more)).results)).toEqual([over]);
    expect(errors((await call(CreatePartitions, { ...more, validateOnly: true })).results)).toEqual(["NONE"]);
    const topics = [{ name: "a", topicId: ZERO_UUID }];
    expect(errors((await call(DeleteTopics, { topics, timeoutMs: 10_000 })).responses)).toEqual([over]);
    const metadata = await call(Metadata, { topics: [{ name: "c", topicId: ZERO_UUID }], allowAutoTopicCreation: true });
    expect(errors(metadata.topics)).toEqual(["LEADER_NOT_AVAILABLE"]);
    expect(errors((await call(CreateTopics, topicsOf("b"), 5)).topics)).toEqual(["NONE"]);
  });
});
