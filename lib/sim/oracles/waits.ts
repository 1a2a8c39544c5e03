/**
 * Checks that clients do not wait too long. The time limits hold only if one node fails at a time, so these checks are not in the default
 * list, `ORACLES`.
 */
import type { Oracle } from "../history.ts";
import { eventsOf, partitionName } from "./facts.ts";

/** Returns an oracle that checks that every record is acknowledged at most `limitMs` after it was sent. */
export const producerWaits = (limitMs: number): Oracle => (history) =>
  eventsOf(history, "produced").flatMap((sent) => {
    const waitedMs = Math.round(sent.completedAt - sent.invokedAt);
    if (sent.outcome === "ok" && waitedMs <= limitMs) return [];
    const record = `${sent.recordId}, sent to ${partitionName(sent)} at ${Math.round(sent.invokedAt)} ms`;
    return [`producer-wait: ${record}, has the outcome "${sent.outcome}" after ${waitedMs} ms. The limit is ${limitMs} ms`];
  });

/** Returns an oracle that checks that a consumer reads every record at most `limitMs` after it was acknowledged. */
export const consumerWaits = (limitMs: number): Oracle => (history) => {
  const firstReadAt = new Map(eventsOf(history, "read").map(({ recordId, completedAt }) => [recordId, completedAt] as const).reverse());
  return eventsOf(history, "produced").flatMap((sent) => {
    const waitedMs = Math.round((firstReadAt.get(sent.recordId) ?? Infinity) - sent.completedAt);
    if (sent.outcome !== "ok" || waitedMs <= limitMs) return [];
    const record = `${sent.recordId}, acknowledged by ${partitionName(sent)} at ${Math.round(sent.completedAt)} ms`;
    return [
      `consumer-wait: ${record}, was ${waitedMs === Infinity ? "never read" : `read after ${waitedMs} ms`}. The limit is ${limitMs} ms`,
    ];
  });
};
