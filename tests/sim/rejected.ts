/**
 * Prints the violations of a run with an unhandled rejection and of one without. runner_test.ts starts it as a process, because `bun test` fails on every
 * unhandled rejection.
 */
import { type RunMonitor, runPlan } from "../../lib/sim/mod.ts";
import { toySuite } from "../support/sim/toy.ts";

const reported: unknown[] = [];
process.on("unhandledRejection", (error) => void reported.push(error));
const monitor: RunMonitor = {
  turnEventLoop: () => new Promise((resolve) => void setImmediate(resolve)),
  takeRejections: () => reported.splice(0),
};
const bad = toySuite({ rejectsAt: 3 });
for (const suite of [bad, toySuite()]) console.log((await runPlan(suite, bad.plan(1), monitor)).violation?.split("\n")[0] ?? null);
