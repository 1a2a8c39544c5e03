import { afterAll, describe, expect, test } from "bun:test";
import { createConnection } from "node:net";
import { Broker, Consumer } from "../../../mod.ts";
import {
  AddPartitionsToTxn,
  encodeBatch,
  EndTxn,
  errorName,
  FindCoordinator,
  InitProducerId,
  OffsetCommit,
  Produce,
  ZERO_UUID,
} from "../../../lib/protocol/mod.ts";
import { TestClient } from "../../support/node/client.ts";
import type { Problem } from "../../../lib/http/problem.ts";

const broker = await Broker.start({
  storage: "memory",
  admin: "127.0.0.1:0",
  topics: [{ name: "orders", partitions: 3 }, "payments"],
});
const base = `http://127.0.0.1:${broker.adminAddress!.port}`;
afterAll(() => broker.close());

interface Answer {
  readonly status: number;
  readonly headers: Headers;
  // deno-lint-ignore no-explicit-any -- each test looks at another shape
  readonly body: any;
}

async function ask(method: string, path: string, body?: unknown, headers: Readonly<Record<string, string>> = {}): Promise<Answer> {
  const reply = await fetch(`${base}/v1${path}`, {
    method,
    headers: { ...(body !== undefined && { "content-type": "application/json" }), ...headers },
    ...(body !== undefined && { body: typeof body === "string" ? body : JSON.stringify(body) }),
  });
  return { status: reply.status, headers: reply.headers, body: await reply.json() };
}

describe("topics", () => {
  test("are paged by name, without internal topics", async () => {
    const made = await ask("POST", "/topics", { topics: ["p-1", "p-2", "p-3"].map((name) => ({ name })) });
    expect(made.status).toBe(201);
    const first = await ask("GET", "/topics?prefix=p-&limit=2");
    expect(first.body.topics.map(({ name }: { name: string }) => name)).toEqual(["p-1", "p-2"]);
    const second = await ask("GET", `/topics?prefix=p-&limit=2&cursor=${first.body.nextCursor}`);
    expect(second.body).toMatchObject({ topics: [{ name: "p-3" }], nextCursor: null });
  });

  test("existing ones are reported as such, and validateOnly creates none", async () => {
    const dry = await ask("POST", "/topics", { topics: [{ name: "dry" }], validateOnly: true });
    expect([dry.status, (await ask("GET", "/topics/dry")).status]).toEqual([200, 404]);
    const mixed = await ask("POST", "/topics", { topics: [{ name: "orders" }, { name: "mixed" }] });
    expect(mixed.status).toBe(207);
    expect(mixed.body.results).toMatchObject([{ topic: null, problem: { status: 409 } }, { topic: { name: "mixed" }, problem: null }]);
    const only = await ask("POST", "/topics", { topics: [{ name: "orders" }] });
    expect([only.status, only.body.kafkaError]).toEqual([409, "TOPIC_ALREADY_EXISTS"]);
  });

  test("PUT creates a topic once, and lists differences to an existing one", async () => {
    expect((await ask("PUT", "/topics/put", { partitions: 2 })).status).toBe(201);
    expect((await ask("PUT", "/topics/put", { partitions: 2 })).status).toBe(200);
    const other = await ask("PUT", "/topics/put", { partitions: 5 });
    expect([other.status, other.body.detail]).toEqual([
      409,
      'Topic "put" exists with partition count 2, not 5 (raise them at /v1/topics/put/partitions)',
    ]);
    expect((await ask("PUT", "/topics/put/partitions", { count: 5 })).body.partitionCount).toBe(5);
    expect((await ask("DELETE", "/topics/put")).status).toBe(200);
    expect((await ask("DELETE", "/topics/put")).status).toBe(404);
  });

  test("PUT of partitions with replicas can be repeated", async () => {
    await ask("PUT", "/topics/grown", { partitions: 1 });
    const grow = async (replicas: number[][]) => (await ask("PUT", "/topics/grown/partitions", { count: 2, replicas })).status;
    expect([await grow([[1]]), await grow([[1]]), await grow([[2]]), await grow([[1], [1], [1]])]).toEqual([200, 200, 400, 400]);
  });

  test("suggests a similar name for an unknown one", async () => {
    expect((await ask("GET", "/topics/ordres")).body.detail).toBe('There is no topic "ordres": did you mean "orders"?');
  });
});

test("transactions are listed, shown and aborted", async () => {
  expect((await ask("GET", "/transactions")).body).toEqual({ transactions: [], nextCursor: null });
  expect((await ask("GET", "/transactions/billing")).body).toMatchObject({ status: 404, kafkaError: "TRANSACTIONAL_ID_NOT_FOUND" });
  using client = await TestClient.connect(broker);
  await client.call(FindCoordinator, { keyType: 1, coordinatorKeys: ["billing"] });
  const { producerId, producerEpoch } = await client.call(InitProducerId, { transactionalId: "billing", transactionTimeoutMs: 60_000 });
  const topics = [{ name: "payments", partitions: [0] }];
  await client.call(AddPartitionsToTxn, { transactions: [{ transactionalId: "billing", producerId, producerEpoch, topics }] });
  expect((await ask("GET", "/transactions?state=Ongoing")).body.transactions).toMatchObject([{ transactionalId: "billing", producerId }]);
  expect((await ask("GET", "/transactions/billing")).body).toMatchObject({
    state: "Ongoing",
    partitions: [{ topic: "payments", partitions: [0] }],
  });
  expect((await ask("POST", "/transactions/billing/abort?confirm=true")).body).toEqual({ transactionalId: "billing", result: "aborted" });
  expect((await ask("POST", "/transactions/billing/abort?confirm=true")).body).toEqual({
    transactionalId: "billing",
    result: "no open transaction",
  });
  const end = await client.call(EndTxn, { transactionalId: "billing", producerId, producerEpoch, committed: true });
  expect(errorName(end.errorCode)).toBe("PRODUCER_FENCED");
});

test("transactions and groups with long ids are found by prefix and shown, and the transactions aborted", async () => {
  const id = "x".repeat(15_000);
  using client = await TestClient.connect(broker);
  await client.call(FindCoordinator, { keyType: 1, coordinatorKeys: [id] });
  const { producerId, producerEpoch } = await client.call(InitProducerId, { transactionalId: id, transactionTimeoutMs: 60_000 });
  const topics = [{ name: "payments", partitions: [0] }];
  await client.call(AddPartitionsToTxn, { transactions: [{ transactionalId: id, producerId, producerEpoch, topics }] });
  await ask("POST", `/groups/${id}/offsets/reset?confirm=true`, { to: { kind: "latest" }, topics: [{ topic: "payments" }] });

  const shown = [`/transactions/${id}`, `/transactions?prefix=${id}`, `/groups/${id}`, `/groups?prefix=${id}`];
  expect(await Promise.all(shown.map(async (path) => (await ask("GET", path)).body))).toMatchObject([
    { state: "Ongoing" },
    { transactions: [{ producerId }] },
    { state: "Empty" },
    { groups: [{ state: "Empty" }] },
  ]);
  expect((await ask("POST", `/transactions/${id}/abort?confirm=true`)).body.result).toBe("aborted");
});

describe("records", () => {
  test("are returned as written, in every format", async () => {
    const written = await ask("POST", "/topics/orders/records", {
      compression: "zstd",
      records: [
        { partition: 1, key: "7", value: { format: "json", data: { id: 7 } }, headers: [{ key: "h", value: "x" }], timestamp: 5 },
        { partition: 1, value: { format: "hex", data: "00ff" } },
        { partition: 1, key: "7", value: null },
      ],
    });
    expect(written.body.results.map(({ offset }: { offset: number }) => offset)).toEqual([0, 1, 2]);
    const read = await ask("GET", "/topics/orders/partitions/1/records?offset=0");
    expect(read.body.records).toMatchObject([
      { offset: 0, timestamp: 5, key: { format: "text", data: "7" }, value: { format: "json", data: { id: 7 } }, headers: [{ key: "h" }] },
      { offset: 1, key: null, value: { format: "base64", data: "AP8=" } },
      { offset: 2, value: null },
    ]);
    expect((await ask("GET", "/topics/orders/partitions/1/records?last=1")).body).toMatchObject({
      records: [{ offset: 2 }],
      nextOffset: 3,
    });
    expect((await ask("GET", "/topics/orders/partitions/1/records?timestamp=6")).body.records[0].offset).toBe(1);
    const hex = await ask("GET", "/topics/orders/partitions/1/records?offset=1&limit=1&valueFormat=hex");
    expect(hex.body).toMatchObject({ records: [{ value: { format: "hex", data: "00ff" } }], nextOffset: 2 });
  });

  test("with long numbers are returned as text, so that no digit is lost", async () => {
    const value = '{"id":9007199254740993}';
    await ask("POST", "/topics/payments/records", { records: [{ value }] });
    const { body } = await ask("GET", "/topics/payments/partitions/0/records?last=1&valueFormat=json");
    expect(body.records[0].value).toEqual({ format: "text", data: value, sizeBytes: value.length, truncated: false });
  });

  test("with many digits are returned as JSON if no number is rounded", async () => {
    const data = { id: Number.MAX_SAFE_INTEGER, card: "1234567890123456" };
    await ask("POST", "/topics/payments/records", { records: [{ value: JSON.stringify(data) }] });
    const { body } = await ask("GET", "/topics/payments/partitions/0/records?last=1");
    expect(body.records[0].value).toMatchObject({ format: "json", data });
  });

  test.each([
    ["a number out of range", '{"a":1e999}'],
    ["a long fraction", "[123456789.123456789]"],
    ["deep nesting", "[".repeat(100_000) + "]".repeat(100_000)],
  ])("with %s are returned as text", async (_, value) => {
    await ask("POST", "/topics/payments/records", { records: [{ value }] });
    const { body } = await ask("GET", "/topics/payments/partitions/0/records?last=1");
    expect(body).toMatchObject({ records: [{ value: { format: "text", data: value } }] });
  });

  test("larger than maxBytes are truncated and marked", async () => {
    await ask("POST", "/topics/payments/records", { records: [{ value: "x".repeat(1_000) }] });
    const { body } = await ask("GET", "/topics/payments/partitions/0/records?last=1&maxBytes=10");
    expect(body.records[0].value).toEqual({ format: "text", data: "x".repeat(10), sizeBytes: 1_000, truncated: true });
  });

  test("are readable up to a batch that is too large to decompress", async () => {
    await ask("PUT", "/topics/packed", { partitions: 1 });
    await ask("POST", "/topics/packed/records", { records: [{ value: "small" }] });
    using client = await TestClient.connect(broker);
    const records = encodeBatch({
      compression: "zstd",
      records: [{ key: null, value: new Uint8Array(17 << 20), headers: [], timestamp: 1 }],
    });
    const { topicId } = (await ask("GET", "/topics/packed")).body;
    await client.call(Produce, {
      acks: -1,
      timeoutMs: 30_000,
      topicData: [{ name: "packed", topicId, partitionData: [{ index: 0, records }] }],
    });
    const read = async (query: string) => (await ask("GET", `/topics/packed/partitions/0/records?${query}`)).body;
    expect(await read("offset=1")).toMatchObject({ status: 413 });
    for (const query of ["offset=0", "offset=0&limit=1"]) {
      expect(await read(query)).toMatchObject({ records: [{ offset: 0 }], nextOffset: 1 });
    }
  });

  test("with empty headers count for maxBytes", async () => {
    const record = { headers: Array.from({ length: 100 }, () => ({ key: "" })) };
    await ask("POST", "/topics/payments/records", { records: [record, record, record] });
    const { body } = await ask("GET", "/topics/payments/partitions/0/records?last=3&maxBytes=100");
    expect(body.records.length).toBe(1);
  });

  test("are not written if one of them has an invalid partition", async () => {
    const refused = await ask("POST", "/topics/orders/records", { records: [{ partition: 0, value: "a" }, { partition: 9, value: "b" }] });
    expect([refused.status, refused.body.errors[0].path]).toEqual([404, "/records/1/partition"]);
    expect((await ask("GET", "/topics/orders/partitions/0/records")).body.highWatermark).toBe(0);
  });

  test("are deleted before an offset, but not beyond the end", async () => {
    expect((await ask("DELETE", "/topics/orders/partitions/1/records?before=1&confirm=true")).body.startOffset).toBe(1);
    expect((await ask("DELETE", "/topics/orders/partitions/1/records?before=99&confirm=true")).body.kafkaError).toBe("OFFSET_OUT_OF_RANGE");
  });
});

describe("groups", () => {
  const reset = (body: object) => ask("POST", "/groups/billing/offsets/reset?confirm=true", body);

  test("are reset as planned by a dry run, and deleted", async () => {
    await ask("POST", "/topics/orders/records", { records: ["a", "b", "c"].map((value) => ({ partition: 2, value })) });
    const topics = [{ topic: "orders", partitions: [2] }];
    expect((await reset({ to: { kind: "latest" }, topics })).body.offsets).toEqual([
      { topic: "orders", partition: 2, before: null, after: 3, clamped: false },
    ]);
    expect((await reset({ to: { kind: "shift", by: -2 }, dryRun: true })).body.offsets[0]).toMatchObject({ before: 3, after: 1 });
    expect((await ask("GET", "/groups/billing/offsets")).body.offsets).toMatchObject([{ committedOffset: 3, endOffset: 3, lag: 0 }]);
    expect((await reset({ to: { kind: "offset", offset: 77 } })).body.offsets[0]).toMatchObject({ after: 3, clamped: true });
    await reset({ to: { kind: "earliest" } });
    expect((await ask("GET", "/groups/billing")).body).toMatchObject({ state: "Empty", totalLag: 3, members: [] });
    expect((await ask("DELETE", "/groups/billing/offsets?topic=orders&partition=2&confirm=true")).body.partitions).toEqual([2]);
    await reset({ to: { kind: "earliest" }, topics });
    expect((await ask("DELETE", "/groups/billing?confirm=true")).status).toBe(200);
    expect((await ask("GET", "/groups/billing")).status).toBe(404);
  });

  test("with members show their partitions, and cannot be reset or deleted", async () => {
    await using consumer = await Consumer.connect({
      bootstrapServers: broker.bootstrapServers,
      groupId: "readers",
      autoOffsetReset: "earliest",
    });
    consumer.subscribe(["payments"]);
    await ask("POST", "/topics/payments/records", { records: [{ value: "a" }] });
    for await (const _ of consumer) break;
    expect((await ask("GET", "/groups/readers")).body).toMatchObject({
      state: "Stable",
      protocolType: "consumer",
      members: [{ clientHost: "/127.0.0.1", assignment: [{ topic: "payments", partitions: [0] }] }],
    });
    const topics = [{ topic: "payments" }];
    const refused = await ask("POST", "/groups/readers/offsets/reset?confirm=true", { to: { kind: "earliest" }, topics });
    expect([refused.status, refused.body.kafkaError]).toEqual([409, "NON_EMPTY_GROUP"]);
    expect((await ask("DELETE", "/groups/readers?confirm=true")).status).toBe(409);
  });

  test.each([-1, -2, -(2n ** 63n)])("have no lag in a partition with the negative offset %p", async (negative) => {
    const topic = `unread${negative}`;
    const groupId = topic;
    await ask("PUT", `/topics/${topic}`, { partitions: 2 });
    await ask("POST", `/topics/${topic}/records`, { records: [0, 0, 1, 1, 1].map((partition) => ({ partition, value: "a" })) });
    using client = await TestClient.connect(broker);
    await client.call(FindCoordinator, { keyType: 0, coordinatorKeys: [groupId] });
    const partitions = [negative, 1].map((committedOffset, partitionIndex) => ({ partitionIndex, committedOffset, committedMetadata: "" }));
    const topics = [{ name: topic, topicId: ZERO_UUID, partitions }, {
      name: "payments",
      topicId: ZERO_UUID,
      partitions: partitions.slice(0, 1),
    }];
    await client.call(OffsetCommit, { groupId, memberId: "", topics }, 9);

    const metrics = (await (await fetch(`${base}/metrics`)).text()).split("\n").filter((line) => line.includes(`group="${groupId}"`));
    expect({
      totalLag: (await ask("GET", `/groups/${groupId}`)).body.totalLag,
      offsets: (await ask("GET", `/groups/${groupId}/offsets`)).body.offsets,
      metrics,
    }).toMatchObject({
      totalLag: 2,
      offsets: [{ partition: 1, lag: 2 }],
      metrics: [`barnabas_group_lag_records{group="${groupId}",topic="${topic}"} 2`],
    });
    expect(await broker.lag(groupId)).toEqual([{ topic, partition: 1, committedOffset: 1, lag: 2 }]);
  });

  test("whose ids begin with a byte order mark are paged without repetition", async () => {
    const body = { to: { kind: "latest" }, topics: [{ topic: "payments" }] };
    for (const id of ["%EF%BB%BFa", "%EF%BB%BFb"]) await ask("POST", `/groups/${id}/offsets/reset`, body);
    const first = await ask("GET", "/groups?prefix=%EF%BB%BF&limit=1");
    const second = await ask("GET", `/groups?prefix=%EF%BB%BF&limit=1&cursor=${first.body.nextCursor}`);
    expect(second.body).toMatchObject({ groups: [{ groupId: "\ufeffb" }], nextCursor: null });
  });

  test("that do not exist can be reset only with topics", async () => {
    const { status, body } = await ask("POST", "/groups/nobody/offsets/reset", { to: { kind: "earliest" } });
    expect([status, body.kafkaError]).toEqual([404, "GROUP_ID_NOT_FOUND"]);
  });
});

describe("settings", () => {
  test("are set and removed, and show their sources", async () => {
    const set = await ask("PATCH", "/topics/payments/configs?confirm=true", { set: { "retention.ms": 1000 } });
    expect(set.body.configs).toMatchObject([{ name: "retention.ms", value: "1000", source: "topic" }]);
    const removed = await ask("PATCH", "/topics/payments/configs", { remove: ["retention.ms"] });
    expect(removed.body.configs).toMatchObject([{ source: "default" }]);
  });

  test.each([
    ["/topics/orders/configs", "retention.ms"],
    ["/brokers/1/configs", "log.retention.ms"],
    ["/cluster/configs", "log.retention.ms"],
  ])("at %s are returned by validateOnly as the change returns them, and stay unchanged", async (path, name) => {
    for (const change of [{ set: { [name]: 86_400_000 } }, { set: { [name]: 172_800_000 } }, { remove: [name] }]) {
      const before = await ask("GET", `${path}?prefix=${name}`);
      const expected = await ask("PATCH", path, { ...change, validateOnly: true });
      expect((await ask("GET", `${path}?prefix=${name}`)).body).toEqual(before.body);
      expect([expected.status, expected.body]).toEqual([200, (await ask("PATCH", `${path}?confirm=true`, change)).body]);
    }
  });

  test("are not changed if one of them is unknown", async () => {
    const { status, body } = await ask("PATCH", "/topics/payments/configs", { set: { "segment.ms": 1000, "retentoin.ms": 1 } });
    expect([status, body.detail]).toEqual([400, 'Unknown topic setting "retentoin.ms": did you mean "retention.ms"?']);
    expect((await ask("GET", "/topics/payments/configs?changed=true")).body.configs).toEqual([]);
  });
});

describe("Idempotency-Key", () => {
  const produce = (value: string, key: string) =>
    ask("POST", "/topics/orders/records", { records: [{ partition: 0, value }] }, { "idempotency-key": key });

  test("returns the first response again, and writes once", async () => {
    const first = await produce("a", "k1");
    const again = await produce("a", "k1");
    expect(again.body).toEqual(first.body);
    expect([first.headers.get("idempotency-replayed"), again.headers.get("idempotency-replayed")]).toEqual([null, "true"]);
    expect((await ask("GET", "/topics/orders/partitions/0/records")).body.highWatermark).toBe(1);
  });

  test("is rejected with another request, and can be used again after a rejection", async () => {
    await produce("a", "k2");
    expect((await produce("b", "k2")).status).toBe(422);
    const bad = await ask("POST", "/topics", { topics: [] }, { "idempotency-key": "k3" });
    expect([bad.status, (await ask("POST", "/topics", { topics: [{ name: "k3" }] }, { "idempotency-key": "k3" })).status]).toEqual([
      400,
      201,
    ]);
  });

  test("writes once if two requests arrive together", async () => {
    const before = (await ask("GET", "/topics/orders/partitions/0/records")).body.highWatermark as number;
    const statuses = (await Promise.all([produce("c", "k4"), produce("c", "k4")])).map(({ status }) => status).sort();
    expect([[200, 200], [200, 409]]).toContainEqual(statuses);
    expect((await ask("GET", "/topics/orders/partitions/0/records")).body.highWatermark).toBe(before + 1);
  });
});

describe("invalid requests", () => {
  test("with a body of the wrong type, invalid JSON, a body that is too large or missing", async () => {
    expect((await ask("POST", "/topics", "a=b", { "content-type": "application/x-www-form-urlencoded" })).status).toBe(415);
    expect((await ask("POST", "/topics", "{")).body.type).toBe("/v1/docs#problem-invalid-json");
    expect((await ask("POST", "/topics", "[".repeat(100_000))).status).toBe(400);
    expect((await ask("POST", "/topics", " ".repeat(1024 * 1024 + 1))).status).toBe(413);
    expect((await ask("POST", "/topics")).status).toBe(415);
    expect((await ask("DELETE", "/topics/orders", { force: true })).status).toBe(400);
  });

  test("with an unknown method or path", async () => {
    const verb = await ask("POST", "/topics/orders", {});
    expect([verb.status, verb.headers.get("allow")]).toEqual([405, "GET, PUT, DELETE, HEAD"]);
    expect((await ask("GET", "/topcis")).body.detail).toBe('There is no "/v1/topcis": did you mean "/v1/topics"? See /v1/docs');
  });

  test("from a web page of another origin", async () => {
    const body = { topics: [{ name: "evil" }] };
    for (const headers of [{ origin: "https://evil.example" }, { origin: "null" }, { "sec-fetch-site": "cross-site" }] as const) {
      expect((await ask("POST", "/topics", body, headers as Record<string, string>)).status).toBe(403);
    }
    expect((await ask("POST", "/topics", { ...body, validateOnly: true }, { origin: base })).status).toBe(200);
    expect((await ask("GET", "/topics/evil")).status).toBe(404);
  });

  test("get a problem body for each error", async () => {
    const reply = await fetch(`${base}/v1/topics?limit=0`);
    expect(reply.headers.get("content-type")).toBe("application/problem+json");
    const { status, errors } = await reply.json() as Problem;
    expect({ status, errors }).toEqual({ status: 400, errors: [{ in: "query", path: "limit", accepted: "at least 1", got: '"0"' }] });
  });
});

describe("the node", () => {
  test("lists its connections", async () => {
    const socket = createConnection({ host: broker.address.host, port: broker.address.port });
    try {
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      socket.once("connect", resolve).once("error", reject);
      await promise;
      // ApiVersions v0, correlation id 1, client id "me". After the reply, the broker knows the client.
      const answered = new Promise<void>((resolve) => socket.once("data", () => resolve()));
      socket.write(new Uint8Array([0, 0, 0, 12, 0, 18, 0, 0, 0, 0, 0, 1, 0, 2, 109, 101]));
      await answered;
      const { body } = await ask("GET", "/connections");
      const own = body.connections.find(({ clientId }: { clientId: string | null }) => clientId === "me");
      expect(own).toMatchObject({ listener: "PLAINTEXT", receivedBytes: 16, requestsInFlight: 0 });
    } finally {
      socket.destroy();
    }
  });

  test("has a self-contained documentation page, and /v1 redirects to it", async () => {
    const reply = await fetch(`${base}/v1`);
    expect([reply.url, reply.headers.get("content-type")]).toEqual([`${base}/v1/docs`, "text/html; charset=UTF-8"]);
    const page = await reply.text();
    expect(page).toContain("Reset offsets of a group");
    expect(page).not.toMatch(/<script|<link|src=|url\(|@import/);
  });
});
