/** Delays each fault of a plan until the cluster has recovered from the previous one. */
import type { Fault } from "../plan.ts";
import type { World } from "../world.ts";

/** Longest time between two checks of the cluster. The time is random, so that faults hit at different moments after a recovery. */
const CHECK_MS_MAX = 500;

/**
 * Injects the faults in order. A fault is delayed until the previous one has ended and `hasRecovered` returns true.
 * Faults planned for the same time start together, such as the two faults that cut a link in both directions.
 */
export function injectOneAtATime(world: World, faults: readonly Fault[], hasRecovered: () => boolean, apply: (fault: Fault) => void): void {
  const draws = world.draws("one fault at a time");
  const waiting = [...faults];
  const schedule = (afterMs: number): void => {
    if (waiting.length > 0) world.after(Math.max(afterMs, waiting[0]!.at - world.now), "fault.next", null, inject);
  };
  const inject = (): void => {
    const checkMs = draws.skewed(1, CHECK_MS_MAX);
    if (!hasRecovered()) return schedule(checkMs);
    const together = waiting.splice(0, waiting.filter(({ at }) => at === waiting[0]!.at).length);
    together.forEach(apply);
    schedule(checkMs + Math.max(...together.map((fault) => "forMs" in fault ? fault.forMs : 0)));
  };
  schedule(0);
}
