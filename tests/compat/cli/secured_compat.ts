/** Runs the CLI and the client library against a secured Apache Kafka 4.4.0: each mechanism, wrong credentials, users, ACLs and quotas. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Rival, startKafkaWith } from "../../support/processes/brokers.ts";
import { openCluster } from "../../../lib/client/mod.ts";
import { Metadata } from "../../../lib/protocol/mod.ts";
import { Admin, Broker, type ClientOptions, Producer } from "../../../mod.ts";
import { io } from "../../support/client/setup.ts";
import { TestAuthority } from "../../support/security/certificates.ts";
import { freePort } from "../../support/free_ports.ts";
import { executable } from "../../support/processes/broker.ts";
import { run } from "../../support/processes/process.ts";
import { lasts } from "../../support/wait.ts";

const TEST_MS = 120_000;
const SESSION_MS = 3_000;
const folder = mkdtempSync(join(tmpdir(), "barnabas-secured-"));
const authority = new TestAuthority();
const ports = { PLAINTEXT: freePort(), LOGIN: freePort(), MUTUAL: freePort() };
const address = (listener: keyof typeof ports) => `127.0.0.1:${ports[listener]}`;
const ssl = { ca: authority.certificate };
const admin = { mechanism: "PLAIN", username: "admin", password: "admin-secret" } as const;
let kafka: Rival | undefined;

function file(name: string, ...lines: readonly string[]): string {
  writeFileSync(join(folder, name), lines.join("\n"));
  return join(folder, name);
}

const ca = file("ca.pem", authority.certificate);
const asAdmin = file(
  "admin.properties",
  `bootstrap.servers=${address("LOGIN")}`,
  "security.protocol=SASL_SSL",
  `ssl.truststore.location=${ca}`,
  "ssl.truststore.type=PEM",
  "sasl.mechanism=PLAIN",
  'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin-secret";',
);

beforeAll(async () => {
  const { certificate, key } = authority.issue("broker");
  const listeners = Object.entries(ports).map(([name, port]) => `${name}://127.0.0.1:${port}`).join();
  const jaas = (mechanism: string, module: string, options = "") =>
    `listener.name.login.${mechanism}.sasl.jaas.config=org.apache.kafka.common.security.${module}LoginModule required ${options};`;
  kafka = await startKafkaWith(ports.PLAINTEXT, [
    `listeners=${listeners}`,
    `advertised.listeners=${listeners}`,
    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LOGIN:SASL_SSL,MUTUAL:SSL",
    "ssl.keystore.type=PEM",
    `ssl.keystore.location=${file("broker.pem", key, certificate)}`,
    "ssl.truststore.type=PEM",
    `ssl.truststore.location=${ca}`,
    "listener.name.mutual.ssl.client.auth=required",
    "listener.name.login.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    jaas("plain", "plain.Plain", 'user_admin="admin-secret"'),
    jaas("scram-sha-256", "scram.Scram"),
    jaas("scram-sha-512", "scram.Scram"),
    jaas("oauthbearer", "oauthbearer.OAuthBearer", 'unsecuredLoginStringClaim_sub="broker"'),
    `connections.max.reauth.ms=${SESSION_MS}`,
    "log.retention.hours=1",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS;User:admin;User:CN=admin",
  ]);
}, TEST_MS);

afterAll(async () => {
  await kafka?.stop();
  rmSync(folder, { recursive: true, force: true });
}, TEST_MS);

async function cli(config: string, ...args: readonly string[]) {
  const { exitCode, stdout, stderr } = await run([executable, ...args, "--command-config", config], { timeoutMs: 60_000 });
  return { code: exitCode, out: stdout, error: stderr };
}

/** Repeats a command until its result matches. Apache Kafka responds to a change before its brokers have applied the change. */
async function eventually(expected: object, config: string, ...args: readonly string[]): Promise<void> {
  for (let tries = 1;; tries++) {
    const result = await cli(config, ...args);
    if (Bun.deepMatch(expected, result) || tries === 20) return expect(result).toMatchObject(expected);
  }
}

const json = (value: unknown) => ({ code: 0, out: `${JSON.stringify(value, null, 2)}\n` });

/** Returns a token for Kafka's default validator, which accepts only unsigned ones. */
function tokenOf(sub: string, seconds: number): string {
  const part = (value: object) => Buffer.from(JSON.stringify(value)).toString("base64url");
  return `${part({ alg: "none" })}.${part({ sub, exp: Date.now() / 1000 + seconds })}.`;
}

test("a new user logs in with both SCRAM mechanisms, and may do only what the ACLs allow", async () => {
  expect(await cli(asAdmin, "topic", "create", "orders", "salaries")).toMatchObject({ code: 0 });
  expect(await cli(asAdmin, "produce", "orders", "first")).toMatchObject({ code: 0 });
  const created = await cli(asAdmin, "user", "create", "alice");
  expect(created).toMatchObject({ code: 0, out: expect.stringMatching(/^\w{36}\n$/) });
  await eventually({ out: "USER   MECHANISMS\nalice  SCRAM-SHA-256, SCRAM-SHA-512\n" }, asAdmin, "user", "list");
  expect(await cli(asAdmin, "acl", "add", "alice", "topic/ord*", "group/billing", "--consumer")).toMatchObject({ code: 0 });
  const [with256, with512] = ["256", "512"].map((bits) =>
    file(
      `alice-${bits}.conf`,
      `bootstrap.servers=${address("LOGIN")}`,
      "security.protocol=sasl_ssl",
      `ssl.ca.location=${ca}`,
      `sasl.mechanisms=SCRAM-SHA-${bits}`,
      "sasl.username=alice",
      `sasl.password=${created.out}`,
    )
  ) as [string, string];
  await eventually({ code: 0, out: "first\n" }, with256, "consume", "orders");
  await eventually({ code: 0, out: "first\n" }, with512, "consume", "orders", "--group", "billing");
  const denied = (error: string) => ({ code: 1, error: expect.stringContaining(error) });
  expect(await cli(with512, "consume", "salaries")).toMatchObject(denied("TOPIC_AUTHORIZATION_FAILED"));
  expect(await cli(with512, "produce", "orders", "second")).toMatchObject(denied("_AUTHORIZATION_FAILED"));
  expect(await cli(with512, "user", "list")).toMatchObject(denied("CLUSTER_AUTHORIZATION_FAILED"));
  expect((await cli(asAdmin, "acl", "list", "topic/orders")).out).toBe(
    "PRINCIPAL   PERMISSION  OPERATION  RESOURCE    HOST\n" +
      "User:alice  allow       describe   topic/ord*  *\n" +
      "User:alice  allow       read       topic/ord*  *\n",
  );
  expect(await cli(asAdmin, "acl", "remove", "alice", "--yes")).toMatchObject({ code: 0, error: "Removed 3 ACLs\n" });
  await eventually(json([]), asAdmin, "acl", "list", "--json");
  expect(await cli(asAdmin, "user", "delete", "alice", "--yes")).toMatchObject({ code: 0 });
  await eventually(json([]), asAdmin, "user", "list", "--json");
  expect(await cli(with512, "topic", "list")).toMatchObject(denied("SASL_AUTHENTICATION_FAILED"));
}, TEST_MS);

test("mirror: a group continues in Barnabas with the committed records that it has not read", async () => {
  const source = { bootstrapServers: address("PLAINTEXT") };
  await using old = await Admin.connect(source);
  await old.createTopics([{ name: "moved", partitions: 1, configs: { "retention.ms": "-1" } }]);
  await using producer = await Producer.connect({ ...source, transactionalId: "mover", compression: "gzip" });
  const write = (value: string) =>
    producer.transaction(async (open) => {
      await open.send({ topic: "moved", value });
      if (value === "aborted") throw new Error(value);
    });
  await using broker = await Broker.start({ storage: "memory", settings: { "offsets.topic.num.partitions": "1" } });
  const target = file("target.properties", `bootstrap.servers=${broker.bootstrapServers}`);
  const mirror = () => eventually({ code: 0 }, target, "mirror", "--from-config", asAdmin, "--topic", "moved", "--once");
  await write("read");
  await mirror();
  await expect(write("aborted")).rejects.toThrow("aborted");
  await write("unread");
  expect(await old.alterGroupOffsets("movers", [{ topic: "moved", partition: 0, offset: 1 }])).toMatchObject([{ ok: true }]);
  await mirror();
  expect(await cli(target, "consume", "moved", "--group", "movers")).toMatchObject({ code: 0, out: "unread\n" });
  expect((await cli(target, "topic", "describe", "moved")).out).toMatch(/retention\.ms\W+-1/);
}, TEST_MS);

test("quota: set, list and unset", async () => {
  const entity = ["--user", "bob", "--default-client-id"];
  expect(await cli(asAdmin, "quota", "set", ...entity, "producer_byte_rate=1MiB")).toMatchObject({ code: 0 });
  const out = 'CLIENTS                        QUOTA                 VALUE\nuser "bob", default client id  producer_byte_rate  1048576\n';
  await eventually({ out }, asAdmin, "quota", "list");
  expect(await cli(asAdmin, "quota", "unset", ...entity)).toMatchObject({ code: 0 });
  await eventually(json([]), asAdmin, "quota", "list", "--json");
}, TEST_MS);

test("a client certificate and a token identify a user", async () => {
  const { certificate, key } = authority.issue("admin");
  const common = [`ssl.ca.location=${ca}`];
  const mutual = [
    `bootstrap.servers=${address("MUTUAL")}`,
    "security.protocol=SSL",
    `ssl.keystore.location=${file("admin.pem", key, certificate)}`,
  ];
  expect(await cli(file("mutual.properties", ...common, ...mutual), "acl", "list")).toMatchObject({ code: 0 });
  const bearer = [`bootstrap.servers=${address("LOGIN")}`, "security.protocol=SASL_SSL", "sasl.mechanism=OAUTHBEARER"];
  const source = `sasl.oauthbearer.token.endpoint.url=file://${file("token", tokenOf("admin", 600))}`;
  expect(await cli(file("bearer.properties", ...common, ...bearer, source), "acl", "list")).toMatchObject({ code: 0 });
}, TEST_MS);

test("wrong credentials are not retried", async () => {
  const { certificate: cert, key } = new TestAuthority().issue("admin");
  const cases: readonly (readonly [keyof typeof ports, Partial<ClientOptions>, RegExp])[] = [
    ["LOGIN", { ssl, sasl: { ...admin, password: "wrong" } }, /with PLAIN as "admin".*SASL_AUTHENTICATION_FAILED/],
    ["LOGIN", { ssl, sasl: { mechanism: "OAUTHBEARER", token: tokenOf("admin", -600) } }, /invalid_token/],
    ["LOGIN", { ssl: true, sasl: admin }, /not signed by a trusted authority/],
    ["PLAINTEXT", { sasl: admin }, /the listener has no logins/],
    ["MUTUAL", { ssl }, /Set "ssl.cert" and "ssl.key"/],
    ["MUTUAL", { ssl: { ...ssl, cert, key } }, /Set "ssl.cert" and "ssl.key"/],
  ];
  for (const [listener, options, message] of cases) {
    const failure = await Admin.connect({ bootstrapServers: address(listener), ...options }).then((one) => one.close(), (error) => error);
    expect([failure?.message, failure?.retriable]).toEqual([expect.stringMatching(message), false]);
  }
}, TEST_MS);

test("KIP-368: a connection outlives its first session", async () => {
  let logins = 0;
  const sasl = { mechanism: "OAUTHBEARER", token: () => (logins++, tokenOf("admin", 600)) } as const;
  await using cluster = openCluster(io, { bootstrapServers: address("LOGIN"), ssl, sasl });
  const call = () => cluster.call(1, Metadata, { topics: [] }, { deadline: io.deadlines.in("list brokers", 30_000) });
  await call();
  const before = logins;
  // Only the broker's clock ends a session, so this test has to wait.
  await lasts(SESSION_MS + 100);
  await call();
  expect({ logins, lost: cluster.connectionFailures }).toEqual({ logins: before + 1, lost: 0 });
}, TEST_MS);

test("config unset finds the retention that Kafka takes from log.retention.hours", async () => {
  const asks = (text: string) => ({ code: 64, error: expect.stringContaining(`records older than ${text}`) });
  expect(await cli(asAdmin, "topic", "create", "kept", "-c", "retention.ms=1d")).toMatchObject({ code: 0 });
  expect(await cli(asAdmin, "topic", "create", "inheriting")).toMatchObject({ code: 0 });
  for (const topic of ["kept", "inheriting"]) await eventually({ code: 0 }, asAdmin, "produce", topic, "first");
  expect(await cli(asAdmin, "config", "unset", "topic/kept", "retention.ms")).toMatchObject(asks("1 hour"));

  const login = [
    "sasl.mechanism=SCRAM-SHA-512",
    "sasl.username=owner",
    `sasl.password=${(await cli(asAdmin, "user", "create", "owner")).out}`,
  ];
  const asOwner = file(
    "owner.conf",
    `bootstrap.servers=${address("LOGIN")}`,
    "security.protocol=sasl_ssl",
    `ssl.ca.location=${ca}`,
    ...login,
  );
  expect(await cli(asAdmin, "acl", "add", "owner", "topic/kept", "--operation", "all")).toMatchObject({ code: 0 });
  await eventually({ code: 0, out: "first\n" }, asOwner, "consume", "kept");
  const error = expect.stringContaining("this can delete records by the defaults of node 1, which cannot be read");
  expect(await cli(asOwner, "config", "unset", "topic/kept", "retention.ms")).toMatchObject({ code: 64, error });

  expect(await cli(asAdmin, "config", "set", "broker", "log.retention.ms=3h")).toMatchObject({ code: 0 });
  await eventually({ out: expect.stringContaining("10800000") }, asAdmin, "config", "get", "topic/inheriting", "retention.ms", "--json");
  expect(await cli(asAdmin, "config", "unset", "broker", "log.retention.ms")).toMatchObject(asks("1 hour"));
}, TEST_MS);
