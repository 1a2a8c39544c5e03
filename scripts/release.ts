/** `npm run release`: writes all files of a release to `dist/release`. Publishes nothing. See CONTRIBUTING.md. */
import { $ } from "bun";
import { cp, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import manifest from "../package.json" with { type: "json" };
import { buildPackage } from "./build_package.ts";
import { licences } from "./licences.ts";
import { buildTarget, type Target, TARGETS } from "./release/executables.ts";

const { version, repository } = manifest;
const address = new URL(repository.url);
const isPlaceholder = address.hostname.endsWith(".invalid");
const [output, scratch] = [resolve("dist/release"), resolve("dist/release.tmp")];

if (process.argv.length > 2 || process.platform !== "linux" || ["tar", "gzip", "zip"].some((tool) => Bun.which(tool) === null)) {
  console.error("Cannot build a release: run `npm run release` without arguments, on Linux, with tar, gzip and zip installed");
  process.exit(2);
}
for (const directory of [output, scratch]) {
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { recursive: true });
}

const targets = Object.keys(TARGETS) as Target[];
const sources: string[] = [];
for (const target of targets) {
  console.log(`Building ${target}`);
  await mkdir(join(scratch, target));
  sources.push(...await buildTarget(target, join(scratch, target), scratch));
}
// The packages of Bun's runtime have no licence file. This page also lists the libraries in the runtime.
const bunLicence = await readFile("node_modules/bun-types/docs/project/license.mdx", "utf8");
await writeFile(join(output, "NOTICE"), `${await licences(sources)}\n── Bun ${Bun.version}\n\n${bunLicence}`);
await Promise.all(targets.map(packExecutable));

await buildPackage(join(scratch, "npm"));
await $`npm pack --loglevel=error ${join(scratch, "npm")} --pack-destination ${output}`.quiet();
await packChart();
await fillIn("scripts/release/install.sh", join(output, "install.sh"), "@RELEASE_URL@", `${repository.url}/releases/download/v${version}`);
await writeFile(join(output, "SHA256SUMS"), await $`sha256sum ${(await readdir(output)).sort()}`.cwd(output).text());
await rm(scratch, { recursive: true });

console.log(`dist/release: ${(await readdir(output)).sort().join(", ")}`);
if (isPlaceholder) console.warn("install.sh and the chart have no real address. Before you publish, set repository.url in package.json");

async function packExecutable(target: Target): Promise<void> {
  const folder = join(scratch, target);
  await cp("LICENSE", join(folder, "LICENSE"));
  await cp(join(output, "NOTICE"), join(folder, "NOTICE"));
  const [archive, files] = [join(output, `barnabas-${target}`), await readdir(folder)];
  if (target === "windows-x64") await $`zip -q ${archive}.zip ${files}`.cwd(folder);
  else await tar(`${archive}.tar.gz`, folder, files);
}

/** Packs the Helm chart, with the address at which the release workflow publishes the image. */
async function packChart(): Promise<void> {
  await cp("deploy/helm/barnabas", join(scratch, "barnabas"), { recursive: true });
  const values = join(scratch, "barnabas/values.yaml");
  const image = isPlaceholder ? "barnabas" : `ghcr.io${address.pathname.toLowerCase()}`;
  await fillIn(values, values, "repository: barnabas", `repository: ${image}`);
  await tar(join(output, `barnabas-chart-${version}.tgz`), scratch, ["barnabas"]);
}

async function tar(archive: string, folder: string, files: string[]): Promise<void> {
  await $`tar --owner=0 --group=0 -czf ${archive} -C ${folder} ${files}`;
}

async function fillIn(from: string, to: string, placeholder: string, value: string): Promise<void> {
  const text = await readFile(from, "utf8");
  if (!text.includes(placeholder)) throw new Error(`Cannot fill in ${from}: it does not contain "${placeholder}"`);
  await writeFile(to, text.replace(placeholder, value));
}
