/** Formats the results of simulated runs as JSON and as text. */
import type { RunResult, SuiteName, Tally } from "../../sim/mod.ts";
import type { Output } from "../framework/output.ts";
import { number } from "../framework/progress.ts";
import { counted, durationText } from "../../base/mod.ts";

export interface FailureReport {
  readonly seed: number;
  readonly violation: string;
  /** Command to reproduce the failure. */
  readonly command: string;
  /** File with the shrunk script, if one was written. */
  readonly script: string | null;
}

export interface SuiteReport {
  readonly suite: SuiteName;
  readonly firstSeed: number;
  readonly seeds: number;
  readonly twice: number;
  readonly failed: number;
  readonly events: number;
  readonly virtualMs: number;
  readonly ms: number;
  readonly seedsPerMinute: number;
  readonly counts: Readonly<Record<string, number>>;
  readonly coverage: Readonly<Record<string, number>>;
  /** Hash of all events in the run. Equal hashes show that two runs were identical. Only for a single run. */
  readonly hash?: string;
  readonly failures: readonly FailureReport[];
}

/** Returns the command that repeats a run. @param script file that was used instead of a seed, or null. */
export const commandFor = (suite: SuiteName, seed: number, script: string | null): string =>
  script === null ? `barnabas sim --suite ${suite} --seed ${seed}` : `barnabas sim --script ${script}`;

/**
 * Returns the message for a run that is stuck in an endless loop.
 * Keep the wording: scripts/night and tests/sim/planted search for it.
 */
export const endlessText = (suite: SuiteName, seed: number, script: string | null): string =>
  `Seed ${seed} does not end: the process is in an endless loop. Repeat with: ${commandFor(suite, seed, script)}`;

export function suiteReport(
  suite: SuiteName,
  firstSeed: number,
  tally: Tally,
  ms: number,
  failures: readonly FailureReport[],
  single?: RunResult,
): SuiteReport {
  const { seeds, twice, failed, events, virtualMs, counts, coverage } = tally;
  return {
    suite,
    firstSeed,
    seeds,
    twice,
    failed,
    events,
    virtualMs: Math.round(virtualMs),
    ms: Math.round(ms),
    seedsPerMinute: Math.round(seeds * 60_000 / Math.max(1, ms)),
    counts: byName(Object.entries(counts)),
    coverage: byName([...coverage]),
    ...single === undefined ? {} : { hash: single.hash },
    failures,
  };
}

export function reportText(out: Output, { suite, firstSeed, seeds, ...sums }: SuiteReport): string {
  const { virtualMs, ms, hash, counts, coverage, failures } = sums;
  const pairs = (values: Readonly<Record<string, number>>): string =>
    Object.entries(values).map(([name, count]) => `${name} ${number(count)}`).join(", ");
  const seedsText = `${number(seeds)}, from ${firstSeed}: ${number(sums.seedsPerMinute)}/min; ${number(sums.twice)} of them twice`;
  const speed = `: ${number(virtualMs / Math.max(1, ms))} times as fast`;
  const repetition = sums.twice > 0 ? ", twice" : "";
  return out.fields([
    ["Suite", suite],
    hash === undefined ? ["Seeds", seedsText] : ["Seed", String(firstSeed)],
    ...hash === undefined ? [] : [["Hash", hash] as const],
    ["Events", number(sums.events)],
    ["Time", `${durationText(virtualMs)} virtual in ${durationText(ms)}${hash === undefined ? speed : repetition}`],
    ["Counts", pairs(counts)],
    ["Coverage", pairs(coverage)],
    ["Verdict", sums.failed === 0 ? "held" : hash === undefined ? `violated by ${counted(sums.failed, "seed")}` : "violated"],
  ]) + failures.map((failure) => failureText(out, failure)).join("");
}

function failureText(out: Output, { seed, violation, command, script }: FailureReport): string {
  const next = script === null ? `${command} --shrink` : `barnabas sim --script ${script} --trace`;
  return `\n${out.style("red", `Seed ${seed}`)}: ${violation.trimEnd()}\n  Again: ${command} --trace\n  ${
    script === null ? "Smaller" : "Shrunk"
  }: ${next}\n`;
}

function byName(entries: readonly (readonly [name: string, count: number])[]): Readonly<Record<string, number>> {
  return Object.fromEntries(entries.toSorted(([a], [b]) => a < b ? -1 : 1));
}
