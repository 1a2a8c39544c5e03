/** Runs the example programs of docs/develop/kafka-clients.md exactly as shown. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type BrokerUnderTest, startBroker } from "../../support/processes/broker.ts";
import { FRANZ_GO_VERSION, franzGo, GO_BUILD, javaTools, nodePackage, python } from "../../support/processes/install.ts";
import { mustRun } from "../../support/processes/process.ts";
import { JAVA } from "../../support/processes/java.ts";

const page = await Bun.file(new URL("../../../docs/develop/kafka-clients.md", import.meta.url)).text();
const EXPECTED = /```text\n([^]*?)```/.exec(page)![1]!;

/** Returns the program with this name, adapted to the broker under test. */
function program(name: string): string {
  const text = new RegExp("```\\w+ " + name.replace(".", "\\.") + "\\n([^]*?)```").exec(page)?.[1];
  if (text === undefined) throw new Error(`docs/develop/kafka-clients.md shows no "${name}"`);
  return text.replaceAll("127.0.0.1:9092", broker.bootstrap);
}

let broker: BrokerUnderTest;
let folder: string;
beforeAll(async () => {
  broker = await startBroker();
  folder = await mkdtemp(join(tmpdir(), "barnabas-clients-"));
});
afterAll(async () => {
  await broker?.stop();
  await rm(folder, { recursive: true, force: true });
});

/** Runs a program in its own folder and checks its output. Records of one partition must have the order of the page. */
async function prints(name: string, prepare: (path: string) => Promise<readonly string[]>): Promise<void> {
  const path = await mkdtemp(join(folder, "program-"));
  await writeFile(join(path, name), program(name));
  const { stdout } = await mustRun(await prepare(path), { cwd: path, timeoutMs: 110_000 });
  expect(stdout).toBe(EXPECTED);
}

test("kafkajs", () =>
  prints("orders.mjs", async (path) => {
    await symlink(join(await nodePackage("kafkajs"), "node_modules"), join(path, "node_modules"));
    return ["node", "orders.mjs"];
  }), 300_000);

test("confluent-kafka for Python", () => prints("orders.py", async () => [await python("librdkafka"), "orders.py"]), 300_000);

test("Java", () =>
  prints("Orders.java", async () => {
    const lib = dirname(await javaTools());
    return [...JAVA, "-cp", `${lib}/*`, "Orders.java"];
  }), 300_000);

test("Go", () =>
  prints("main.go", async (path) => {
    const module = await franzGo();
    await writeFile(
      join(path, "go.mod"),
      `module orders\n\ngo 1.24\n\nrequire github.com/twmb/franz-go ${FRANZ_GO_VERSION}\n\nreplace github.com/twmb/franz-go => ${module}\n`,
    );
    await mustRun(["go", "mod", "tidy"], { cwd: path, timeoutMs: 110_000 });
    // Compiles the client and Go's standard library, which takes minutes if the machine has no build cache.
    await mustRun(["go", "build", ...GO_BUILD.flags, "."], { cwd: path, env: GO_BUILD.env, timeoutMs: 240_000 });
    return [join(path, "orders")];
  }), 480_000);
