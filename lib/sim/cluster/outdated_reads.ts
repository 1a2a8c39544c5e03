/**
 * Relaxes the history checks for a cluster, which may return stale results for:
 * - Metadata reads. An isolated broker answers from its own state, as in Apache Kafka.
 * - Offsets in the HTTP description of a topic, which shows only the state of one node.
 * - Reads of records and offsets in runs with clock drift. A deposed leader may then believe that its lease is still valid.
 */
import type { History, HistoryEvent } from "../history.ts";
import { changesOf, partitionName } from "../oracles/facts.ts";

type Kinds = ReadonlySet<HistoryEvent["kind"]>;

const METADATA_READS: Kinds = new Set<HistoryEvent["kind"]>(["listed", "described"]);
const ALL_READS: Kinds = new Set<HistoryEvent["kind"]>([...METADATA_READS, "read", "endOffsetSeen", "logStartSeen", "committedOffsetSeen"]);

/**
 * Returns a copy of the history in which the checks accept stale reads.
 * It moves the start of each affected read back to time 0, so that the read appears concurrent with all earlier writes.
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
 * Returns a copy of the history that lets deleted records reappear until their DeleteRecords request has succeeded.
 *
 * A leader exposes a new log start offset before its followers have it, so a failover can undo the deletion, as in Apache Kafka. To allow
 * this, each read of a log start offset is treated as still in progress until the deletion succeeds.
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
