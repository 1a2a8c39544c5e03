/** A few seeds of the simulator. `tests/sim` runs many more, and all suites. */
import { expect, test } from "bun:test";
import { runPlan, SUITES } from "../../lib/sim/mod.ts";

test.each([["raft", 5], ["storage", 5], ["broker", 2], ["cluster", 1]] as const)("the suite %s accepts %d seeds", async (name, count) => {
  const suite = await SUITES[name]!();
  for (let seed = 1; seed <= count; seed++) {
    const { violation, events } = await runPlan(suite, suite.plan(seed));
    expect({ seed, violation }).toEqual({ seed, violation: null });
    expect(events).toBeGreaterThan(100);
  }
});
