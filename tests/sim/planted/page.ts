/**
 * Reads and writes `docs/internals/planted-bugs.md`, which shows how many seeds each planted bug took at its last measurement. `run.ts --write` updates only the measured
 * bugs. `npm test` checks that every bug has a row.
 */
import { resolve } from "node:path";
import type { PlantedBug } from "./types.ts";

export const PAGE = resolve(import.meta.dir, "../../../docs/internals/planted-bugs.md");

/** The results of several hunts for one bug. */
export interface Measured {
  /** Number of seeds of each successful hunt; 0 if the script found the bug. */
  readonly caught: readonly number[];
  /** Number of hunts that did not find the bug. */
  readonly missed: number;
}

/** The table rows by name of the bug. */
export type Rows = ReadonlyMap<string, string>;

const HEAD = `# Planted bugs

Deliberate bugs that test the simulator ([simulator.md](simulator.md)). Each one is applied to a copy of the source. A hunt runs new seeds until one of them fails
because of the bug. The table shows the average and the largest number of seeds over several hunts; 0 means that a saved script finds the bug. Numbers vary: a bug that
takes 50 seeds on average takes more than 150 in one of 20 hunts. Each bug that is listed as "not found" makes a unit test fail instead.

Generated: \`bun tests/sim/planted/run.ts --write\` measures all bugs and updates their rows. \`--suite\` and \`--bug\` select some of them.
`;
const TABLE = `| suite | bug | seeds on average | hunts | longest |
|---|---|---:|---:|---:|`;

export function rowOf({ suite, name }: PlantedBug, { caught, missed }: Measured): string {
  const hunts = caught.length + missed;
  const mean = caught.reduce((sum, seeds) => sum + seeds, 0) / Math.max(1, caught.length);
  const [average, longest] = missed === 0 ? [toldMean(mean), String(Math.max(...caught))] : [`not found in ${missed}`, "-"];
  return `| ${suite} | ${name} | ${average} | ${hunts} | ${longest} |`;
}

export const formatPage = (bugs: readonly PlantedBug[], rows: Rows): string =>
  [HEAD, TABLE, ...bugs.flatMap(({ name }) => rows.get(name) ?? []), ""].join("\n");

export function parsePage(text: string): Rows {
  const lines = text.split("\n").filter((line) => line.startsWith("| ") && !line.startsWith("| suite "));
  return new Map(lines.map((line) => [line.split("|")[2]!.trim(), line]));
}

const toldMean = (mean: number): string => mean < 10 && mean % 1 !== 0 ? mean.toFixed(1) : String(Math.round(mean));
