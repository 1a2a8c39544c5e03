/** Settings that come from files and variables, and the hiding of their values. */
import { expect, test } from "bun:test";
import { assignments } from "../../../lib/cli/serve/serve_flags.ts";
import { brokerSettings, checkConfig, loadSettings, loadWithFiles, type Setting, type SettingTexts } from "../../../lib/config/mod.ts";

const FILES: Readonly<Record<string, string>> = {
  "/run/whole": "s3cret\n",
  "/run/a:b": "s3cret",
  "/run/empty": "\n",
  "/run/nested": "${env:SECRET}",
  "/run/all.properties": "other=1\nstore = s3cret\n",
  "/etc/kafka/secrets/store_creds": "of-store\n",
  "/etc/kafka/secrets/key_creds": "of-key\n",
  "/etc/kafka/secrets/trust_creds": "of-trust\n",
};
const load = (texts: SettingTexts) =>
  loadWithFiles(texts, (path) => path in FILES ? Promise.resolve(FILES[path]!) : Promise.reject(new Error("ENOENT")));
const env = { SECRET: "s3cret" };
const PROVIDERS = "org.apache.kafka.common.config.provider";

test.each([
  ["ssl.key.password=${file:/run/all.properties:store}", "s3cret"],
  ["ssl.key.password=${file:/run/whole}", "s3cret"],
  ["ssl.key.password=${directory:/run:whole}", "s3cret"],
  ["ssl.key.password=a-${env:SECRET}-${env:SECRET}", "a-s3cret-s3cret"],
  ["ssl.key.password.file=/run/a:b", "s3cret"],
  [`config.providers=vars\nconfig.providers.vars.class=${PROVIDERS}.EnvVarConfigProvider\nssl.key.password=\${vars:SECRET}`, "s3cret"],
  ["ssl.key.password=${other:SECRET}", "${other:SECRET}"],
  ["ssl.key.password.file=/run/nested", "${env:SECRET}"],
])("loadWithFiles() resolves %j", async (properties, expected) => {
  const { given, errors, ignored, understood } = await load({ properties, env });
  expect([given.get("ssl.key.password"), errors, ignored]).toEqual([expected, [], []]);
  expect(JSON.stringify(understood)).not.toContain("s3cret");
});

test.each([
  ["ssl.key.password.file=/run/missing", 'cannot read "/run/missing": ENOENT (in line 1'],
  ["ssl.key.password.file=/run/empty", '"/run/empty" is empty'],
  ["ssl.key.password=${file:/run/all.properties:key}", 'has no value for "key"'],
  ["ssl.key.password=${env:MISSING}", "the environment variable MISSING is not set"],
  ["config.providers.vault.class=com.example.Vault", "cannot load Java classes"],
])("loadWithFiles() refuses %j", async (properties, message) => {
  const { given, errors } = await load({ properties, env });
  expect([given.has("ssl.key.password"), errors]).toEqual([false, [expect.stringContaining(message)]]);
});

test("loadSettings() never takes the reference to a file for the secret", () => {
  expect(loadSettings({ properties: "ssl.key.password=${file:/run/whole}" }).errors).toEqual([expect.stringContaining("Pass the value")]);
});

test("loadWithFiles() understands the variables of Kafka's images, and _FILE for a listener", async () => {
  const { given, errors, ignored } = await load({
    env: {
      KAFKA_SSL_KEYSTORE_FILENAME: "kafka.keystore.jks",
      KAFKA_SSL_KEYSTORE_CREDENTIALS: "store_creds",
      KAFKA_SSL_KEY_CREDENTIALS: "key_creds",
      KAFKA_SSL_TRUSTSTORE_FILENAME: "kafka.truststore.jks",
      KAFKA_SSL_TRUSTSTORE_CREDENTIALS: "trust_creds",
      KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: "",
      BARNABAS_LISTENER_NAME_ADMIN_SSL_KEY_PASSWORD_FILE: "/run/whole",
    },
  });
  expect([errors, ignored]).toEqual([[], []]);
  expect(Object.fromEntries(given)).toEqual({
    "ssl.keystore.location": "/etc/kafka/secrets/kafka.keystore.jks",
    "ssl.keystore.password": "of-store",
    "ssl.key.password": "of-key",
    "ssl.truststore.location": "/etc/kafka/secrets/kafka.truststore.jks",
    "ssl.truststore.password": "of-trust",
    "ssl.endpoint.identification.algorithm": "",
    "listener.name.admin.ssl.key.password": "s3cret",
  });
});

test("loadSettings() hides secrets of unsupported settings, and the lines of a broken inline key", () => {
  const secret = "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0w";
  const properties =
    `delegation.token.secret.key=${secret}\nconfig.providers.x.param.password=${secret}\nssl.keystore.key=-----\n${secret}`;
  const { understood, ignored, warnings, errors } = loadSettings({ properties });
  expect(understood.length + ignored.length + errors.length).toBe(4);
  expect(JSON.stringify([understood, ignored, warnings, errors])).not.toContain(secret);
});

test("NATS CVE-2026-33247: flags take references to secrets, but no secrets", () => {
  const sensitive = (brokerSettings as readonly Setting[]).filter(({ sensitive }) => sensitive).map(({ name }) => name);
  const names = [...sensitive, "listener.name.admin.ssl.key.password"];
  const problems: string[] = [];
  expect(assignments("set", names.map((name) => `${name}=s3cret`), problems).size).toBe(0);
  expect(problems).toEqual(names.map((name) => expect.stringContaining(`Use --set ${name}.file=PATH`)));
  expect(problems.join()).not.toContain("s3cret");
  expect(assignments("set", ["ssl.key.password=${env:SECRET}", "ssl.keystore.password.file=/run/whole"], problems).size).toBe(2);
});

test("CVE-2025-27817: no API can change a secret or the path of a file", () => {
  const guarded = (brokerSettings as readonly Setting[]).filter(({ name, sensitive, type }) =>
    sensitive || type !== "int" && /\.(?:location|url|dirs?)$/.test(name)
  );
  expect(guarded.length).toBeGreaterThan(5);
  for (const { name } of guarded) {
    expect(checkConfig("broker", name, "${file:/run/whole}")).toStartWith(`Cannot change "${name}" on a running broker`);
    expect(checkConfig("broker", `${name}.file`, "/run/whole")).toStartWith("Unknown broker setting");
  }
});
