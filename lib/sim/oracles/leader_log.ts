/**
 * Checks that all fetches in one leader epoch show the same log, whichever replica has supplied the records. An epoch has only one leader,
 * so this also holds between unclean elections. Source: KIP-320.
 */
import type { Fetched, Oracle } from "../history.ts";
import { eventsOf, happensBefore, partitionName } from "./facts.ts";

export const leaderLogs: Oracle = (history) => {
  const epochs = Map.groupBy(eventsOf(history, "fetched"), (event) => `${partitionName(event)} in leader epoch ${event.leaderEpoch}`);
  return [...epochs].flatMap(([title, fetches]) =>
    [...differentRecords(fetches), ...outdatedOffsets(fetches)].map((problem) => `${title}: ${problem}`)
  );
};

/** Checks that all fetches have the same record at an offset. */
function differentRecords(fetches: readonly Fetched[]): readonly string[] {
  const problems: string[] = [];
  const known = new Map<number, { readonly epoch: number; readonly client: string }>();
  for (const { client, entries } of fetches) {
    for (const [offset, epoch] of entries) {
      const first = known.get(offset);
      if (first === undefined) known.set(offset, { epoch, client });
      else if (first.epoch !== epoch) {
        problems.push(`offset ${offset} is from epoch ${first.epoch} for ${first.client} and from epoch ${epoch} for ${client}`);
      }
    }
  }
  return problems;
}

/** Checks that the log start and the high watermark never go back, and that no fetch returns records below the log start. */
function outdatedOffsets(fetches: readonly Fetched[]): readonly string[] {
  return fetches.flatMap((fetched) => {
    const { client, logStart, highWatermark, entries: [first] } = fetched;
    if (first !== undefined && first[0] < logStart) return [`${client} got offset ${first[0]}, but the log starts at ${logStart}`];
    const newer = fetches.find((other) =>
      happensBefore(other, fetched) && (other.logStart > logStart || other.highWatermark > highWatermark)
    );
    if (newer === undefined) return [];
    const seenBefore = `${newer.logStart} to ${newer.highWatermark}`;
    return [`${client} saw the offsets ${logStart} to ${highWatermark}, but ${newer.client} had already seen ${seenBefore}`];
  });
}
