/** Tests the forms of the admin address that `barnabas health` accepts. */
import { expect, test } from "bun:test";
import { runWith } from "./fake.ts";

test.each([
  ["a:1", "http://a:1/readyz"],
  ["[::1]:1", "http://[::1]:1/readyz"],
  ["0.0.0.0:1", "http://127.0.0.1:1/readyz"],
  ["https://a/prefix/", "https://a/prefix/readyz"],
])("health --url %s queries %s", async (address, expected) => {
  const urls: string[] = [];
  const http = async (url: string) => {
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
