/** The faults of the cluster suite, with clients of the schema registry. `_schemas` is compacted many times in a run. */
import { REGISTRY } from "../broker/knobs.ts";
import { BrokerRun } from "../broker/run.ts";
import type { Plan, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { elections } from "../workloads/elections.ts";
import { atLeastOne } from "../workloads/knobs.ts";
import { registry } from "../workloads/registry.ts";
import { registryContexts } from "../workloads/registry_contexts.ts";
import { clusterSuite } from "./suite.ts";

export const registrySuite: Suite = {
  name: "registry",

  plan(seed: number): Plan {
    const { knobs, workloads, faults, ...rest } = clusterSuite.plan(seed);
    const draws = new Draws(seed, "plan/registry");
    return {
      ...rest,
      suite: "registry",
      knobs: {
        ...knobs,
        [REGISTRY]: 1,
        "log.segmentBytes": atLeastOne(draws.skewed(500, 4_000)),
        "log.retention.check.interval.ms": atLeastOne(draws.skewed(100, 1_000)),
        "log.cleaner.min.cleanable.ratio": 0.01,
        "log.cleaner.delete.retention.ms": atLeastOne(draws.skewed(200, 4_000)),
        "log.cleaner.max.compaction.lag.ms": atLeastOne(draws.skewed(100, 10_000)),
      },
      workloads: [
        registry.plan(draws),
        ...workloads.filter(({ kind }) => kind === elections.kind),
        ...draws.chance(0.5) ? [registryContexts.plan(draws)] : [],
      ],
      // With drifting clocks, a former leader may rely on an expired lease, and miss a new schema.
      faults: faults.filter(({ kind }) => kind !== "drift"),
    };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};
