import { expect, setDefaultTimeout, test } from "bun:test";
import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { findUnknownNames, formatScript, parseScript, SUITES } from "../../lib/sim/mod.ts";
import { sweepOf } from "../support/seeds.ts";
import { violationOf } from "./replay.ts";

setDefaultTimeout(60_000);

const root = join(import.meta.dir, "scripts");
const paths = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((path) => path.endsWith(".json")).sort();

test("saved scripts are in the folder of their suite and have the format of formatScript()", async () => {
  for (const path of paths) {
    const text = await Bun.file(join(root, path)).text();
    const script = parseScript(text);
    expect([path, formatScript(script)]).toEqual([`${script.plan.suite}/${path.split("/").at(-1)!}`, text]);
  }
});

for (const path of sweepOf(paths, dirname)) {
  const { why, plan } = parseScript(await Bun.file(join(root, path)).text());
  test(`${path} has no violation any more: ${why}`, async () => {
    // A script with unknown names would pass without testing anything.
    expect(findUnknownNames(await SUITES[plan.suite]!(), plan)).toEqual({ workloads: [], faults: [], knobs: [] });
    expect(await violationOf(plan)).toBeNull();
  });
}
