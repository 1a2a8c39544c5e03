/** Relaxes the history checks for partitions with unclean elections. The usual rules apply again after the last such election. */
import type { History, HistoryEvent } from "../history.ts";
import { byPartition, changesOf, eventsOf, latestEffectAt, partitionName } from "../oracles/facts.ts";

/**
 * Returns a copy of the history in which an unclean election may undo all earlier operations on its partition:
 * - Earlier writes and deletions get an unknown outcome. Even an aborted record may become visible, because its marker may be lost.
 * - Earlier reads are left out, unless they have returned a record that was never written.
 * - The log start may differ between replicas, because only some of them have applied an earlier deletion.
 */
export function withUncleanElections(history: History): History {
  const elections = Map.groupBy(changesOf(history, "electUnclean"), partitionName);
  if (elections.size === 0) return history;
  const produced = eventsOf(history, "produced");
  const written = new Set(produced.map(({ recordId }) => recordId));
  const partitions = new Map([...elections].map(([place, all]) => {
    const electedAt = Math.max(...all.map(latestEffectAt));
    const kept = produced.filter((event) => partitionName(event) === place && event.invokedAt >= electedAt && event.offset >= 0);
    return [place, { electedAt, firstKept: Math.min(...kept.map(({ offset }) => offset)) }];
  }));
  return history.flatMap((event): HistoryEvent | readonly HistoryEvent[] => {
    const partition = "partition" in event ? partitions.get(partitionName(event)) : undefined;
    if (partition === undefined) return event;
    if (event.kind === "finalRead") return { ...event, isStartOfOneReplica: true };
    if (event.kind === "logStartSeen") return [];
    if (event.invokedAt >= partition.electedAt) return event;
    if (event.kind === "read") return written.has(event.recordId) ? [] : event;
    if (event.kind === "produced") return { ...event, outcome: "unknown" };
    if (event.kind !== "changed" || event.change !== "deleteRecords" || event.outcome === "failed") return event;
    // The new leader may use the deleted offsets again. A deletion that has ended before must not remove these records.
    const limit = latestEffectAt(event) <= partition.electedAt ? partition.firstKept : Infinity;
    return { ...event, outcome: "unknown", detail: String(Math.min(Number(event.detail), limit)) };
  });
}

/** Returns an unclean election at the time `at` for each partition that was written, because a bad disk may have had the same effect. */
export function possibleLosses(history: History, at: number): History {
  return Array.from(byPartition(eventsOf(history, "produced")).values(), ([first]): HistoryEvent => {
    const { client, topic, partition } = first!;
    return { kind: "changed", change: "electUnclean", client, topic, partition, detail: "", outcome: "ok", invokedAt: at, completedAt: at };
  });
}
