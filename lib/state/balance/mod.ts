/** Plans which partitions move to other brokers (decision 58). The same input gives the same plan. */
import { evacuate } from "./evacuation.ts";
import { Goals } from "./goals.ts";
import { Layout } from "./layout.ts";
import type { BalanceInput, BalancePlan, Steps } from "./types.ts";

export * from "./types.ts";

export function* planMoves(input: BalanceInput): Steps<BalancePlan> {
  const layout = new Layout(input);
  yield* layout.load();
  const obstacles = yield* evacuate(layout);
  // During an outage, the other brokers would only seem to be even.
  const isOutage = input.brokers.some(({ id }) => !layout.isEmptied(id) && !layout.targets.some((target) => target.id === id));
  if (input.evensOut && !isOutage && layout.targets.length > 1) yield* new Goals(layout).pursue();
  const waitsForDisk = layout.lacksRoom || input.brokers.some(({ id, fenced }) => !fenced && !input.disks.has(id));
  return { moves: layout.moves(), isComplete: !layout.isLimited, isOutage, waitsForDisk, obstacles, runningCount: layout.runningCount };
}
