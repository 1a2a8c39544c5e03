import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { DeadlineExceeded, IoFailed } from "../../../lib/io/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";

const io = createRealIo({ onFatal: () => {} });
const get = (url: string, init: RequestInit = {}, ms = 30_000) => io.net.fetch(new Request(url, init), io.deadlines.in("test", ms));
const server = createServer((request, response) => {
  if (request.url === "/echo") request.pipe(response.writeHead(401));
  else if (request.url === "/moved") response.writeHead(302, { location: "/echo" }).end();
  else if (request.url !== "/silent") response.end(new Uint8Array(2 * 1024 * 1024));
});
await once(server.listen(0, "127.0.0.1"), "listening");
const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
afterAll(() => {
  server.close();
  server.closeAllConnections();
});

test("Net.fetch() returns status and body, and follows no redirect", async () => {
  const response = await get(`${base}echo`, { method: "POST", body: "hello" });
  expect([response.status, await response.text()]).toEqual([401, "hello"]);
  expect((await get(`${base}moved`)).status).toBe(302);
});

test("Net.fetch() limits size and time, and keeps the query out of errors", async () => {
  await expect(get(`${base}large?key=secret`)).rejects.toThrow(/large": the response has more than/);
  await expect(get(`${base}silent`, {}, 20)).rejects.toThrow(DeadlineExceeded);
});

test("Net.fetch() reads files", async () => {
  expect(await (await get(import.meta.url)).text()).toContain("reads files");
  await expect(get(`${import.meta.url}.missing`)).rejects.toThrow(IoFailed);
});
