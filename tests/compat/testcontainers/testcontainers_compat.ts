/** Runs the programs of docs/develop/testcontainers.md with a real Docker: as shown, and with the other modes of each module. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { cp, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { blocksOf } from "../../support/docs/page.ts";
import { hasDocker, IMAGE, PROJECT, TAG, useImage } from "../support/docker.ts";
import * as install from "../../support/processes/install.ts";
import { mustRun } from "../../support/processes/process.ts";

setDefaultTimeout(600_000);

const blocks = blocksOf(await Bun.file(join(PROJECT, "docs/develop/testcontainers.md")).text());
const shown = (language: string) => blocks.find((block) => block.language === language)!.text;

/** Pairs of a text in a program and its replacement. */
type Changes = readonly (readonly [string, string])[];

/** Runs a program of the page in an empty folder, and checks its output. @param prepare returns the command. */
async function prints(language: string, name: string, changes: Changes, prepare: (folder: string) => Promise<readonly string[]>) {
  let text = shown(language);
  for (const [from, to] of [[`barnabas:${TAG}`, IMAGE], ...changes]) {
    expect(text).toContain(from);
    text = text.replace(from, to);
  }
  const folder = await mkdtemp(join(tmpdir(), "barnabas-testcontainers-"));
  try {
    await writeFile(join(folder, name), text);
    expect((await mustRun(await prepare(folder), { cwd: folder, timeoutMs: 120_000 })).stdout).toBe(`${shown("text")}\n`);
  } finally {
    await rm(folder, { recursive: true });
  }
}

const inNode = (changes: Changes, prepare?: (folder: string) => Promise<unknown>) =>
  prints("js", "order.mjs", changes, async (folder) => {
    await symlink(join(await install.nodePackage("testcontainers"), "node_modules"), join(folder, "node_modules"));
    await prepare?.(folder);
    return [await install.node("node22"), "order.mjs"];
  });

const CREATE_KEY_STORE = `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout key.pem -out certificate.pem &&
  openssl pkcs12 -export -inkey key.pem -in certificate.pem -passout pass:store -out store.pfx`;
const LISTENER = `{
  port: 9096,
  sasl: { mechanism: "SCRAM-SHA-512", user: { name: "ann", password: "her password" } },
  keystore: { content: process.getBuiltinModule("fs").readFileSync("store.pfx"), passphrase: "store" },
}`;
const LOGIN = 'ssl: { rejectUnauthorized: false }, sasl: { mechanism: "scram-sha-512", username: "ann", password: "her password" }';

const CONFLUENT = ["apache/kafka", "confluentinc/cp-kafka"] as const;
const OLDER_CLASS = ["testcontainers.kafka.KafkaContainer", "testcontainers.containers.KafkaContainer"] as const;
const JAVA: Readonly<Record<string, Changes>> = {
  "as shown": [],
  "with Confluent's class": [CONFLUENT, [".KafkaContainer", ".ConfluentKafkaContainer"], [
    "new KafkaContainer",
    "new ConfluentKafkaContainer",
  ]],
  "with the older class": [CONFLUENT, OLDER_CLASS],
  "with the older class and KRaft": [CONFLUENT, OLDER_CLASS, ["(image)", "(image).withKraft()"]],
};
const PYTHON: Readonly<Record<string, Changes>> = { "as shown": [], "with KRaft": [[" as container", ".with_kraft() as container"]] };

describe.skipIf(!await hasDocker("Testcontainers"))("Testcontainers", () => {
  useImage();

  test("for Node.js, as shown", () => inNode([]));

  test("for Node.js, with TLS and a login", () => {
    const changes: Changes = [[".start()", `.withSaslSslListener(${LISTENER}).start()`], ["9093", "9096"], [
      "brokers, ",
      `brokers, ${LOGIN}, `,
    ]];
    return inNode(changes, (folder) => mustRun(["sh", "-c", CREATE_KEY_STORE], { cwd: folder }));
  });

  test.each(Object.keys(PYTHON))(
    "for Python, %s",
    (mode) => prints("python", "order.py", PYTHON[mode]!, async () => [await install.python("testcontainers"), "order.py"]),
  );

  test("for Go, as shown", () =>
    prints("go", "main.go", [], async (folder) => {
      const module = await install.goModules("testcontainers");
      for (const file of ["go.mod", "go.sum"]) await cp(join(module, file), join(folder, file));
      await mustRun(["go", "build", ...install.GO_BUILD.flags, "."], { cwd: folder, env: install.GO_BUILD.env, timeoutMs: 480_000 });
      return [join(folder, "order")];
    }));

  test.each(Object.keys(JAVA))(
    "for Java, %s",
    (mode) =>
      prints(
        "java",
        "Order.java",
        JAVA[mode]!,
        async () => ["java", "-cp", await install.mavenDependencies(import.meta.dir), "Order.java"],
      ),
  );
});
