/**
 * Crashes storage at the k-th call that changes data: before, during or after the call, with or without power loss (HAZARDS W7, W8). All
 * acknowledged data must exist exactly once and in order, and the next start must find the same. `EXHAUSTIVE=1` tests every k; by default
 * every 11th, with a different offset for each kind. `CRASH_SEED` changes the random delays and interrupted writes.
 */
import { expect, test } from "bun:test";
import { steps } from "../../support/exhaustive.ts";
import { OneMachine } from "../../support/sim/one_machine.ts";
import { crashAt, noExpectedData, runScript, verify } from "./storage_script.ts";

const EVERY = 11;
const SEED = Number(process.env["CRASH_SEED"] ?? 1);
const CALLS_MIN = 450;

test("the storage script without a crash keeps all data", () => {
  const node = new OneMachine(SEED);
  const expected = noExpectedData();
  node.run(runScript(node.start(), expected));
  expect(expected.acknowledged).toEqual(expected.batches.map(({ length }) => length));
  node.end("power");
  expect(node.run(verify(node.start(), expected))).not.toBeNull();
});

let round = 1;
for (const kind of ["power", "process"] as const) {
  for (const point of ["before", "torn", "after"] as const) {
    const { first, step } = steps(EVERY, round++);
    test(`storage keeps all acknowledged data when ${kind} fails ${point} a call`, () => {
      let at = 1 + first;
      while (crashAt(at, point, kind, SEED * 10_000 + at)) at += step;
      // Crashes covered the script from its first to its last call.
      expect(at).toBeGreaterThan(CALLS_MIN);
    }, 600_000);
  }
}
