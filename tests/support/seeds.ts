/**
 * Shortens long sweeps of seeds, so that `npm test` stays fast. `.ci/run` sets ALL_SEEDS=1 and runs them whole. So does a run with a new
 * PROPERTY_SEED.
 */
const runsAll = process.env["ALL_SEEDS"] === "1" || process.env["PROPERTY_SEED"] !== undefined;

/** Returns `all` for a whole sweep, and otherwise `few`. */
export const seedCount = (all: number, few = Math.ceil(all / 4)): number => runsAll ? all : few;

/** Returns all cases for a whole sweep, and otherwise the first case of each group. */
export function sweepOf<Case>(cases: readonly Case[], groupOf: (one: Case) => string = () => ""): readonly Case[] {
  return runsAll ? cases : Array.from(Map.groupBy(cases, groupOf).values(), ([first]) => first!);
}
