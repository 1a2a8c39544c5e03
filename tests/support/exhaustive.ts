/**
 * Selects the cases of an exhaustive test: a sample in `npm test`, all with `EXHAUSTIVE=1`, and the third of forty parts with
 * `EXHAUSTIVE=3/40`. `npm run sim:night` runs all parts one after the other.
 */

export interface Steps {
  /** Index of the first case. */
  readonly first: number;
  /** Distance between the indexes of two selected cases. */
  readonly step: number;
  /** True if only a sample is selected. */
  readonly isSample: boolean;
}

const PART = /^(\d+)\/(\d+)$/;

/**
 * Returns which cases to test. @param among number of cases of which `npm test` selects one. @param round increase it with each call, so that each
 * selects other cases.
 */
export function steps(among: number, round = 0): Steps {
  const selection = process.env["EXHAUSTIVE"];
  if (selection === undefined || selection === "") return { first: round % among, step: among, isSample: true };
  if (selection === "1") return { first: 0, step: 1, isSample: false };
  const [, part, parts] = PART.exec(selection) ?? [];
  if (parts === undefined || !(Number(part) >= 1 && Number(part) <= Number(parts))) {
    throw new Error(`EXHAUSTIVE is "${selection}": write 1, or 3/40 for the third of forty parts`);
  }
  return { first: (Number(part) - 1 + round) % Number(parts), step: Number(parts), isSample: false };
}
