/** TLS on the listeners of a whole node. */
import { afterEach, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadSettings, NodeSettings, type SettingTexts, variableOf } from "../../../lib/config/mod.ts";
import { createMemoryDisk } from "../../../lib/io/memory/mod.ts";
import type { Address, Io, TlsClient } from "../../../lib/io/mod.ts";
import { CHECK_INTERVAL_MS } from "../../../lib/io/tls/credentials.ts";
import { type RunningNode, startNode } from "../../../lib/node/mod.ts";
import { NodeTls } from "../../../lib/node/tls.ts";
import { CN, OU, TestAuthority } from "../../support/security/certificates.ts";
import { atEnd, closeAll, dial, io, isServed, soon, temporaryFolder } from "../../support/security/tls_setup.ts";

afterEach(closeAll);

const ca = new TestAuthority();
const server = ca.issue("server");
const client = (subject?: Parameters<TestAuthority["issue"]>[0]): TlsClient => ({ credentials: ca.credentials(subject), verify: "host" });
const API_VERSIONS = new Uint8Array([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 255, 255]);
const HEALTH = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n";
const oneLine = (pem: string) => pem.replaceAll("\n", " ");

const BASE = {
  "listeners": "SSL://127.0.0.1:0,OTHER://127.0.0.1:0",
  "admin.listener": "127.0.0.1:0",
  "listener.security.protocol.map": "OTHER:SSL,ADMIN:SSL",
  "ssl.keystore.key": oneLine(server.key),
  "ssl.keystore.certificate.chain": oneLine(server.certificate),
  "ssl.truststore.certificates": oneLine(ca.certificate),
};
const flags = (more: Readonly<Record<string, string>>) => ({ flags: new Map(Object.entries({ ...BASE, ...more })) });

async function start(texts: SettingTexts, machine: Io = io): Promise<RunningNode> {
  const { given, errors } = loadSettings(texts);
  expect(errors).toEqual([]);
  const config = new NodeSettings(given);
  const node = await startNode({ io: { ...machine, disk: createMemoryDisk(1 << 30) }, config, directory: "memory", inMemory: true });
  atEnd(() => node.stop());
  return node;
}

async function get(address: Address, path: string, tls: TlsClient): Promise<string> {
  const end = await dial(address, tls);
  end.socket.write(Buffer.from(`GET ${path} HTTP/1.0\r\n\r\n`));
  await end.closed;
  return end.text;
}

const STRICT = { ...BASE, "ssl.client.auth": "required", "ssl.enabled.protocols": "TLSv1.3" };
const SOURCES: Readonly<Record<string, SettingTexts>> = {
  flags: flags(STRICT),
  environment: { env: Object.fromEntries(Object.entries(STRICT).map(([name, value]) => [variableOf(name), value])) },
  file: { properties: Object.entries(STRICT).map(([name, value]) => `${name}=${value}`).join("\n") },
};

test.each(Object.keys(SOURCES))(
  "NATS CVE-2021-32026, Redpanda CVE-2023-30450: TLS settings in the %s apply to every listener",
  async (source) => {
    const node = await start(SOURCES[source]!);
    const targets = [...node.listeners.map(({ bound }) => [bound, API_VERSIONS] as const), [node.adminAddress!, HEALTH] as const];
    for (const [address, request] of targets) {
      expect(await isServed(address, client("alice"), request)).toBe(true);
      expect(await isServed(address, client(), request)).toBe(false);
      expect(await isServed(address, { ...client("alice"), versions: ["TLSv1.2"] }, request)).toBe(false);
      const plain = await dial(address);
      plain.socket.write(Buffer.from(request));
      await plain.closed;
      expect(plain.text).toMatch(request === HEALTH ? /^HTTP\/1.1 400 [^]*use https:\/\/ instead of http:\/\/\n$/ : /^$/);
    }
    expect(node.traffic.peerEvents.get("badTls")).toBe(6);
  },
);

test("the rules of each listener turn certificates into principals, and a subject without a rule is refused", async () => {
  const node = await start(flags({
    "ssl.client.auth": "requested",
    "ssl.principal.mapping.rules": "RULE:^CN=(.*),OU=users$/$1/L",
    "listener.name.other.ssl.principal.mapping.rules": "DEFAULT",
  }));
  const [ssl, other] = node.listeners.map(({ bound }) => bound) as [Address, Address];
  const alice = client([[[OU, "users"]], [[CN, "Alice"]]]);
  for (const [address, tls] of [[ssl, alice], [other, alice], [ssl, client()]] as const) {
    expect(await isServed(address, tls, API_VERSIONS)).toBe(true);
  }
  expect(await isServed(ssl, client("bob"), API_VERSIONS)).toBe(false);
  expect(await get(node.adminAddress!, "/healthz", client("bob"))).toMatch(/ 403 [^]*subject "CN=bob"/);
  const connections = await get(node.adminAddress!, "/v1/connections", alice);
  expect(connections.match(/User:[^"]*/g)?.sort()).toEqual(["User:ANONYMOUS", "User:CN=Alice,OU=users", "User:alice"]);
  expect(node.services.controller.image.brokers.get(node.services.nodeId)!.endpoints.map(({ securityProtocol }) => securityProtocol))
    .toEqual(["SSL", "SSL"]);
});

test("a listener with SASL asks for certificates only by its own setting, and takes no principal from them", async () => {
  const { given } = loadSettings(flags({ "ssl.client.auth": "required", "listener.name.b.ssl.client.auth": "requested" }));
  const tls = new NodeTls(io, new NodeSettings(given));
  atEnd(() => tls.close());
  const listener = { host: "", port: 0, securityProtocol: "SASL_SSL", advertised: null, isForwarding: false } as const;
  await tls.load(["A", "B"].map((name) => ({ ...listener, name })), soon());
  expect(["A", "B", "ADMIN"].map((name) => tls.of(name)!.server.clientAuth)).toEqual(["none", "requested", "required"]);
  expect(tls.of("B")!.principalOf({ peer: { subject: "CN=a", altNames: [] }, binding: () => new Uint8Array() })).toBe("User:ANONYMOUS");
});

test("a node does not start with unusable TLS settings, or on a network without TLS", async () => {
  await expect(start(flags({ "listener.name.other.ssl.keystore.key": ca.key }))).rejects.toThrow(/does not belong .* listener "OTHER"/);
  await expect(start(flags({ "ssl.keystore.key": "", "ssl.keystore.certificate.chain": "" }))).rejects.toThrow(/without a key store/);
  await expect(start(flags({ "ssl.principal.mapping.rules": "RULE:(/x/" }))).rejects.toThrow(/Invalid "ssl.principal.mapping.rules"/);
  const { tls: _, ...net } = io.net;
  await expect(start(flags({}), { ...io, net })).rejects.toThrow(/has no TLS/);
});

test("changed files take effect without closing connections, and show in the metrics and the diagnosis", async () => {
  const path = join(temporaryFolder(), "server.pem");
  const write = ({ key, certificate }: typeof server) => writeFileSync(path, key + certificate);
  write(ca.issue("first", { days: 3 }));
  const after: Io["timers"]["after"] = (ms, fire, keepsAlive) =>
    io.timers.after(ms === CHECK_INTERVAL_MS && keepsAlive === false ? 5 : ms, fire, keepsAlive);
  const node = await start(flags({ "ssl.keystore.key": "", "ssl.keystore.certificate.chain": "", "ssl.keystore.location": path }), {
    ...io,
    timers: { ...io.timers, after },
  });
  const { bound } = node.listeners[0]!;
  const read = (path: string) => get(node.adminAddress!, path, client());
  const daysLeft = async () =>
    Math.round((Number(/expiry_timestamp_seconds\{listener="SSL"\} (\d+)/.exec(await read("/metrics"))![1]) - Date.now() / 1000) / 86_400);
  const open = await dial(bound, client());
  expect(await daysLeft()).toBe(3);
  expect([...(await read("/v1/diagnosis")).match(/"id":"(?:certificate|address)-\w+"/g) ?? []]).toEqual(
    Array(3).fill('"id":"certificate-expires"'),
  );

  write(ca.issue("expired", { days: -1 }));
  while (!(await read("/metrics")).includes('tls_reload_refused{listener="SSL"} 1'));
  expect((await dial(bound, client())).socket.tls!.peer!.subject).toBe("CN=first");
  write(ca.issue("second", { days: 20 }));
  while (await daysLeft() !== 20);
  expect((await dial(bound, client())).socket.tls!.peer!.subject).toBe("CN=second");
  expect(await read("/metrics")).toContain('tls_reload_refused{listener="SSL"} 0');
  expect(await open.isAnswered(API_VERSIONS)).toBe(true);
});
