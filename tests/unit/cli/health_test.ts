/** Tests the forms of the admin address that `barnabas health` accepts. */
import { expect, test } from "bun:test";
import { runWith } from "../../support/cli/fake.ts";

test.each([
  ["a:1", "http://a:1/readyz"],
  ["[::1]:1", "http://[::1]:1/readyz"],
  ["0.0.0.0:1", "http://127.0.0.1:1/readyz"],
  ["https://a/prefix/", "https://a/prefix/readyz"],
])("health --url %s queries %s", async (address, expected) => {
  const urls: string[] = [];
  const http = async (url: string) => {
    if (url === expected.replace("http:", "https:") && url !== expected) throw new Error("this port does not use TLS");
    urls.push(url);
    return { status: 200, text: "{}" };
  };
  expect(await runWith({ http }, "health", "--url", address)).toEqual({ out: "ok\n", error: "", code: 0 });
  expect(urls).toEqual([expected]);
});

test.each(["a", "a:65536", "http://", "PLAINTEXT://a:1"])("health --url rejects %s", async (address) => {
  expect(await runWith({}, "health", "--url", address)).toMatchObject({
    error: expect.stringContaining("write HOST:PORT or http://HOST:PORT"),
    code: 64,
  });
});

test.each([
  [{ KAFKA_ADMIN_LISTENER: "0.0.0.0:7" }, 7],
  [{ KAFKA_ADMIN_LISTENER: "0.0.0.0:7", BARNABAS_ADMIN_LISTENER: "0.0.0.0:8" }, 8],
])("health with the environment %j queries port %d", async (env, port) => {
  expect((await runWith({ env }, "health")).error).toContain(`"http://127.0.0.1:${port}/readyz"`);
});

test("health suggests --bootstrap if the admin API is turned off", async () => {
  expect(await runWith({ env: { KAFKA_ADMIN_LISTENER: "none" } }, "health")).toMatchObject({
    error: expect.stringContaining("--bootstrap"),
    code: 78,
  });
});

test("health sends nothing without TLS to a node on this machine that has TLS", async () => {
  const urls: string[] = [];
  const http = async (url: string) => (urls.push(url), { status: 200, text: "{}" });
  expect(await runWith({ http }, "health", "--local")).toMatchObject({ code: 0 });
  expect(urls).toEqual(["https://127.0.0.1:9644/readyz"]);
});
