/** Logins with OAUTHBEARER. */
import { expect, test } from "bun:test";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT, UnsecuredJWT } from "jose";
import { bytes, LoginPort } from "../../../support/security/login_setup.ts";

const FAILED = "SASL_AUTHENTICATION_FAILED";
const SETTINGS = {
  "sasl.enabled.mechanisms": "OAUTHBEARER",
  "sasl.oauthbearer.jwks.endpoint.url": "https://id.example/keys",
  "sasl.oauthbearer.expected.issuer": "https://id.example",
  "sasl.oauthbearer.expected.audience": "kafka,other",
};

async function keyOf(kid: string, alg = "ES256") {
  const { privateKey, publicKey } = await generateKeyPair(alg);
  return { kid, alg, privateKey, jwk: { ...await exportJWK(publicKey), kid } };
}
const [own, next, foreign] = await Promise.all([keyOf("own"), keyOf("next", "RS256"), keyOf("own")]);

function setup(settings: Readonly<Record<string, string>> = {}) {
  const port = new LoginPort({ ...SETTINGS, "connection.failed.authentication.delay.ms": "0", ...settings });
  port.isWaitingForThreads = true;
  const provider = { keys: [own], requests: 0, isDown: false };
  port.respond =
    () => (provider.requests++, Response.json({ keys: provider.keys.map(({ jwk }) => jwk) }, { status: provider.isDown ? 503 : 200 }));
  const now = () => Math.floor(port.time.clock.wall() / 1000);
  const claims = (more: object = {}): JWTPayload => ({ sub: "kim", iss: "https://id.example", aud: "kafka", exp: now() + 100, ...more });
  const token = (more: object = {}, { alg, kid, privateKey } = own) =>
    new SignJWT(claims(more)).setProtectedHeader({ alg, kid }).sign(privateKey);
  const logIn = async (token: string | Promise<string>) => await port.connect().logIn("OAUTHBEARER", "", await token);
  return { port, provider, now, claims, token, logIn };
}

test("a token gives its principal until it expires, and a new token renews the session", async () => {
  const { port, token } = setup({ "sasl.oauthbearer.sub.claim.name": "email", "sasl.oauthbearer.clock.skew.seconds": "0" });
  const client = port.connect();
  for (let round = 0; round < 2; round++) {
    expect(await client.logIn("OAUTHBEARER", "", await token({ email: "kim@example" }))).toBe("NONE");
    port.time.advance(Number(client.last.sessionLifetimeMs) - 1_000);
    expect(await client.principal()).toBe("User:kim@example");
  }
  port.time.advance(2_000);
  expect(await client.principal()).toBeNull();
});

test("each new login of a connection replaces its groups", async () => {
  const { port, token } = setup({ "sasl.oauthbearer.groups.claim.name": "groups" });
  const client = port.connect();
  for (const [groups, expected] of [[["b", "a"], '["Group:a","Group:b"]'], ["c", '["Group:c"]'], [undefined, ""]]) {
    await client.logIn("OAUTHBEARER", "", await token({ groups }));
    expect(await client.principal()).toBe(`User:kim${expected}`);
  }
});

test("a token cannot have a reserved user name, or one that is too long to forward", async () => {
  const { token, logIn } = setup();
  for (const sub of ["ANONYMOUS", "*", "x".repeat(40_000)]) expect(await logIn(token({ sub }))).toBe(FAILED);
});

test("CVE-2026-33557, CVE-2026-110985: unsigned and foreign tokens fail, and there is no start without keys", async () => {
  const { claims, token, logIn } = setup();
  const [header, , signature] = (await token()).split(".");
  const forged = [
    new UnsecuredJWT(claims()).encode(),
    token({}, foreign),
    new SignJWT(claims()).setProtectedHeader({ alg: "ES256", jwk: foreign.jwk }).sign(foreign.privateKey),
    new SignJWT(claims()).setProtectedHeader({ alg: "HS256", kid: "own" }).sign(bytes(JSON.stringify(own.jwk))),
    [header, (await token({ sub: "admin" })).split(".")[1], signature].join("."),
    "nonsense",
  ];
  for (const one of forged) expect(await logIn(one)).toBe(FAILED);
  expect(await logIn(token())).toBe("NONE");
  expect(() => setup({ "sasl.oauthbearer.jwks.endpoint.url": "" })).toThrow('Set "sasl.oauthbearer.jwks.endpoint.url"');
});

test("CVE-2026-110952: issuer and audience are required in the settings and in each token", async () => {
  const { token, logIn } = setup();
  for (const claims of [{ iss: "https://evil.example" }, { iss: undefined }, { aud: "billing" }, { aud: undefined }]) {
    expect(await logIn(token(claims))).toBe(FAILED);
  }
  expect(await logIn(token({ aud: ["billing", "other"] }))).toBe("NONE");
  for (const name of ["sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.expected.audience"]) {
    expect(() => setup({ [name]: "" })).toThrow(`Set "${name}"`);
  }
});

test("a token needs a user and a current lifetime", async () => {
  const { now, token, logIn } = setup();
  for (const claims of [{ exp: now() - 31 }, { exp: undefined }, { nbf: now() + 600 }, { sub: undefined }, { sub: "" }, { sub: ["a"] }]) {
    expect(await logIn(token(claims))).toBe(FAILED);
  }
  expect(await logIn(token({ exp: now() - 1 }))).toBe("NONE");
});

test("CVE-2017-12610: the authorization id must be the token's user", async () => {
  const { port, token } = setup();
  for (const [id, error] of [["admin", FAILED], ["kim", "NONE"]] as const) {
    const client = port.connect();
    await client.handshake("OAUTHBEARER");
    expect(await client.authenticate(bytes(`n,a=${id},\x01auth=Bearer ${await token()}\x01\x01`))).toBe(error);
  }
});

test("a new key works at once, a removed key ends with the next refresh, and unknown keys share one request", async () => {
  const { port, provider, token, logIn } = setup();
  expect([await logIn(token()), await logIn(token()), provider.requests]).toEqual(["NONE", "NONE", 1]);
  const unknown = await token({}, next);
  const check = () => port.logins.checkToken("ADMIN", unknown, { host: "h", port: 1 }, port.io.deadlines.in("test", 60_000));
  const results = await port.result(Promise.all(Array.from({ length: 20 }, check)));
  expect([results.some(({ ok }) => ok), provider.requests]).toEqual([false, 2]);
  provider.keys = [own, next];
  expect(await port.result(check())).toMatchObject({ ok: true, principal: "User:kim" });
  provider.keys = [next];
  port.time.advance(3_600_000);
  expect(await logIn(token())).toBe(FAILED);
});

test("while the provider is down, known keys stay in use. Without any, the client is disconnected and can try again", async () => {
  const { port, provider, token, logIn } = setup();
  provider.isDown = true;
  expect(await logIn(token())).toBe("closed");
  provider.isDown = false;
  expect(await logIn(token())).toBe("NONE");
  provider.isDown = true;
  port.time.advance(3_600_000);
  expect(await logIn(token())).toBe("NONE");
});
