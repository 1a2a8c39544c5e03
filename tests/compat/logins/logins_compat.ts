/**
 * Six clients log in to one broker with every mechanism that they have. Kafka's tools create the users, ACLs and quotas. Each mechanism has
 * its own user, who may use only its own topics. So a record that is read also proves that the broker knew the user.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createAuthority, issueCertificate } from "../../../lib/io/tls/issue.ts";
import { LOGINS, type Mechanism, MECHANISMS } from "../../../scripts/compatibility_page.ts";
import { freePort } from "../../support/free_ports.ts";
import { linesUntil } from "../../support/lines.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { type BrokerUnderTest, startBroker, testsCluster } from "../../support/processes/broker.ts";
import { compileJava, franzGoProgram, javaTools, node, nodePackage, python } from "../../support/processes/install.ts";
import { mustRun, run } from "../../support/processes/process.ts";
import type { Attempt } from "./attempt.ts";
import { JAVA } from "../../support/processes/java.ts";

type Client = keyof typeof LOGINS;

const MINUTE = 60_000;
const SECURITY = "org.apache.kafka.common.security";
const CLIENTS = Object.keys(LOGINS) as Client[];
/** The listener RENEW is like LOGIN, but its sessions are short. */
const address = { MUTUAL: `localhost:${freePort()}`, LOGIN: `localhost:${freePort()}`, RENEW: `localhost:${freePort()}` };
const issuer = `http://127.0.0.1:${freePort()}`;
const tokenUrl = `${issuer}/token`;
const userOf = (mechanism: Mechanism): string => mechanism.toLowerCase().replace(" ", "-");

describe.skipIf(testsCluster || "COMPAT_BOOTSTRAP" in process.env)("a broker with TLS, logins and ACLs", () => {
  beforeAll(start, 10 * MINUTE);
  afterAll(async () => {
    await broker?.stop();
    removeFolder(folder);
  });

  test("kafka-configs creates, describes and deletes SCRAM users and quotas", () => {
    expect(printed.users).toContain("for user-principal 'scram-sha-256' are SCRAM-SHA-256=iterations=4096");
    expect(printed.users).toContain("for user-principal 'scram-sha-512' are SCRAM-SHA-512=iterations=8192");
    expect(printed.users).toContain("for user-principal 'leaver' are consumer_byte_rate=5.0");
    expect(printed.users).toContain("for user-principal 'leaver' are SCRAM-SHA-256");
    expect(printed.usersLater).toContain("scram-sha-256");
    expect(printed.usersLater).not.toContain("leaver");
  });

  test("kafka-acls adds, lists and removes ACLs", () => {
    expect(printed.acls).toContain("resourceType=TOPIC, name=plain., patternType=PREFIXED");
    expect(printed.acls).toContain("principal=User:plain, host=*, operation=WRITE, permissionType=ALLOW");
    expect(printed.acls).toContain("principal=User:leaver, host=10.0.0.1, operation=READ, permissionType=DENY");
    expect(printed.aclsLater).toContain("User:plain");
    expect(printed.aclsLater).not.toContain("leaver");
  });

  for (const client of CLIENTS) {
    test.concurrent(`${client} works with ${LOGINS[client].join(", ")}, and only with the right credentials and ACLs`, async () => {
      const cases = await casesOf(client);
      const outcomes = await programs[client](cases.map(({ attempt }) => attempt));
      const failed = cases.flatMap(({ name, expected }, at) => expected.test(outcomes[at] ?? "") ? [] : [`${name}: ${outcomes[at]}`]);
      expect(failed).toEqual([]);
    }, 3 * MINUTE);
  }

  test("CVE-2026-33557: the unsigned token of kcat is refused", async () => {
    const unsigned = ["enable.sasl.oauthbearer.unsecure.jwt=true", "sasl.oauthbearer.config=principal=admin"];
    expect(await withKcat(await validAttempt("kcat", "OAUTHBEARER"), unsigned)).toMatch(REFUSED.kcat.login);
  }, MINUTE);
});

/** How each client reports a failed login, a missing certificate and a forged one. The last gets no TLS alert: see docs/operate/security/tls.md. */
const REFUSED: Readonly<Record<Client, Readonly<Record<"login" | "missing" | "forged", RegExp>>>> = {
  java: { login: /SaslAuthenticationException/, missing: /SslAuthenticationException/, forged: /disconnected/ },
  librdkafka: { login: /SASL authentication error/, missing: /certificate required/, forged: /brokers are down|Disconnected/ },
  kcat: { login: /SASL authentication error/, missing: /certificate required/, forged: /brokers are down|Disconnected/ },
  franz_go: { login: /SASL_AUTHENTICATION_FAILED/, missing: /certificate required/, forged: /closed the connection/ },
  kafkajs: { login: /SASLAuthenticationError/, missing: /certificate required/, forged: /Closed connection/ },
  // This client drops a response that it reads together with the end of the connection.
  kafka_python: {
    login: /SaslAuthenticationFailedError|socket disconnected/,
    missing: /certificate required/,
    forged: /KafkaConnectionError/,
  },
};
/** The connection may be reset before the client reads the alert, if the client has already sent a request. */
const RESET = /reset by peer|broken pipe|ECONNRESET|EPIPE/i;
const anyOf = (...patterns: readonly RegExp[]): RegExp => new RegExp(patterns.map(({ source }) => source).join("|"), "i");
const DENIED = /TopicAuthorization|TOPIC_AUTHORIZATION_FAILED|Topic authorization failed/;

interface Case {
  readonly name: string;
  readonly attempt: Attempt;
  readonly expected: RegExp;
}

async function casesOf(client: Client): Promise<readonly Case[]> {
  const cases: Case[] = [];
  const { login, missing, forged } = REFUSED[client];
  for (const mechanism of LOGINS[client]) {
    const valid = await validAttempt(client, mechanism);
    const add = (name: string, change: Partial<Attempt>, expected: RegExp) =>
      cases.push({ name: `${mechanism}, ${name}`, attempt: { ...valid, ...change }, expected });
    add("valid", {}, new RegExp(`^read ${valid.topic}$`));
    if (mechanism === "mutual TLS") {
      add("no certificate", { identity: "" }, anyOf(missing, forged, RESET));
      add("forged certificate", { identity: file("forged.pem") }, anyOf(forged, RESET));
    } else if (mechanism === "OAUTHBEARER") add("other audience", { user: "stranger", token: await tokenOf("stranger") }, login);
    else add("wrong password", { password: "wrong" }, login);
    if (mechanism === "PLAIN") add("topic of another user", { topic: `mutual-tls.${client}` }, DENIED);
    if (client !== "java") continue;
    if (mechanism === "SCRAM-SHA-256") {
      add("over its quota", { topic: "scram-sha-256.flood", step: "flood" }, /^throttled for [1-9]\d* ms$/);
    } else if (mechanism === "PLAIN") add("without a quota", { topic: "plain.flood", step: "flood" }, /^throttled for 0 ms$/);
    else if (mechanism !== "mutual TLS") {
      const change = { bootstrap: address.RENEW, topic: `${valid.user}.renew`, step: "reauthenticate" } as const;
      add("short sessions (KIP-368)", change, /^logged in again$/);
    }
  }
  return cases;
}

async function validAttempt(client: Client, mechanism: Mechanism): Promise<Attempt> {
  const user = userOf(mechanism);
  const isMutual = mechanism === "mutual TLS";
  return {
    bootstrap: isMutual ? address.MUTUAL : address.LOGIN,
    mechanism,
    user,
    password: "secret",
    tokenUrl,
    token: mechanism === "OAUTHBEARER" ? await tokenOf(user) : "",
    authority: file("ca.pem"),
    identity: isMutual ? file("client.pem") : "",
    topic: `${user}.${client}`,
  };
}

async function tokenOf(clientId: string): Promise<string> {
  const response = await fetch(tokenUrl, {
    method: "POST",
    headers: { authorization: `Basic ${btoa(`${clientId}:secret`)}` },
    body: new URLSearchParams({ grant_type: "client_credentials" }),
  });
  if (!response.ok) throw new Error(`Cannot get a token: ${await response.text()}`);
  return (await response.json() as { access_token: string }).access_token;
}

const programs: Readonly<Record<Client, (attempts: readonly Attempt[]) => Promise<readonly string[]>>> = {
  java: (attempts) => exchange(java("Attempts"), attempts),
  librdkafka: async (attempts) => await exchange([await python("librdkafka"), source("confluent.py")], attempts),
  kcat: (attempts) => Promise.all(attempts.map((attempt) => withKcat(attempt))),
  franz_go: async (attempts) => await exchange([await franzGoProgram("logins")], attempts),
  async kafkajs(attempts) {
    const program = join(await nodePackage("kafkajs"), "logins.mjs");
    await cp(source("kafkajs.mjs"), program);
    return await exchange(["node", program], attempts);
  },
  kafka_python: async (attempts) => await exchange([await python("kafka_python"), source("kafka_python.py")], attempts),
};

async function exchange(command: readonly string[], input: readonly unknown[]): Promise<readonly string[]> {
  return JSON.parse((await mustRun(command, { cwd: folder, stdin: JSON.stringify(input), timeoutMs: 2 * MINUTE })).stdout);
}

async function withKcat(attempt: Attempt, more: readonly string[] = []): Promise<string> {
  const { bootstrap, mechanism, user, password, authority, identity, topic } = attempt;
  const settings = [
    `ssl.ca.location=${authority}`,
    ...identity === "" ? [] : [`ssl.key.location=${identity}`, `ssl.certificate.location=${identity}`],
    ...mechanism === "mutual TLS"
      ? ["security.protocol=SSL"]
      : ["security.protocol=SASL_SSL", `sasl.mechanism=${mechanism}`, `sasl.username=${user}`, `sasl.password=${password}`],
    ...more,
  ];
  const kcat = ["kcat", "-b", bootstrap, ...settings.flatMap((setting) => ["-X", setting])];
  const produced = await run([...kcat, "-P", "-t", topic], { stdin: topic });
  if (produced.exitCode !== 0) return produced.stderr;
  return `read ${(await mustRun([...kcat, "-G", topic, "-o", "beginning", "-c", "1", topic])).stdout.trim()}`;
}

let folder: string;
let broker: BrokerUnderTest | undefined;
let classPath: string;
let printed: Awaited<ReturnType<typeof administer>>;
const file = (name: string): string => join(folder, name);
const source = (name: string): string => join(import.meta.dir, name);
const java = (main: string) => [
  ...[...JAVA, "-Xmx512m", "-cp", classPath],
  "-Dlog4j2.loggerContextFactory=org.apache.logging.log4j.simple.SimpleLoggerContextFactory",
  `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${tokenUrl}`,
  main,
];

async function start(): Promise<void> {
  folder = ownFolder("barnabas-logins-");
  const command = [await node("node22"), source("provider.mjs"), new URL(issuer).port];
  const provider = Bun.spawn(command, { cwd: folder, stdout: "pipe", stderr: "inherit" });
  classPath = await compileJava([source("Attempts.java"), source("Tools.java")], folder, await javaTools());
  expect((await linesUntil(provider.stdout, /^ready$/)).found).toBe(true);
  await writeCertificates();
  await writeFile(file("server.properties"), serverProperties());
  const users = MECHANISMS.map(userOf);
  const topics = users.flatMap((user) => [...CLIENTS, "flood", "renew"].map((name) => `${user}.${name}`));
  broker = await startBroker([
    ...["--config", file("server.properties")],
    ...Object.entries(address).flatMap(([name, at]) => ["--listen", `${name}://${at}`]),
    ...topics.flatMap((topic) => ["--topic", topic]),
  ]);
  printed = await administer(users);
}

/** Uses the authority of `--secure`, so that every client checks its certificates too. */
async function writeCertificates(): Promise<void> {
  const [authority, forger] = [createAuthority("Test CA", Date.now()), createAuthority("Test CA", Date.now())];
  const issue = (by: typeof authority, subject: string) => {
    const { key, certificate } = issueCertificate(by, { subject, altNames: ["localhost", "127.0.0.1"], days: 1 }, Date.now());
    return key + certificate;
  };
  await writeFile(file("ca.pem"), authority.certificate);
  await writeFile(file("broker.pem"), issue(authority, "broker"));
  await writeFile(file("client.pem"), issue(authority, "mutual-tls"));
  await writeFile(file("forged.pem"), issue(forger, "mutual-tls"));
}

const serverProperties = (): string => `
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,MUTUAL:SSL,LOGIN:SASL_SSL,RENEW:SASL_SSL
ssl.keystore.location=${file("broker.pem")}
ssl.truststore.location=${file("ca.pem")}
ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/
listener.name.mutual.ssl.client.auth=required
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
listener.name.login.plain.sasl.jaas.config=${SECURITY}.plain.PlainLoginModule required user_plain="secret";
listener.name.renew.connections.max.reauth.ms=2000
sasl.oauthbearer.jwks.endpoint.url=${issuer}/jwks
sasl.oauthbearer.expected.issuer=${issuer}
sasl.oauthbearer.expected.audience=kafka
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
bootstrap.user.password=first-password
super.users=User:admin
group.initial.rebalance.delay.ms=0
`;

/** Creates the users, ACLs and quotas as the first user. Also adds and removes the user "leaver". Returns the lists before and after that. */
async function administer(users: readonly string[]) {
  await writeFile(
    file("admin.properties"),
    `security.protocol=SASL_SSL
     ssl.truststore.type=PEM
     ssl.truststore.location=${file("ca.pem")}
     sasl.mechanism=SCRAM-SHA-512
     sasl.jaas.config=${SECURITY}.scram.ScramLoginModule required username="admin" password="first-password";`,
  );
  const connect = ["--bootstrap-server", address.LOGIN, "--command-config", file("admin.properties")];
  const acls = (flags: string) => ["org.apache.kafka.tools.AclCommand", ...connect, ...flags.split(" ")];
  const configs = (flags: string) => ["org.apache.kafka.tools.ConfigCommand", ...connect, "--entity-type", "users", ...flags.split(" ")];
  const alter = (user: string, flags: string) => configs(`--alter --entity-name ${user} ${flags}`);
  const denial = "--deny-principal User:leaver --deny-host 10.0.0.1 --operation Read --topic *";
  const lists = [configs("--describe"), acls("--list")];
  const additions = [
    alter("scram-sha-256", "--add-config SCRAM-SHA-256=[password=secret]"),
    alter("scram-sha-512", "--add-config SCRAM-SHA-512=[iterations=8192,password=secret]"),
    // The quota has a client id, so that it does not slow down the other clients of this user.
    alter("scram-sha-256", "--entity-type clients --entity-name scram-sha-256.flood --add-config producer_byte_rate=1000"),
    ...users.map((user) =>
      acls(`--add --allow-principal User:${user} --producer --consumer --topic ${user}. --group ${user}. --resource-pattern-type prefixed`)
    ),
    alter("leaver", "--add-config SCRAM-SHA-256=[password=secret]"),
    alter("leaver", "--add-config consumer_byte_rate=5"),
    acls(`--add ${denial}`),
  ];
  const removals = [
    alter("leaver", "--delete-config SCRAM-SHA-256"),
    alter("leaver", "--delete-config consumer_byte_rate"),
    acls(`--remove --force ${denial}`),
  ];
  const outputs = await exchange(java("Tools"), [...additions, ...lists, ...removals, ...lists]);
  const first = additions.length;
  return { users: outputs[first], acls: outputs[first + 1], usersLater: outputs.at(-2), aclsLater: outputs.at(-1) };
}
