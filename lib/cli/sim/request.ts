/** Determines what `barnabas sim` runs: one seed, a range of seeds, new seeds for a given time, or a script. */
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { parseScript, type Plan, ScriptRefused, type SuiteName, SUITES } from "../../sim/mod.ts";

export type SimulationRequest =
  | { readonly kind: "plan"; readonly plan: Plan; readonly why: string }
  | { readonly kind: "seed"; readonly seed: number }
  /** `count` consecutive seeds, starting at `first`. `count` is Infinity if the run is limited only by time. */
  | { readonly kind: "seeds"; readonly first: number; readonly count: number };

export interface SimulationFlags {
  readonly seed: number | null;
  readonly seeds: string | null;
  readonly for: number | null;
  readonly script: string | null;
  readonly trace: boolean;
}

/**
 * Converts the command-line flags into a description of the simulations to run.
 * @param fresh seed to start from if the flags do not specify one.
 * @throws {UsageError} if the flags are invalid or contradict each other.
 * @throws {CommandFailed} if the script is invalid.
 */
export async function simulationRequest(
  flags: SimulationFlags,
  fresh: number,
  readText: (path: string) => Promise<string>,
): Promise<SimulationRequest> {
  const { seed, seeds, script } = flags;
  const named = Object.entries({ seed, seeds, script }).flatMap(([name, value]) => value === null ? [] : `--${name}`);
  if (named.length > 1) throw new UsageError(`Cannot use ${named.join(" and ")} together: choose one`);
  if (flags.for === 0) throw new UsageError('Invalid "--for 0s": nothing would run');
  if (flags.trace && seed === null && script === null) {
    throw new UsageError("Cannot use --trace without --seed or --script: it applies to a single run");
  }
  if (flags.for !== null && (seed !== null || script !== null)) throw new UsageError(`Cannot use --for with ${named[0]}: that is one run`);
  if (script !== null) return { kind: "plan", ...await scriptAt(script, readText) };
  if (seed !== null) return { kind: "seed", seed };
  if (seeds !== null) return { kind: "seeds", ...range(seeds) };
  if (flags.for === null) throw new UsageError("Choose what to run: --seed N, --seeds A-B, --for DURATION or --script FILE");
  return { kind: "seeds", first: fresh, count: Infinity };
}

async function scriptAt(path: string, readText: (path: string) => Promise<string>): Promise<{ readonly plan: Plan; readonly why: string }> {
  try {
    return parseScript(await readText(path));
  } catch (error) {
    if (error instanceof ScriptRefused) throw new CommandFailed(`${path}: ${error.message}`);
    throw new CommandFailed(`Cannot read "${path}": ${error instanceof Error ? error.message : String(error)}`);
  }
}

function range(text: string): { readonly first: number; readonly count: number } {
  const match = /^(\d{1,15})(?:-(\d{1,15}))?$/.exec(text);
  const [first, last] = match?.[2] === undefined ? [1, Number(match?.[1])] : [Number(match[1]), Number(match[2])];
  if (match === null || last < first) throw new UsageError(`Invalid "--seeds ${text}": write A-B, or N for 1 to N`);
  return { first, count: last - first + 1 };
}

export type SuiteLoaders = typeof SUITES;

/**
 * Returns the simulation suites (such as `broker` or `storage`) that `name` selects: a single suite, or every suite for `all`.
 * @throws {CommandFailed} if the suite does not exist in this build.
 */
export function suitesNamed(suites: SuiteLoaders, name: string): readonly SuiteName[] {
  const known = Object.keys(suites) as readonly SuiteName[];
  const chosen = known.filter((one) => name === "all" || name === one);
  if (chosen.length === 0) throw new CommandFailed(`Unknown suite "${name}": this build has ${known.join(", ") || "none"}`);
  return chosen;
}
