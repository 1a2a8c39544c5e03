// `node tests/system/package/release/smoke.mjs [EMULATOR …] EXECUTABLE`: checks the parts of an executable that depend on the system. Needs only Node.js.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

assert(process.argv.length > 2, "Usage: node tests/system/package/release/smoke.mjs [EMULATOR …] EXECUTABLE");
const [program, ...programArgs] = [...process.argv.slice(2, -1), resolve(process.argv.at(-1))];
const { version } = JSON.parse(readFileSync(new URL("../../../../package.json", import.meta.url), "utf8"));
const cwd = mkdtempSync(join(tmpdir(), "barnabas-smoke-"));
const [kafka, admin] = await Promise.all([freeAddress(), freeAddress()]);
const nodes = [];

async function freeAddress() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  server.close();
  return `127.0.0.1:${port}`;
}

function start(command, input = "") {
  const child = spawn(program, [...programArgs, ...command.split(" ")], { cwd, timeout: 600_000, killSignal: "SIGKILL" });
  const started = { child, out: "", log: "", ended: once(child, "close").then(([code]) => code) };
  child.stdout.on("data", (text) => started.out += text);
  child.stderr.on("data", (text) => started.log += text);
  child.stdin.end(input);
  return started;
}

async function run(command, input) {
  const started = start(command, input);
  assert.equal(await started.ended, 0, `${command}: ${started.log}`);
  return started.out;
}

const client = (command, input) => run(`${command} --bootstrap ${kafka}`, input);

async function until(what, check) {
  for (const end = Date.now() + 120_000; !await check(); await sleep(100)) {
    assert(nodes.at(-1).child.exitCode === null && Date.now() < end, `Gave up waiting for ${what}`);
  }
}

async function serve(flags) {
  const node = start(`serve --listen ${kafka} --admin ${admin} ${flags}`);
  nodes.push(node);
  await until("the node", () => node.out.includes(kafka));
  return node;
}

function stop(node, signal) {
  node.child.kill(signal);
  return node.ended;
}

try {
  assert.equal(await run("--version"), `barnabas ${version}\n`);
  const flags = "--set wal.file.bytes=1048576 --set log.retention.check.interval.ms=200 --set log.cleaner.backoff.ms=200";
  const first = await serve(`${flags} --topic prices:1:cleanup.policy=compact,segment.ms=1,min.cleanable.dirty.ratio=0`);
  assert.match(await (await fetch(`http://${admin}/`, { headers: { accept: "text/html" } })).text(), /id="console"/);
  assert.match(await (await fetch(`http://${admin}/metrics`)).text(), /barnabas_/);
  console.log("ok: start, console and metrics");

  await assert.rejects(run("serve --listen 127.0.0.1:0 --admin none"), /another node is using it/);
  console.log("ok: the data directory is locked");

  const records = Array.from({ length: 3000 }, (_, n) => `${String(n).padStart(1000, "x")}\n`).join("");
  await client("produce orders", records);
  await stop(first, "SIGKILL");
  const second = await serve(flags);
  assert(await client("consume orders --from earliest") === records, "The records differ after the restart");
  console.log("ok: records survive kill -9");

  await client("topic delete orders --yes");
  for (const value of ["old", "new", "newest"]) await client(`produce prices --key tea ${value}`);
  await until("compaction", async () => !(await client("consume prices --from earliest")).includes("old"));
  assert.match(await client("consume prices --from earliest"), /newest/);
  console.log("ok: deletion and compaction");

  const code = await stop(second, "SIGTERM");
  // Windows has no SIGTERM, and ends the process at once.
  if (!process.argv.at(-1).endsWith(".exe")) assert.equal(code, 0);
  await serve("--secure --data secure");
  await client("produce orders secret --command-config secure-secrets/client.properties");
  console.log("ok: TLS and login");

  for (const { log } of nodes) assert.doesNotMatch(log, /native library|EPERM|"level":"(?:error|fatal)"/i);
  console.log("ok: native checksums, and no errors in the log");
} catch (error) {
  for (const { out, log } of nodes) console.error(out, log);
  throw error;
} finally {
  await Promise.all(nodes.map((node) => stop(node, "SIGKILL")));
  rmSync(cwd, { recursive: true, maxRetries: 10 });
}
