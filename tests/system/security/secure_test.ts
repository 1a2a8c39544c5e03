/** `--secure` and the secrets directory, from the settings to a real process. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { existsSync } from "node:fs";
import { mkdtemp, readdir, readFile, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadSettings, loadWithFiles, NodeSettings, openAddresses, tlsSourcesOf } from "../../../lib/config/mod.ts";
import { Admin, Broker } from "../../../mod.ts";
import { run, start } from "../../support/cli/program.ts";
import { linesUntil } from "../../support/lines.ts";

setDefaultTimeout(60_000);

let folder = "";
beforeAll(async () => void (folder = await mkdtemp(join(tmpdir(), "barnabas-secure-"))));
afterAll(() => rm(folder, { recursive: true, force: true }));

const VOTERS = "node.id=1\ncontroller.quorum.voters=1@a.inside:9093,2@b.inside:9093,3@c.inside:9093";

describe("secrets.dir", () => {
  async function secured(properties: string): Promise<NodeSettings> {
    const { given, errors } = await loadWithFiles(
      { properties: `secrets.dir=/s\n${properties}` },
      (path) => Promise.resolve(`text of ${path}`),
    );
    expect(errors).toEqual([]);
    return new NodeSettings(given);
  }

  test("closes all listeners, and names all hosts of the node in its certificate", async () => {
    const config = await secured(
      `${VOTERS}\nlisteners=:9092,IN://10.0.0.1:9094\nadvertised.host.name=a.example\nadmin.listener=0.0.0.0:9644\nsecrets.host.names=all.example`,
    );
    expect(openAddresses(config)).toEqual([]);
    expect(config.values).toMatchObject({
      listenerSecurityProtocolMap: ["PLAINTEXT:SASL_SSL", "IN:SASL_SSL", "ADMIN:SASL_SSL", "CONTROLLER:SASL_SSL"],
      sslIssuedNames: ["10.0.0.1", "a.inside", "a.example", "all.example", "localhost", "127.0.0.1", "::1"],
      authorizerClassName: expect.stringContaining("StandardAuthorizer"),
      clusterSecret: "text of /s/cluster.secret",
      superUsers: "User:admin",
    });
  });

  test("keeps the user's settings, and reports a listener that they leave open", async () => {
    const config = await secured(
      "listeners=OLD://10.0.0.1:9092,NEW://10.0.0.1:9094\nlistener.security.protocol.map=OLD:PLAINTEXT\n" +
        "super.users=User:bob\nbootstrap.user.name=root\nbootstrap.user.password=own",
    );
    expect(openAddresses(config)).toEqual(["OLD://10.0.0.1:9092"]);
    expect(config.values).toMatchObject({ superUsers: "User:bob;User:root", bootstrapUserPassword: "own" });
  });

  test("issues no certificate for a listener with its own key store", async () => {
    const own = { keyStore: [{ path: "/own.p12" }], trustStore: [] };
    const one = await secured("listener.name.admin.ssl.keystore.location=/own.p12");
    expect(tlsSourcesOf(one.ofListener("ADMIN"))).toEqual(own);
    expect(tlsSourcesOf(one.ofListener("PLAINTEXT")).issuedNames).toContain("localhost");
    expect(tlsSourcesOf((await secured("ssl.keystore.location=/own.p12")).ofListener("PLAINTEXT"))).toEqual(own);
  });

  test("is refused by an embedded broker, which would stay open", async () => {
    await expect(Broker.start({ storage: "memory", settings: { "secrets.dir": "/s" } })).rejects.toThrow('Cannot use "secrets.dir"');
  });
});

test.each([
  ["listeners=SSL://a:1", ["SSL://a:1"]],
  ["listeners=SSL://a:1\nssl.client.auth=requested", ["SSL://a:1"]],
  ["listeners=SSL://a:1\nssl.client.auth=required", []],
  ["listeners=SSL://a:1\nssl.client.auth=required\nlistener.name.ssl.ssl.client.auth=none", ["SSL://a:1"]],
  ["listeners=SASL_PLAINTEXT://a:1\nadmin.listener=a:2", []],
  ["listeners=SASL_PLAINTEXT://a:1,127.0.0.1:3\nadmin.listener=a:2", []],
  ["listeners=SASL_PLAINTEXT://a:1,a:3\nadmin.listener=a:2", ["a:3", "a:2"]],
  ["listeners=a:1\nadmin.listener=a:2\nlistener.security.protocol.map=ADMIN:SSL", ["a:1", "a:2"]],
  ["admin.listener=a:2\nlistener.security.protocol.map=ADMIN:SASL_SSL", []],
  [VOTERS, ["a.inside:9093"]],
  [`${VOTERS}\ncluster.secret=0123456789abcdef\npeer.secret.stage=use`, ["a.inside:9093"]],
  [`${VOTERS}\ncluster.secret=0123456789abcdef`, []],
])("openAddresses() of %j", (properties, expected) => {
  expect(openAddresses(new NodeSettings(loadSettings({ properties }).given))).toEqual(expected);
});

test("serve --secure creates nothing for --check, or for a node of a cluster", async () => {
  const words = ["serve", "--secure", "--data", join(folder, "unused")];
  const [checked, node] = await Promise.all([
    run([...words, "--check", "--listen", ":9092", "--advertise", "a.example:9092"]),
    run([...words, "--node-id", "1", "--voters", "1@a:1,2@b:1,3@c:1"]),
  ]);
  expect(checked).toMatchObject({ code: 0, out: expect.stringContaining("PLAINTEXT:SASL_SSL") });
  expect(node).toMatchObject({ code: 78, error: expect.stringContaining('Run "barnabas secrets init DIRECTORY"') });
  expect(existsSync(join(folder, "unused-secrets"))).toBe(false);
});

test("CVE-2026-33558: serve --secure admits only the first user, and shows no secret anywhere", async () => {
  const [data, secrets] = [join(folder, "data"), join(folder, "data-secrets")];
  const planted = {
    KAFKA_SSL_TRUSTSTORE_PASSWORD: "planted-1",
    KAFKA_LISTENER_NAME_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG:
      'org.apache.kafka.common.security.plain.PlainLoginModule required user_a="planted-2";',
    KAFKA_ADMIN_SSO_CLIENT_ID: "console",
    KAFKA_ADMIN_SSO_CLIENT_SECRET: "planted-5",
    KAFKA_SASL_OAUTHBEARER_EXPECTED_ISSUER: "https://id.example",
    KAFKA_MISSPELLED_PASWORD: "planted-3",
  };
  const words = ["serve", "--secure", "--data", data, "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--log-level", "debug"];
  const node = start([...words, "--schema-registry-listen", "127.0.0.1:0"], planted);
  const log = new Response(node.stderr).text();
  const shown: string[] = [];
  try {
    const { text } = await linesUntil(node.stdout, /Barnabas is ready/);
    const [, bootstrapServers = "", url] = /clients on SASL_SSL:\/\/(\S+)\nConsole and HTTP admin on (https:\S+)/.exec(text) ?? [];
    for (const client of ["kcat -F", "Java", "kafkajs", "Python", "Go"]) expect(text).toContain(client);
    expect(text).toContain(`Open ${url}/ and log in as "admin"`);
    const ca = await readFile(join(secrets, "ca.pem"), "utf8");
    const sasl = { mechanism: "PLAIN", username: "admin", password: "planted-4" } as const;
    await expect(Admin.connect({ bootstrapServers, ssl: { ca }, sasl })).rejects.toMatchObject({ error: "SASL_AUTHENTICATION_FAILED" });
    expect((await fetch(`${url}/v1/topics`, { tls: { ca } })).status).toBe(401);

    const env = { ...planted, BARNABAS_COMMAND_CONFIG: join(secrets, "client.properties"), BARNABAS_SECRETS_DIR: secrets };
    const bundle = join(folder, "bundle.tar.gz");
    const outputs = await Promise.all([
      run(["config", "get", "broker/1", "--all", "--json"], env),
      run(["config", "explain", "--json"], env),
      run([...words, "--check"], planted),
      run(["debug", "bundle", "--data", data, "--admin", url!, "--out", bundle], env),
      run(["schema", "config"], env),
    ]);
    expect(outputs.map(({ code, error }) => [code, error])).toEqual(outputs.map(() => [0, ""]));
    const password = (await readFile(join(secrets, "admin.password"), "utf8")).trim();
    const headers = { authorization: `Basic ${btoa(`admin:${password}`)}` };
    const overHttp = await (await fetch(`${url}/v1/brokers/1/configs`, { tls: { ca }, headers })).text();
    const texts = [
      ...outputs.slice(0, 3).map(({ out }) => out),
      Buffer.from(Bun.gunzipSync(await Bun.file(bundle).bytes())).toString(),
      overHttp,
    ];
    for (const one of texts) expect(one).toContain("bootstrap.user.password");
    shown.push(text, ...texts);
  } finally {
    node.kill("SIGTERM");
  }
  expect(await node.exited).toBe(0);
  const all = [...shown, await log].join("\n");
  const lineOf = async (name: string, at: number) => (await readFile(join(secrets, name), "utf8")).split("\n")[at]!;
  for (const secret of ["planted-", await lineOf("admin.password", 0), await lineOf("cluster.secret", 0), await lineOf("ca.key", 2)]) {
    expect([secret, all.includes(secret)]).toEqual([secret, false]);
  }
  for (const name of [".", ...await readdir(secrets)]) expect([name, (await stat(join(secrets, name))).mode & 0o077]).toEqual([name, 0]);
});

test("serve refuses to open secured data, even with --insecure, until the marker is deleted", async () => {
  const data = join(folder, "forgotten");
  const words = ["serve", "--data", data, "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
  for (const _start of ["first", "second"]) {
    const node = start([...words, "--secure"]);
    await linesUntil(node.stdout, /Barnabas is ready/).finally(() => node.kill("SIGTERM"));
    expect(await node.exited).toBe(0);
  }
  expect(await run([...words, "--insecure"])).toMatchObject({ code: 78, error: expect.stringContaining("was secured. Add --secure") });
  await rm(join(data, "secured"));
  expect((await run([...words, "--check"])).code).toBe(0);
});

test("secrets init keeps existing secrets", async () => {
  const directory = join(folder, "init");
  await Bun.write(join(directory, "admin.password"), 'a"b\\c\n');
  const contents = () =>
    Promise.all(["ca.pem", "ca.key", "cluster.secret", "admin.password"].map((name) => readFile(join(directory, name), "utf8")));
  expect((await run(["secrets", "init", directory])).error).toStartWith("Created");
  const first = await contents();
  expect((await run(["secrets", "init", directory])).error).toStartWith("Kept");
  expect(await contents()).toEqual(first);
  expect(await readFile(join(directory, "client.properties"), "utf8")).toContain(String.raw`password="a\\"b\\\\c";`);
});
