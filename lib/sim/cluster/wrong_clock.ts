/** Gives one node of a cluster a clock that is wrong by more than the default retention of seven days (decision 92). */
import { FOUNDERS } from "../broker/knobs.ts";
import type { Fault, Plan } from "../plan.ts";
import { Draws } from "../random.ts";

const DAY_MS = 86_400_000;
const WRONG_CLOCK_CHANCE = 0.3;
/** Most runs of the retention workload have a wrong clock, because only they can use the broker's timestamps. */
const RETENTION_CHANCE = 0.6;

/** In some runs, adds the fault, and makes the checks for expired data frequent enough to happen during it. */
export function withWrongClock(plan: Plan): Plan {
  const draws = new Draws(plan.seed, "plan/wrong clock");
  if (!draws.chance(plan.workloads[0]!.kind === "retention" ? RETENTION_CHANCE : WRONG_CLOCK_CHANCE)) return plan;
  const fault: Fault = {
    kind: "wrongClock",
    at: draws.chance(0.2) ? 0 : Math.round(draws.between(0, plan.horizonMs)),
    node: 1 + draws.below(plan.nodes),
    forMs: Math.round(draws.skewed(500, 60_000)),
    deltaMs: Math.round(draws.between(8, 400) * DAY_MS) * draws.pick([1, -1]),
  };
  const checkMs = Math.round(draws.skewed(200, 2_000));
  const usesAppendTime = draws.below(2);
  return {
    ...plan,
    knobs: { "log.retention.check.interval.ms": checkMs, "offsets.retention.check.interval.ms": checkMs, ...plan.knobs },
    workloads: plan.workloads.map((one) => one.kind === "retention" ? { ...one, knobs: { ...one.knobs, usesAppendTime } } : one),
    faults: [...plan.faults, fault].sort((a, b) => a.at - b.at),
  };
}

/** Returns whether the cluster always knows the true time: it has several nodes, no clock drifts, and at most one jumps. */
export function hasTrueTime({ nodes, knobs, faults }: Pick<Plan, "nodes" | "knobs" | "faults">): boolean {
  const wrong = new Set(faults.flatMap((fault) => fault.kind === "wallJump" || fault.kind === "wrongClock" ? fault.node : []));
  return wrong.size <= ((knobs[FOUNDERS] ?? nodes) > 1 ? 1 : 0) && !faults.some(({ kind }) => kind === "drift");
}
