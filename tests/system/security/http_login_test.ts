/** Logins of the HTTP API, and its operations on users, ACLs and quotas. */
import { describe, expect, test } from "bun:test";
import { exportJWK, generateKeyPair, SignJWT, UnsecuredJWT } from "jose";
import { FactCollector } from "../../../lib/diagnosis/facts/fact_collector.ts";
import { openAdmin } from "../../../lib/admin/mod.ts";
import { publicPart } from "../../../lib/diagnosis/doctor/mod.ts";
import { FINDING_IDS } from "../../../lib/diagnosis/findings/finding.ts";
import { SESSION_MS } from "../../../lib/broker/security/login/sessions.ts";
import { httpNeedsLogin, loadSettings, NodeSettings } from "../../../lib/config/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { Broker, type BrokerOptions } from "../../../mod.ts";
import { basic, recordLog, send } from "../../support/security/http_client.ts";

const users = { admin: "admin-secret", alice: "alice-secret" };
const ADMIN = basic("admin");

async function start({ settings, ...options }: Partial<BrokerOptions>) {
  const all = { "super.users": "User:admin", "connection.failed.authentication.delay.ms": "0", ...settings };
  const broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", ...options, settings: all });
  const ask = (headers: Readonly<Record<string, string>>, request: string, body?: unknown, tls?: Bun.TLSOptions) =>
    send(broker.adminAddress!.port, headers, request, body, tls);
  return { broker, ask, [Symbol.asyncDispose]: () => broker.close() };
}

describe("logins", () => {
  test.each<[Record<string, string>, boolean]>([
    [{}, false],
    [{ "listeners": "SASL_SSL://localhost:1" }, true],
    [{ "listeners": "SASL_SSL://localhost:1,PLAINTEXT://localhost:2" }, false],
    [{ "listeners": "SASL_SSL://localhost:1", "listener.security.protocol.map": "ADMIN:PLAINTEXT" }, true],
    [{ "listeners": "SSL://localhost:1", "ssl.client.auth": "requested" }, false],
    [{ "listeners": "SSL://localhost:1,SASL_PLAINTEXT://localhost:2", "listener.name.ssl.ssl.client.auth": "REQUIRED" }, true],
    [{ "listener.security.protocol.map": "ADMIN:SASL_SSL" }, true],
    ...([
      ["SASL_SSL://:1,PLAINTEXT://localhost:2", "0.0.0.0", true],
      ["SASL_SSL://:1,PLAINTEXT://10.0.0.7:2", "0.0.0.0", true],
      ["SASL_SSL://:1,PLAINTEXT://10.0.0.7:2", "10.0.0.7", false],
      ["SASL_SSL://:1,PLAINTEXT://:2", "0.0.0.0", false],
      ["SASL_SSL://[::]:1,PLAINTEXT://0.0.0.0:2", "[::]", true],
      ["PLAINTEXT://localhost:1", "0.0.0.0", true],
      ["PLAINTEXT://kafka:1", "0.0.0.0", false],
    ] as const).flatMap(([listeners, host, expected]) =>
      ["admin.listener", "schema.registry.listener"].map((name): [Record<string, string>, boolean] => [
        { listeners, "advertised.host.name": "kafka", "schema.registry.enable": "true", [name]: `${host}:3` },
        expected,
      ])
    ),
  ])("httpNeedsLogin(%j) is %p", (settings, expected) => {
    expect(httpNeedsLogin(new NodeSettings(loadSettings({ flags: new Map(Object.entries(settings)) }).given))).toBe(expected);
  });

  test("only the probes are open if all Kafka listeners need a login", async () => {
    await using node = await start({ users, settings: { "listener.name.admin.sasl.enabled.mechanisms": "PLAIN" } });
    for (const path of ["/livez", "/readyz"]) expect((await node.ask({}, `GET ${path}`)).status).toBe(200);
    for (const path of ["/metrics", "/version", "/v1/docs", "/v1/me", "/v1/topics", "/livez/../v1/topics", "/%761/topics", "/other"]) {
      const { status, headers, body } = await node.ask({}, `GET ${path}`);
      expect([path, status, headers.get("www-authenticate")]).toEqual([path, 401, expect.stringContaining("Basic")]);
      expect(body.detail).toContain("curl --user");
    }
    expect((await node.ask(basic("alice"), "GET /v1/me")).body).toMatchObject({ principal: "User:alice", isUnrestricted: true });
  });

  test("wrong credentials fail even where anonymous callers are allowed, and each failure is one audit line", async () => {
    await using node = await start({ acls: [], settings: { "allow.everyone.if.no.acl.found": "true" } });
    expect((await node.ask({}, "PUT /v1/users/alice", { password: "grün:blau" })).status).toBe(200);
    expect((await node.ask(basic("alice", "grün:blau"), "GET /v1/me")).body.principal).toBe("User:alice");
    using log = recordLog();
    const invalid = ["Basic", "Basic !", `Basic ${btoa("alice")}`, "Bearer x.y.z", "Digest abc"].map((authorization) => ({
      authorization,
    }));
    const answers = await Promise.all([basic("alice"), basic("nobody"), ...invalid].map((headers) => node.ask(headers, "GET /v1/topics")));
    expect(answers.map(({ status }) => status)).toEqual(answers.map(() => 401));
    expect(answers[0]!.text).toBe(answers[1]!.text);
    expect(log.audit().map(({ event }) => event)).toEqual(answers.map(() => "Login failed"));
  });

  test("a stranger cannot flood the audit log with failed logins", async () => {
    await using node = await start({ users });
    using log = recordLog();
    for (let sent = 0; sent < 450; sent++) await node.ask({ authorization: "x" }, "GET /v1/me");
    // The requests may span two periods of the limit.
    expect(log.audit().length).toBeWithin(200, 401);
  });

  test("an open node ignores credentials", async () => {
    await using node = await start({});
    expect((await node.ask(basic("proxy"), "GET /v1/me")).body).toMatchObject({ principal: "User:ANONYMOUS", isUnrestricted: true });
  });

  test("the ACLs judge anonymous callers, and ask them to log in", async () => {
    const acls = [{ principal: "User:ANONYMOUS", operation: "describe", resourceType: "topic", resourceName: "tea" }] as const;
    await using node = await start({ acls, topics: ["tea"] });
    expect((await node.ask({}, "GET /v1/topics/tea")).status).toBe(200);
    expect(await node.ask({}, "DELETE /v1/topics/tea")).toMatchObject({
      status: 401,
      body: { detail: expect.stringContaining('User:ANONYMOUS lacks the permission "delete" on topic "tea": send a user') },
    });
  });

  test("authorizer.log.only logs a denial and executes the request", async () => {
    await using node = await start({ acls: [], topics: ["tea"], settings: { "authorizer.log.only": "true" } });
    using log = recordLog();
    expect((await node.ask({}, "DELETE /v1/topics/tea")).status).toBe(200);
    expect(log.audit().map(({ event }) => event)).toEqual(["Would deny", "Change"]);
  });

  test("a client certificate is a login", async () => {
    await using node = await start({
      tls: { clientAuth: "required" },
      acls: [],
      settings: { "listener.name.admin.ssl.client.auth": "requested" },
    });
    const carol = await node.broker.clientCertificate("carol");
    expect((await node.ask({}, "GET /v1/me", undefined, carol)).body).toMatchObject({ principal: "User:carol", isUnrestricted: false });
    expect((await node.ask({}, "GET /v1/cluster", undefined, carol)).status).toBe(403);
    expect((await node.ask({}, "GET /v1/me", undefined, { ca: node.broker.ca })).status).toBe(401);
  });

  test("CVE-2026-33557: a signed token is a login, and an unsigned or foreign one is not", async () => {
    const [own, foreign] = await Promise.all([generateKeyPair("ES256"), generateKeyPair("ES256")]);
    const keys = [await exportJWK(own.publicKey)];
    await using provider = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json({ keys }) });
    await using node = await start({
      users,
      settings: {
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": provider.url.href,
        "sasl.oauthbearer.expected.issuer": "provider",
        "sasl.oauthbearer.expected.audience": "barnabas",
      },
    });
    const claims = { sub: "dave", iss: "provider", aud: "barnabas", exp: Math.floor(Date.now() / 1000) + 3600 };
    const signed = (key: CryptoKey) => new SignJWT(claims).setProtectedHeader({ alg: "ES256" }).sign(key);
    const me = (token: string) => node.ask({ authorization: `Bearer ${token}` }, "GET /v1/me");
    expect((await me(await signed(own.privateKey))).body.principal).toBe("User:dave");
    const session = await node.ask({ authorization: `Bearer ${await signed(own.privateKey)}` }, "POST /v1/session");
    expect(session.body.lifetimeMs).toBeWithin(1, SESSION_MS / 2);
    const cookie = session.headers.get("set-cookie")!.split(";")[0]!;
    expect((await node.ask({ cookie }, "GET /v1/me")).body.principal).toBe("User:dave");
    expect((await me(await signed(foreign.privateKey))).status).toBe(401);
    expect((await me(new UnsecuredJWT(claims).encode())).status).toBe(401);
  });

  test("a restricted node that is starting shows only the findings about missing nodes", async () => {
    const io = createMemoryIo({ onFatal() {} });
    const address = { host: "127.0.0.1", port: 0 };
    const admin = await openAdmin(io, new FactCollector(io, { nodeId: 1 }), address, io.deadlines.in("test", 5_000), {
      isRestricted: true,
    });
    using _ = { [Symbol.dispose]: () => admin.close() };
    const { body } = await send(admin.address.port, {}, "GET /v1/diagnosis");
    expect(body).toMatchObject({ findings: [{ id: "node-starting" }], notes: [expect.stringContaining("cannot check logins")] });
    const all = { ...body, findings: FINDING_IDS.map((id) => ({ ...body.findings[0], id })) };
    expect(publicPart(all).findings.filter(({ id }) => !/^(?:no-majority|nodes?-|versions)/.test(id))).toEqual([]);
  });
});

describe("operations", () => {
  test("a changed password and a deleted user take effect at once", async () => {
    await using node = await start({ users, acls: [] });
    const statusWith = async (password: string) => (await node.ask(basic("alice", password), "GET /v1/me")).status;
    expect(await statusWith("alice-secret")).toBe(200);
    await node.ask(ADMIN, "PUT /v1/users/alice", { password: "new" });
    expect([await statusWith("alice-secret"), await statusWith("new")]).toEqual([401, 200]);
    expect((await node.ask(ADMIN, "DELETE /v1/users/alice?confirm=true")).status).toBe(200);
    expect([await statusWith("new"), (await node.ask(ADMIN, "DELETE /v1/users/alice")).status]).toEqual([401, 404]);
    expect((await node.ask(ADMIN, "GET /v1/users")).body.users).toEqual([{
      name: "admin",
      mechanisms: ["SCRAM-SHA-256", "SCRAM-SHA-512"],
    }]);
  });

  test("CVE-2026-33558: no response and no log line contains a password", async () => {
    await using node = await start({ users, acls: [] });
    using log = recordLog();
    const bodies = [{ password: "planted" }, { pasword: "planted" }, { password: ["planted"] }, '{"password": planted}', '"planted"'];
    const answers = await Promise.all(bodies.map((body) => node.ask(ADMIN, "PUT /v1/users/bob", body)));
    answers.push(await node.ask(basic("alice", "planted"), "GET /v1/me"));
    expect(answers.map(({ status }) => status)).toEqual([200, 400, 400, 400, 400, 401]);
    expect(log.audit()).toMatchObject([{ action: "setUser", path: "/v1/users/bob" }, { event: "Login failed" }]);
    expect(JSON.stringify([answers, log.lines])).not.toContain("planted");
  });

  test("ACLs are created, listed, explained and deleted", async () => {
    await using node = await start({ users, acls: [] });
    const read = { principal: "User:alice", operation: "read", resourceType: "topic" };
    const [allow, deny] = (await node.ask(ADMIN, "POST /v1/acls", {
      acls: [{ ...read, resourceName: "t", patternType: "prefixed" }, {
        ...read,
        resourceName: "tea",
        permission: "deny",
        host: "10.0.0.1",
      }],
    })).body.acls;
    expect(allow).toEqual({ ...read, resourceName: "t", patternType: "prefixed", host: "*", permission: "allow" });
    const check = async (query: object) => (await node.ask(ADMIN, `GET /v1/acls/check?${new URLSearchParams({ ...read, ...query })}`)).body;
    expect(await check({ resourceName: "tea" })).toEqual({ isAllowed: true, reason: "acl", acl: allow, note: null, isEnforced: true });
    expect(await check({ resourceName: "tea", host: "10.0.0.1" })).toMatchObject({ isAllowed: false, acl: deny });
    expect(await check({ resourceName: "milk" })).toMatchObject({ isAllowed: false, reason: "no-acls", acl: null });

    const page = (await node.ask(ADMIN, "GET /v1/acls?resourceName=tea&patternType=match&limit=1")).body;
    expect([page.acls, (await node.ask(ADMIN, `GET /v1/acls?cursor=${page.nextCursor}`)).body.acls]).toEqual([[allow], [deny]]);
    expect((await node.ask(ADMIN, "DELETE /v1/acls")).status).toBe(400);
    expect((await node.ask(ADMIN, "DELETE /v1/acls?resourceName=tea&confirm=true")).body.acls).toEqual([deny]);
    expect((await node.ask(ADMIN, "GET /v1/acls")).body.acls).toEqual([allow]);
  });

  test("quotas are set, enforced and removed", async () => {
    await using node = await start({ users });
    const change = async (body: object) => (await node.ask(ADMIN, "PATCH /v1/quotas", body)).body;
    const create = async (name: string) => (await node.ask(basic("alice"), `PUT /v1/topics/${name}`, { partitions: 5 })).status;
    await change({ user: "alice", controller_mutation_rate: 0.01 });
    await change({ user: null, clientId: "app", producer_byte_rate: 7 });
    expect(await change({ user: "alice", consumer_byte_rate: 9 })).toEqual({
      user: "alice",
      controller_mutation_rate: 0.01,
      consumer_byte_rate: 9,
    });
    expect([await create("a"), await create("b")]).toEqual([201, 429]);
    await change({ user: "alice", controller_mutation_rate: null, consumer_byte_rate: null });
    expect(await create("b")).toBe(201);
    expect((await node.ask(ADMIN, "GET /v1/quotas")).body.quotas).toEqual([{ user: null, clientId: "app", producer_byte_rate: 7 }]);
    expect((await change({ producer_byte_rate: 1 })).status).toBe(400);
  });
});
