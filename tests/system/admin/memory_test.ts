/** The memory of HTTP requests on a node with 512 MiB: permissions before bodies, searches and live tails. */
import { afterAll, expect, test } from "bun:test";
import { STREAMS_MAX } from "../../../lib/http/api/event_streams.ts";
import { Scanner } from "../../../lib/search/http/scanner.ts";
import { Tail } from "../../../lib/search/http/tail.ts";
import { NODE_CALLER, passwordChanges, writeBatch } from "../../../lib/broker/mod.ts";
import { STANDARD_AUTHORIZER } from "../../../lib/config/mod.ts";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { encodeBatch, type NewRecord } from "../../../lib/protocol/mod.ts";
import { Broker } from "../../../mod.ts";
import { basic, send } from "../../support/security/http_client.ts";

const broker = await Broker.start({
  storage: "memory",
  admin: "127.0.0.1:0",
  schemaRegistry: true,
  topics: ["tea", "packed", "headers", { name: "live", partitions: 2 }],
  settings: {
    "memory.limit.bytes": String(512 << 20),
    "listener.security.protocol.map": "ADMIN:SASL_PLAINTEXT",
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:admin;User:other;User:ANONYMOUS",
  },
});
afterAll(() => broker.close());
const { services, controller, registryAddress } = broker.node as RunningNode;
const { port } = broker.adminAddress!;
const soon = () => services.io.deadlines.in("test", 30_000);
await controller.changeAccess(["admin", "other", "nobody"].flatMap((user) => passwordChanges(services.io, user, `${user}-secret`)), soon());

async function write(name: string, records: readonly Partial<NewRecord>[], partition = 0): Promise<void> {
  const bytes = encodeBatch({
    records: records.map((one) => ({ key: null, value: null, timestamp: Date.now(), ...one })),
    compression: "gzip",
  });
  const batch = { topic: controller.image.topics.get(name)!, partition, bytes, acks: -1 } as const;
  expect(await writeBatch(services, batch, { caller: NODE_CALLER, deadline: soon() })).toMatchObject({ ok: true });
}

test.each([
  [port, "PUT /v1/topics/t/partitions"],
  [port, "POST /v1/topics"],
  [port, "POST /v1/groups/g/offsets/reset"],
  [registryAddress!.port, "POST /subjects/s/versions"],
].map(([port, request]) => [request, port] as [string, number]))("%s is denied before its body arrives", async (request, port) => {
  const headers = [`authorization: ${basic("nobody").authorization}`, "content-type: application/json", "content-length: 1000000"];
  const { promise, resolve } = Promise.withResolvers<string>();
  const handler = { onData: (chunk: Uint8Array) => resolve(Buffer.from(chunk).toString()), onDrain() {}, onClose() {} };
  const socket = await services.io.net.dial({ host: "127.0.0.1", port }, () => handler, soon());
  socket.write(Buffer.from([`${request} HTTP/1.1`, ...headers, "", ""].join("\r\n")));
  expect(await promise).toStartWith("HTTP/1.1 403");
  socket.destroy();
});

const many = (count: number, value: unknown) => Array(count).fill(value);
const fields = (value: unknown) => Object.fromEntries(many(60_000, value).map((one, at) => [`k${at}`, one]));

test.each([
  ["PUT /v1/topics/t/partitions", { count: 2, replicas: many(520_000, 0) }],
  ["PUT /v1/topics/t/partitions", { count: 2, replicas: [many(340_000, -1)] }],
  ["PUT /v1/topics/t", { replicas: many(10_000, many(30, -1)) }],
  ["PUT /v1/topics/t", { configs: fields(null) }],
  ["PUT /v1/topics/t", fields(0)],
  ["POST /v1/topics/t/records", { records: many(1_000, { headers: many(100, {}) }) }],
  ["POST /v1/groups/g/offsets/reset", { to: { kind: "earliest" }, topics: many(9, { topic: "t", partitions: many(10_000, 0) }) }],
])("%s refuses a body with many invalid entries (%#)", async (request, body) => {
  const answer = await send(port, basic("admin"), request, body);
  expect([answer.status, answer.body.errors.length <= 20]).toEqual([400, true]);
});

test.each(["records", "partitions/0/records"])("GET %s waits while its user holds the memory of searches", async (path) => {
  const held = await services.memory.searches.take("User:admin", Infinity, soon());
  expect((await send(port, basic("admin"), `GET /v1/topics/tea/${path}?timeoutMs=30`)).status).toBe(504);
  const waiting = send(port, basic("admin"), `GET /v1/topics/tea/${path}`);
  expect((await send(port, basic("other"), `GET /v1/topics/tea/${path}`)).status).toBe(200);
  held!.release();
  expect((await waiting).status).toBe(200);
});

test.each(["records", "partitions/0/records"])(
  "GET %s needs more memory only for a batch that is large when decompressed",
  async (path) => {
    await write("packed", [{ value: new Uint8Array(3 << 20) }]);
    const held = await services.memory.searches.take("User:admin", 1, soon());
    expect((await send(port, basic("admin"), `GET /v1/topics/tea/${path}`)).status).toBe(200);
    expect((await send(port, basic("admin"), `GET /v1/topics/packed/${path}?timeoutMs=100`)).status).toBe(504);
    held!.release();
    expect((await send(port, basic("admin"), `GET /v1/topics/packed/${path}`)).body.records[0].value.sizeBytes).toBe(3 << 20);
  },
);

test("a page of records ends before a record with too many headers", async () => {
  await write("headers", [{}, { headers: many(10_001, { key: "", value: null }) }, {}]);
  const read = (offset: number) => send(port, basic("admin"), `GET /v1/topics/headers/partitions/0/records?offset=${offset}`);
  expect((await read(0)).body).toMatchObject({ records: [{ offset: 0 }], nextOffset: 1 });
  expect((await read(1)).body.detail).toContain("10000 headers");
  expect((await read(2)).body.records).toMatchObject([{ offset: 2 }]);
});

test("one reader cannot take all live tails", async () => {
  const leave = new AbortController();
  const opened = async (user: string) => {
    const open = () => fetch(`http://127.0.0.1:${port}/v1/topics/tea/tail`, { headers: basic(user), signal: leave.signal });
    return (await Promise.all(Array.from({ length: STREAMS_MAX }, open))).filter(({ ok }) => ok);
  };
  const tails = [await opened("admin"), await opened("other")];
  expect(tails.map(({ length }) => length)).toEqual([STREAMS_MAX / 2, STREAMS_MAX / 4]);
  leave.abort();
});

test("a tail keeps no records for a reader that is busy, and loses none", async () => {
  const topic = controller.image.topics.get("live")!;
  const steps: Promise<unknown>[] = [];
  /** Treats each partition as if it had a leader of its own. */
  const scanner = new class extends Scanner {
    override byLeader: Scanner["byLeader"] = (_topic, ranges) => new Map(ranges.map((range) => [range.partition as never, [range]]));
    override scanOn: Scanner["scanOn"] = (_node, request, call) => {
      const step = this.scan(request, call);
      steps.push(step);
      return step;
    };
  }(services);
  const tail = new Tail(services, scanner, topic, {}, NODE_CALLER);
  await tail.next();
  await write("live", [{}], 0);
  expect((await tail.next()).data.records).toMatchObject([{ partition: 0 }]);
  await write("live", [{}], 1);
  await Promise.all(steps);
  await write("live", [{}], 1);
  expect((await tail.next()).data.records).toMatchObject([{ partition: 1, offset: 0 }, { partition: 1, offset: 1 }]);
});
