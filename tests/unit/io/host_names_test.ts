import { expect, test } from "bun:test";
import { HostNames } from "../../../lib/io/real/net/host_names.ts";

/** Lookups that the test answers. */
class NameServer {
  readonly asked: { readonly host: string; answer(addresses: readonly string[]): void; fail(code: string): void }[] = [];
  readonly lookup = (host: string) => {
    const { promise, resolve, reject } = Promise.withResolvers<readonly string[]>();
    this.asked.push({ host, answer: resolve, fail: (code) => reject(Object.assign(new Error(code), { code })) });
    return promise;
  };
  get hosts(): string[] {
    return this.asked.map(({ host }) => host);
  }
}

test("HostNames looks up one name at a time, so that at most one thread can hang", async () => {
  const server = new NameServer();
  const names = new HostNames(server.lookup);
  const both = Promise.allSettled([names.resolve("a"), names.resolve("a")]);
  const b = names.resolve("b");
  await Promise.resolve();
  expect(server.hosts).toEqual(["a"]);
  server.asked[0]!.fail("DNS_ENOTFOUND");
  expect(await both).toMatchObject([{ reason: { code: "DNS_ENOTFOUND" } }, { reason: { code: "DNS_ENOTFOUND" } }]);
  expect(server.hosts).toEqual(["a", "b"]);
  server.asked[1]!.answer(["10.0.0.2"]);
  expect(await b).toEqual(["10.0.0.2"]);
});

test("HostNames returns the last known addresses while the name server does not answer", async () => {
  const server = new NameServer();
  const names = new HostNames(server.lookup, 0);
  const first = names.resolve("a");
  await Promise.resolve();
  server.asked[0]!.answer(["10.0.0.1"]);
  expect(await first).toEqual(["10.0.0.1"]);
  expect([await names.resolve("a"), await names.resolve("a")]).toEqual([["10.0.0.1"], ["10.0.0.1"]]);
  expect(server.hosts).toEqual(["a", "a"]);
  const next = names.resolve("a");
  server.asked[1]!.answer(["10.0.0.9"]);
  expect(await next).toEqual(["10.0.0.9"]);
  const refused = names.resolve("a");
  await Promise.resolve();
  server.asked[2]!.fail("DNS_EAI_AGAIN");
  expect(await refused).toEqual(["10.0.0.9"]);
});
