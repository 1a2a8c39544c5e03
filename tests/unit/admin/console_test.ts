import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { Broker } from "../../../mod.ts";

const BYTES_MAX = 200_000;

test("the console is one small page that needs no login, and may run only its own script", async () => {
  await using broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", users: { alice: "secret" } });
  const get = (headers: Record<string, string>) => fetch(`http://127.0.0.1:${broker.adminAddress!.port}/`, { headers, decompress: false });
  const compressed = await (await get({ "accept-encoding": "gzip" })).arrayBuffer();
  expect(compressed.byteLength).toBeLessThan(BYTES_MAX);
  const plain = await get({ "accept-encoding": "gzip;q=0, identity" });
  const html = await plain.text();
  expect(Buffer.from(Bun.gunzipSync(compressed)).toString()).toBe(html);
  const hash = createHash("sha256").update(/<script type="module">(.*)<\/script>/s.exec(html)![1]!).digest("base64");
  expect(plain.headers.get("content-security-policy")).toStartWith(`default-src 'none'; script-src 'sha256-${hash}';`);
  expect(plain.headers.get("content-security-policy")).toContain("frame-ancestors 'none'");
  expect((await get({ "if-none-match": plain.headers.get("etag")! })).status).toBe(304);
});

test("admin.origins accepts no path", async () => {
  await expect(Broker.start({ storage: "memory", settings: { "admin.origins": "https://proxy.example/kafka" } })).rejects.toThrow(
    "no path",
  );
});
