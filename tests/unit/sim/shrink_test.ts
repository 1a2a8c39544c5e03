import { expect, test } from "bun:test";
import { type Plan, shrink, violationKey } from "../../../lib/sim/mod.ts";
import { toySuite } from "../../support/sim/toy.ts";

const suite = toySuite({ windowMs: 40 });

async function failing(): Promise<{ readonly plan: Plan; readonly violation: string }> {
  for (let seed = 1;; seed++) {
    const plan = suite.plan(seed);
    const { violation } = suite.run(plan);
    if (violation !== null && plan.faults.length > 10) return { plan, violation };
  }
}

test("shrink() keeps only what the failure needs: one kill, the operations before it, no knobs", async () => {
  const { plan, violation } = await failing();
  const steps: string[] = [];
  const run = async (smaller: Plan) => suite.run(smaller).violation;
  const shrunk = await shrink(plan, violation, { run, runsMax: 1000, onProgress: (step) => void steps.push(step) });
  expect(shrunk.finished).toBe(true);
  expect(shrunk.runs).toBeLessThan(200);
  expect(suite.run(shrunk.plan).violation).toBe(shrunk.violation);
  const { faults, nodes, knobs, workloads, horizonMs } = shrunk.plan;
  expect(faults.map(({ kind }) => kind)).toEqual(["kill"]);
  expect(Number.isInteger(faults[0]!.at)).toBe(true);
  expect(horizonMs - faults[0]!.at).toBeLessThan(horizonMs / 2 + 100);
  expect([nodes, knobs]).toEqual([3, {}]);
  expect(workloads).toEqual([{ kind: "write", clients: expect.any(Number), operations: expect.any(Number), knobs: {} }]);
  expect(workloads[0]!.clients * workloads[0]!.operations).toBeLessThan(20);
  expect(steps).toContain("no knobs");
});

test("shrink() rejects a smaller plan that fails for another reason", async () => {
  const { plan } = await failing();
  // Without faults the plan fails for another reason.
  const run = async ({ faults }: Plan) => faults.length === 0 ? "No faults at all" : faults.length > 3 ? "More than 3 faults" : null;
  const shrunk = await shrink(plan, "More than 11 faults", { run, runsMax: 1000 });
  expect([shrunk.plan.faults.length, shrunk.violation]).toEqual([4, "More than 3 faults"]);
});

test("shrink() ends after runsMax runs", async () => {
  const { plan, violation } = await failing();
  let runs = 0;
  const run = async (smaller: Plan) => {
    runs++;
    return suite.run(smaller).violation;
  };
  const shrunk = await shrink(plan, violation, { run, runsMax: 5 });
  expect([runs, shrunk.runs, shrunk.finished]).toEqual([5, 5, false]);
  expect(suite.run(shrunk.plan).violation).toBe(shrunk.violation);
});

test("violationKey() leaves out numbers, UUIDs, record ids and stack traces", () => {
  for (
    const [one, other] of [
      ["Acknowledged 12, found 11 at 3.5 ms", "Acknowledged 7, found 2 at 19.25 ms"],
      ["Lost ~000001a~ in orders-3", "Lost ~00zz01b~ in orders-12"],
      ["Uncaught error: Error: a\n  at b (c.ts:1:2)", "Uncaught error: Error: a\n  at d (e.ts:3:4)"],
      ["Topic AAAAAAAAAAAAAAAAAAAAAQ is gone", "Topic kz-_AAAAAAAAAAAAAAAAAg is gone"],
      ["Offsets 1, 2, 3 were lost", "Offsets 9 were lost"],
    ] as const
  ) expect(violationKey(one)).toBe(violationKey(other));
  expect(violationKey("Lost ~000001a~")).not.toBe(violationKey("Twice ~000001a~"));
});
