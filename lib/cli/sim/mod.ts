/** `barnabas sim`: deterministic simulation. Reports failing seeds, and can shrink them to small scripts. */
import { nextTurn } from "../../io/mod.ts";
import {
  findUnknownNames,
  formatScript,
  needsTwoRuns,
  type RunMonitor,
  runPlan,
  runSeeds,
  shrink,
  type Suite,
  SUITES,
  Tally,
  violationKey,
} from "../../sim/mod.ts";
import type { Failure, Plan, RunResult, SuiteName } from "../../sim/mod.ts";
import type { Context } from "../framework/context.ts";
import { type Command, command } from "../framework/declare.ts";
import { CommandFailed, ExitCode } from "../framework/exit.ts";
import { counted, durationText } from "../../base/mod.ts";
import { SimLine } from "./line.ts";
import { commandFor, endlessText, type FailureReport, reportText, type SuiteReport, suiteReport } from "./report.ts";
import { simulationRequest, type SuiteLoaders, suitesNamed } from "./request.ts";

/** Maximum number of failures to shrink. Duplicates of a failure are not shrunk and do not count. */
const SHRUNK_MAX = 5;
/** Processor time after which a run counts as an endless loop. Runs normally take seconds. */
const ENDLESS_MS = 120_000;
/** Maximum number of script files for one seed. The second file gets the suffix `-2`, and so on. */
const NAMES_MAX = 100;

interface SimFlags {
  readonly "stop-at-first": boolean;
  readonly "shrink": boolean;
  readonly "shrink-runs": number;
  readonly "twice-every": number;
  readonly "trace": boolean;
  readonly "out": string;
  readonly "script": string | null;
}

/** Checks the output directory before a long simulation starts. @throws {CommandFailed} */
async function checkDirectory({ host }: Context, path: string): Promise<void> {
  let problem = "it is a file";
  try {
    // The path is usable if it is a directory. `fileBytes` then returns null.
    if (await host.fileBytes(path) === null) return;
  } catch (error) {
    problem = error instanceof Error ? error.message : String(error);
  }
  throw new CommandFailed(`Cannot use --out ${path}: ${problem}`);
}

/** Declares `barnabas sim`. @param suites the available simulations, by name. Tests pass their own. */
export const simCommandOf = (suites: SuiteLoaders): Command =>
  command({
    name: "sim",
    summary: "test the broker by deterministic simulation with failing machines",
    details: `Simulates clocks, disks, networks and crashes in this process. A seed always produces the same run. Exits with 1 after a
violation. Suites: raft (the consensus of the controllers), peers (the same with connections between the nodes), metadata (topics on
top of Raft), storage (logs on a disk that loses power), broker (a whole broker with clients), cluster (three brokers with clients).
Seeds are only valid for the same version; scripts also work with later versions.`,
    endsWhenInterrupted: true,
    json:
      "suites: suite, firstSeed, seeds, twice, failed, events, virtualMs, ms, seedsPerMinute, counts, coverage, hash, failures (seed, violation, command, script)",
    flags: {
      "suite": {
        type: "choice",
        choices: [
          "raft",
          "peers",
          "metadata",
          "storage",
          "broker",
          "cluster",
          "failover",
          "handover",
          "operator",
          "unclean",
          "access",
          "upgrade",
          "elastic",
          "registry",
          "queues",
          "transfer",
          "bucket",
          "tiering",
          "all",
        ],
        default: "broker",
        help: "part of the broker to simulate",
      },
      "seed": { type: "integer", short: "s", value: "N", min: 0, help: "replay this seed" },
      "seeds": { type: "string", value: "A-B", help: "range of seeds; a single number N means 1 to N" },
      "for": { type: "duration", help: "total time, divided among the suites; uses new seeds unless --seeds is given" },
      "script": { type: "string", value: "FILE", help: "replay the script in this file", completes: "file" },
      "stop-at-first": { type: "boolean", help: "stop at the first failing seed" },
      "shrink": { type: "boolean", help: "reduce failing runs to small scripts and write them to files" },
      "shrink-runs": { type: "integer", value: "N", default: 500, min: 1, help: "largest number of runs to shrink one failure" },
      "out": { type: "string", value: "DIRECTORY", default: ".", help: "directory for the scripts", completes: "directory" },
      "trace": { type: "boolean", help: "print the last events of a single run" },
      "twice-every": {
        type: "integer",
        value: "N",
        default: 100,
        min: 0,
        help: "run every Nth seed, and a single run, twice and compare the results; 0 disables this",
      },
    },
    arguments: {},
    examples: [
      { command: "barnabas sim --seed 1742", does: "replay one run" },
      { command: "barnabas sim --suite all --for 3m", does: "new seeds for all suites" },
      {
        command: "barnabas sim --suite storage --seeds 1-10000 --stop-at-first --shrink",
        does: "search for a failure and write a script for it",
      },
      { command: "barnabas sim --script sim-storage-1742.json --trace", does: "replay a script and print its last events" },
    ],
    run: async (context, { flags }) => {
      // First seed if none is given: the current time, so that each run uses new seeds.
      const fresh = context.io.clock.wall();
      const what = await simulationRequest(
        { seed: flags.seed, seeds: flags.seeds, for: flags.for, script: flags.script, trace: flags.trace },
        fresh,
        context.host.readText,
      );
      const names = what.kind === "plan" ? suitesNamed(suites, what.plan.suite) : suitesNamed(suites, flags.suite);
      if (flags.shrink) await checkDirectory(context, flags.out);
      const watch = await watchOf(context, flags.script);
      const reports: SuiteReport[] = [];
      for (const name of names) {
        const suite = await suites[name]!();
        const session = new Session(context, suite, flags, watch);
        if (what.kind === "plan") reports.push(await session.single(what.plan, what.why));
        else if (what.kind === "seed") reports.push(await session.single(suite.plan(what.seed), null));
        else reports.push(await session.range(what.first, what.count, flags.for === null ? Infinity : flags.for / names.length));
      }
      await context.out.result({ suites: reports }, () => reports.map((report) => reportText(context.out, report)).join("\n"));
      if (reports.some(({ failed }) => failed > 0)) throw new CommandFailed("", ExitCode.failed);
    },
  });

export const simCommand: Command = simCommandOf(SUITES);

async function watchOf({ host, io }: Context, script: string | null): Promise<RunMonitor> {
  const errors: unknown[] = [];
  host.onUncaught((error) => void errors.push(error));
  const stalls = await host.watchStall(ENDLESS_MS);
  return {
    turnEventLoop: () => nextTurn(io),
    takeRejections: () => errors.splice(0),
    runStarted: (suite, plan) => stalls.begins(endlessText(suite, plan.seed, script)),
    runEnded: () => stalls.ends(),
  };
}

/** Runs the simulations of one suite (the part of the system under test, such as `broker` or `storage`), and reports the results. */
class Session {
  readonly #context: Context;
  readonly #suite: Suite;
  readonly #flags: SimFlags;
  readonly #watch: RunMonitor;

  constructor(context: Context, suite: Suite, flags: SimFlags, watch: RunMonitor) {
    this.#context = context;
    this.#suite = suite;
    this.#flags = flags;
    this.#watch = watch;
  }

  get #name(): SuiteName {
    return this.#suite.name;
  }

  async single(plan: Plan, why: string | null): Promise<SuiteReport> {
    const { io, out } = this.#context;
    const { trace } = this.#flags;
    const twice = this.#flags["twice-every"] > 0;
    if (why !== null) this.#introduce(plan, why);
    const startedAt = io.clock.mono();
    const result: RunResult = await runPlan(this.#suite, plan, this.#watch, { twice, trace });
    const ms = io.clock.mono() - startedAt;
    if (trace && !out.isJson) await out.data(result.lines.map((line) => `${line}\n`).join(""));
    const tally = new Tally();
    tally.add(plan, result, twice);
    return suiteReport(this.#name, plan.seed, tally, ms, await this.#reported(tally.failures), result);
  }

  /**
   * Validates a simulation script before replaying it, and prints the script's description (`why`).
   * @throws {CommandFailed} if the script contains an unknown workload or fault.
   */
  #introduce(plan: Plan, why: string): void {
    const { workloads, faults, knobs } = findUnknownNames(this.#suite, plan);
    const [word] = [...workloads.map((kind) => `workload "${kind}"`), ...faults.map((kind) => `fault "${kind}"`)];
    if (word !== undefined) {
      throw new CommandFailed(
        `${this.#flags.script}: There is no ${word} in the suite ${this.#name}: the script comes from another version`,
      );
    }
    const { out } = this.#context;
    out.note(`Script: ${why}`);
    if (knobs.length > 0) out.note(`Ignored knobs that this version does not have: ${knobs.join(", ")}`);
  }

  async range(first: number, count: number, forMs: number): Promise<SuiteReport> {
    const { io, out, host, interrupted } = this.#context;
    out.note(`${this.#name}: seeds from ${first}`);
    const line = new SimLine(host, io.clock, out.isQuiet, this.#name, count, forMs);
    const startedAt = io.clock.mono();
    const tally = await runSeeds(this.#suite, {
      first,
      count,
      forMs,
      clock: io.clock,
      stopAtFirst: this.#flags["stop-at-first"],
      twiceEvery: this.#flags["twice-every"],
      monitor: this.#watch,
      isStopped: () => interrupted.aborted,
      onSeedDone: (so) => line.show(so),
    });
    const ms = io.clock.mono() - startedAt;
    line.end();
    return suiteReport(this.#name, first, tally, ms, await this.#reported(tally.failures));
  }

  /**
   * Returns a report for each failure. With --shrink, also writes a minimal script for each of the first `SHRUNK_MAX` distinct failures.
   */
  async #reported(failures: readonly Failure[]): Promise<readonly FailureReport[]> {
    const keys = new Set<string>();
    const reports: FailureReport[] = [];
    for (const failure of failures) {
      const key = violationKey(failure.violation);
      const isNew = !keys.has(key) && keys.size < SHRUNK_MAX;
      keys.add(key);
      const script = this.#flags.shrink && isNew ? await this.#shrunk(failure) : null;
      const command = commandFor(this.#name, failure.seed, this.#flags.script);
      reports.push({ seed: failure.seed, violation: failure.violation, command, script });
    }
    return reports;
  }

  /**
   * Reduces a failing run to as few faults as possible, and writes it as a script.
   * @returns the path of the script, or null if it cannot be written.
   */
  async #shrunk({ seed, plan, violation }: Failure): Promise<string | null> {
    const { out, io, interrupted } = this.#context;
    const startedAt = io.clock.mono();
    const shrunk = await shrink(plan, violation, {
      run: async (smaller) => (await runPlan(this.#suite, smaller, this.#watch, { twice: needsTwoRuns(violation) })).violation,
      runsMax: this.#flags["shrink-runs"],
      isStopped: () => interrupted.aborted,
      onProgress: (step, { faults, horizonMs }, runs) =>
        out.note(
          `Shrinking ${this.#name} seed ${seed}: ${step}: ${counted(faults.length, "fault")} in ${Math.round(horizonMs)} ms, after ${
            counted(runs, "run")
          }`,
        ),
    });
    const took = `${counted(shrunk.runs, "run")} in ${durationText(io.clock.mono() - startedAt)}`;
    out.note(`Shrunk ${this.#name} seed ${seed} with ${took}${shrunk.finished ? "" : ", but not completely"}`);
    const text = formatScript({ why: shrunk.violation, plan: shrunk.plan });
    try {
      const path = await this.#write(`sim-${this.#name}-${seed}`, text);
      out.note(`Written: ${path}`);
      return path;
    } catch (error) {
      out.error(error instanceof Error ? error.message : String(error));
      out.note(text.trimEnd());
      return null;
    }
  }

  async #write(name: string, text: string): Promise<string> {
    for (let copy = 1;; copy++) {
      const path = `${this.#flags.out}/${name}${copy === 1 ? "" : `-${copy}`}.json`;
      try {
        await this.#context.host.writeNewFile(path, new TextEncoder().encode(text));
        return path;
      } catch (error) {
        const { code, message } = error as Error & { readonly code?: string };
        if (code !== "EEXIST" || copy === NAMES_MAX) throw new Error(`Cannot write "${path}": ${message}`);
      }
    }
  }
}
