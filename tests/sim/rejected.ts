/**
 * Prints the violations of a run with an unhandled rejection and of one without. runner_test.ts starts it as a process, because `bun test` fails on every
 * unhandled rejection.
 */
import { type RunMonitor, runPlan } from "../../lib/sim/mod.ts";
import { toyTier } from "../support/sim/toy.ts";

const reported: unknown[] = [];
process.on("unhandledRejection", (error) => void reported.push(error));
const monitor: RunMonitor = {
  turnEventLoop: () => new Promise((resolve) => void setImmediate(resolve)),
  takeRejections: () => reported.splice(0),
};
const bad = toyTier({ rejectsAt: 3 });
for (const tier of [bad, toyTier()]) console.log((await runPlan(tier, bad.plan(1), monitor)).violation?.split("\n")[0] ?? null);
