/** The faults of the cluster suite, with a share group that reads the topic of another workload, and a topic with delayed records. */
import { BrokerRun } from "../broker/run.ts";
import { clusterPlan } from "../cluster/suite.ts";
import { type Fault, FORGETFUL_DISKS, type Plan, type Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { elections } from "../workloads/elections.ts";
import { moves } from "../workloads/moves.ts";
import { queues, SOURCES } from "./workload.ts";

/** Faults that take data from a node. They need three copies of each record, which a move may not leave. */
const LOSSES: ReadonlySet<Fault["kind"]> = new Set(["newDisk", ...FORGETFUL_DISKS, "damage"]);
const CLOCK_OFF_MS_MAX = 30_000;

export const queuesSuite: Suite = {
  name: "queues",

  plan(seed: number): Plan {
    const draws = new Draws(seed, "plan/queues");
    const source = draws.below(SOURCES.length);
    const base = clusterPlan(seed, SOURCES[source]!);
    const own = queues.plan(draws);
    const usesWallClock = own.knobs["delayMs"]! + own.knobs["backoffMs"]! > 0;
    // With drifting clocks, a former leader may rely on an expired lease, and deliver a record that its successor has finished.
    const faults = base.faults.filter(({ kind }) => kind !== "drift" && !(usesWallClock && (kind === "wallJump" || kind === "wrongClock")));
    const hasMoves = draws.chance(0.4) && !faults.some(({ kind }) => LOSSES.has(kind));
    const workloads = [
      ...base.workloads.filter(({ kind }) => kind === SOURCES[source] || kind === elections.kind),
      { ...own, knobs: { ...own.knobs, source } },
      ...hasMoves ? [moves.plan(draws)].map((plan) => ({ ...plan, knobs: { ...plan.knobs, lowestMinInSync: 2 } })) : [],
    ];
    const knobs: Record<string, number> = { ...base.knobs, "group.share.min.record.lock.duration.ms": 1 };
    // The records of a producer whose clock is ahead are rightly delayed, and must become due before the run ends.
    if (own.knobs["delayMs"]! > 0 && knobs["clients.clockOffMs"]! > CLOCK_OFF_MS_MAX) knobs["clients.clockOffMs"] = CLOCK_OFF_MS_MAX;
    return { ...base, suite: "queues", knobs, workloads, faults };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};
