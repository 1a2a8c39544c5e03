/**
 * Checks that consumers return records in order, without skipping or repeating any, and never return deleted records.
 * Source: Jepsen's `poll-skip` and `nonmonotonic-poll`.
 */
import type { Oracle, Read } from "../history.ts";
import { changesOf, eventsOf, happensBefore, lossesOf, mayHaveGaps, partitionName } from "./facts.ts";

/**
 * Checks that each client reads every partition in order, without skipped or repeated records. The check starts over after each new
 * assignment, because the member then resumes at the committed offset.
 */
export const pollOrder: Oracle = (history) => {
  const problems: string[] = [];
  const losses = lossesOf(history);
  const assignments = new Map<string, number>();
  const last = new Map<string, Read>();
  for (const event of history) {
    if (event.kind === "assigned") assignments.set(event.client, (assignments.get(event.client) ?? 0) + 1);
    if (event.kind !== "read") continue;
    const key = `${event.client} ${assignments.get(event.client) ?? 0} ${partitionName(event)}`;
    const previous = last.get(key);
    last.set(key, event);
    if (previous === undefined || losses.deleted.has(event.topic)) continue;
    if (event.offset <= previous.offset) {
      problems.push(`${partitionName(event)}: ${event.client} read offset ${event.offset} after ${previous.offset}`);
    } else if (event.offset !== previous.offset + 1 && !mayHaveGaps(losses, event)) {
      problems.push(
        `${
          partitionName(event)
        }: ${event.client} read offset ${event.offset} after ${previous.offset} and skipped the offsets between them`,
      );
    }
  }
  return problems;
};

/**
 * Checks that clients get no deleted records: none below the offset of a confirmed DeleteRecords request, and none of a topic whose
 * deletion was confirmed.
 */
export const readsOfDeleted: Oracle = (history) => {
  const problems: string[] = [];
  const deletedRanges = Map.groupBy(changesOf(history, "deleteRecords").filter(({ outcome }) => outcome === "ok"), partitionName);
  const deletions = Map.groupBy(changesOf(history, "deleteTopic").filter(({ outcome }) => outcome === "ok"), ({ topic }) => topic);
  const produced = new Map(eventsOf(history, "produced").filter(({ outcome }) => outcome === "ok").map((event) => [event.recordId, event]));
  for (const read of eventsOf(history, "read")) {
    const deletion = deletedRanges.get(partitionName(read))?.find((change) =>
      happensBefore(change, read) && read.offset < Number(change.detail)
    );
    if (deletion !== undefined) {
      problems.push(`${partitionName(read)}: ${read.client} read offset ${read.offset}, but the log starts at ${deletion.detail}`);
    }
    const record = produced.get(read.recordId);
    if (record === undefined) continue;
    const gone = deletions.get(read.topic)?.some((change) => happensBefore(record, change) && happensBefore(change, read));
    if (gone) problems.push(`${partitionName(read)}: ${read.client} read ${read.recordId}, whose topic had been deleted before`);
  }
  for (const finalRead of eventsOf(history, "finalRead")) {
    for (const [offset, recordId] of finalRead.records) {
      const record = produced.get(recordId);
      const gone = record !== undefined && deletions.get(finalRead.topic)?.some((change) => happensBefore(record, change));
      if (gone) {
        problems.push(`${partitionName(finalRead)}: ${finalRead.reader} has ${recordId} at offset ${offset}, whose topic had been deleted`);
      }
    }
  }
  return problems;
};
