import { expect, test } from "bun:test";
import type { Plan } from "../../lib/sim/mod.ts";
import { metadataSuite } from "../../lib/sim/metadata/suite.ts";
import { seedCount } from "../support/seeds.ts";

const SEEDS = seedCount(20);

const quiet: Plan = {
  suite: "metadata",
  seed: 1,
  horizonMs: 5_000,
  nodes: 3,
  knobs: {},
  workloads: [{ kind: "propose", clients: 1, operations: 1_000, knobs: { gapMs: 50 } }],
  faults: [],
};

test(`the metadata is the same on all nodes over ${SEEDS} seeds, with a modelled log store and with the product's storage`, () => {
  let acknowledged = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { realStore: _, ...knobs } = metadataSuite.plan(seed).knobs;
    for (const store of [{}, { realStore: 1 }]) {
      const plan = { ...metadataSuite.plan(seed), knobs: { ...knobs, ...store } };
      const { violation, counts } = metadataSuite.run(plan);
      if (violation !== null) throw new Error(`Seed ${seed} with ${JSON.stringify(store)}: ${violation}`);
      acknowledged += counts["acknowledged"]!;
    }
  }
  expect(acknowledged).toBeGreaterThan(2 * SEEDS * 20);
}, 60_000);

test("half of the seeds use the product's storage", () => {
  const real = Array.from({ length: 200 }, (_, at) => metadataSuite.plan(at).knobs["realStore"] === 1).filter((is) => is).length;
  expect(real).toBeGreaterThan(60);
  expect(real).toBeLessThan(140);
});

for (const knobs of [{}, { realStore: 1 }]) {
  test(`without faults all changes succeed in one term, with ${"realStore" in knobs ? "the product's storage" : "a modelled log store"}`, () => {
    const { violation, counts } = metadataSuite.run({ ...quiet, knobs });
    expect(violation).toBe(null);
    expect(counts["terms"]).toBeLessThan(4);
    expect(counts["acknowledged"]).toBeGreaterThan(60);
    expect(counts["unknown"]).toBe(0);
  });
}
