/** Collects the licences of the code that the executables and the npm package contain. */
import { readdir, readFile } from "node:fs/promises";
import { join, resolve } from "node:path";

/** Returns the licences of the packages to which the bundled files belong, and of those in the web console. */
export async function licences(bundled: readonly string[]): Promise<string> {
  const { metafile } = await Bun.build({
    entrypoints: [join(import.meta.dir, "../console/main.tsx")],
    jsx: { runtime: "automatic", importSource: "preact" },
    metafile: true,
  });
  const files = [...bundled, ...Object.keys(metafile!.inputs)];
  const folders = new Set(files.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(resolve(file)) ?? []));
  let text = "Barnabas contains code of the following packages.\n";
  for (const folder of [...folders].sort()) {
    const { name, version, license, author } = JSON.parse(await readFile(join(folder, "package.json"), "utf8"));
    const names = (await readdir(folder)).filter((file) => /^(?:licen[cs]e|notice)/i.test(file)).sort();
    if (names.length === 0 && license === undefined) throw new Error(`Cannot include "${name}": it has no licence`);
    const notices = names.length > 0 ? await Promise.all(names.map((file) => readFile(join(folder, file), "utf8"))) : [
      `Licence: ${license}. By ${author?.name ?? author ?? `the authors of ${name}`}.\n`,
      ...await copyrightComments(files.filter((file) => resolve(file).startsWith(`${folder}/`))),
    ];
    text += `\n── ${name} ${version}\n\n${notices.join("\n")}`;
  }
  return text;
}

/** Returns the different copyright comments at the start of the files, for a package without a licence file. */
async function copyrightComments(files: readonly string[]): Promise<Set<string>> {
  const texts = await Promise.all(files.toSorted().map((file) => readFile(file, "utf8")));
  return new Set(texts.flatMap((text) => /^\/\/ Copyright.*\n(?:\/\/.*\n)*/.exec(text) ?? []));
}
