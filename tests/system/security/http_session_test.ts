/** Sessions of browsers, the caller's permissions, and the read-only mode. */
import { expect, test } from "bun:test";
import { SESSION_MS, Sessions, SESSIONS_PER_USER_MAX } from "../../../lib/broker/security/login/sessions.ts";
import { passwordChanges } from "../../../lib/broker/mod.ts";
import { Broker, type BrokerOptions } from "../../../mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { basic, send } from "../../support/security/http_client.ts";

const users = { admin: "admin-secret", alice: "alice-secret" };
const cookieOf = ({ headers }: { readonly headers: Headers }) => ({ cookie: headers.get("set-cookie")!.split(";")[0]! });

async function start({ settings, ...options }: Partial<BrokerOptions> = {}) {
  const all = { "super.users": "User:admin", "connection.failed.authentication.delay.ms": "0", ...settings };
  const broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", users, ...options, settings: all });
  const ask = (headers: Record<string, string>, request: string, body?: unknown) => send(broker.adminAddress!.port, headers, request, body);
  return { ask, [Symbol.asyncDispose]: () => broker.close() };
}

test("a session expires with its token or after 12 hours, and a user has a limited number", () => {
  let now = 0;
  const sessions = new Sessions({ mono: () => now }, { fingerprintOf: () => "" });
  const open = (id: string, principal: string, lifetimeMs = Infinity) =>
    sessions.open(id, { ok: true, principal, groups: "", lifetimeMs, storedUser: null });
  open("token", "User:a", 1_000);
  for (let id = 0; id <= SESSIONS_PER_USER_MAX; id++) open(String(id), "User:b");
  const principals = () => ["token", "0", "1"].map((id) => sessions.identityOf(id)?.principal ?? null);
  expect(principals()).toEqual(["User:a", null, "User:b"]);
  now = 1_000;
  expect(principals()).toEqual([null, null, "User:b"]);
  now = SESSION_MS;
  expect(principals()).toEqual([null, null, null]);
});

test("a session ends with a logout, a new password, or the deletion of its user", async () => {
  await using node = await start();
  for (
    const [request, body] of [["DELETE /v1/session"], ["PUT /v1/users/alice", { password: users.alice }], [
      "DELETE /v1/users/alice?confirm=true",
    ]]
  ) {
    const session = cookieOf(await node.ask(basic("alice"), "POST /v1/session"));
    expect((await node.ask(session, "GET /v1/me")).body).toMatchObject({ principal: "User:alice", hasSession: true });
    expect((await node.ask(session, request as string, body)).status).toBe(200);
    expect([request, (await node.ask(session, "GET /v1/me")).status]).toEqual([request, 401]);
  }
});

test("the cookie is safe from scripts, other pages and other clusters, and cannot renew itself", async () => {
  await using node = await start();
  await using other = await start();
  const opened = await node.ask(basic("alice"), "POST /v1/session");
  const session = cookieOf(opened);
  expect(opened.headers.get("set-cookie")).toMatch(/^barnabas-\w+=1\.\w{64}; Max-Age=43200; HttpOnly; SameSite=Strict$/);
  expect(cookieOf(await other.ask(basic("alice"), "POST /v1/session")).cookie.split("=")[0]).not.toBe(session.cookie.split("=")[0]);
  expect(
    (await node.ask({ ...basic("alice"), origin: "https://127.0.0.1", host: "127.0.0.1" }, "POST /v1/session")).headers.get("set-cookie"),
  ).toContain("Secure");
  expect((await node.ask(session, "POST /v1/session")).status).toBe(400);
  expect((await node.ask({ ...session, origin: "http://127.0.0.1:1" }, "PUT /v1/topics/a", {})).status).toBe(403);
  expect((await node.ask({ ...session, "sec-fetch-site": "same-site" }, "GET /v1/me")).status).toBe(401);
  expect((await node.ask({ cookie: session.cookie.replace(/\w{64}$/, "0".repeat(64)) }, "GET /v1/me")).status).toBe(401);
  const { status, headers } = await node.ask({ ...basic("alice", "wrong"), "x-requested-with": "console" }, "POST /v1/session");
  expect([status, headers.get("www-authenticate"), headers.get("set-cookie")]).toEqual([401, 'Bearer realm="Barnabas"', null]);
});

test("every node accepts and ends a session, until the node of the session dies", async () => {
  await using cluster = await TestCluster.start({
    settings: { "admin.listener": "127.0.0.1:0", "listener.security.protocol.map": "ADMIN:SASL_PLAINTEXT" },
  });
  await cluster.until(({ brokers }) => brokers.size === 3);
  const { controller, services: { io } } = cluster.node(1);
  await controller.changeAccess(passwordChanges(io, "alice", users.alice), io.deadlines.in("test", 30_000));
  const ask = (node: number, headers: Record<string, string>, request: string) =>
    send(cluster.node(node).adminAddress!.port, headers, request);
  const logIn = async () => cookieOf(await ask(1, basic("alice"), "POST /v1/session"));
  const [first, second] = [await logIn(), await logIn()];
  expect((await ask(2, first, "DELETE /v1/session")).body).toEqual({ wasOpen: true });
  expect([(await ask(1, first, "GET /v1/me")).status, (await ask(3, second, "GET /v1/me")).status]).toEqual([401, 200]);
  cluster.kill(1);
  expect((await ask(3, second, "GET /v1/me")).status).toBe(401);
});

test("one request returns the caller's permissions for several resources", async () => {
  await using node = await start({ acls: [{ principal: "User:alice", operation: "read", resourceType: "topic", resourceName: "tea" }] });
  const resources = [{ type: "topic", name: "tea" }, { type: "topic", name: "milk" }, { type: "topic" }, { type: "cluster" }];
  const { body } = await node.ask(basic("alice"), "POST /v1/me/permissions", { resources });
  expect(body.operations).toEqual([["read", "describe"], [], ["read", "describe"], []]);
});

test("admin.read.only refuses changes even of a super user, and allows previews and logins", async () => {
  await using node = await start({ topics: ["tea"], settings: { "admin.read.only": "true" } });
  const session = cookieOf(await node.ask(basic("admin"), "POST /v1/session"));
  const reset = { to: { kind: "earliest" }, topics: [{ topic: "tea" }] };
  const changes: readonly (readonly [string, unknown?])[] = [
    ["DELETE /v1/topics/tea"],
    ["PUT /v1/users/bob", { password: "secret" }],
    ["POST /v1/topics/tea/records", { records: [{ value: "green" }] }],
    ["PATCH /v1/topics/tea/configs", { remove: ["segment.ms"], validateOnly: false }],
    ["POST /v1/groups/readers/offsets/reset", reset],
  ];
  for (const [request, body] of changes) {
    expect([request, (await node.ask(session, request, body)).body.title]).toEqual([request, "Read-only"]);
  }
  expect((await node.ask(session, "POST /v1/topics", { topics: [{ name: "milk" }], validateOnly: true })).status).toBe(200);
  expect((await node.ask(session, "POST /v1/groups/readers/offsets/reset", { ...reset, dryRun: true })).status).toBe(200);
  expect((await node.ask(session, "GET /v1/me")).body.isReadOnly).toBe(true);
});
