/** Builds the executables of a release. Bun's runtime and the native checksum for another system come from their npm packages. */
import { $, type BunPlugin } from "bun";
import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { buildExecutable } from "../build.ts";

/** The suffixes of each target's packages. */
export const TARGETS = {
  "linux-x64": { bun: "linux-x64", crc32: "linux-x64-gnu" },
  "linux-arm64": { bun: "linux-aarch64", crc32: "linux-arm64-gnu" },
  "darwin-arm64": { bun: "darwin-aarch64", crc32: "darwin-arm64" },
  "darwin-x64": { bun: "darwin-x64", crc32: "darwin-x64" },
  "windows-x64": { bun: "windows-x64", crc32: "win32-x64-msvc" },
} as const;
export type Target = keyof typeof TARGETS;

/** Writes the executable for `target` into `folder`, and returns the paths of its source files. */
export async function buildTarget(target: Target, folder: string, scratch: string): Promise<string[]> {
  const extension = target === "windows-x64" ? ".exe" : "";
  const outfile = join(folder, `barnabas${extension}`);
  if (process.platform === "linux" && target === `linux-${process.arch}`) return await buildExecutable({ outfile }, false);
  const { bun, crc32 } = TARGETS[target];
  const executablePath = join(await download(`@oven/bun-${bun}`, scratch), `bin/bun${extension}`);
  const library = join(await download(`@node-rs/crc32-${crc32}`, scratch), `crc32.${crc32}.node`);
  const contents = `module.exports = require(${JSON.stringify(library)});`;
  const checksum: BunPlugin = {
    name: "checksum of the target",
    setup: (build) => void build.onLoad({ filter: /\/@node-rs\/crc32\/index\.js$/ }, () => ({ loader: "js", contents })),
  };
  const sources = await buildExecutable({ outfile, executablePath, target: `bun-${target}` }, true, [checksum]);
  if (target === "darwin-x64") await removeSignature(outfile);
  return sources;
}

/**
 * Removes the last load command of a Mach-O file, which points to its signature. Bun signs again only for Arm, and leaves an invalid
 * signature for Intel. macOS on Intel runs unsigned programs, but may kill those with an invalid signature.
 */
async function removeSignature(path: string): Promise<void> {
  const [COUNT_AT, SIZE_AT, HEADER_BYTES, COMMAND_BYTES, LC_CODE_SIGNATURE] = [16, 20, 32, 16, 0x1d];
  const bytes = await readFile(path);
  const start = HEADER_BYTES + bytes.readUInt32LE(SIZE_AT) - COMMAND_BYTES;
  if (bytes.readUInt32LE(start) !== LC_CODE_SIGNATURE) {
    throw new Error(`Cannot remove the signature of ${path}: it is not the last command`);
  }
  bytes.writeUInt32LE(bytes.readUInt32LE(COUNT_AT) - 1, COUNT_AT);
  bytes.writeUInt32LE(start - HEADER_BYTES, SIZE_AT);
  await writeFile(path, bytes.fill(0, start, start + COMMAND_BYTES));
}

/** Unpacks a package in the version of package-lock.json, and returns its directory. */
async function download(name: string, scratch: string): Promise<string> {
  const { version, integrity } = (await Bun.file("package-lock.json").json()).packages[`node_modules/${name}`];
  const folder = await mkdtemp(join(scratch, "download-"));
  const file = join(folder, (await $`npm pack --loglevel=error ${name}@${version} --pack-destination ${folder}`.text()).trim());
  if (`sha512-${Bun.SHA512.hash(await Bun.file(file).bytes(), "base64")}` !== integrity) {
    throw new Error(`Cannot use ${name}@${version}: its checksum differs from the one in package-lock.json`);
  }
  await $`tar -xzf ${file} -C ${folder}`;
  return join(folder, "package");
}
