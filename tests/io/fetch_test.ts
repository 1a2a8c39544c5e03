import { afterAll, expect, test } from "bun:test";
import { DeadlineExceeded, IoFailed } from "../../lib/io/mod.ts";
import { createRealIo } from "../../lib/io/real/mod.ts";

const io = createRealIo({ onFatal: () => {} });
const get = (url: string, init: RequestInit = {}, ms = 30_000) => io.net.fetch(new Request(url, init), io.deadlines.in("test", ms));
const server = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  routes: {
    "/echo": async (request) => new Response(await request.text(), { status: 401 }),
    "/moved": () => Response.redirect("/echo"),
    "/large": () => new Response(new Uint8Array(2 * 1024 * 1024)),
    "/silent": () => new Promise<Response>(() => {}),
  },
});
afterAll(() => void server.stop(true));

test("Net.fetch() returns status and body, and follows no redirect", async () => {
  const response = await get(`${server.url}echo`, { method: "POST", body: "hello" });
  expect([response.status, await response.text()]).toEqual([401, "hello"]);
  expect((await get(`${server.url}moved`)).status).toBe(302);
});

test("Net.fetch() limits size and time, and keeps the query out of errors", async () => {
  await expect(get(`${server.url}large?key=secret`)).rejects.toThrow(/large": the response has more than/);
  await expect(get(`${server.url}silent`, {}, 20)).rejects.toThrow(DeadlineExceeded);
});

test("Net.fetch() reads files", async () => {
  expect(await (await get(import.meta.url)).text()).toContain("reads files");
  await expect(get(`${import.meta.url}.missing`)).rejects.toThrow(IoFailed);
});
