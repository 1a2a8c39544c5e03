/**
 * `bun run scripts/build_package.ts [DIRECTORY]`: creates the npm package in `dist/npm`, for `npm pack` or `npm install`. It contains JavaScript
 * and type declarations. docs/decisions/16_npm_package.md explains why it does not contain the sources.
 */
import { cp, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join, relative, resolve } from "node:path";
import { bundlePackage, COPIED_PACKAGES } from "./bundle_package.ts";

const root = join(import.meta.dir, "..");

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly description: string;
  readonly license: string;
  readonly repository: object;
  readonly engines: Readonly<Record<string, string>>;
  readonly dependencies: Readonly<Record<string, string>>;
}

/** Creates the package in `directory`. @throws {Error} if the sources do not build. */
export async function buildPackage(directory: string): Promise<void> {
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { recursive: true });
  const manifest = JSON.parse(await readFile(join(root, "package.json"), "utf8")) as Manifest;
  const dependencies = Object.fromEntries(Object.entries(manifest.dependencies).filter(([name]) => !(name in COPIED_PACKAGES)));
  await bundlePackage(directory, Object.keys(dependencies));
  await declarations(directory);
  await cp(join(directory, "types"), join(directory, "cjs/types"), { recursive: true });
  await cp(join(root, "scripts/npm"), directory, { recursive: true });
  for (const file of ["LICENSE", "README.md"]) await cp(join(root, file), join(directory, file));
  await writeFile(join(directory, "package.json"), JSON.stringify(published({ ...manifest, dependencies }), null, 2) + "\n");
}

/** Only bundlers know the condition "module". They get the ES modules also for `require`, so that they can leave out unused code. */
const entryPoint = (name: string) => ({
  import: { types: `./types/${name}.d.ts`, default: `./${name}.js` },
  require: { types: `./cjs/types/${name}.d.ts`, module: `./${name}.js`, default: `./cjs/${name}.js` },
});

function published({ name, version, description, license, repository, engines, dependencies }: Manifest) {
  return {
    name,
    version,
    description,
    license,
    repository,
    keywords: ["kafka", "kafkajs", "kafka-client", "broker", "embedded", "testing", "message-queue"],
    type: "module",
    main: "./cjs/mod.js",
    types: "./types/mod.d.ts",
    exports: {
      ".": entryPoint("mod"),
      "./client": entryPoint("client"),
      "./setup": "./setup.cjs",
      "./teardown": "./teardown.cjs",
      "./jest-preset": "./jest-preset.cjs",
      "./package.json": "./package.json",
    },
    // For compilers that do not read `exports`.
    typesVersions: { "*": { client: ["./cjs/types/client.d.ts"] } },
    bin: { barnabas: "barnabas.mjs" },
    engines,
    dependencies,
  };
}

/** Returns the declaration files that `mod.d.ts` imports, directly or indirectly. */
async function declarations(directory: string): Promise<void> {
  const all = join(directory, "types.all");
  const config = join(directory, "tsconfig.json");
  const own = JSON.parse(await readFile(join(root, "tsconfig.json"), "utf8")) as { readonly compilerOptions: object };
  await writeFile(
    config,
    JSON.stringify({
      extends: join(root, "tsconfig.json"),
      compilerOptions: {
        ...own.compilerOptions,
        paths: undefined,
        noEmit: false,
        // `npm run ok` checks the types.
        noCheck: true,
        declaration: true,
        emitDeclarationOnly: true,
        stripInternal: true,
        rootDir: root,
        outDir: all,
        typeRoots: [join(root, "node_modules/@types")],
      },
      include: ["types/**/*.d.ts", "lib/**/*.d.ts"].map((pattern) => join(root, pattern)),
      files: [join(root, "mod.ts")],
    }),
  );
  const made = Bun.spawnSync([join(root, "node_modules/.bin/tsc"), "-p", config], { stdio: ["ignore", "inherit", "inherit"] });
  if (made.exitCode !== 0) throw new Error("Cannot make the declarations: tsc failed, its output is above");
  const reached = new Set<string>();
  const visit = async (path: string): Promise<void> => {
    if (reached.has(path)) return;
    reached.add(path);
    const text = await readFile(path, "utf8");
    // In a declaration file, the compiler resolves "./a.js" to a.d.ts.
    const target = join(directory, "types", relative(all, path));
    await mkdir(dirname(target), { recursive: true });
    await writeFile(target, text.replace(/(["'])(\.{1,2}\/[^"']+)\.ts\1/g, "$1$2.js$1"));
    for (const [, specifier] of text.matchAll(/["'](\.{1,2}\/[^"']+)\.ts["']/g)) await visit(join(dirname(path), `${specifier}.d.ts`));
  };
  await visit(join(all, "mod.d.ts"));
  await rm(all, { recursive: true });
  await rm(config);
}

if (import.meta.main) {
  const directory = resolve(process.argv[2] ?? "dist/npm");
  await buildPackage(directory);
  const files = await readdir(directory, { recursive: true });
  console.log(`${relative(process.cwd(), directory)}: ${files.length} files; npm pack ./${relative(process.cwd(), directory)}`);
}
