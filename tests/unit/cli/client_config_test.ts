/** Client properties: their names, and the precedence of files, profiles, flags and the environment. */
import { expect, test } from "bun:test";
import { command } from "../../../lib/cli/framework/declare.ts";
import { runWith, type World } from "../../support/cli/fake.ts";

const show = command({
  name: "show",
  summary: "print the client's settings",
  connects: true,
  flags: {},
  arguments: {},
  examples: [],
  run: ({ out, common, clientOptions, addresses }) =>
    out.data(JSON.stringify({ ...clientOptions, ...addresses, bootstrap: common.bootstrap })),
});

async function settingsOf(world: World, ...args: readonly string[]) {
  const { out, error, code } = await runWith({ ...world, command: show }, ...args);
  expect({ error: code === 0 ? "" : error }).toEqual({ error: "" });
  return JSON.parse(out);
}

const ofFile = (text: string, world: World = {}, ...args: readonly string[]) =>
  settingsOf({ ...world, files: { f: text } }, "--command-config", "f", ...args);

test("reads the properties of Java", async () => {
  const { ssl, sasl } = await ofFile(`acks=all
security.protocol=SASL_SSL
ssl.truststore.location=/t.jks
ssl.truststore.password=t
ssl.keystore.location=/k.p12
ssl.keystore.type=PKCS12
ssl.client.auth=required
ssl.keystore.password=s
ssl.key.password=k
ssl.endpoint.identification.algorithm=
ssl.enabled.protocols=TLSv1.2,TLSv1.1
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
  username="alice" password='a b';`);
  const passwords = { caPassword: "t", keyStorePassword: "s", keyPassword: "k" };
  expect(ssl).toEqual({ ca: { path: "/t.jks" }, key: { path: "/k.p12" }, ...passwords, verify: "chain", versions: ["TLSv1.2"] });
  expect(sasl).toEqual({ mechanism: "SCRAM-SHA-256", username: "alice", password: "a b" });
});

test("reads the properties of librdkafka", async () => {
  const { ssl } = await ofFile("security.protocol=ssl\nssl.ca.location=/ca\nssl.certificate.location=/c\nssl.key.location=/k");
  expect(ssl).toEqual({ ca: { path: "/ca" }, cert: { path: "/c" }, key: { path: "/k" }, verify: "host", versions: ["TLSv1.2", "TLSv1.3"] });
});

test.each([
  'sasl.jaas.config=a.OAuthBearerLoginModule required clientId="app" clientSecret="s" scope="k" extension_pool="1";',
  "sasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=s\nsasl.oauthbearer.scope=k\nsasl.oauthbearer.extensions=pool=1",
])("reads client credentials: %j", async (lines) => {
  const tokenUrl = "https://idp.example/token";
  const common = `security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=${tokenUrl}`;
  const expected = { mechanism: "OAUTHBEARER", tokenUrl, clientId: "app", clientSecret: "s", scope: "k", extensions: { pool: "1" } };
  expect((await ofFile(`${common}\n${lines}`)).sasl).toEqual(expected);
});

const LOGIN = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n";

test.each([
  ["ssl.ca.location=/ca", 'needs "security.protocol"'],
  ["security.protocol=TLS", "accepted are PLAINTEXT"],
  ["security.protocol=SSL\nssl.truststore.locaton=/t", 'did you mean "ssl.truststore.location"'],
  ["security.protocol=SSL\nssl.crl.location=/c", '"ssl.crl.location" is not supported'],
  ["security.protocol=SSL\nssl.enabled.protocols=TLSv1", "must contain TLSv1.2"],
  ["security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI", "Kerberos is not supported"],
  [`${LOGIN}sasl.username=alice`, "BARNABAS_PASSWORD"],
  [`${LOGIN}sasl.jaas.config=M required password="hunter2"`, '"sasl.jaas.config" is malformed'],
  [`${LOGIN}sasl.login.callback.handler.class=com.example.Vault`, "names a Java class"],
])("refuses %j", async (text, message) => {
  const { code, error } = await runWith({ files: { f: text } }, "topic", "list", "--command-config", "f");
  expect({ code, error }).toEqual({ code: 78, error: expect.stringContaining(message) });
  expect(error).not.toContain("hunter2");
});

test.each([
  "topic list -X sasl.password=hunter2",
  "topic list -X sasl.jaas.config=hunter2",
  "topic list -X ssl.keystore.key=hunter2",
  "doctor --url https://alice:hunter2@example",
])("NATS CVE-2026-33247: refuses a secret in a flag: %s", async (line) => {
  const { code, error } = await runWith({}, ...line.split(" "));
  expect({ code, error }).toEqual({ code: 64, error: expect.stringContaining("other users can see") });
  expect(error).not.toContain("hunter2");
});

test("another user's password comes from the environment or the terminal", async () => {
  const file = `${LOGIN}sasl.username=admin\nsasl.password=stored`;
  const env = { BARNABAS_PASSWORD: "variable" };
  expect((await ofFile(file, { env })).sasl).toMatchObject({ username: "admin", password: "stored" });
  expect((await ofFile(file, { env }, "-X", "sasl.username=bob")).sasl).toMatchObject({ username: "bob", password: "variable" });
  expect((await ofFile(file, { answer: "typed" }, "-X", "sasl.username=bob")).sasl).toMatchObject({ password: "typed" });
});

test("a profile in a flag overrides the addresses in the environment, and a profile in the environment does not", async () => {
  const files = { "/home/.config/barnabas/profiles/a.properties": "bootstrap.servers=a:1", "/d/profiles/a.properties": "admin.url=d:2" };
  const old = { HOME: "/home", BARNABAS_BOOTSTRAP: "old:1", BARNABAS_ADMIN_URL: "old:2" };
  const chosen = (env: World["env"] & object, ...args: readonly string[]) => settingsOf({ files, env }, ...args);
  expect(await chosen(old, "--profile", "a")).toEqual({ bootstrap: "a:1", adminUrl: null, registryUrl: null });
  expect(await chosen(old, "--profile", "a", "-b", "flag:1")).toMatchObject({ bootstrap: "flag:1" });
  expect(await chosen({ ...old, BARNABAS_PROFILE: "a" })).toEqual({ bootstrap: "old:1", adminUrl: "old:2", registryUrl: null });
  expect(await chosen({ XDG_CONFIG_HOME: "/home/.config", BARNABAS_PROFILE: "a" })).toMatchObject({ bootstrap: "a:1" });
  expect(await chosen({ BARNABAS_CONFIG_DIR: "/d", BARNABAS_PROFILE: "a" })).toMatchObject({ adminUrl: "d:2" });
});

test.each([
  ["bootstrap.servers=a:1", [], "r:1"],
  ["bootstrap.servers=a:1", ["-b", "a:1"], "r:1"],
  ["bootstrap.servers=a:1", ["-b", "b:1"], null],
  ["", ["-b", "b:1"], "r:1"],
])("the registry of a file with %j belongs to the cluster of that file: %j", async (line, flags, registryUrl) => {
  expect(await ofFile(`${line}\nschema.registry.url=r:1`, {}, ...flags)).toMatchObject({ registryUrl });
});

test("a missing profile is an error, so that the command does not change another cluster", async () => {
  const ended = await runWith({ isReal: true, env: { HOME: "/home" } }, "topic", "list", "--profile", "typo");
  expect(ended).toMatchObject({ code: 78, error: expect.stringContaining("/home/.config/barnabas/profiles/typo.properties") });
});

test("a login that needs TLS is not sent to another machine over HTTP", async () => {
  const files = { f: "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=b" };
  const http = () => Promise.resolve({ status: 200, text: "" });
  const ended = await runWith({ files, http }, "health", "--command-config", "f", "--url", "http://kafka.example");
  expect(ended).toMatchObject({ code: 1, error: expect.stringContaining("must start with https://") });
});

test("BARNABAS_DEFAULT_LOGIN gives the login but no address, if its file exists and no other is chosen", async () => {
  const env = { BARNABAS_DEFAULT_LOGIN: "default" };
  const files = { default: "bootstrap.servers=outside:1\nsecurity.protocol=SSL\n", other: "" };
  const plain = await settingsOf({});
  expect(await settingsOf({ env, files })).toEqual({ ...plain, ssl: expect.anything() });
  expect(await settingsOf({ env, files }, "--command-config", "other")).toEqual(plain);
  expect(await settingsOf({ env })).toEqual(plain);
  expect((await settingsOf({ env, files }, "--bootstrap", "localhost:1")).ssl).toBeObject();
  expect((await settingsOf({ env, files }, "--bootstrap", "other:1")).ssl).toEqual(plain.ssl);
});
