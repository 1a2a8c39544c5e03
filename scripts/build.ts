/**
 * `npm run build`: builds the executable `dist/barnabas`. On Linux, it contains machine code that was compiled ahead of time. On other
 * systems, and with `npm run build -- --jit`, it contains bytecode and Bun's JIT compiler. See docs/decisions/33.
 */
import { mkdir, stat } from "node:fs/promises";
import { precompiledCodecs } from "./build_codecs.ts";
import { bundledConsole } from "./build_console.ts";

/** The executable must not read `.env` or `bunfig.toml` from the directory in which it is started. */
const executable = { outfile: "dist/barnabas", autoloadDotenv: false, autoloadBunfig: false };

const aheadOfTime = {
  // Keeps every check of an array index, also those that the compiler believes to be unnecessary.
  compile: { ...executable, aot: true, aotHarden: "bounds-checks" },
};
const justInTime = { compile: executable, bytecode: true, minify: { syntax: true, whitespace: true } };

const flags = process.argv.slice(2);
const unknown = flags.find((flag) => flag !== "--jit");
if (unknown !== undefined) {
  console.error(`Unknown argument "${unknown}". The only option is --jit, which builds the executable with Bun's JIT compiler.`);
  process.exit(2);
}
const jit = flags.includes("--jit") || process.platform !== "linux";
await mkdir("dist", { recursive: true });
const plugins = [await bundledConsole(), ...jit ? [] : [precompiledCodecs]];
await Bun.build({ entrypoints: ["main.ts"], plugins, ...jit ? justInTime : aheadOfTime });
console.log(`${executable.outfile}: ${((await stat(executable.outfile)).size / 2 ** 20).toFixed(0)} MiB`);
