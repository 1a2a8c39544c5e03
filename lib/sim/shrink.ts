/**
 * Shrinks a failing plan, so that people can understand the failure: removes one part after the other, and runs the smaller plan. If the
 * smaller plan fails in the same way, the search continues with it. Source: delta debugging, Zeller and Hildebrandt 2002.
 */
import type { Fault, Plan, WorkloadPlan } from "./plan.ts";

/**
 * Returns the first line of a violation without the parts that differ from run to run: numbers, UUIDs and record ids. Two violations with
 * the same key count as the same failure.
 */
export function violationKey(violation: string): string {
  return violation.split("\n")[0]!
    .replace(/~[0-9a-z]{7,}~/g, "#")
    .replace(/\b[A-Za-z0-9_-]{22}\b/g, "#")
    .replace(/\b[0-9a-f]{16}\b/g, "#")
    .replace(/\d+(?:[.,]\d+)*/g, "#")
    .replace(/#(?:, ?#)+/g, "#")
    .slice(0, 200);
}

export interface ShrinkOptions {
  /** Runs a plan. Returns its violation, or null. */
  readonly run: (plan: Plan) => Promise<string | null>;
  readonly runsMax: number;
  /** Called before each run. The search ends early if it returns true. */
  readonly isStopped?: () => boolean;
  /** Called for each smaller plan that still fails. */
  readonly onProgress?: (step: string, plan: Plan, runs: number) => void;
}

export interface Shrunk {
  readonly plan: Plan;
  /** The violation of the shrunk plan. */
  readonly violation: string;
  readonly runs: number;
  /** False if `runsMax` or `isStopped` ended the search early. */
  readonly finished: boolean;
}

export async function shrink(plan: Plan, violation: string, options: ShrinkOptions): Promise<Shrunk> {
  const search = new Search(plan, violation, options);
  let before;
  do {
    before = search.plan;
    for (
      const step of [
        shortenHorizon,
        removeFaultKinds,
        removeFaults,
        removeNodes,
        removeWorkloads,
        reduceOperations,
        removeKnobs,
        roundTimes,
      ]
    ) await step(search);
  } while (search.plan !== before && !search.ended);
  return { plan: search.plan, violation: search.violation, runs: search.runs, finished: !search.ended };
}

class Search {
  readonly #options: ShrinkOptions;
  readonly #key: string;
  /** All plans that were run, as JSON, so that no plan runs twice. */
  readonly #tried = new Set<string>();
  plan: Plan;
  violation: string;
  runs = 0;
  ended = false;

  constructor(plan: Plan, violation: string, options: ShrinkOptions) {
    this.plan = plan;
    this.violation = violation;
    this.#options = options;
    this.#key = violationKey(violation);
    this.#tried.add(JSON.stringify(plan));
  }

  /** Runs a smaller plan. If it fails in the same way as the original plan, it becomes the current plan. */
  async tryPlan(step: string, plan: Plan): Promise<boolean> {
    const text = JSON.stringify(plan);
    if (this.ended || this.#tried.has(text)) return false;
    if (this.runs >= this.#options.runsMax || this.#options.isStopped?.() === true) {
      this.ended = true;
      return false;
    }
    this.#tried.add(text);
    this.runs++;
    const violation = await this.#options.run(plan);
    if (violation === null || violationKey(violation) !== this.#key) return false;
    this.plan = plan;
    this.violation = violation;
    this.#options.onProgress?.(step, plan, this.runs);
    return true;
  }

  /** Tries the current plan with some fields replaced. */
  tryChange(step: string, change: Partial<Plan>): Promise<boolean> {
    return this.tryPlan(step, { ...this.plan, ...change });
  }
}

/** Precision of the binary search that shortens a failing plan's `horizonMs`, the time at which all faults end. */
const HORIZON_STEP_MS = 50;

async function shortenHorizon(search: Search): Promise<void> {
  /** Lower bound of the binary search: the largest `horizonMs` tried so far that did not reproduce the failure. */
  let passing = 0;
  while (search.plan.horizonMs - passing > HORIZON_STEP_MS && !search.ended) {
    const horizonMs = Math.ceil((passing + search.plan.horizonMs) / 2);
    const early = search.plan.faults.filter(({ at }) => at < horizonMs);
    if (!await search.tryChange("horizon", { horizonMs, faults: early })) passing = horizonMs;
  }
}

async function removeFaultKinds(search: Search): Promise<void> {
  await search.tryChange("no faults", { faults: [] });
  for (const kind of new Set(search.plan.faults.map((fault) => fault.kind))) {
    await search.tryChange(`no ${kind}`, { faults: search.plan.faults.filter((fault) => fault.kind !== kind) });
  }
}

const removeFaults = (search: Search): Promise<void> =>
  removeParts(search, () => search.plan.faults, (rest) => search.tryChange("fewer faults", { faults: rest }));

/**
 * Removes as many parts of a list as possible: tries halves first, then ever smaller parts (the algorithm `ddmin`). @param current returns
 * the list of the current plan.
 */
async function removeParts<T>(
  search: Search,
  current: () => readonly T[],
  tryList: (rest: readonly T[]) => Promise<boolean>,
): Promise<void> {
  for (let size = Math.ceil(current().length / 2); size >= 1 && !search.ended; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < current().length && !search.ended;) {
      if (!await tryList(current().toSpliced(at, size))) at += size;
    }
  }
}

/** Clusters are not made smaller than this: three nodes are needed to survive the loss of one. */
const NODES_MIN = 3;

async function removeNodes(search: Search): Promise<void> {
  for (let count = NODES_MIN; count < search.plan.nodes && !search.ended; count += 2) {
    const isInCluster = (fault: Fault): boolean => !("node" in fault) || fault.node <= count;
    if (await search.tryChange("fewer nodes", { nodes: count, faults: search.plan.faults.filter(isInCluster) })) return;
  }
}

async function removeWorkloads(search: Search): Promise<void> {
  for (let at = search.plan.workloads.length - 1; at >= 0 && search.plan.workloads.length > 1; at--) {
    await search.tryChange("fewer workloads", { workloads: search.plan.workloads.toSpliced(at, 1) });
  }
  for (const at of search.plan.workloads.keys()) {
    await minimize(search, "fewer clients", at, "clients");
  }
}

async function reduceOperations(search: Search): Promise<void> {
  for (const at of search.plan.workloads.keys()) await minimize(search, "fewer operations", at, "operations");
}

/** Finds the smallest number of clients or operations with which the plan still fails: tries 1, then bisects. */
async function minimize(search: Search, step: string, workload: number, field: "clients" | "operations"): Promise<void> {
  if (search.plan.workloads[workload]![field] > 1) await changeWorkload(search, step, workload, { [field]: 1 });
  /** Lower bound of the binary search: the largest count tried so far that did not reproduce the failure. */
  let passing = 0;
  for (;;) {
    const now = search.plan.workloads[workload]![field];
    if (now - passing <= 1 || search.ended) return;
    const less = Math.ceil((passing + now) / 2);
    if (less === now || !await changeWorkload(search, step, workload, { [field]: less })) passing = less;
  }
}

function changeWorkload(search: Search, step: string, at: number, change: Partial<WorkloadPlan>): Promise<boolean> {
  const changed = search.plan.workloads.map((one, index) => index === at ? { ...one, ...change } : one);
  return search.tryChange(step, { workloads: changed });
}

/** Removes settings from the plan, so that they have their default values. */
async function removeKnobs(search: Search): Promise<void> {
  await search.tryChange("no knobs", { knobs: {} });
  await removeParts(
    search,
    () => Object.entries(search.plan.knobs),
    (rest) => search.tryChange("fewer knobs", { knobs: Object.fromEntries(rest) }),
  );
  for (const at of search.plan.workloads.keys()) {
    const change = (rest: readonly (readonly [string, number])[]): Promise<boolean> =>
      changeWorkload(search, "fewer knobs of a workload", at, { knobs: Object.fromEntries(rest) });
    await change([]);
    await removeParts(search, () => Object.entries(search.plan.workloads[at]!.knobs), change);
  }
}

/**
 * Rounds all fault times to whole milliseconds for readability. If the rounded plan does not reproduce the failure, tries each fault
 * separately.
 */
async function roundTimes(search: Search): Promise<void> {
  if (await search.tryChange("whole milliseconds", { faults: search.plan.faults.map(rounded) })) return;
  for (const at of search.plan.faults.keys()) {
    await search.tryChange("whole milliseconds", { faults: search.plan.faults.with(at, rounded(search.plan.faults[at]!)) });
  }
}

function rounded(fault: Fault): Fault {
  return { ...fault, at: Math.round(fault.at), ..."forMs" in fault ? { forMs: Math.max(1, Math.round(fault.forMs)) } : {} } as Fault;
}
