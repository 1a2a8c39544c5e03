/** Reading, parsing and validating the bodies of requests. */
import { z } from "@hono/zod-openapi";
import { expect, test } from "bun:test";
import { ARRIVAL_MS, BODY_BYTES_MAX, type BodyRefused, withBody } from "../../../lib/http/request_body.ts";
import { HTTP_PROBLEMS } from "../../../lib/http/problem.ts";
import { parseBody } from "../../../lib/http/api/body.ts";
import { ENTRIES_MAX } from "../../../lib/http/api/early_issues.ts";
import { createDeadlines, MemoryBudget } from "../../../lib/io/mod.ts";
import { ManualTime } from "../../support/io/manual_time.ts";

type Body = string | Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array>;

/** Returns the parts of a node with 512 MiB that read bodies. */
function reader() {
  const time = new ManualTime();
  const deadlines = createDeadlines(time.clock, time.timers);
  const memory = new MemoryBudget(512 * 1024 * 1024, deadlines);
  const send = (user: string, body: Body, handle: (body: Uint8Array) => Promise<Response> = async () => new Response()) => {
    const call = {
      caller: { principal: `User:${user}`, groups: "", remote: { host: "a", port: 1 } },
      deadline: deadlines.in("test", 60_000),
    };
    return withBody({ io: { clock: time.clock, deadlines }, memory }, new Request("http://a", { method: "POST", body }), call, handle)
      .catch((error: BodyRefused) => new Response(null, { status: HTTP_PROBLEMS[error.problem].status }));
  };
  return { time, memory, send };
}

const post = (body: Body, schema: z.ZodType = z.unknown()) =>
  reader().send("a", body, async (bytes) => {
    const parsed = parseBody(bytes, schema, false);
    return parsed instanceof Response ? parsed : new Response(parsed.text);
  });

test("withBody() lets heavy callers wait for memory, and serves others meanwhile", async () => {
  const { time, memory, send } = reader();
  const finish = Promise.withResolvers<void>();
  let running = 0;
  const handle = () => (running++, finish.promise.then(() => new Response()));
  const heavy = Array.from({ length: 20 }, () => send("heavy", `[${"0,".repeat(100_000)}0]`, handle));
  await time.settle();
  expect(running).toBe(1);
  expect((await send("light", "x".repeat(500_000))).status).toBe(200);
  finish.resolve();
  expect((await Promise.all(heavy)).map(({ status }) => status)).toEqual(Array(20).fill(200));
  expect([memory.httpBodies.usedBytes, memory.arrivingBodies.usedBytes]).toEqual([0, 0]);
});

test("withBody() serves small bodies beside any number of slow senders, and large ones after a limited time", async () => {
  const { time, send } = reader();
  const unfinished = () => new ReadableStream({ start: (controller) => controller.enqueue(new Uint8Array(20_000)) });
  const slow = Array.from({ length: 50 }, (_, at) => send(`slow-${at % 2}`, unfinished()));
  await time.settle();
  expect((await send("other", "{}")).status).toBe(200);
  const large = send("other", "x".repeat(500_000));
  await time.settle();
  time.advance(ARRIVAL_MS + 1_000);
  expect([(await slow[0]!).status, (await large).status]).toEqual([408, 200]);
});

test("withBody() refuses a body that breaks off, and frees its memory", async () => {
  const { memory, send } = reader();
  const broken = new ReadableStream({
    start: (controller) => controller.enqueue(new Uint8Array(20_000)),
    pull: (controller) => controller.error(new Error("closed")),
  });
  expect([(await send("a", broken)).status, memory.arrivingBodies.usedBytes]).toEqual([400, 0]);
});

test("parseBody() stops after a few invalid entries, and limits the number of valid ones", async () => {
  let checks = 0;
  const entry = z.number().refine((value) => (checks++, value > 0));
  const schema = z.object({ lists: z.array(z.array(entry)).optional(), map: z.record(z.string(), entry).default({}) });
  const map = Object.fromEntries(Array.from({ length: 50_000 }, (_, at) => [`k${at}`, 0]));
  for (const body of [{ lists: [Array(50_000).fill(0)] }, { map }, { lists: [Array(ENTRIES_MAX).fill(1)] }]) {
    checks = 0;
    expect((await post(JSON.stringify(body), schema)).status).toBe(400);
    expect(checks).toBeLessThanOrEqual(20);
  }
});

test("withBody() stops reading a body without a length at the size limit", async () => {
  const chunk = new Uint8Array(65_536).fill(0x20);
  let sentBytes = 0;
  const body = new ReadableStream<Uint8Array>({
    pull(controller) {
      if (sentBytes === 16 * BODY_BYTES_MAX) return controller.close();
      sentBytes += chunk.length;
      controller.enqueue(chunk);
    },
  });
  expect((await post(body)).status).toBe(413);
  expect(sentBytes).toBeLessThan(2 * BODY_BYTES_MAX);
});

test("parseBody() rejects invalid UTF-8 instead of replacing it", async () => {
  expect((await post(Uint8Array.of(0x22, 0xe9, 0x22))).status).toBe(400);
  const splitCharacter = new ReadableStream<Uint8Array>({
    start(controller) {
      controller.enqueue(Uint8Array.of(0x22, 0xc3));
      controller.enqueue(Uint8Array.of(0xa9, 0x22));
      controller.close();
    },
  });
  expect(await (await post(splitCharacter)).text()).toBe('"é"');
});

test("parseBody() rejects numbers that would be rounded", async () => {
  for (const number of ["9007199254740993", "-9223372036854775807", "123456789.123456789", "1e999", "1E-999"]) {
    expect([number, (await post(`{"a\\\\":[${number}]}`)).status]).toEqual([number, 400]);
    expect([number, (await post(`"\\"${number}"`)).status]).toEqual([number, 200]);
  }
  const exact = "[9007199254740991, -0.0e7, 1.50, 1E3, 12.5e-9, 0.30000000000000004, 1000000000000000000000, true, false]";
  expect((await post(exact)).status).toBe(200);
});

test("parseBody() rejects more than 128 levels of nesting", async () => {
  const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
  expect((await post(`[${nested(127)},${nested(127)}]`)).status).toBe(200);
  expect((await post(nested(129))).status).toBe(400);
});
