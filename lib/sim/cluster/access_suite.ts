/** The runs of the cluster suite with a cluster secret, logins and ACLs. Users and ACLs change while the other workloads run. */
import { SECURED } from "../broker/knobs.ts";
import { BrokerRun } from "../broker/run.ts";
import type { Plan, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { access } from "../workloads/access.ts";
import { atLeastOne } from "../workloads/knobs.ts";
import { clusterSuite, SNAPSHOT_ENTRIES } from "./suite.ts";

/** Fraction of runs with frequent Raft snapshots, in addition to those of the cluster suite. */
const SNAPSHOTS_CHANCE = 0.5;

export const accessSuite: Suite = {
  name: "access",

  plan(seed: number): Plan {
    const { knobs, workloads, faults, ...rest } = clusterSuite.plan(seed);
    const draws = new Draws(seed, "plan/access");
    const snapshots = draws.chance(SNAPSHOTS_CHANCE) && { [SNAPSHOT_ENTRIES]: atLeastOne(draws.skewed(1, 20)) };
    return {
      ...rest,
      suite: "access",
      knobs: { ...knobs, ...snapshots, [SECURED]: 1 },
      workloads: [...workloads, access.plan(draws)],
      // With drifting clocks, a node may rely on an expired lease. DeleteAcls could then miss an ACL.
      faults: faults.filter(({ kind }) => kind !== "drift"),
    };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};
