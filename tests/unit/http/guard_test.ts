import { expect, test } from "bun:test";
import { Hono } from "hono";
import { browserGuard } from "../../../lib/http/callers/guard.ts";

/** Returns the status of a request to a node that listens on `boundTo` and is advertised as kafka.example. */
async function status(
  boundTo: string,
  method: string,
  url: string,
  headers: Readonly<Record<string, string>> = {},
  isOpen = true,
): Promise<number> {
  const app = new Hono();
  app.use("*", browserGuard({ boundTo, origins: ["https://proxy.example/"], isOpen, hosts: ["Kafka.example"] }, null));
  app.all("*", (context) => context.text("ok"));
  return (await app.request(url, { method, headers })).status;
}

test("on loopback, Host must be localhost or an IP address, for reads too (DNS rebinding)", async () => {
  for (const host of ["localhost:9644", "127.0.0.1:9644", "[::1]:9644", "10.0.0.7"]) {
    expect([host, await status("127.0.0.1", "GET", `http://${host}/`)]).toEqual([host, 200]);
  }
  for (const host of ["evil.example", "kafka.example", "127.0.0.1.evil.example"]) {
    expect([host, await status("127.0.0.1", "GET", `http://${host}/`)]).toEqual([host, 403]);
  }
});

test("on other addresses, Host must be a name that no stranger can register, for reads too (DNS rebinding)", async () => {
  const kubernetes = ["barnabas.shop.svc", "barnabas-0.barnabas.shop.svc.cluster.local."];
  for (
    const host of ["localhost", "10.0.0.7", "[fd00::7]", "kafka_1", ...kubernetes, "host.docker.internal", "kafka.example", "proxy.example"]
  ) {
    expect([host, await status("0.0.0.0", "GET", `http://${host}:9644/`)]).toEqual([host, 200]);
  }
  for (const host of ["other.example", "other.example.", "svc.other.example", "kafka.example.other.example", "other.xinternal"]) {
    for (const method of ["GET", "POST"]) expect([host, await status("0.0.0.0", method, `http://${host}/`)]).toEqual([host, 403]);
  }
});

test("with TLS or logins, programs may use any Host, but browsers can write only by a known one", async () => {
  const secured = (method: string, url: string, headers = {}) => status("0.0.0.0", method, url, headers, false);
  expect(await secured("GET", "http://any.example/")).toBe(200);
  expect(await secured("POST", "http://any.example/")).toBe(200);
  expect(await secured("POST", "http://any.example/", { origin: "http://any.example" })).toBe(403);
  expect(await secured("POST", "http://kafka.example/", { origin: "https://kafka.example" })).toBe(200);
  expect(await secured("POST", "http://10.0.0.7:9644/", { origin: "http://10.0.0.7:9644" })).toBe(200);
});

test("pages of other origins cannot write", async () => {
  for (const bound of ["127.0.0.1", "0.0.0.0"]) {
    for (const headers of [{ origin: "http://evil.example" }, { origin: "null" }, { "sec-fetch-site": "cross-site" }] as const) {
      for (const method of ["POST", "PUT", "PATCH", "DELETE"]) {
        expect([method, headers, await status(bound, method, "http://127.0.0.1:9644/", headers)]).toEqual([method, headers, 403]);
      }
    }
    expect(await status(bound, "GET", "http://127.0.0.1:9644/", { origin: "http://evil.example" })).toBe(200);
    expect(await status(bound, "POST", "http://127.0.0.1:9644/", { "sec-fetch-site": "same-origin" })).toBe(200);
  }
});

test("an origin in admin.origins can read and write, whether or not its proxy keeps the Host header", async () => {
  for (const url of ["http://proxy.example/", "http://127.0.0.1:9644/", "http://upstream:9644/"]) {
    const from = (origin: string) => status("127.0.0.1", "POST", url, { origin, "sec-fetch-site": "same-origin" });
    expect([url, await from("https://proxy.example"), await from("https://proxy.example:444")]).toEqual([url, 200, 403]);
  }
  expect(await status("127.0.0.1", "GET", "http://proxy.example/")).toBe(200);
});
