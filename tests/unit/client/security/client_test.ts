/** The options `ssl` and `sasl` of the client, against scripted brokers that misbehave or end sessions. */
import { expect, test } from "bun:test";
import { inspect } from "node:util";
import { checkedAdmin, type ClientOptions, type KafkaError, openAdmin, openCluster } from "../../../../lib/client/mod.ts";
import { createDeadlines, type Io } from "../../../../lib/io/mod.ts";
import {
  decodeOAuthBearer,
  errorCode,
  ListGroups,
  Metadata,
  saltPassword,
  SaslAuthenticate,
  SaslHandshake,
  scramCredentialOf,
  ScramServer,
} from "../../../../lib/protocol/mod.ts";
import { Admin } from "../../../../mod.ts";
import { type Script, ScriptedBroker } from "../../../support/client/scripted_broker.ts";
import { io, soon } from "../../../support/client/setup.ts";
import { ManualTime } from "../../../support/io/manual_time.ts";

const NONE = new Uint8Array();
const PLAIN = { mechanism: "plain", username: "alice", password: "hunter2" } as const;
const REFUSED = { errorCode: errorCode("SASL_AUTHENTICATION_FAILED"), errorMessage: "Wrong password" };

/** Starts a broker that accepts every mechanism. @param answer returns fields of the response to SaslAuthenticate. */
function brokerWith(answer: (message: Uint8Array) => object, others: Script = () => undefined): Promise<ScriptedBroker> {
  return ScriptedBroker.start((asked, broker) => {
    if (asked.api === SaslHandshake) return broker.reply(asked, { errorCode: 0, mechanisms: [] });
    if (asked.api !== SaslAuthenticate) return others(asked, broker);
    return broker.reply(asked, { errorCode: 0, errorMessage: null, authBytes: NONE, ...answer(asked.request.authBytes) });
  });
}

async function failureOf(broker: ScriptedBroker, options: Partial<ClientOptions>): Promise<KafkaError> {
  await using cluster = openCluster(io, { bootstrapServers: broker.address, ...options });
  return await cluster.nodes(soon()).then(() => expect.unreachable(), (error) => error);
}

/** Returns an `Io` whose time passes only with `time.advance`. */
function manualIo(): { readonly time: ManualTime; readonly manual: Io } {
  const time = new ManualTime();
  return { time, manual: { ...io, clock: time.clock, timers: time.timers, deadlines: createDeadlines(time.clock, time.timers) } };
}

test.each([
  [{ tls: true }, '"tls" is unknown'],
  [{ ssl: "true" }, '"ssl" is neither'],
  [{ ssl: { rejectUnauthorized: false } }, '"ssl.rejectUnauthorized" is unknown'],
  [{ ssl: { verify: false } }, '"ssl.verify" is false'],
  [{ ssl: { ca: "ca.pem" } }, "For a file, write { path"],
  [{ ssl: { ca: [] } }, '"ssl.ca" is empty'],
  [{ ssl: { versions: ["TLSv1"] } }, '"ssl.versions[0]"'],
  [{ sasl: null }, '"sasl" is null'],
  [{ sasl: { mechanism: "GSSAPI" } }, "Kerberos"],
  [{ sasl: { ...PLAIN, password: undefined } }, '"sasl.password" is missing'],
  [{ sasl: { ...PLAIN, token: "a" } }, '"sasl.token" is unknown'],
  [{ sasl: { mechanism: "OAUTHBEARER" } }, '"sasl.token" is missing'],
  [{ sasl: { mechanism: "OAUTHBEARER", tokenUrl: "idp", clientId: "a", clientSecret: "b" } }, '"sasl.tokenUrl" is not'],
])("openCluster() refuses %j", (options, message) => {
  expect(() => openCluster(io, { bootstrapServers: "localhost:1", ...options } as ClientOptions)).toThrow(message);
});

test("connect() names a missing certificate file", async () => {
  const connecting = Admin.connect({ bootstrapServers: "localhost:1", ssl: { ca: { path: "/missing/ca.pem" } } });
  await expect(connecting).rejects.toMatchObject({ error: "INVALID_CONFIG", message: expect.stringContaining("/missing/ca.pem") });
});

test("connect() tries a wrong password once, and reports it although another bootstrap server is down", async () => {
  using broker = await brokerWith(() => REFUSED);
  const failure = await Admin.connect({ bootstrapServers: [broker.address, "127.0.0.1:1"], sasl: PLAIN }).catch((error) => error);
  expect(failure.message).toBe(`Cannot log in to ${broker.address} with PLAIN as "alice": Wrong password (SASL_AUTHENTICATION_FAILED)`);
  expect(broker.asked.map(({ api }) => api.name)).toEqual(["ApiVersions", "SaslHandshake", "SaslAuthenticate"]);
});

test("CVE-2026-33558: printing a client or its error shows no password", async () => {
  using broker = await brokerWith(() => REFUSED);
  await using cluster = openCluster(io, { bootstrapServers: broker.address, sasl: PLAIN });
  expect(inspect([cluster, await failureOf(broker, { sasl: PLAIN })], { depth: 20 })).not.toContain(PLAIN.password);
});

test("the client names the mechanisms of the listener, and suspects a missing login", async () => {
  using broker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api !== SaslHandshake) return asked.api === Metadata ? "close" : undefined;
    return broker.reply(asked, { errorCode: errorCode("UNSUPPORTED_SASL_MECHANISM"), mechanisms: ["SCRAM-SHA-512"] });
  });
  expect((await failureOf(broker, { sasl: PLAIN })).message).toContain("the listener offers SCRAM-SHA-512");
  expect((await failureOf(broker, {})).message).toContain('If the listener requires a login, set "sasl"');
});

test.each([["v=AAAA"], [""]])("the client sends nothing to a SCRAM server whose signature is %j", async (signature) => {
  const mechanism = "SCRAM-SHA-256";
  const salt = Uint8Array.of(1, 2, 3);
  const credential = scramCredentialOf(mechanism, saltPassword(mechanism, "another", salt, 4096), salt, 4096);
  let step = 0;
  using broker = await brokerWith((message) => ({
    authBytes: step++ === 0 ? new ScramServer(mechanism, message, "nonce").challenge(credential) : Buffer.from(signature),
  }));
  const failure = await failureOf(broker, { sasl: { ...PLAIN, mechanism } });
  expect(failure).toMatchObject({ retriable: false, message: expect.stringContaining("the server's signature is wrong") });
  expect(broker.of(Metadata)).toEqual([]);
});

test("KIP-368: the client logs in again after the requests in flight, and before the queued ones", async () => {
  using broker = await brokerWith(() => ({ sessionLifetimeMs: 10_000 }));
  const { time, manual } = manualIo();
  await using cluster = openCluster(manual, { bootstrapServers: broker.address, sasl: PLAIN });
  const deadline = manual.deadlines.in("test", 60_000);
  const slow = cluster.call("any", ListGroups, {}, { deadline });
  await broker.until(() => broker.of(ListGroups).length === 1);
  time.advance(9_000);
  const queued = cluster.allTopics(deadline);
  broker.later(broker.of(ListGroups)[0]!, { errorCode: 0, groups: [] });
  await Promise.all([slow, queued]);
  const login = ["SaslHandshake", "SaslAuthenticate"];
  expect(broker.asked.map(({ api }) => api.name)).toEqual(["ApiVersions", ...login, "ListGroups", ...login, "Metadata"]);
});

test("KIP-368: a request fails with the reason if the password has changed during the session", async () => {
  let logins = 0;
  using broker = await brokerWith(() => logins++ === 0 ? { sessionLifetimeMs: 10_000 } : REFUSED);
  const { time, manual } = manualIo();
  await using cluster = openCluster(manual, { bootstrapServers: broker.address, sasl: PLAIN });
  const deadline = manual.deadlines.in("test", 60_000);
  await cluster.nodes(deadline);
  time.advance(9_000);
  await expect(cluster.allTopics(deadline)).rejects.toMatchObject({ error: "SASL_AUTHENTICATION_FAILED", retriable: false });
});

/** Returns options that get tokens from an identity provider with these responses. */
function providerOf(base: Io, respond: (count: number) => Response) {
  const requests: Request[] = [];
  const fetch = (request: Request) => Promise.resolve(respond(requests.push(request)));
  const sasl = {
    mechanism: "OAUTHBEARER",
    tokenUrl: "https://idp.example/token",
    clientId: "app",
    clientSecret: "a:b",
    scope: "kafka",
  } as const;
  return { requests, sasl, withProvider: { ...base, net: { ...base.net, fetch } } };
}

test("connections share a token from the identity provider, and get a new one before it expires", async () => {
  const tokens: string[] = [];
  using broker = await brokerWith((message) => (tokens.push(decodeOAuthBearer(message).token), { sessionLifetimeMs: 10_000 }));
  const { time, manual } = manualIo();
  const { requests, sasl, withProvider } = providerOf(manual, (count) => Response.json({ access_token: `t${count}`, expires_in: 10 }));
  await using cluster = openCluster(withProvider, { bootstrapServers: broker.address, sasl });
  const call = () => cluster.call(1, Metadata, { topics: [] }, { deadline: manual.deadlines.in("test", 60_000) });
  await call();
  time.advance(9_000);
  await call();
  expect(tokens).toEqual(["t1", "t1", "t2"]);
  expect(requests[0]!.headers.get("authorization")).toBe(`Basic ${btoa("app:a%3Ab")}`);
  expect(await requests[0]!.text()).toBe("grant_type=client_credentials&scope=kafka");
});

test("connect() retries while the identity provider is down, but not after a refusal", async () => {
  using broker = await brokerWith(() => ({}));
  const { requests, sasl, withProvider } = providerOf(
    io,
    (count) => count === 1 ? new Response("<html>", { status: 503 }) : Response.json({ error: "invalid_client" }, { status: 401 }),
  );
  await using cluster = openCluster(withProvider, { bootstrapServers: broker.address, sasl, retryBackoffMs: 1 });
  await expect(cluster.connect(soon())).rejects.toThrow('"https://idp.example/token": it answers 401 (invalid_client)');
  expect(requests).toHaveLength(2);
});

test("deleteAcls() refuses a misspelled filter, which would match all ACLs", async () => {
  await using admin = checkedAdmin(openAdmin(io, { bootstrapServers: "localhost:1" }));
  await expect(admin.deleteAcls([{ user: "User:alice" } as never])).rejects.toThrow('"filters[0].user" is unknown');
  await expect(admin.deleteAcls([{ operation: "READ" } as never])).rejects.toThrow('"operation" is "READ"');
});
