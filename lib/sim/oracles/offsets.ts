/**
 * Checks that all clients see the same record at a given offset, even across restarts (Jepsen's `inconsistent-offsets`).
 * Also checks that offsets have no gaps and that logs do not get shorter.
 */
import type { History, Oracle } from "../history.ts";
import { byPartition, eventsOf, lossesOf, partitionName } from "./facts.ts";

/**
 * Checks that all clients see the same record at a given offset.
 * A recreated topic reuses offsets, so for topics that were deleted during the run, only the final reads are checked.
 */
export const oneRecordPerOffset: Oracle = (history) => {
  const problems: string[] = [];
  const { deleted } = lossesOf(history);
  const known = new Map<string, { readonly recordId: string; readonly client: string }>();
  const compare = (place: string, offset: number, recordId: string, client: string): void => {
    const before = known.get(`${place}@${offset}`);
    if (before === undefined) known.set(`${place}@${offset}`, { recordId, client });
    else if (before.recordId !== recordId) {
      problems.push(`${place}: offset ${offset} is ${before.recordId} for ${before.client} and ${recordId} for ${client}`);
    }
  };
  for (const event of history) {
    if (event.kind === "finalRead") {
      for (const [offset, recordId] of event.records) compare(partitionName(event), offset, recordId, event.reader);
    }
    if (event.kind === "read" && !deleted.has(event.topic)) compare(partitionName(event), event.offset, event.recordId, event.client);
    if (event.kind === "produced" && event.outcome === "ok" && event.offset >= 0 && !deleted.has(event.topic)) {
      compare(partitionName(event), event.offset, event.recordId, event.client);
    }
  }
  return problems;
};

/**
 * Checks that there is a record at every offset between the log start and the log end. Compacted topics and topics with transactions may
 * have gaps, but their offsets must increase.
 */
export const denseOffsets: Oracle = (history) => {
  const { compacted, transactional } = lossesOf(history);
  return eventsOf(history, "finalRead").flatMap((finalRead) => {
    const problem = gapIn(finalRead, compacted.has(finalRead.topic) || transactional.has(finalRead.topic));
    return problem === null ? [] : [`${partitionName(finalRead)}: ${finalRead.reader} ${problem}`];
  });
};

function gapIn(
  { logStart, end, records }: { readonly logStart: number; readonly end: number; readonly records: readonly (readonly [number, string])[] },
  isCompacted: boolean,
): string | null {
  let next = logStart;
  for (const [offset] of records) {
    if (offset < next) return `has offset ${offset} where ${next} or more is expected`;
    if (offset > next && !isCompacted) return `has no record at offset ${next}, only at ${offset}`;
    next = offset + 1;
  }
  if (next > end) return `has offset ${next - 1}, but its end is ${end}`;
  return next < end && !isCompacted ? `has no record at offset ${next}, but its end is ${end}` : null;
}

/** Checks that the log start and end offsets do not decrease across the broker restart at the end of the run. */
export const monotonicLogs: Oracle = (history) => {
  const problems: string[] = [];
  const { compacted, deleted } = lossesOf(history);
  for (const [place, finalReads] of byPartition(eventsOf(history, "finalRead"))) {
    if (compacted.has(finalReads[0]!.topic) || deleted.has(finalReads[0]!.topic)) continue;
    for (let at = 1; at < finalReads.length; at++) {
      const [before, after] = [finalReads[at - 1]!, finalReads[at]!];
      if (after.logStart < before.logStart && !before.isStartOfOneReplica) {
        problems.push(`${place}: the log starts at ${before.logStart} for ${before.reader} and at ${after.logStart} for ${after.reader}`);
      }
      if (after.end < before.end) {
        problems.push(`${place}: the log ends at ${before.end} for ${before.reader} and at ${after.end} for ${after.reader}`);
      }
    }
  }
  return problems;
};

/**
 * Checks that the end offset of a partition never decreases, and that it is higher than the offset of every record that a client has seen
 * before.
 */
export const monotonicEnds: Oracle = (history) => {
  const { deleted } = lossesOf(history);
  const seenEnds = Map.groupBy(seenEndsIn(history), ({ place }) => place);
  return history.flatMap((event, at) => {
    if ((event.kind !== "endOffsetSeen" && event.kind !== "finalRead") || deleted.has(event.topic)) return [];
    const isFinalRead = event.kind === "finalRead";
    const before = seenEnds.get(partitionName(event))?.filter((other) =>
      isFinalRead ? other.at < at : other.completedAt <= event.invokedAt
    ) ?? [];
    const [client, end] = isFinalRead ? [event.reader, event.end] : [event.client, event.offset];
    const more = before.find((other) => other.end > end);
    return more === undefined
      ? []
      : [`${partitionName(event)}: ends at ${end} for ${client}, but ${more.client} had already seen ${more.end}`];
  });
};

interface SeenEnd {
  /** Index of the event in the history. */
  readonly at: number;
  readonly place: string;
  readonly client: string;
  readonly completedAt: number;
  readonly end: number;
}

function seenEndsIn(history: History): readonly SeenEnd[] {
  return history.flatMap((event, at): readonly SeenEnd[] => {
    const isRecord = event.kind === "read" || (event.kind === "produced" && event.outcome === "ok" && event.offset >= 0);
    if (event.kind !== "endOffsetSeen" && !isRecord) return [];
    return [{
      at,
      place: partitionName(event),
      client: event.client,
      completedAt: event.completedAt,
      end: isRecord ? event.offset + 1 : event.offset,
    }];
  });
}
