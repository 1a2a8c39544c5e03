/** Runs the parts of a table in their lanes, and adds up their results. */
import { choose, type Lane, LANES, listOf, type Part, UnknownPart } from "./part.ts";
import { type Finished, runCommand } from "./process.ts";
import { missingTools, type Tool } from "./tools.ts";

export interface Totals {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

interface Outcome extends Totals {
  readonly part: Part;
  /** Null if the part was skipped. */
  readonly finished: Finished | null;
}

export interface RunOptions {
  /** Variables for all commands. */
  readonly env: Readonly<Record<string, string>>;
  readonly write: (text: string) => void;
}

const TOTALS_LINE = /^(\d+) passed, (\d+) failed, (\d+) skipped$/gm;
const EXIT_USAGE = 64;

/** Handles the arguments `[--list] [--long] [NAME …]`, and returns the exit code. @param program the command, for messages. */
export async function main(program: string, table: readonly Part[], args: readonly string[], options: RunOptions): Promise<number> {
  const flags = args.filter((arg) => arg.startsWith("-"));
  const names = args.filter((arg) => !flags.includes(arg));
  const usage = `Usage: ${program} [--long] [NAME …]. "${program} --list" shows the names`;
  const unknown = flags.find((flag) => !["--list", "--long", "--help"].includes(flag));
  try {
    if (unknown !== undefined) throw new UnknownPart(`Cannot use "${unknown}": there is no such option`);
    const isListing = flags.includes("--list");
    const parts = choose(table, names, isListing || flags.includes("--long"));
    if (isListing || flags.includes("--help")) {
      options.write(`${isListing ? listOf(parts) : usage}\n`);
      return 0;
    }
    return (await runParts(parts, options)).failed === 0 ? 0 : 1;
  } catch (error) {
    if (!(error instanceof UnknownPart)) throw error;
    options.write(`${error.message}\n${usage}\n`);
    return EXIT_USAGE;
  }
}

/** Runs all parts, even after a failure. The last line of the output has the totals. */
export async function runParts(parts: readonly Part[], options: RunOptions): Promise<Totals> {
  const missing = await missingTools(parts.flatMap(({ tools = [] }) => tools));
  const laneOf = ({ lane }: Part): Lane => lane ?? "main";
  const isOneLane = new Set(parts.map(laneOf)).size === 1;
  const running = new Map<string, Promise<Outcome>>();
  for (const [at, part] of parts.entries()) {
    const before = parts.slice(0, at).filter((other) => part.isAlone || ["main", laneOf(part)].includes(laneOf(other)));
    const outcomeOf = (name: string) => running.get(name)!;
    const ready = Promise.all(before.map(({ name }) => outcomeOf(name))).then(() => Promise.all((part.needs ?? []).map(outcomeOf)));
    const niceness = isOneLane ? 0 : LANES[laneOf(part)];
    const run = (needed: readonly Outcome[]) => runPart(part, reasonToSkip(part, needed, missing), { ...options, niceness, isOneLane });
    running.set(part.name, ready.then(run));
  }
  const outcomes = await Promise.all(running.values());
  const sum = (count: keyof Totals) => outcomes.reduce((total, outcome) => total + outcome[count], 0);
  const totals = { passed: sum("passed"), failed: sum("failed"), skipped: sum("skipped") };
  options.write(`\n${timesOf(outcomes)}${outcomes.filter(({ failed }) => failed > 0).map(failureOf).join("")}\n${lineOf(totals)}\n`);
  return totals;
}

function reasonToSkip({ tools = [] }: Part, needed: readonly Outcome[], missing: ReadonlySet<Tool>): string | null {
  const absent = tools.filter((tool) => missing.has(tool));
  if (absent.length > 0) return `it needs ${absent.join(" and ")}, which this machine does not have or allow`;
  const unmet = needed.find(({ failed, finished }) => failed > 0 || finished === null);
  return unmet === undefined ? null : `it needs "${unmet.part.name}", which did not succeed`;
}

/** With several lanes, the output of a part appears when the part ends, so that it stays in one piece. */
async function runPart(
  part: Part,
  skipReason: string | null,
  { env, write, niceness, isOneLane }: RunOptions & { readonly niceness: number; readonly isOneLane: boolean },
): Promise<Outcome> {
  const heading = `\n══ ${part.name}: ${part.about} (${new Date().toISOString().slice(11, 19)})\n`;
  if (skipReason !== null) {
    write(`${heading}skipped: ${skipReason}\n`);
    return { part, finished: null, passed: 0, failed: 0, skipped: 1 };
  }
  write(isOneLane ? heading : `\n── ${part.name} begins\n`);
  const onOutput = (text: string) => write(marked(text));
  const finished = await runCommand(part.command, { limitMs: part.limitMinutes * 60_000, niceness, env, ...isOneLane && { onOutput } });
  if (!isOneLane) onOutput(heading + finished.output);
  const counts = part.hasTests ? countTests(finished.output) : { passed: finished.problem === null ? 1 : 0, failed: 0, skipped: 0 };
  const hasRunNothing = counts.passed + counts.failed + counts.skipped === 0;
  const problem = finished.problem ?? (hasRunNothing ? "it ran no tests" : null);
  return { part, finished: { ...finished, problem }, ...counts, failed: Math.max(counts.failed, problem === null ? 0 : 1) };
}

/** Reads the last line of totals, or else the last summary of `bun test`. */
function countTests(output: string): Totals {
  const line = [...output.matchAll(TOTALS_LINE)].at(-1);
  if (line !== undefined) return { passed: Number(line[1]), failed: Number(line[2]), skipped: Number(line[3]) };
  const text = Bun.stripANSI(output);
  const count = (word: string) => Number([...text.matchAll(new RegExp(`^ *(\\d+) ${word}$`, "gm"))].at(-1)?.[1] ?? 0);
  return { passed: count("pass"), failed: count("fail"), skipped: count("skip") + count("todo") };
}

const lineOf = ({ passed, failed, skipped }: Totals): string => `${passed} passed, ${failed} failed, ${skipped} skipped`;

/** Marks the totals of a part, because only the last line of all may have that form. */
const marked = (text: string): string => text.replace(TOTALS_LINE, "  of this part: $&");

function timesOf(outcomes: readonly Outcome[]): string {
  const rows = outcomes.map(({ part, finished, passed, failed, skipped }) => {
    const figures = [finished?.seconds ?? 0, finished?.cpuSeconds ?? 0, passed, failed, skipped];
    return [part.name, ...figures.map((figure) => figure.toFixed(0))];
  });
  const lines = [["part", "seconds", "CPU", "pass", "fail", "skip"], ...rows];
  return lines.map(([name, ...figures]) => `${name!.padEnd(22)}${figures.map((figure) => figure.padStart(9)).join("")}\n`).join("");
}

function failureOf({ part, finished }: Outcome): string {
  const lines = marked(finished!.output).trimEnd().split("\n");
  const errors = lines.filter((line) => /^\(fail\)|^error:|FOUND|FAILED/.test(line) && !line.startsWith("(pass)")).slice(0, 20);
  return ["", `── ${part.name} FAILED: ${finished!.problem ?? "tests failed"}`, ...errors, "   …", ...lines.slice(-25), ""].join("\n");
}
