/**
 * Runs the compatibility tests of every client against the built executable: `bun tests/compat/run.ts [--record] [client …]`. Prints totals
 * at the end. Clients that cannot be installed on this machine are skipped with a reason. `--record` saves which API versions each client
 * used and updates docs/compatibility.md.
 */
import { readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { franzGo, javaTools, kcat, nodePackage, python } from "./support/install.ts";
import { run } from "./support/process.ts";
import { keepSeen } from "./support/seen.ts";

const clients: Readonly<Record<string, () => Promise<unknown>>> = {
  kcat,
  kafkajs: () => nodePackage("kafkajs"),
  platformatic: () => nodePackage("platformatic"),
  librdkafka: () => python("librdkafka"),
  kafka_python: () => python("kafka_python"),
  java: javaTools,
  franz_go: () => franzGo("v1.22.2"),
  differential: javaTools,
  openapi_client: () => nodePackage("openapi_client"),
  barnabas_client: javaTools,
  cli: javaTools,
  pages: javaTools,
};

/** Most scenarios spend their time waiting for the heartbeats and long polls of a client, so several of them can share two cores. */
const CONCURRENT_TESTS = 3;

const records = process.argv.includes("--record");
const asked = process.argv.slice(2).filter((argument) => argument !== "--record");
const unknown = asked.filter((name) => !(name in clients));
if (unknown.length > 0) {
  console.error(`Cannot run "${unknown.join(", ")}": the clients are ${Object.keys(clients).join(", ")}`);
  process.exit(64);
}

let passed = 0;
let failed = 0;
let skipped = 0;
for (const [client, install] of Object.entries(clients)) {
  if (asked.length > 0 && !asked.includes(client)) continue;
  try {
    await install();
  } catch (error) {
    skipped++;
    console.log(`── ${client}: skipped: ${error instanceof Error ? error.message : String(error)}`);
    continue;
  }
  const seen = join(tmpdir(), `barnabas-seen-${process.pid}-${client}`);
  const files = (await readdir(join(import.meta.dir, client))).filter((file) => file.endsWith("_compat.ts"));
  const paths = files.map((file) => `./tests/compat/${client}/${file}`);
  const result = await run([process.execPath, "test", `--max-concurrency=${CONCURRENT_TESTS}`, ...paths], {
    timeoutMs: 1_200_000,
    env: records ? { COMPAT_SEEN: seen } : {},
  });
  if (records) await keepSeen(client, seen);
  const output = result.stdout + result.stderr;
  console.log(`── ${client}\n${output}`);
  const count = (word: string) => Number(new RegExp(`^\\s*(\\d+) ${word}$`, "m").exec(output)?.[1] ?? 0);
  passed += count("pass");
  // A process that exits with an error counts as failed, even if it names no failed test.
  failed += Math.max(count("fail"), result.exitCode === 0 ? 0 : 1);
}
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
process.exit(failed > 0 ? 1 : 0);
