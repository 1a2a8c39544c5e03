/** The metrics of share groups: the figures of those that this node coordinates, and the deliveries of the partitions that it leads. */
import type { METRICS } from "../telemetry/contract.ts";
import type { Scrape } from "../telemetry/metrics.ts";
import { figuresOf, localQueueIds, queueStates, unfinishedIn } from "./lag.ts";
import type { QueueSources } from "./services.ts";

/** Time limit for the figures of all queues. */
const ANSWER_MS = 1_000;
/** Number of records that one scrape reads to find their age. */
const READS_MAX = 200;

export async function addQueueMetrics(scrape: Scrape, M: typeof METRICS, sources: QueueSources): Promise<void> {
  const { services } = sources;
  const { openPartitions, counts, blocked, full } = services.shares.stats();
  for (const [event, count] of Object.entries(counts)) scrape.set(M.queueEvents, count, { event: event.replace("deadLettered", "dead") });
  scrape.set(M.queuePartitions, openPartitions, { state: "open" });
  scrape.set(M.queuePartitions, blocked.length, { state: "blocked" });
  scrape.set(M.queuePartitions, full.length, { state: "full" });
  scrape.set(M.queueSessions, services.shareSessions.size, {});
  const max = services.settings.metricsGroupLagMax;
  const ids = max === 0 ? [] : localQueueIds(services);
  const states = await queueStates(sources, ids.slice(0, max), READS_MAX, services.io.deadlines.in("metrics.queues", ANSWER_MS));
  let omitted = ids.length - states.size;
  for (const [group, { partitions, deadLetters }] of states) {
    const { waiting, inProgress, delayed, pendingDeadLetters, oldestMs } = figuresOf(partitions);
    const records = { waiting, in_progress: inProgress, delayed, dying: pendingDeadLetters, dead: unfinishedIn(deadLetters) };
    for (const [state, count] of Object.entries(records)) if (count !== null) scrape.set(M.queueRecords, count, { group, state });
    if (oldestMs !== null) scrape.set(M.queueOldest, oldestMs / 1000, { group });
    if (oldestMs === null || records.dead === null) omitted++;
  }
  scrape.set(M.rowsOmitted, omitted, { family: "queue" });
}
