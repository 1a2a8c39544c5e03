import { expect, test } from "bun:test";
import { Hono } from "hono";
import { BODY_BYTES_MAX, jsonBody } from "../../lib/admin/v1/body.ts";

const app = new Hono().post("/", jsonBody(false), async ({ req, text }) => text(await req.text()));
const post = (body: string | Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array>) =>
  app.request("/", { method: "POST", headers: { "content-type": "application/json" }, body });

test("jsonBody stops reading a body without a length at the size limit", async () => {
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

test("jsonBody rejects invalid UTF-8 instead of replacing it", async () => {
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

test("jsonBody rejects numbers that would be rounded", async () => {
  for (const number of ["9007199254740993", "-9223372036854775807", "123456789.123456789", "1e999", "1E-999"]) {
    expect([number, (await post(`{"a\\\\":[${number}]}`)).status]).toEqual([number, 400]);
    expect([number, (await post(`"\\"${number}"`)).status]).toEqual([number, 200]);
  }
  const exact = "[9007199254740991, -0.0e7, 1.50, 1E3, 12.5e-9, 0.30000000000000004, 1000000000000000000000, true, false]";
  expect((await post(exact)).status).toBe(200);
});

test("jsonBody rejects more than 128 levels of nesting", async () => {
  const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
  expect((await post(`[${nested(127)},${nested(127)}]`)).status).toBe(200);
  expect((await post(nested(129))).status).toBe(400);
});
