/** Writes the JavaScript of the npm package, in a form that works in test runners and in the bundles of users (decision 62). */
import type { BunPlugin } from "bun";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ANY_REALM } from "./any_realm.ts";
import { bundledConsole } from "./build_console.ts";
import { licences } from "./licences.ts";
import { withoutUnusedParts } from "./unused_parts.ts";

const root = join(import.meta.dir, "..");
const quoted = (path: string) => JSON.stringify(join(root, path));

/** Dependencies that are copied into the package, with the reason. */
export const COPIED_PACKAGES: Readonly<Record<string, string>> = {
  "@aws-sdk/credential-provider-node": "would install 22 packages with 16 MB",
  "@marcbachmann/cel-js": "has only ES modules, which the CommonJS file cannot load in Jest",
  "cborg": "has only ES modules, which the CommonJS file cannot load in Jest",
  "deno-std": "is imported as `@std/…`, which only this project resolves, and has only ES modules",
  "node-forge": "requires built-in modules, which fails in a bundle of ES modules",
  "prom-client": "requires built-in modules, which fails in a bundle of ES modules",
  "re2js": "is loaded with a `require` that bundlers do not see",
};

const INSTANCE_OF = new RegExp(`\\binstanceof (${Object.keys(ANY_REALM).join("|")})\\b`, "g");

/** Writes the same code as ES modules, with the command line, and as one CommonJS file. Both run in Node.js, Deno and Bun. */
export async function bundlePackage(directory: string, externals: readonly string[]): Promise<void> {
  const options = {
    target: "node",
    external: externals.flatMap((name) => [name, `${name}/*`]),
    plugins: [await bundledConsole(), withoutUnusedParts, adaptedSources],
  } satisfies Partial<Bun.BuildConfig>;
  const entrypoints = ["mod.ts", "client.ts", "main.ts"].map((name) => join(root, name));
  const { outputs, metafile } = await Bun.build({ ...options, entrypoints, outdir: directory, splitting: true, metafile: true });
  for (const { path } of outputs) await writeFile(path, withHiddenRequire(await readFile(path, "utf8")));
  await writeFile(join(directory, "NOTICE"), await licences(Object.keys(metafile!.inputs)));

  const outdir = join(directory, "cjs");
  await Bun.build({
    ...options,
    entrypoints: [join(root, "mod.ts")],
    outdir,
    format: "cjs",
    // In a user's bundle, the module has no file name.
    banner: "const ownFile = module.filename ?? process.execPath;",
    define: { "import.meta.url": "ownFile" },
  });
  await writeFile(join(outdir, "package.json"), JSON.stringify({ type: "commonjs" }) + "\n");
  // Both entry points must have the same classes. Bundlers take the ES modules instead, through the condition "module".
  const names = new Bun.Transpiler({ loader: "ts" }).scan(await readFile(join(root, "client.ts"), "utf8")).exports;
  await writeFile(join(outdir, "client.js"), names.map((name) => `exports.${name} = require("./mod.js").${name};\n`).join(""));
}

const adaptedSources: BunPlugin = {
  name: "package",
  setup(build) {
    build.onLoad({ filter: /\.ts$/ }, async ({ path }) => ({ loader: "ts", contents: adapted(path, await readFile(path, "utf8")) }));
  },
};

function adapted(path: string, text: string): string {
  if (!path.startsWith(join(root, "lib/"))) {
    return path === join(root, "scripts/any_realm.ts") ? text : `import ${quoted("lib/io/real/polyfills.ts")};\n${text}`;
  }
  // A direct `require` would skip the processor check that Node.js and Deno need, and bundlers fail on the native file.
  const source = text.replace('typeof require === "function" ? require("@node-rs/crc32") : ', "");
  const inAnyRealm = source.replace(INSTANCE_OF, "instanceof ANY_REALM.$1");
  return inAnyRealm === source ? source : `import { ANY_REALM } from ${quoted("scripts/any_realm.ts")};\n${inAnyRealm}`;
}

/**
 * Replaces the imports of `createRequire` with a function that bundlers leave alone. webpack would follow its calls to the native checksum,
 * and a CommonJS bundle has no `import.meta.url`.
 */
function withHiddenRequire(code: string): string {
  return code.replace(/^import \{ createRequire(?: as (\w+))? \} from "node:module";$/gm, (_, name = "createRequire") =>
    [
      `import ${name}Module from "node:module";`,
      `function ${name}(url) { return Reflect.get(${name}Module, "createRequire")(url ?? process.argv[1] ?? process.execPath); }`,
    ].join("\n"));
}
