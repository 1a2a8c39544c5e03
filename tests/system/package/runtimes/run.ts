/**
 * `bun tests/system/package/runtimes/run.ts [--short] RUNTIME… [-- FILE…]`: runs test files that are written for `bun:test` in other runtimes. RUNTIME is `deno`,
 * `node20`, `node22` or `node24`. Without files, runs all that are listed in `FILES`. The last line has the totals.
 */
import { mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { isNodeVersion, node } from "../../../support/processes/install.ts";
import { type Finished, run } from "../../../support/processes/process.ts";

const root = join(import.meta.dir, "../../../..");
/** Number of test files that run at the same time, each in its own process. They wait about half of the time. */
const CONCURRENT_FILES = 3;
const FILE_MS_MAX = 180_000;

/** Everything that depends on the runtime: `lib/io`, the embedded broker, the client, and requests as bytes. */
const FILES = [
  "tests/{unit,system}/embed/*_test.ts",
  "tests/unit/io/*_test.ts",
  "tests/unit/io/tls/tls_*_test.ts",
  "tests/{unit,system}/{peers,security}/tls_*_test.ts",
  "tests/{unit,system}/client/**/*_test.ts",
  "tests/unit/broker/*_test.ts",
  "tests/unit/broker/handlers/*_test.ts",
  "tests/unit/protocol/records/*_test.ts",
  "tests/unit/storage/storage_test.ts",
];
/**
 * Test files that `--short` runs only in the first runtime. They test logic above `lib/io`, and Node.js and Deno have the same JavaScript
 * engine.
 */
const REPEATED = /^tests\/(?:unit\/(?:broker\/handlers|client\/consumer)\/|system\/client\/group_test)/;
/** Test files that check Bun itself or start processes with it, with the reason. */
const ONLY_BUN: Readonly<Record<string, string>> = {
  "tests/unit/io/full_sync_test.ts": "only Bun needs its own F_FULLFSYNC",
  "tests/unit/io/garbage_test.ts": "only Bun needs early garbage collection",
  "tests/unit/io/tcp_bun_test.ts": "Node.js and Deno use other sockets",
  "tests/unit/io/lock_test.ts": "starts Bun; tests/system/package tests locks in the other runtimes",
  "tests/unit/io/stall_watch_test.ts": "starts Bun",
  "tests/unit/broker/traps_test.ts": "starts Bun",
  "tests/unit/client/without_zstd_test.ts": "removes a function from node:zlib, which Deno does not allow",
  "tests/unit/client/page_test.ts": "runs TypeScript examples",
  "tests/system/client/consumer_page_test.ts": "runs TypeScript examples",
  "tests/system/embed/leak_test.ts": "counts objects with Bun's heap statistics",
};

const split = process.argv.indexOf("--");
const isShort = process.argv.includes("--short");
const runtimes = process.argv.slice(2, split === -1 ? undefined : split).filter((argument) => argument !== "--short");
const patterns = split === -1 ? FILES : process.argv.slice(split + 1);
const files = [...new Set(patterns.flatMap((pattern) => [...new Bun.Glob(pattern).scanSync(root)].sort()))].filter((path) =>
  !(path in ONLY_BUN)
);

const folder = await mkdtemp(join(tmpdir(), "barnabas-runtimes-"));
let [passed, failed] = [0, 0];
try {
  // Outside of node_modules, because Deno resolves packages from the working directory.
  await symlink(join(root, "node_modules"), join(folder, "node_modules"));
  await Bun.write(join(folder, "package.json"), JSON.stringify({ type: "module" }));
  const bundles = await bundled(files);
  const jobs: { readonly runtime: string; readonly file: string; readonly command: readonly string[] }[] = [];
  for (const runtime of runtimes) {
    const command = runtime === "deno"
      ? [join(root, "node_modules/.bin/deno"), "test", "-A", "--no-check"]
      : [await executableOf(runtime), "--test-reporter=spec"];
    const all = bundles.map((bundle, at) => ({ runtime, file: files[at]!, command: [...command, bundle] }));
    jobs.push(...all.filter(({ file }) => !isShort || runtime === runtimes[0] || !REPEATED.test(file)));
  }
  const remaining = jobs.values();
  await Promise.all(Array.from({ length: CONCURRENT_FILES }, async () => {
    for (const { runtime, file, command } of remaining) {
      report(
        runtime,
        file,
        await run(command, { cwd: root, env: { NO_COLOR: "1", NODE_COMPILE_CACHE: join(folder, "cache") }, timeoutMs: FILE_MS_MAX }),
      );
    }
  }));
} finally {
  await rm(folder, { recursive: true, force: true });
}
console.log(`${passed} passed, ${failed} failed, 0 skipped`);
process.exitCode = failed === 0 ? 0 : 1;

function report(runtime: string, file: string, { exitCode, stdout, stderr }: Finished): void {
  const text = `${stdout}${stderr}`;
  const count = (pattern: RegExp): number => Number(pattern.exec(text)?.[1] ?? 0);
  const [good, bad] = runtime === "deno"
    ? [count(/\| (\d+) passed/), count(/\| (\d+) failed/)]
    : [count(/^(?:#|ℹ) pass (\d+)/m), count(/^(?:#|ℹ) fail (\d+)/m)];
  const isBroken = exitCode !== 0 || good === 0;
  passed += good;
  failed += isBroken ? Math.max(1, bad) : 0;
  console.log(`${isBroken ? "FAILED" : "ok    "} ${runtime.padEnd(8)} ${file}: ${good} passed`);
  if (isBroken) console.log(text.split("\n").slice(-60).join("\n"));
}

function executableOf(runtime: string): Promise<string> {
  if (!isNodeVersion(runtime)) throw new Error(`Unknown runtime "${runtime}": use deno, node20, node22 or node24`);
  return node(runtime);
}

/** Bundles the test files with the source code, because Node.js cannot load it. They share its chunks. Returns the paths of the bundles. */
async function bundled(files: readonly string[]): Promise<readonly string[]> {
  const { imports } = await Bun.file(join(root, "deno.json")).json() as { readonly imports: Readonly<Record<string, string>> };
  const { dependencies, devDependencies } = await Bun.file(join(root, "package.json")).json();
  const built = await Bun.build({
    entrypoints: files.map((file) => join(root, file)),
    root,
    outdir: folder,
    naming: { entry: "[dir]/[name].mjs", chunk: "chunk-[hash].mjs" },
    splitting: true,
    target: "node",
    external: Object.keys({ ...dependencies, ...devDependencies }).flatMap((name) => [name, `${name}/*`]),
    plugins: [{
      name: "runtimes",
      setup(build) {
        build.onResolve({ filter: /^bun:test$/ }, () => ({ path: join(import.meta.dir, "bun_test.ts") }));
        build.onResolve(
          { filter: /^@std\// },
          ({ path }) => ({ path: imports[path]!.replace(/^npm:(deno-std)@[^/]+/, "$1"), external: true }),
        );
        // Tests find their files relative to the source, not to the bundle.
        build.onLoad({ filter: /\/tests\/.*\.ts$/ }, async ({ path }) => ({
          loader: "ts",
          contents: (await Bun.file(path).text()).replace(/\bimport\.meta\.dir\b/g, JSON.stringify(dirname(path))).replace(
            /\bimport\.meta\.url\b/g,
            JSON.stringify(Bun.pathToFileURL(path).href),
          ),
        }));
      },
    }],
  });
  if (!built.success) throw new AggregateError(built.logs, "Cannot bundle the tests");
  return files.map((file) => join(folder, file.replace(/\.ts$/, ".mjs")));
}
