/** The folders of `tests`, and the tables that run their files and the benchmarks. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { BENCHMARKS } from "../../bench/parts.ts";
import { ciParts } from "../../scripts/ci/parts.ts";
import { QUICK_SUITE } from "../../scripts/test.ts";

const root = join(import.meta.dir, "../..");
const scan = (pattern: string) => [...new Bun.Glob(pattern).scanSync(root)].sort();
const foldersIn = (path: string) =>
  readdirSync(join(root, path), { withFileTypes: true }).filter((entry) => entry.isDirectory()).map(({ name }) => name).sort();

test("tests has a handful of folders, and those of the unit tests mirror lib", () => {
  expect(foldersIn("tests")).toEqual(["compat", "sim", "smoke", "support", "system", "tidy", "unit"]);
  expect(foldersIn("tests/unit").filter((name) => !existsSync(join(root, "lib", name)))).toEqual(
    ["console"],
  );
});

test("a part of CI runs each file of tests", () => {
  const paths = [...QUICK_SUITE, ...ciParts(true).flatMap(({ command }) => command.match(/\.\/tests\/\S+/g) ?? [])];
  const run = new Set(paths.flatMap((path) => scan(path.endsWith(".ts") ? path.slice(2) : `${path.slice(2)}/**/*_test.ts`)));
  expect(paths.filter((path) => !path.includes("*") && !existsSync(join(root, path)))).toEqual([]);
  // `tests/compat/run.ts` runs the folder of each client.
  const ofClients = scan("tests/compat/*/*_compat.ts").filter((path) => !path.includes("/deploy/"));
  const others = scan("tests/**/*_{test,crash,compat,browser,long,model}.ts").filter((path) => !ofClients.includes(path));
  expect(others.length).toBeGreaterThan(400);
  expect(others.filter((path) => !run.has(path))).toEqual([]);
});

test("npm run bench runs each benchmark", () => {
  const run = BENCHMARKS.flatMap(({ command }) => command.match(/bench\/\w+\.ts/g) ?? []).sort();
  expect(run).toEqual(scan("bench/*.ts").filter((path) => !/\/(?:run|parts|page)\.ts$/.test(path)));
});

test.each([["CI", ciParts(true)], ["the benchmarks", BENCHMARKS]])(
  "the parts of %s have unique names, and need only earlier ones",
  (_, parts) => {
    const names = parts.map(({ name }) => name);
    expect(new Set(names).size).toBe(names.length);
    expect(parts.filter(({ needs = [] }, at) => needs.some((name) => !names.slice(0, at).includes(name)))).toEqual([]);
  },
);

test("the files in tests/timings.json exist", async () => {
  const { files } = await Bun.file(join(root, "tests/timings.json")).json();
  expect(Object.keys(files).filter((path) => !existsSync(join(root, path)))).toEqual([]);
});
