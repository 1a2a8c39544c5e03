/**
 * Relaxes the history checks for the reads that are allowed to be stale in a cluster:
 * - Metadata: an isolated broker answers from its own state, as in Apache Kafka.
 * - The HTTP API, which shows the state of one node.
 * - Records and offsets over Kafka's protocol, but only if clocks drift. Otherwise the leader's lease prevents stale reads.
 */
import type { History, HistoryEvent } from "../history.ts";

type Kinds = ReadonlySet<HistoryEvent["kind"]>;

const METADATA_READS: Kinds = new Set<HistoryEvent["kind"]>(["listed", "described"]);
const ALL_READS: Kinds = new Set<HistoryEvent["kind"]>([...METADATA_READS, "read", "endOffsetSeen", "logStartSeen", "committedOffsetSeen"]);

/**
 * Returns the history with every possibly stale read backdated to start at time 0, so that the checks accept any older state as its result.
 * @param healedAt time from which each partition has only one leader. Later reads are not changed.
 * @param hasDrift whether clocks have run at different speeds.
 */
export function withOutdatedReads(history: History, healedAt: number, hasDrift: boolean): History {
  const kinds = hasDrift ? ALL_READS : METADATA_READS;
  return history.map((event) =>
    (kinds.has(event.kind) || "isFromHttp" in event) && "invokedAt" in event && event.invokedAt < healedAt
      ? { ...event, invokedAt: 0 }
      : event
  );
}
