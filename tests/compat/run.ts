/**
 * Runs the compatibility tests of every client against the built executable: `bun tests/compat/run.ts [--record|--install] [client …]`. Prints totals
 * at the end. Clients that cannot be installed on this machine are skipped with a reason. `--record` saves which API versions each client
 * used and updates docs/reference/compatibility.md. `--install` only installs the clients.
 */
import { readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { testsCluster } from "../support/processes/broker.ts";
import {
  franzGoProgram,
  franzGoTests,
  goModules,
  goProgram,
  javaAvro,
  javaTools,
  kcat,
  mavenDependencies,
  node,
  nodePackage,
  python,
} from "../support/processes/install.ts";
import { run } from "../support/processes/process.ts";
import { keepSeen } from "./support/seen.ts";

/** The two with the longest tests come first, so that the others run beside them. */
const clients: Readonly<Record<string, () => Promise<unknown>>> = {
  barnabas_client: javaTools,
  differential: javaTools,
  kcat,
  kafkajs: () => nodePackage("kafkajs"),
  platformatic: () => nodePackage("platformatic"),
  librdkafka: () => python("librdkafka"),
  kafka_python: () => python("kafka_python"),
  java: javaTools,
  franz_go: franzGoTests,
  openapi_client: () => nodePackage("openapi_client"),
  cli: javaTools,
  pages: javaTools,
  avro: javaAvro,
  registry: () => Promise.all([python("registry"), nodePackage("registry"), goProgram("registry"), node("node22")]),
  async testcontainers() {
    await Promise.all([nodePackage("testcontainers"), node("node22"), python("testcontainers"), goModules("testcontainers")]);
    await mavenDependencies(join(import.meta.dir, "testcontainers"));
  },
  async logins() {
    for (const client of ["java", "kcat", "kafkajs", "librdkafka", "kafka_python"]) await clients[client]!();
    await node("node22");
    await franzGoProgram("logins");
  },
};

/** Most scenarios spend their time waiting for the heartbeats and long polls of a client, so several of them can share two cores. */
const CONCURRENT_TESTS = 3;
/** Clients whose tests keep two cores busy. The others run three at a time. */
const BUSY = ["java", "franz_go", "logins"];

const records = process.argv.includes("--record");
const asked = process.argv.slice(2).filter((argument) => !["--record", "--install"].includes(argument));
const unknown = asked.filter((name) => !(name in clients));
if (unknown.length > 0) {
  console.error(`Cannot run "${unknown.join(", ")}": the clients are ${Object.keys(clients).join(", ")}`);
  process.exit(64);
}

let passed = 0;
let failed = 0;
let skipped = 0;
const installed: string[] = [];
for (const [client, install] of Object.entries(clients)) {
  if (asked.length > 0 && !asked.includes(client)) continue;
  try {
    await install();
    installed.push(client);
  } catch (error) {
    skipped++;
    console.log(`── ${client}: skipped: ${error instanceof Error ? error.message : String(error)}`);
  }
}
if (process.argv.includes("--install")) process.exit(0);

// The nodes of a cluster fence each other if they get too little processor time, and `keepSeen` rewrites one file.
const alone = installed.filter((client) => testsCluster || records || BUSY.includes(client));
for (const client of alone) await runTests(client);
const others = installed.filter((client) => !alone.includes(client)).values();
await Promise.all([1, 2, 3].map(async () => {
  for (const client of others) await runTests(client);
}));
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
process.exit(failed > 0 ? 1 : 0);

async function runTests(client: string): Promise<void> {
  const seen = join(tmpdir(), `barnabas-seen-${process.pid}-${client}`);
  const files = (await readdir(join(import.meta.dir, client))).filter((file) => file.endsWith("_compat.ts"));
  const paths = files.map((file) => `./tests/compat/${client}/${file}`);
  const result = await run([process.execPath, "test", `--max-concurrency=${CONCURRENT_TESTS}`, ...paths], {
    timeoutMs: 1_200_000,
    env: records ? { COMPAT_SEEN: seen } : {},
  });
  // These suites do not test the Kafka protocol.
  if (records && !["avro", "registry", "testcontainers"].includes(client)) await keepSeen(client, seen);
  const output = result.stdout + result.stderr;
  console.log(`── ${client}\n${output}`);
  const count = (word: string) => Number(new RegExp(`^\\s*(\\d+) ${word}$`, "m").exec(output)?.[1] ?? 0);
  passed += count("pass");
  skipped += count("skip");
  // A process that exits with an error counts as failed, even if it names no failed test.
  failed += Math.max(count("fail"), result.exitCode === 0 ? 0 : 1);
}
