/**
 * `npm run sim:night [-- --for 8h] [--jobs 2] [--only seeds|planted|exhaustive|properties|fuzz] [--seed N]
 * [--out DIRECTORY]`: searches for bugs with new random input until Ctrl-C or until the time is up. Runs new simulator seeds of every suite, hunts
 * for planted bugs, exhaustive tests, property tests and the fuzzer, in `--jobs` processes. Shrinks failing seeds and writes them to DIRECTORY.
 * Exits with 1 if anything failed or a planted bug was missed.
 */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { Draws, type SuiteName, SUITES } from "../lib/sim/mod.ts";
import { plantedBugs } from "../tests/sim/planted/plant.ts";
import { Children } from "./night/children.ts";
import { Exhaustive, Fuzz, Properties } from "./night/others.ts";
import { count, type Part, timeText } from "./night/part.ts";
import { Planted } from "./night/planted.ts";
import { Seeds } from "./night/seeds.ts";

/** Share of the CPU time of each part. The suites that run most of the product get the most seeds. */
const SHARES = {
  raft: 0.04,
  peers: 0.05,
  metadata: 0.05,
  storage: 0.08,
  broker: 0.08,
  cluster: 0.08,
  upgrade: 0.02,
  failover: 0.04,
  handover: 0.01,
  unclean: 0.03,
  operator: 0.02,
  access: 0.03,
  elastic: 0.06,
  registry: 0.02,
  queues: 0.04,
  transfer: 0.03,
  bucket: 0.03,
  tiering: 0.03,
  planted: 0.1,
  exhaustive: 0.05,
  properties: 0.05,
  fuzz: 0.06,
};
/** Limits of one piece of work. Long enough that starting a process costs little in comparison. */
const [PIECE_MIN_MS, PIECE_MAX_MS] = [8_000, 120_000];
const PIECES = 20;
/** Time limit for finding one planted bug. Most take seconds, a few take minutes. */
const HUNT_MAX_MS = 600_000;

const { values } = parseArgs({
  options: {
    for: { type: "string" },
    jobs: { type: "string", default: "2" },
    only: { type: "string" },
    seed: { type: "string", default: String(Date.now()) },
    out: { type: "string", default: "sim-night" },
  },
});
const forMs = values.for === undefined ? Infinity : msOf(values.for);
const first = Number(values.seed);
if (!(forMs > 0) || !(first >= 0) || !(Number(values.jobs) > 0)) {
  console.error("Cannot start: use --for 8h, --for 5m or --for 90s; --seed and --jobs take numbers");
  process.exit(2);
}
mkdirSync(values.out, { recursive: true });

const children = new Children();
const coverage = new Map<string, number>();
const suites = (Object.keys(SUITES) as SuiteName[]).map((name) => new Seeds(name, SHARES[name], children, first, values.out, coverage));
const planted = new Planted(shuffled(await plantedBugs()), SHARES.planted, children, first, Math.min(HUNT_MAX_MS, forMs / 10));
const exhaustive = new Exhaustive(await exhaustiveFiles(), SHARES.exhaustive, children);
const properties = new Properties(SHARES.properties, children, first);
const fuzz = new Fuzz(SHARES.fuzz, children, first);
const titled: readonly (readonly [title: string, word: string, parts: readonly Part[]])[] = [
  ["Seeds", "seeds", suites],
  ["Planted bugs", "planted", [planted]],
  ["Exhaustive", "exhaustive", [exhaustive]],
  ["Properties", "properties", [properties]],
  ["Fuzz", "fuzz", [fuzz]],
];
const chosen = titled.filter(([, word]) => values.only === undefined || values.only === word);
const parts = chosen.flatMap(([, , some]) => some);

const startedAt = performance.now();
const elapsed = (): number => performance.now() - startedAt;
/** CPU milliseconds used by each part. A piece is counted when it starts, so that two processes do not pick the same part. */
const used = new Map<Part, number>(parts.map((part) => [part, 0]));
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => children.stop());
const timeUp = forMs === Infinity ? null : setTimeout(() => children.stop(), forMs);

console.log(
  `Seeds from ${first}; ${values.jobs} processes${
    forMs === Infinity ? ", until Ctrl-C" : ` for ${timeText(forMs)}`
  }; scripts go to ${values.out}/`,
);
await Promise.all(Array.from({ length: Number(values.jobs) }, work));
if (timeUp !== null) clearTimeout(timeUp);
report();

async function work(): Promise<void> {
  while (!children.stopped) {
    const pieceMs = Math.min(PIECE_MAX_MS, Math.max(PIECE_MIN_MS, forMs / PIECES), Math.max(1000, forMs - elapsed()));
    const due = [...parts].sort((a, b) => used.get(a)! / a.share - used.get(b)! / b.share);
    let piece: (() => Promise<void>) | null = null;
    let part: Part | undefined;
    for (part of due) if ((piece = part.next(pieceMs)) !== null) break;
    if (piece === null || part === undefined) return;
    const before = elapsed();
    used.set(part, used.get(part)! + pieceMs);
    const known = part.found.length;
    await piece();
    used.set(part, used.get(part)! - pieceMs + elapsed() - before);
    for (const line of part.found.slice(known)) console.log(`${timeText(elapsed())}: FOUND ${line}`);
  }
}

function report(): void {
  const seeds = suites.reduce((sum, suite) => sum + suite.seeds, 0);
  const virtualMs = suites.reduce((sum, suite) => sum + suite.virtualMs, 0);
  for (const [title, word, some] of chosen) {
    console.log(`\n${title}\n${some.flatMap((part) => part.summary()).map((line) => `  ${line}\n`).join("")}`.trimEnd());
    if (word !== "seeds") continue;
    const speed = count(virtualMs / elapsed());
    console.log(
      `  ${count(seeds)} seeds in ${timeText(elapsed())}, ${
        timeText(virtualMs)
      } simulated: ${speed} times real time, including all other work`,
    );
    coverageReport();
  }
  const found = parts.flatMap((part) => part.found);
  console.log(found.length === 0 ? "\nNothing found" : `\nFound\n${found.map((line) => `  ${line}\n`).join("")}`.trimEnd());
  const failed = parts.filter((part) => part.found.length > 0).length;
  console.log(`\n${parts.length - failed} passed, ${failed} failed, 0 skipped`);
  process.exitCode = failed === 0 ? 0 : 1;
}

/** Prints which coverage points the runs reached. A point that is never reached shows a blind spot of the plans. */
function coverageReport(): void {
  const known = coveragePointsOfSource();
  const all = [...new Set([...known, ...coverage.keys()])].sort();
  const reached = all.filter((name) => coverage.has(name));
  const never = all.filter((name) => !coverage.has(name));
  console.log(
    `\nCoverage points\n  ${reached.length} reached: ${reached.map((name) => `${name} ${count(coverage.get(name)!)}`).join(", ")}`,
  );
  console.log(`  ${never.length} never reached${never.length === 0 ? "" : `: ${never.join(", ")}`}`);
}

function coveragePointsOfSource(): ReadonlySet<string> {
  const known = new Set<string>();
  for (const path of new Bun.Glob("lib/**/*.ts").scanSync(".")) {
    const text = readFileSync(path, "utf8");
    for (const [, name] of text.matchAll(/\bcoveragePoint\(\s*"([^"]+)"/g)) known.add(name!);
  }
  return known;
}

/** Shuffles by seed, so that short runs do not always test the same items. */
function shuffled<T>(items: readonly T[]): readonly T[] {
  const draws = new Draws(first, "planted");
  return items.map((item) => ({ item, at: draws.float() })).sort((a, b) => a.at - b.at).map(({ item }) => item);
}

async function exhaustiveFiles(): Promise<readonly string[]> {
  const own = existsSync("tests/sim/exhaustive") ? await Array.fromAsync(new Bun.Glob("tests/sim/exhaustive/*_test.ts").scan(".")) : [];
  return ["tests/unit/storage/wal_torn_test.ts", ...own.sort()];
}

/** Converts a duration such as `1h30m` to milliseconds. Returns NaN for invalid text. */
function msOf(text: string): number {
  if (!/^(?:\d+(?:\.\d+)?[hms])+$/.test(text)) return NaN;
  const units: Readonly<Record<string, number>> = { h: 3_600_000, m: 60_000, s: 1000 };
  return [...text.matchAll(/([\d.]+)([hms])/g)].reduce((sum, [, number, unit]) => sum + Number(number) * units[unit!]!, 0);
}
