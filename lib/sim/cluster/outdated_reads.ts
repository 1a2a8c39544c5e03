/**
 * Relaxes the history checks for a cluster, where these reads may be stale:
 * - Metadata reads, because an isolated broker answers from its own state, as in Apache Kafka.
 * - Reads through the HTTP API, because it shows the state of one node.
 * - Reads of records and offsets through Kafka's protocol, but only if clocks drift, which makes leader leases unreliable.
 */
import type { History, HistoryEvent } from "../history.ts";
import { changesOf, partitionName } from "../oracles/facts.ts";

type Kinds = ReadonlySet<HistoryEvent["kind"]>;

const METADATA_READS: Kinds = new Set<HistoryEvent["kind"]>(["listed", "described"]);
const ALL_READS: Kinds = new Set<HistoryEvent["kind"]>([...METADATA_READS, "read", "endOffsetSeen", "logStartSeen", "committedOffsetSeen"]);

/**
 * Returns a copy of the history in which reads that may be stale are backdated to start at time 0. A backdated read overlaps all earlier
 * writes, so the checks accept any older value as its result.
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

/**
 * Returns a copy of the history in which each read of a log start offset is extended until the matching DeleteRecords has succeeded.
 * The checks then allow deleted records to reappear before that time. This can happen in Apache Kafka too: the leader exposes the new log
 * start offset before its followers have it, and may then fail.
 * @param healedAt time from which all replicas have the same records.
 */
export function withUnconfirmedDeletions(history: History, healedAt: number): History {
  const confirmed = changesOf(history, "deleteRecords").filter(({ outcome }) => outcome === "ok");
  return history.map((event) => {
    if (event.kind !== "logStartSeen" || event.offset === 0) return event;
    const causes = confirmed.filter((deletion) =>
      partitionName(deletion) === partitionName(event) && Number(deletion.detail) >= event.offset
    );
    const confirmedAt = Math.min(healedAt, ...causes.map(({ completedAt }) => completedAt));
    return { ...event, completedAt: Math.max(event.completedAt, confirmedAt) };
  });
}
