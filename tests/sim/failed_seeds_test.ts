import { expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { formatScript, parseScript, type Plan, type SuiteName, SUITES } from "../../lib/sim/mod.ts";
import { sweepOf } from "../support/seeds.ts";
import { FAILED_SEEDS, LATER_KNOBS, LATER_WORKLOADS } from "./failed_seeds.ts";
import { violationOf } from "./replay.ts";

setDefaultTimeout(60_000);

const textOf = (plan: Plan): string => formatScript({ why: "", plan });

/** The plans that `scripts_test.ts` runs. */
const scripts = new Set<string>();
for await (const path of new Bun.Glob("*/*.json").scan({ cwd: join(import.meta.dir, "scripts"), absolute: true })) {
  scripts.add(textOf(parseScript(await Bun.file(path).text()).plan));
}

for (const [name, seeds] of Object.entries(FAILED_SEEDS) as [SuiteName, readonly number[]][]) {
  const suite = await SUITES[name]!();
  for (const seed of sweepOf(seeds).filter((seed) => !scripts.has(textOf(suite.plan(seed))))) {
    test(`${name} has no violation with seed ${seed}, which failed before`, async () => {
      const plan = suite.plan(seed);
      const knobs = { ...plan.knobs };
      for (const later of LATER_KNOBS) if (later.suite === name && later.seeds.includes(seed)) delete knobs[later.knob];
      const added = LATER_WORKLOADS.filter((later) => later.suite === name && later.seeds.includes(seed));
      const workloads = plan.workloads.filter(({ kind }) => !added.some((later) => later.kind === kind));
      expect(await violationOf({ ...plan, knobs, workloads })).toBeNull();
    });
  }
}

test("failed_seeds.ts has every simulator seed of docs/internals/track-record.md", async () => {
  const page = await Bun.file(join(import.meta.dir, "../../docs/internals/track-record.md")).text();
  const named = [
    ...page.matchAll(/barnabas sim (?:--(?:suite|tier) (\w+) )?--seed (\d+)/g),
    ...page.matchAll(/\b(raft|peers|metadata|storage|broker), seed (\d+)/g),
  ];
  expect(named.length).toBeGreaterThan(5);
  const missing = named.filter(([, suite = "broker", seed]) => !FAILED_SEEDS[suite as SuiteName].includes(Number(seed)));
  expect(missing.map(([text]) => text)).toEqual([]);
});
