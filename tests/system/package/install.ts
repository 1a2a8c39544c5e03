/**
 * Installs the npm package as a user would: builds it, runs `npm pack` and `npm install` in an empty project, then the examples of docs/develop/embed.md with
 * vitest, jest, `node:test` and `bun test`, in every supported version of Node.js, and the NestJS example of docs/develop/kafkajs.md. Needs access to the npm
 * registry.
 */
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Broker } from "../../../mod.ts";
import { buildPackage } from "../../../scripts/build_package.ts";
import { node } from "../../support/processes/install.ts";
import { type Ended, root, run, typeErrors, writeProject } from "./consumer.ts";
import { checkBundlers, checkRunners, ENVIRONMENT_PACKAGES } from "./environments.ts";
import { NEST_PACKAGES, runNestExample } from "./nest.ts";

const RUNNERS = ["vitest@3.2.4", "jest@30.5.2", "@types/node@24"];

const folder = await mkdtemp(join(tmpdir(), "barnabas-install-"));
const project = join(folder, "project");
let failed = 0;

function say(what: string, ok: boolean, text = ""): void {
  console.log(`${ok ? "ok    " : "FAILED"} ${what}${ok ? "" : `\n${text}`}`);
  if (!ok) failed++;
}
const ended = (what: string, { code, text }: Ended) => say(what, code === 0, text);

/** With the npm settings of this machine: only they know where its registry is. */
async function npm(...args: readonly string[]): Promise<Ended> {
  const child = Bun.spawn(["npm", ...args, "--no-audit", "--no-fund", "--loglevel=error"], {
    cwd: project,
    stdout: "pipe",
    stderr: "pipe",
  });
  const [out, error, code] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text(), child.exited]);
  return { code, text: out + error };
}

try {
  await buildPackage(join(folder, "built"));
  await writeProject(project, "vitest");
  ended("npm pack", await npm("pack", join(folder, "built"), "--pack-destination", folder));
  const tarball = (await readdir(folder)).find((name) => name.endsWith(".tgz"))!;
  ended("npm install of the tarball", await npm("install", join(folder, tarball)));
  const { devDependencies } = await Bun.file(join(root, "package.json")).json();
  const pinned = ["kafkajs", "typescript"].map((name) => `${name}@${devDependencies[name]}`);
  ended("npm install of the test runners", await npm("install", "--save-dev", ...pinned, ...RUNNERS, ...ENVIRONMENT_PACKAGES));
  const types = await typeErrors(project, join(project, "node_modules/.bin/tsc"), ["node"], true);
  say("types of the examples", types === "", types);
  for (const version of ["node20", "node22", "node24"] as const) {
    const executable = await node(version);
    const withNode = (...command: readonly string[]) => run(project, executable, ...command);
    ended(`vitest in ${version}`, await withNode("node_modules/vitest/vitest.mjs", "run", "--testTimeout=60000"));
    ended(`jest in ${version}`, await withNode("node_modules/jest/bin/jest.js", "--testTimeout=60000", "--testMatch", "**/*.jest.cjs"));
    ended(`node:test in ${version}`, await withNode("--test", "orders.node.mjs"));
    ended(`the command in ${version}`, await withNode("node_modules/barnabas/barnabas.mjs", "version"));
  }
  await checkRunners(project, await node("node20"), ended);
  await using broker = await Broker.start({ storage: "memory" });
  await checkBundlers(project, await node("node20"), broker.bootstrapServers, ended);
  ended("the example with a separate process", await run(project, "node", "separate_process.mjs"));
  ended("npm install of NestJS", await npm("install", ...NEST_PACKAGES));
  ended("the NestJS example", await runNestExample(project));
  await writeProject(project, "bun:test");
  ended("bun test", await run(project, "bun", "test", "--timeout", "60000"));
} finally {
  await rm(folder, { recursive: true, force: true });
}
if (failed > 0) process.exit(1);
