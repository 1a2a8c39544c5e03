/**
 * Applies a planted bug to a copy of the source, and runs the simulator of that copy. So the product itself contains no planted bugs and no switches for
 * them.
 */
import { cp, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { PlantedBug } from "./types.ts";

const root = resolve(import.meta.dir, "../../..");
/** Files and folders that are copied. */
const COPIED = ["lib", "main.ts", "package.json", "tsconfig.json", "deno.json"];
export const SEEDS_MAX = 1000;
const LISTS = [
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
  "registry",
  "queues",
  "transfer",
  "bucket",
  "tiering",
  "balance",
  "nodes",
  "voters",
  "moves",
  "transactions",
];

/** Returns the planted bugs of all suites. */
export async function plantedBugs(): Promise<readonly PlantedBug[]> {
  const lists = LISTS.map((name) => join(import.meta.dir, `${name}.ts`)).filter((path) => existsSync(path));
  const modules = await Promise.all(lists.map((path) => import(path) as Promise<{ readonly PLANTED: readonly PlantedBug[] }>));
  return modules.flatMap(({ PLANTED }) => PLANTED);
}

/** Returns the content of all files with the bug. @throws {Error} when a line does not occur exactly once. */
export async function wrongTexts(bug: PlantedBug): Promise<readonly { readonly file: string; readonly text: string }[]> {
  const texts = new Map<string, string>();
  for (const place of [bug, ...bug.also ?? []]) texts.set(place.file, await wrongText({ ...bug, ...place }, texts.get(place.file)));
  return Array.from(texts, ([file, text]) => ({ file, text }));
}

/**
 * Returns the content of one file with the bug.
 * @param content the file's content, if another part of the bug has already changed it.
 * @throws {Error} when its line does not occur exactly once.
 */
export async function wrongText({ name, file, line, wrong }: PlantedBug, content?: string): Promise<string> {
  const parts = (content ?? await readFile(join(root, file), "utf8")).split(line);
  if (parts.length !== 2) throw new Error(`Cannot plant "${name}": its line occurs ${parts.length - 1} times in ${file}`);
  if (wrong === line) throw new Error(`Cannot plant "${name}": it changes nothing`);
  return parts.join(wrong);
}

/** Creates a copy with the bug, calls `use` with its directory, and removes the copy. */
export async function withPlanted<T>(bug: PlantedBug, use: (directory: string) => Promise<T>): Promise<T> {
  const texts = await wrongTexts(bug);
  const directory = await mkdtemp(join(tmpdir(), "barnabas-planted-"));
  try {
    await Promise.all(COPIED.map((name) => cp(join(root, name), join(directory, name), { recursive: true })));
    await symlink(join(root, "node_modules"), join(directory, "node_modules"));
    for (const { file, text } of texts) await writeFile(join(directory, file), text);
    return await use(directory);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

export interface Hunt {
  /** Number of seeds until the bug was found; null if it was not found. */
  readonly seeds: number | null;
  /** Number of seeds that were run. */
  readonly ran: number;
  readonly violation: string | null;
}

/**
 * Runs seeds until one fails because of the bug. A seed that also fails without the bug does not count.
 * @param first the first seed.
 * @param forMs ends the hunt before `seedsMax`.
 */
export async function hunt(bug: PlantedBug, directory: string, first: number, forMs?: number, onChild?: OnChild): Promise<Hunt> {
  const last = first + (bug.seedsMax ?? SEEDS_MAX) - 1;
  const limit = forMs === undefined ? [] : ["--for", `${Math.ceil(forMs)}ms`];
  let ran = 0;
  for (let from = first; from <= last;) {
    const found = await simulate(bug, directory, ["--seeds", `${from}-${last}`, "--stop-at-first", ...limit], onChild);
    ran += found.ran;
    const [failure] = found.failures;
    if (failure === undefined) break;
    const { seed, violation } = failure;
    const withoutIt = await simulate(bug, root, ["--seeds", `${seed}-${seed}`], onChild);
    if (withoutIt.failures.length === 0) return { seeds: seed - first + 1, ran, violation };
    console.warn(`Seed ${seed} of the suite ${bug.suite} fails without any planted bug: ${withoutIt.failures[0]!.violation}`);
    from = seed + 1;
  }
  return { seeds: null, ran, violation: null };
}

/** Returns whether the script of the bug finds it. */
export async function scriptCatches(bug: PlantedBug, directory: string, onChild?: OnChild): Promise<boolean> {
  const { failures } = await simulate(bug, directory, ["--script", join(root, bug.script!)], onChild);
  return failures.length > 0;
}

/** Called with each started process, so that the caller can end it. */
export type OnChild = (child: { kill(signal: NodeJS.Signals): void; readonly exited: Promise<number> }) => void;

interface Found {
  readonly ran: number;
  readonly failures: readonly { readonly seed: number; readonly violation: string }[];
}

async function simulate({ name, suite }: PlantedBug, directory: string, what: readonly string[], onChild?: OnChild): Promise<Found> {
  const args = ["main.ts", "sim", "--suite", suite, ...what, "--json", "--quiet", "--twice-every", "0"];
  const child = Bun.spawn([process.execPath, ...args], { cwd: directory, stdout: "pipe", stderr: "pipe", stdin: "ignore" });
  onChild?.(child);
  const [out, error] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text(), child.exited]);
  try {
    const [{ seeds, failures }] = (JSON.parse(out) as { readonly suites: readonly [Found & { readonly seeds: number }] }).suites;
    return { ran: seeds, failures };
  } catch (cause) {
    // The bug causes an endless loop, which also counts as found. The seeds before had no violation.
    const [sentence, seed] = /^Seed (\d+) does not end/m.exec(error) ?? [];
    if (sentence !== undefined) return { ran: 0, failures: [{ seed: Number(seed), violation: sentence }] };
    throw new Error(`The simulator with "${name}" in it did not end in order: ${error.trim().split("\n")[0] ?? ""}`, { cause });
  }
}
