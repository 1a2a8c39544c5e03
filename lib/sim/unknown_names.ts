/**
 * Finds workload, fault and setting names in a saved simulation script that the simulator does not know, for example because of a typo. The
 * known names are collected by generating a large number of random plans.
 */
import type { Plan, Suite } from "./plan.ts";

/** Number of seeds to collect names from. Their plans together contain every known name. */
const SEEDS = 2_000;

export interface UnknownNames {
  readonly workloads: readonly string[];
  readonly faults: readonly string[];
  /** Unknown settings. A workload's settings are prefixed with its name, as in `topic.partitions`. */
  readonly knobs: readonly string[];
}

export function findUnknownNames(suite: Suite, plan: Plan): UnknownNames {
  const { workloads, faults, knobs } = namesIn(plan);
  const unknown = { workloads: new Set(workloads), faults: new Set(faults), knobs: new Set(knobs) };
  for (let seed = 1; seed <= SEEDS && unknown.workloads.size + unknown.faults.size + unknown.knobs.size > 0; seed++) {
    const known = namesIn(suite.plan(seed));
    for (const name of known.workloads) unknown.workloads.delete(name);
    for (const name of known.faults) unknown.faults.delete(name);
    for (const name of known.knobs) unknown.knobs.delete(name);
  }
  return { workloads: [...unknown.workloads], faults: [...unknown.faults], knobs: [...unknown.knobs] };
}

const namesIn = ({ knobs, workloads, faults }: Plan): UnknownNames => ({
  workloads: workloads.map(({ kind }) => kind),
  faults: faults.map(({ kind }) => kind),
  knobs: [...Object.keys(knobs), ...workloads.flatMap(({ kind, knobs }) => Object.keys(knobs).map((name) => `${kind}.${name}`))],
});
