/**
 * The only two ways in which a test with real processes may wait. A busy machine can stall any step for seconds, so a test never
 * concludes from elapsed time that something has happened.
 */
import { setTimeout } from "node:timers/promises";

const TRY_AGAIN_MS = 20;
const WAIT_MS = 60_000;

/**
 * Repeats `attempt` until it returns a value other than null or false. Errors are kept for the message after a timeout.
 * @param what completes "Waited 60 s for …".
 */
export async function eventually<T>(
  what: string,
  attempt: () => Promise<T | null | false> | T | null | false,
  waitMs = WAIT_MS,
): Promise<T> {
  const until = performance.now() + waitMs;
  let problem: unknown = "not yet";
  while (performance.now() < until) {
    try {
      const found = await attempt();
      if (found !== null && found !== false) return found;
    } catch (error) {
      problem = error;
    }
    await setTimeout(TRY_AGAIN_MS);
  }
  throw new Error(`Waited ${waitMs / 1000} s for ${what}: ${problem}`);
}

/** Waits for a duration that is an input of the test: the length of a fault, or the pace of a load. A longer wait must do no harm. */
export const lasts = (ms: number): Promise<void> => setTimeout(ms);
