/**
 * Runs plans one after the other and sums up their results. Also checks that a plan gives the same result when it runs twice, and that no
 * promise rejection goes unhandled.
 */
import type { Clock } from "../io/mod.ts";
import type { Plan, RunResult, Suite, SuiteName } from "./plan.ts";
import { stackOf } from "./world.ts";

/** Reports unhandled promise rejections during a run. The runtime detects them between two turns of the event loop. */
export interface RunMonitor {
  /** Waits for one turn of the event loop, in which the runtime reports unhandled rejections. */
  turnEventLoop(): Promise<void>;
  /** Returns the rejections that were reported since the last call. */
  takeRejections(): readonly unknown[];
  /** Called before each run, so that the monitor can detect a run that never ends. */
  runStarted?(suite: SuiteName, plan: Plan): void;
  runEnded?(): void;
}

/** Monitor for callers such as `bun test` that report unhandled rejections themselves. */
export const NO_MONITOR: RunMonitor = { turnEventLoop: () => Promise.resolve(), takeRejections: () => [] };

export interface RunOnceOptions {
  /** Runs the plan twice. A difference between the two results is a violation. */
  readonly twice?: boolean;
  /** If true, the result includes the run's most recent events as text, for debugging. */
  readonly trace?: boolean;
}

/** Runs one plan. Reports every failure as a violation and never throws. */
export async function runPlan(
  suite: Suite,
  plan: Plan,
  monitor: RunMonitor = NO_MONITOR,
  options: RunOnceOptions = {},
): Promise<RunResult> {
  const first = await runMonitored(suite, plan, monitor, options.trace === true);
  if (options.twice !== true || first.violation !== null) return first;
  const second = await runMonitored(suite, plan, monitor, false);
  const difference = differenceOf(first, second);
  return difference === null ? first : { ...first, violation: `${DIFFERS}: ${difference}` };
}

async function runMonitored(suite: Suite, plan: Plan, monitor: RunMonitor, trace: boolean): Promise<RunResult> {
  monitor.runStarted?.(suite.name, plan);
  const result = runCaught(suite, plan, trace);
  monitor.runEnded?.();
  await monitor.turnEventLoop();
  const [error] = monitor.takeRejections();
  return error === undefined || result.violation !== null ? result : { ...result, violation: `${UNHANDLED}: ${stackOf(error)}` };
}

function runCaught(suite: Suite, plan: Plan, trace: boolean): RunResult {
  try {
    return suite.run(plan, trace);
  } catch (error) {
    const violation = `The simulator failed: ${stackOf(error)}`;
    return { violation, hash: "", events: 0, virtualMs: 0, coverage: new Map(), counts: {}, lines: [] };
  }
}

const DIFFERS = "Two runs of the same plan differ";
const UNHANDLED = "Unhandled rejection";

/** Returns whether the violation reports nondeterminism. Reproducing such a violation requires running the plan twice. */
export const needsTwoRuns = (violation: string): boolean => violation.startsWith(DIFFERS);

function differenceOf(one: RunResult, other: RunResult): string | null {
  for (const field of ["violation", "hash", "events", "virtualMs"] as const) {
    if (one[field] !== other[field]) return `${field} ${one[field] ?? "none"} and ${other[field] ?? "none"}`;
  }
  return null;
}

export interface Failure {
  readonly seed: number;
  readonly plan: Plan;
  readonly violation: string;
}

/** Maximum number of failures that are kept with their plans. Later failures are only counted. */
const FAILURES_KEPT = 100;

/** Totals of all runs of one kind of simulation. */
export class Tally {
  seeds = 0;
  /** Number of seeds that ran twice, to check that both runs had the same result. */
  twice = 0;
  failed = 0;
  events = 0;
  virtualMs = 0;
  readonly coverage = new Map<string, number>();
  readonly counts: Record<string, number> = {};
  readonly failures: Failure[] = [];

  add(plan: Plan, result: RunResult, twice: boolean): void {
    this.seeds++;
    if (twice) this.twice++;
    this.events += result.events;
    this.virtualMs += result.virtualMs;
    for (const [coveragePoint, times] of result.coverage) this.coverage.set(coveragePoint, (this.coverage.get(coveragePoint) ?? 0) + times);
    for (const [name, count] of Object.entries(result.counts)) this.counts[name] = (this.counts[name] ?? 0) + count;
    if (result.violation === null) return;
    this.failed++;
    if (this.failures.length < FAILURES_KEPT) this.failures.push({ seed: plan.seed, plan, violation: result.violation });
  }
}

export interface SeedsOptions {
  readonly first: number;
  /** Number of seeds to run. May be `Infinity`. */
  readonly count: number;
  /** Real time in milliseconds after which no further seed starts. Default: no limit. */
  readonly forMs?: number;
  /** The real (not simulated) clock, used to enforce the time limit `forMs`. */
  readonly clock: Clock;
  readonly stopAtFirst?: boolean;
  /** How often a seed runs twice, to check determinism: 10 means every tenth seed, 0 means never. */
  readonly twiceEvery: number;
  readonly monitor?: RunMonitor;
  /** Called before each seed. The remaining seeds are skipped if it returns true. */
  readonly isStopped?: () => boolean;
  readonly onSeedDone?: (tally: Tally) => void;
}

/** Runs the plans of `count` consecutive seeds, starting with the seed `first`. */
export async function runSeeds(suite: Suite, options: SeedsOptions): Promise<Tally> {
  const { first, count, forMs = Infinity, clock, twiceEvery, monitor = NO_MONITOR } = options;
  const tally = new Tally();
  const until = clock.mono() + forMs;
  for (let at = 0; at < count && clock.mono() < until && !(options.isStopped?.() ?? false); at++) {
    const plan = suite.plan(first + at);
    const twice = twiceEvery > 0 && at % twiceEvery === 0;
    tally.add(plan, await runPlan(suite, plan, monitor, { twice }), twice);
    options.onSeedDone?.(tally);
    if (tally.failed > 0 && options.stopAtFirst === true) break;
  }
  return tally;
}
