import { expect, test } from "bun:test";
import type { Plan } from "../../lib/sim/mod.ts";
import { SUITES } from "../../lib/sim/suites.ts";
import { workloadOf } from "../../lib/sim/workloads/mod.ts";
import { Draws } from "../../lib/sim/random.ts";

/** Patient producers that never abort a transaction, and have no rivals. */
const PATIENT = {
  instances: 1,
  lives: 1,
  slowShare: 0,
  abortShare: 0,
  abandonShare: 0,
  impatientShare: 0,
  lateShare: 0,
  transactionTimeoutMs: 30_000,
  patienceMs: 20_000,
};

for (const [name, seeds] of [["broker", [1, 2, 3]], ["cluster", [110, 111]]] as const) {
  test(`all transactions of patient producers are committed although nodes are killed, in the suite ${name}`, async () => {
    const suite = await SUITES[name]!();
    for (const seed of seeds) {
      const plan = suite.plan(seed);
      const workload = workloadOf("transactions").plan(new Draws(seed, "plan/transactions"));
      const faults: Plan["faults"] = Array.from({ length: 12 }, (_, at) => ({
        ...{ kind: "kill", at: 300 + 350 * at, node: 1 + at % plan.nodes, forMs: 200 },
      }));
      const elections = plan.workloads.filter(({ kind }) => kind === "elections");
      const workloads = [{ ...workload, knobs: { ...workload.knobs, ...PATIENT } }, ...elections];
      const { violation, counts } = suite.run({ ...plan, workloads, faults });
      expect({ seed, violation, aborted: counts["failed"] ?? 0, unknown: counts["unknown"] ?? 0 }).toEqual({
        ...{ seed, violation: null, aborted: 0, unknown: 0 },
      });
    }
  }, 60_000);
}
