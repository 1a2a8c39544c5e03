/**
 * `npm run build`: builds the executable `dist/barnabas`. On Linux, it contains machine code that was compiled ahead of time. On other
 * systems, and with `npm run build -- --jit`, it contains bytecode and Bun's JIT compiler. See docs/decisions/33.
 */
import type { BunPlugin } from "bun";
import { mkdir, stat } from "node:fs/promises";
import { precompiledCodecs } from "./build_codecs.ts";
import { bundledConsole } from "./build_console.ts";
import { withoutUnusedParts } from "./unused_parts.ts";

/** Builds an executable, and returns the paths of its source files. Only a build with `jit` can have another system as its target. */
export async function buildExecutable(output: Bun.CompileBuildOptions, jit: boolean, more: readonly BunPlugin[] = []): Promise<string[]> {
  // The executable must not read `.env` or `bunfig.toml` from the directory in which it is started.
  const executable = { ...output, autoloadDotenv: false, autoloadBunfig: false };
  // Keeps every check of an array index, also those that the compiler believes to be unnecessary.
  // Leaves out the source text of functions, which only their `toString()` needs.
  const aheadOfTime = { compile: { ...executable, aot: true, aotHarden: "bounds-checks", functionSource: false } };
  const justInTime = { compile: executable, bytecode: true, minify: { syntax: true, whitespace: true } };
  const plugins = [await bundledConsole(), withoutUnusedParts, ...jit ? [] : [precompiledCodecs], ...more];
  const { metafile } = await Bun.build({ entrypoints: ["main.ts"], plugins, metafile: true, ...jit ? justInTime : aheadOfTime });
  return Object.keys(metafile!.inputs);
}

if (import.meta.main) {
  const flags = process.argv.slice(2);
  const unknown = flags.find((flag) => flag !== "--jit");
  if (unknown !== undefined) {
    console.error(`Unknown argument "${unknown}". The only option is --jit, which builds the executable with Bun's JIT compiler.`);
    process.exit(2);
  }
  const outfile = process.platform === "win32" ? "dist/barnabas.exe" : "dist/barnabas";
  await mkdir("dist", { recursive: true });
  await buildExecutable({ outfile }, flags.includes("--jit") || process.platform !== "linux");
  console.log(`${outfile}: ${((await stat(outfile)).size / 2 ** 20).toFixed(0)} MiB`);
}
