#!/usr/bin/env node
// Installs the project's packages if needed, then runs one of its tools: `node scripts/run.mjs bun main.ts serve`.
// Uses only Node.js, because nothing else is installed at first.
import { spawn, spawnSync } from "node:child_process";
import { existsSync, lstatSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const modules = join(root, "node_modules");
const bin = (tool) => join(modules, ".bin", tool);

function fail(message) {
  console.error(message);
  process.exit(1);
}

/** Returns whether the installed packages match package-lock.json. npm writes the marker file at the end of an installation. */
function isInstalled() {
  // A link to the packages of another checkout. npm ci would delete them.
  if (lstatSync(modules, { throwIfNoEntry: false })?.isSymbolicLink()) return true;
  const marker = join(modules, ".package-lock.json");
  return existsSync(marker) && statSync(marker).mtimeMs >= statSync(join(root, "package-lock.json")).mtimeMs;
}

/** Returns whether the process that wrote the lock file still runs. An empty file is just being written. */
function isHeld(lock) {
  try {
    const owner = readFileSync(lock, "utf8");
    return owner === "" ? Date.now() - statSync(lock).mtimeMs < 1000 : process.kill(Number(owner), 0);
  } catch (error) {
    return error.code === "EPERM";
  }
}

/** Installs the packages, or waits while another command does. Two installations at the same time would delete each other's files. */
async function installOnce() {
  const lock = join(root, ".install.lock");
  if (isHeld(lock)) console.error(`Waiting for another command to set up. If there is none, remove ${lock}`);
  for (;;) {
    while (isHeld(lock)) await new Promise((resolve) => setTimeout(resolve, 200));
    if (isInstalled()) return;
    try {
      writeFileSync(lock, String(process.pid), { flag: "wx" });
      break;
    } catch (error) {
      if (error.code !== "EEXIST") throw error;
      if (!isHeld(lock)) rmSync(lock, { force: true });
    }
  }
  try {
    install();
  } finally {
    rmSync(lock, { force: true });
  }
}

function install() {
  console.error("Setting up: npm ci");
  const npm = process.env.npm_execpath && /\.c?js$/.test(process.env.npm_execpath) ? [process.execPath, process.env.npm_execpath] : ["npm"];
  const done = spawnSync(npm[0], [...npm.slice(1), "ci", "--no-audit", "--no-fund", "--loglevel=error"], {
    cwd: root,
    stdio: ["ignore", 2, 2],
  });
  if (done.status !== 0) fail("Cannot set up: npm ci failed, its output is above");
}

const works = (tool) => spawnSync(bin(tool), ["--version"], { stdio: "ignore" }).status === 0;

/** Makes sure that bun or deno runs. Their binaries are npm packages that an install script puts in place, but npm can be configured to skip such scripts. */
function ensureBinary(tool, script) {
  if (works(tool)) return;
  spawnSync(process.execPath, [script], { cwd: join(modules, tool), stdio: ["ignore", 2, 2] });
  if (!works(tool)) fail(`Cannot run ${tool} from node_modules: is this platform one that ${tool} supports? If so, install again: npm ci`);
}

const [tool, ...rest] = process.argv.slice(2);
if (!tool) fail("usage: node scripts/run.mjs TOOL [ARGUMENT …]");
const major = Number(process.versions.node.split(".")[0]);
if (major < JSON.parse(readFileSync(join(root, "package.json"), "utf8")).engines.node.match(/\d+/)[0]) {
  fail(`Node.js ${process.versions.node} is too old: 20 or newer is needed`);
}
await installOnce();
ensureBinary("bun", "install.js");
if (tool === "deno") ensureBinary("deno", "install.cjs");

const child = spawn(bin(tool), rest, { cwd: root, stdio: "inherit" });
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill(signal));
child.on("error", (error) => fail(`Cannot start ${tool}: ${error.message}`));
child.on("exit", (code, signal) => process.exit(code ?? (signal === "SIGINT" ? 130 : 143)));
