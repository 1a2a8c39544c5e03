import { expect, test } from "bun:test";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { NO_MONITOR, runPlan, runSeeds, type SeedsOptions } from "../../../lib/sim/mod.ts";
import { toySuite } from "../../support/sim/toy.ts";

const { clock } = createMemoryIo({ onFatal: () => undefined });
const some = (options: Partial<SeedsOptions> = {}): SeedsOptions => ({ first: 1, count: 40, clock, twiceEvery: 10, ...options });

test("runSeeds() sums up the results and returns the failed plans", async () => {
  const held = await runSeeds(toySuite(), some());
  expect([held.seeds, held.twice, held.failed]).toEqual([40, 4, 0]);
  expect(held.virtualMs).toBe(40 * 2000);
  expect(held.counts["acknowledged"]).toBeGreaterThan(40 * 60);
  expect([...held.coverage.keys()].sort()).toEqual(["toy.diskFull", "toy.kill", "toy.pause", "toy.syncFails"]);
  const suite = toySuite({ windowMs: 5 });
  const broken = await runSeeds(suite, some());
  expect(broken.failed).toBeGreaterThan(5);
  expect(broken.failures.every(({ seed, plan, violation }) => suite.run(plan).violation === violation && plan.seed === seed)).toBe(true);
  const first = await runSeeds(suite, some({ stopAtFirst: true }));
  expect(first.failures).toEqual([broken.failures[0]!]);
  expect(first.seeds).toBe(broken.failures[0]!.seed);
});

test("runSeeds() ends when isStopped() returns true, and when the time is up", async () => {
  let seen = 0;
  expect((await runSeeds(toySuite(), some({ count: Infinity, isStopped: () => seen === 7, onSeedDone: () => void seen++ }))).seeds).toBe(7);
  expect((await runSeeds(toySuite(), some({ count: Infinity, forMs: 0 }))).seeds).toBe(0);
});

test("runPlan() reports a plan whose second run differs from the first", async () => {
  let calls = 0;
  const suite = toySuite({ leaks: () => ++calls });
  expect((await runPlan(suite, suite.plan(1))).violation).toBeNull();
  expect((await runPlan(suite, suite.plan(1), NO_MONITOR, { twice: true })).violation).toMatch(
    /^Two runs of the same plan differ: hash [0-9a-f]{16} and/,
  );
  expect((await runPlan(toySuite(), suite.plan(1), NO_MONITOR, { twice: true })).violation).toBeNull();
});

test("runPlan() reports an unhandled rejection as a violation of the run in which it happened", () => {
  const { stdout } = Bun.spawnSync([process.execPath, new URL("../../sim/rejected.ts", import.meta.url).pathname]);
  const [bad, good] = stdout.toString().trim().split("\n");
  expect(bad).toBe("Unhandled rejection: RangeError: nobody looks at this");
  expect(good).toBe("null");
});

test("runPlan() reports an exception of the simulator as a violation", async () => {
  const suite = { ...toySuite(), run: () => JSON.parse("{") };
  expect((await runPlan(suite, suite.plan(1))).violation).toMatch(/^The simulator failed: SyntaxError/);
});

test("runPlan() keeps the last events if the run is traced", async () => {
  const suite = toySuite();
  expect((await runPlan(suite, suite.plan(1))).lines).toEqual([]);
  expect((await runPlan(suite, suite.plan(1), NO_MONITOR, { trace: true })).lines.length).toBeGreaterThan(50);
});

test("runPlan() calls the monitor before and after each run", async () => {
  const suite = toySuite();
  const calls: string[] = [];
  const monitor = {
    ...NO_MONITOR,
    runStarted: (name: string, { seed }: { seed: number }) => calls.push(`${name} ${seed}`),
    runEnded: () => calls.push("end"),
  };
  await runPlan(suite, suite.plan(4), monitor, { twice: true });
  expect(calls).toEqual([`${suite.name} 4`, "end", `${suite.name} 4`, "end"]);
});
