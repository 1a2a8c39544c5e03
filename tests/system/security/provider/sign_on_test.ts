/** Single sign-on against a provider that misbehaves, and against strangers. `tests/system/console` has the login at a real provider. */
import { expect, test } from "bun:test";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { loadSettings, STANDARD_AUTHORIZER } from "../../../../lib/config/mod.ts";
import { Broker } from "../../../../mod.ts";
import { send } from "../../../support/security/http_client.ts";
import { LoginPort } from "../../../support/security/login_setup.ts";

const ISSUER = "https://id.example";
const redirectUri = "https://kafka.example/";
const SETTINGS = {
  "authorizer.class.name": STANDARD_AUTHORIZER,
  "connection.failed.authentication.delay.ms": "0",
  "sasl.oauthbearer.expected.issuer": ISSUER,
  "sasl.oauthbearer.groups.claim.name": "groups",
  "admin.sso.client.id": "console",
  "admin.sso.user.claim.name": "email",
};
const DISCOVERY = "/.well-known/openid-configuration";
const SERVER = {
  issuer: ISSUER,
  authorization_endpoint: `${ISSUER}/auth`,
  token_endpoint: `${ISSUER}/token`,
  userinfo_endpoint: `${ISSUER}/me`,
  jwks_uri: `${ISSUER}/keys`,
  id_token_signing_alg_values_supported: ["ES256"],
};
const [own, foreign] = await Promise.all([generateKeyPair("ES256"), generateKeyPair("ES256")]);
const keys = [await exportJWK(own.publicKey)];
const failure = (text: string) => ({ ok: false, message: expect.stringContaining(text) });

function setUp(settings = {}) {
  const port = new LoginPort({ ...SETTINGS, ...settings });
  const bodies: Record<string, object> = { [DISCOVERY]: SERVER, "/keys": { keys } };
  const requests: Request[] = [];
  port.respond = (request) => {
    requests.push(request);
    const body = bodies[new URL(request.url).pathname];
    return body ? Response.json(body, { status: "error" in body ? 400 : 200 }) : new Response("Down", { status: 503 });
  };
  const signOn = async ({ claims = {}, key = own, query = {}, tokens = {}, host = "a" } = {}) => {
    const started = await port.logins.startSignOn(redirectUri, { host, port: 1 });
    if ("message" in started) return started;
    const { state, nonce } = Object.fromEntries(new URL(started.url).searchParams);
    const iat = Math.floor(Date.now() / 1_000);
    const all = { iss: ISSUER, aud: "console", sub: "7", email: "kim@example", groups: ["sales"], nonce, iat, exp: iat + 300, ...claims };
    const idToken = await new SignJWT(all).setProtectedHeader({ alg: "ES256" }).sign(key.privateKey);
    bodies["/token"] = { access_token: "opaque", token_type: "Bearer", id_token: idToken, ...tokens };
    const returned = { redirectUri, secret: started.secret, query: `?${new URLSearchParams({ code: "1", state: state!, ...query })}` };
    return await port.logins.finishSignOn(returned, { host, port: 1 });
  };
  return { time: port.time, bodies, requests, signOn };
}

test("a public client gets the user and the groups of the ID token, for longer than the token lasts", async () => {
  expect(await setUp().signOn()).toMatchObject({ principal: "User:kim@example", groups: '["Group:sales"]', lifetimeMs: Infinity });
  expect(await setUp({ "listener.name.admin.connections.max.reauth.ms": "60000" }).signOn()).toMatchObject({ lifetimeMs: 60_000 });
});

test.each([
  ['"state"', { query: { state: "of another browser", error: "Call this number" } }],
  ['"iss"', { query: { iss: "https://evil.example" } }],
  ['"iss"', { claims: { iss: "https://evil.example" } }],
  ['"nonce"', { claims: { nonce: "of another login" } }],
  ['"aud"', { claims: { aud: "other" } }],
  ['"exp"', { claims: { exp: 1 } }],
  ['"id_token"', { tokens: { id_token: undefined } }],
  ["signature", { key: foreign }],
  ["not verified", { claims: { email_verified: false } }],
  ['check "admin.sso.scopes"', { query: { error: "invalid_scope" } }],
])("a sign-on fails with a reason that contains %s", async (reason, fault) => {
  expect(await setUp().signOn(fault)).toMatchObject(failure(reason));
});

test("the provider cannot sign on as the first user, but as any other user with a password", async () => {
  const alice = { claims: { email: "alice" } };
  expect(await setUp({ "bootstrap.user.name": "alice" }).signOn(alice)).toMatchObject(failure("first user"));
  expect(await setUp().signOn(alice)).toMatchObject({ principal: "User:alice" });
});

test("groups that the ID token lacks come from the user info of the same user, or the sign-on fails", async () => {
  const { bodies, signOn } = setUp();
  const thin = { claims: { groups: undefined } };
  expect(await signOn(thin)).toMatchObject(failure("status 503"));
  bodies["/me"] = { sub: "8", groups: ["a"] };
  expect(await signOn(thin)).toMatchObject(failure('"sub"'));
  bodies["/me"] = { sub: "7", groups: ["a"] };
  expect(await signOn(thin)).toMatchObject({ groups: '["Group:a"]' });
});

test("the client secret reaches the provider, and no error shows it", async () => {
  const { requests, signOn } = setUp({ "admin.sso.client.secret": "planted" });
  const result = await signOn({ tokens: { error: "invalid_client", error_description: "planted is wrong" } });
  expect(result).toMatchObject(failure('"admin.sso.client.secret" ([hidden] is wrong)'));
  expect(requests.at(-1)!.headers.get("authorization")).toBe(`Basic ${btoa("console:planted")}`);
});

test("strangers cannot flood the provider, and one address cannot lock out the others", async () => {
  const { time, bodies, requests, signOn } = setUp();
  const flood = async (host: string) => {
    for (let count = 0; count < 35; count++) await signOn({ host, tokens: { error: "invalid_grant" } });
    return requests.splice(0).length;
  };
  bodies[DISCOVERY] = { ...SERVER, authorization_endpoint: "javascript:alert(1)" };
  expect([await flood("a"), await signOn()]).toMatchObject([1, failure("no login page with HTTPS")]);
  bodies[DISCOVERY] = SERVER;
  time.advance(2_000);
  expect([await flood("a"), await flood("b"), await flood("c"), await flood("d")]).toEqual([31, 30, 30, 10]);
  time.advance(10_000);
  expect(await signOn()).toMatchObject({ ok: true });
});

test("only small requests of single sign-on pass without a login, and a huge response of the provider is refused", async () => {
  await using provider = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json("x".repeat(2 << 20)) });
  const settings = { ...SETTINGS, "sasl.oauthbearer.expected.issuer": provider.url.origin };
  await using broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", users: { ada: "secret" }, settings });
  const ask = (request: string, body?: object, headers = {}) => send(broker.adminAddress!.port, headers, request, body);
  expect((await ask(`GET /v1/sso/start?redirectUri=${redirectUri}`)).body.detail).toContain("more than 1048576 bytes");
  expect((await ask("PUT /v1/sso", { query: "x".repeat(20_000) })).status).toBe(401);
  expect((await ask("PUT /v1/sso", {}, { origin: "https://evil.example" })).status).toBe(403);
  expect((await ask("PUT /v1/sso?timeout%4Ds=1", {})).status).toBe(401);
  expect((await ask("GET /v1/sso/..%2Fme")).status).toBe(401);
});

test.each(["authorizer.class.name", "sasl.oauthbearer.expected.issuer", "admin.sso.client.id", "admin.sso.scopes"])(
  "single sign-on does not start without %s",
  (name) => expect(() => setUp({ [name]: "" })).toThrow(new RegExp(`single sign-on needs .*"${name}"`)),
);

test("scopes without single sign-on are refused", () => {
  expect(loadSettings({ properties: "admin.sso.scopes=openid,groups" }).errors.join()).toContain('needs "admin.sso.client.id"');
});
