import { $ } from "bun";
import { expect, test } from "bun:test";
import { appendFile, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { temporaryDirectory } from "../../../support/node/release_fixture.ts";

const SCRIPT = join(import.meta.dirname, "../../../../scripts/release/install.sh");
const ARCHIVE = `barnabas-${process.platform}-${process.arch}.tar.gz`;
const PROGRAM = "#!/bin/sh\necho barnabas 9.9.9\n";

/** Installs a small release over an old executable. */
async function install(damage?: (release: string) => Promise<void>) {
  await using release = await temporaryDirectory();
  const bin = join(release.path, "my bin");
  await mkdir(bin);
  await writeFile(join(bin, "barnabas"), "old");
  await writeFile(join(release.path, "barnabas"), PROGRAM, { mode: 0o755 });
  await $`tar -czf ${ARCHIVE} barnabas`.cwd(release.path);
  await writeFile(join(release.path, "SHA256SUMS"), `${Bun.SHA256.hash(await readFile(join(release.path, ARCHIVE)), "hex")}  ${ARCHIVE}\n`);
  await damage?.(release.path);
  const env = { ...process.env, BARNABAS_RELEASE_URL: `file://${release.path}`, BARNABAS_INSTALL_DIR: bin };
  const { exitCode, stdout, stderr } = await $`sh ${SCRIPT}`.env(env).nothrow().quiet();
  expect(await readdir(bin)).toEqual(["barnabas"]);
  return { exitCode, output: `${stdout}${stderr}`, installed: await readFile(join(bin, "barnabas"), "utf8") };
}

test("install.sh replaces the executable", async () => {
  expect(await install()).toEqual({ exitCode: 0, output: expect.stringContaining("Installed barnabas 9.9.9"), installed: PROGRAM });
});

test.each([
  ["a wrong checksum", (release: string) => appendFile(join(release, ARCHIVE), "\0"), "does not match"],
  ["a missing checksum", (release: string) => writeFile(join(release, "SHA256SUMS"), ""), "does not match"],
  ["a failed download", (release: string) => rm(join(release, ARCHIVE)), `${ARCHIVE} failed`],
])("install.sh keeps the old executable after %s", async (_, damage, message) => {
  expect(await install(damage)).toEqual({ exitCode: 1, output: expect.stringContaining(message), installed: "old" });
});
