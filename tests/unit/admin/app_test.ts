import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { VERSION } from "../../../lib/version.ts";
import { Broker } from "../../../mod.ts";

let broker: Broker;
let base = "";
beforeAll(async () => {
  broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0" });
  base = `http://127.0.0.1:${broker.adminAddress!.port}`;
});
afterAll(() => broker.close());

describe("the HTTP server", () => {
  test("shows health, readiness and version", async () => {
    expect(await (await fetch(`${base}/livez`)).json()).toEqual({ status: "ok" });
    expect(await (await fetch(`${base}/readyz`)).json()).toEqual({ status: "ok" });
    expect(await (await fetch(`${base}/version`)).json()).toEqual({ name: "barnabas", version: VERSION });
  });

  test("returns valid metrics in Prometheus' format", async () => {
    const reply = await fetch(`${base}/metrics`);
    expect(reply.headers.get("content-type")).toStartWith("text/plain");
    const lines = (await reply.text()).trim().split("\n").filter((line) => line !== "");
    const types = new Set(lines.filter((line) => line.startsWith("# TYPE ")).map((line) => line.split(" ")[2]!));
    const samples = lines.filter((line) => !line.startsWith("#"));
    expect(samples.length).toBeGreaterThan(10);
    for (const line of samples) {
      expect(line).toMatch(/^(?:barnabas|process)_\w+(\{[^}]*\})? \S+$/);
      const name = /^\w+/.exec(line)![0];
      expect([...types]).toContain(types.has(name) ? name : name.replace(/_(?:bucket|sum|count)$/, ""));
    }
  });

  test("responds to HEAD without a body", async () => {
    const reply = await fetch(`${base}/livez`, { method: "HEAD" });
    expect([reply.status, await reply.text()]).toEqual([200, ""]);
  });

  test("suggests existing paths for an unknown path", async () => {
    const reply = await fetch(`${base}/topics`);
    expect(reply.headers.get("content-type")).toBe("application/problem+json");
    expect(await reply.json()).toEqual({
      type: "/v1/docs#problem-not-found",
      title: "Not found",
      status: 404,
      detail: 'There is no "/topics": there are /livez, /metrics, /readyz, /status, /v1/docs, /version',
    });
  });

  test("lists the supported methods for an unsupported one", async () => {
    const reply = await fetch(`${base}/livez`, { method: "POST" });
    expect([reply.status, reply.headers.get("allow")]).toEqual([405, "GET, HEAD"]);
    expect(await reply.json()).toMatchObject({ detail: '"/livez" does not support POST: use GET' });
  });

  test("rejects an unknown Host header, which protects against DNS rebinding", async () => {
    const reply = await fetch(`${base}/metrics`, { headers: { Host: "evil.example" } });
    expect(reply.status).toBe(403);
    expect(await reply.json()).toMatchObject({ title: "Host not allowed" });
    for (const host of ["localhost", "127.0.0.1", "[::1]"]) {
      expect((await fetch(`${base}/livez`, { headers: { Host: host } })).status).toBe(200);
    }
  });
});
