/** The rows of the tables in `scripts/ci/parts.ts` and `bench/parts.ts`, and the choice of rows by name. */
import { suggestion } from "../../lib/base/mod.ts";
import type { Tool } from "./tools.ts";

/** A command that can be run by its name. */
export interface Part {
  readonly name: string;
  readonly about: string;
  /** A command of `sh`. It runs in the root of the repository, with the project's tools on the `PATH`. */
  readonly command: string;
  /** The part fails after this time. */
  readonly limitMinutes: number;
  /** Programs of the machine. Without one of them, the part is skipped with the reason. */
  readonly tools?: readonly Tool[];
  /** Earlier parts that must succeed first. */
  readonly needs?: readonly string[];
  /** Default: `main`. */
  readonly lane?: Lane;
  /** Whether the part waits until all earlier ones have ended, in every lane. Only for the lane `main`. */
  readonly isAlone?: boolean;
  /** Whether the part runs only with `--long`, or by its name. */
  readonly isLong?: boolean;
  /** Whether the command prints totals of tests. Otherwise it counts as one check. */
  readonly hasTests?: boolean;
}

/**
 * The lanes run at the same time, and the parts of a lane one after the other. The value is the lane's priority, as for `nice`.
 * - `main`: real processes on real time, which must get a processor at once.
 * - `second` and `third`: real time too, but with long timeouts.
 * - `idle`: simulated time. Such a part can stand still for minutes, so its time limit must outlast the other lanes.
 */
export const LANES = { main: 0, second: 5, third: 5, idle: 19 } as const;
export type Lane = keyof typeof LANES;

export class UnknownPart extends Error {}

/**
 * Returns the named parts and the parts that they need, in the order of the table. Without names, returns all that are not long.
 * @throws {UnknownPart}
 */
export function choose(parts: readonly Part[], names: readonly string[], withLong: boolean): readonly Part[] {
  const known = parts.map(({ name }) => name);
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new UnknownPart(`Cannot run "${unknown}": no part has this name${suggestion(unknown, known)}`);
  if (names.length === 0) return parts.filter(({ isLong }) => withLong || !isLong);
  const chosen = new Set(names);
  // A part needs only earlier ones, so one pass from the end finds all.
  for (const { name, needs = [] } of parts.toReversed()) {
    if (chosen.has(name)) needs.forEach((needed) => chosen.add(needed));
  }
  return parts.filter(({ name }) => chosen.has(name));
}

/** Returns the text of `--list`. */
export function listOf(parts: readonly Part[]): string {
  const width = Math.max(...parts.map(({ name }) => name.length)) + 2;
  return parts.map(({ name, about, command, limitMinutes, tools = [], needs = [], isLong }) => {
    const needed = [...needs, ...tools];
    const facts = [`at most ${limitMinutes} min`, needed.length > 0 && `needs ${needed.join(", ")}`, isLong && "only with --long"];
    return `${name.padEnd(width)}${about} (${facts.filter(Boolean).join("; ")})\n${" ".repeat(width)}$ ${command}`;
  }).join("\n");
}
