/** The faults of the cluster suite, with backups, restores or a mirror between the cluster and a single node beside it. */
import { clientName } from "../broker/names.ts";
import { BrokerRun } from "../broker/run.ts";
import { clusterSuite } from "../cluster/suite.ts";
import type { Fault, Plan, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { cleanupKnobs } from "./side_node.ts";
import { transfer } from "./workload.ts";

/**
 * With drifting clocks, a former leader may rely on an expired lease, and report an old log end. The first client machine runs the single
 * node, whose faults the workload injects.
 */
const applies = (fault: Fault): boolean => fault.kind !== "drift" && !(fault.kind === "clientPause" && fault.machine === clientName(1));

export const transferSuite: Suite = {
  name: "transfer",

  plan(seed: number): Plan {
    const { knobs, faults, ...rest } = clusterSuite.plan(seed);
    const workload = transfer.plan(new Draws(seed, "plan/transfer"));
    return {
      ...rest,
      suite: "transfer",
      knobs: { ...knobs, ...cleanupKnobs(workload.knobs, workload.knobs["sideIsSource"] === 0) },
      workloads: [workload],
      faults: faults.filter(applies),
    };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};
