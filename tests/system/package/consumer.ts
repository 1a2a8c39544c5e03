/** Creates a user's project that contains the examples of docs/develop/embed.md, and runs commands in it. Installs no packages. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

export const root = join(import.meta.dir, "../../..");

export interface Ended {
  readonly code: number;
  /** Standard output and standard error. */
  readonly text: string;
}

/** Runs a command with a clean environment, so that it behaves as in a user's shell. */
export async function run(cwd: string, ...command: readonly string[]): Promise<Ended> {
  const path = [join(root, "node_modules/.bin"), process.env["PATH"]].join(":");
  const env = { HOME: cwd, PATH: path, NO_COLOR: "1" };
  const child = Bun.spawn([...command], { cwd, env, stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const [out, error, code] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text(), child.exited]);
  return { code, text: out + error };
}

/** Returns the named code blocks of docs/develop/embed.md, such as ```ts orders.test.ts. */
export async function examples(): Promise<ReadonlyMap<string, string>> {
  const page = await Bun.file(join(root, "docs/develop/embed.md")).text();
  return new Map([...page.matchAll(/^```\w+ (\S+)\n([\s\S]*?)^```$/gm)].map(([, name, text]) => [name!, text!]));
}

/** Writes the examples, those of docs/develop/client-library.md and a package.json. The examples use vitest; `bun:test` has the same functions. */
export async function writeProject(folder: string, runner: "vitest" | "bun:test"): Promise<readonly string[]> {
  await mkdir(folder, { recursive: true });
  const files = await examples();
  for (const [name, text] of files) await writeFile(join(folder, name), text.replace('from "vitest"', `from "${runner}"`));
  const clientPage = await Bun.file(join(root, "docs/develop/client-library.md")).text();
  for (const [i, [, text]] of [...clientPage.matchAll(/^```ts.*\n([\s\S]*?)^```$/gm)].entries()) {
    await writeFile(join(folder, `client_${i}.ts`), text!);
  }
  await writeFile(join(folder, "package.json"), JSON.stringify({ name: "consumer", type: "module", private: true }));
  return [...files.keys()];
}

/**
 * Checks the types of the examples with strict settings, for each kind of module resolution. Returns the compiler's errors.
 * @param skipLibCheck whether to ignore errors in the declarations of packages.
 */
export async function typeErrors(folder: string, tsc: string, types: readonly string[], skipLibCheck = false): Promise<string> {
  let text = "";
  for (const [module, moduleResolution] of [["ESNext", "bundler"], ["Node16", "node16"], ["NodeNext", "nodenext"]]) {
    const compilerOptions = {
      target: "ESNext",
      lib: ["ESNext"],
      module,
      moduleResolution,
      strict: true,
      exactOptionalPropertyTypes: true,
      noUncheckedIndexedAccess: true,
      noEmit: true,
      types,
      skipLibCheck,
    };
    const config = `tsconfig.${moduleResolution}.json`;
    await writeFile(
      join(folder, config),
      JSON.stringify({ compilerOptions, include: ["*.test.ts", "client_*.ts", ...(module === "ESNext" ? [] : ["*.cts"])] }),
    );
    const ended = await run(folder, tsc, "-p", config);
    text += ended.text;
    if (ended.code !== 0 && ended.text === "") text += `tsc ended with ${ended.code}`;
  }
  return text;
}
