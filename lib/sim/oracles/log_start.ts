/**
 * Checks log start offsets: records that clients have deleted must be gone, and all others must remain, unless the topic has a retention
 * limit.
 */
import type { Changed, History, LogStartSeen, Oracle } from "../history.ts";
import { changesOf, eventsOf, happensBefore, lossesOf, partitionName } from "./facts.ts";

export const logStarts: Oracle = (history) => [...finalStarts(history), ...observedStarts(history)];

function finalStarts(history: History): readonly string[] {
  const problems: string[] = [];
  const { retained, deleted } = lossesOf(history);
  const deletions = Map.groupBy(changesOf(history, "deleteRecords"), partitionName);
  for (const finalRead of eventsOf(history, "finalRead")) {
    if (deleted.has(finalRead.topic)) continue;
    const ofPartition = deletions.get(partitionName(finalRead)) ?? [];
    const least = leastOf(ofPartition);
    const most = mostOf(ofPartition, finalRead.end);
    if (finalRead.logStart < least) {
      problems.push(
        `${partitionName(finalRead)}: ${finalRead.reader} starts at ${finalRead.logStart}, but everything below ${least} was deleted`,
      );
    }
    if (finalRead.logStart > most && !retained.has(finalRead.topic)) {
      problems.push(
        `${partitionName(finalRead)}: ${finalRead.reader} starts at ${finalRead.logStart}, but only records below ${most} were deleted`,
      );
    }
  }
  return problems;
}

/**
 * Checks every log start offset that a client saw:
 * - It never decreases.
 * - It is at least the offset of every DeleteRecords request confirmed earlier.
 * - It is at most the highest DeleteRecords offset requested so far, unless the topic has a retention limit.
 */
function observedStarts(history: History): readonly string[] {
  const problems: string[] = [];
  const { retained, deleted } = lossesOf(history);
  const deletions = Map.groupBy(changesOf(history, "deleteRecords"), partitionName);
  for (const [place, all] of Map.groupBy(eventsOf(history, "logStartSeen"), partitionName)) {
    const ofPartition = deletions.get(place) ?? [];
    for (const event of all) {
      const { topic, client, offset } = event;
      if (deleted.has(topic)) continue;
      const least = leastOf(ofPartition.filter((deletion) => happensBefore(deletion, event)));
      const most = mostOf(ofPartition.filter((deletion) => deletion.invokedAt < event.completedAt), Infinity);
      if (offset < least) {
        problems.push(`${place}: ${client} saw the log start ${offset}, but everything below ${least} was deleted`);
      }
      const before = latestBefore(all, event);
      if (before !== null && before.offset > offset) {
        problems.push(`${place}: ${client} saw the log start ${offset}, but ${before.client} had already seen ${before.offset}`);
      }
      if (offset > most && !retained.has(topic)) {
        problems.push(`${place}: ${client} saw the log start ${offset}, but only the deletion of records below ${most} was requested`);
      }
    }
  }
  return problems;
}

const leastOf = (deletions: readonly Changed[]): number =>
  Math.max(0, ...deletions.filter(({ outcome }) => outcome === "ok").map(({ detail }) => Number(detail)));

/**
 * Returns the highest log start offset that these DeleteRecords requests could have produced.
 * @param all offset to assume for a "delete all records" request that got no response.
 */
const mostOf = (deletions: readonly Changed[], all: number): number =>
  Math.max(0, ...deletions.map(({ detail }) => Number(detail) < 0 ? all : Number(detail)));

/** Returns the observation with the highest log start offset among those that completed before `event` began, or null if there is none. */
function latestBefore(all: readonly LogStartSeen[], event: LogStartSeen): LogStartSeen | null {
  let latest: LogStartSeen | null = null;
  for (const other of all) if (happensBefore(other, event) && (latest === null || other.offset > latest.offset)) latest = other;
  return latest;
}
