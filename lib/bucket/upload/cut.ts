/** Keeps the positions of groups out of the copy until it has the records that were committed before them (decision 97). Pure. */
import type { Catalog, Draft } from "../catalog/catalog.ts";
import { partitionIdKey } from "../../protocol/mod.ts";
import type { LedLog } from "../logs.ts";
import type { LogState, OffsetRange, Uploaded } from "../messages.ts";

export interface Work {
  readonly log: LedLog;
  readonly ranges: readonly OffsetRange[];
  /** Where the copy must end before the chunks may replace others, or 0. */
  readonly neededEnd: number;
  readonly hasOwnPacks?: boolean;
}

/** The packs that one leader has stored. No partition has their chunks yet. */
export interface Stored extends Uploaded {
  /** In the order of `results`. */
  readonly work: readonly Work[];
  /** False if the offsets were uploaded again. */
  readonly areNew: boolean;
}

/** The high watermarks that some logs had in one round. */
export class Ends {
  readonly #offsets: Map<string, number>;

  constructor(logs: readonly LogState[]) {
    this.#offsets = new Map(logs.map((log) => [partitionIdKey(log), log.awaitedOffset]));
  }

  /** Returns the logs that have not reached their ends. The end of a log that has lost records since then moves back with it. */
  missedBy<Log extends LogState>(logs: readonly Log[], offsetOf: (log: Log) => number): readonly Log[] {
    return logs.filter((log) => {
      const end = Math.min(this.#offsets.get(partitionIdKey(log)) ?? 0, log.awaitedOffset);
      if (end > 0) this.#offsets.set(partitionIdKey(log), end);
      else this.#offsets.delete(partitionIdKey(log));
      return offsetOf(log) < end;
    });
  }
}

/** The positions of one round. They are in packs already, because compaction may replace them in the log while they wait. */
export interface Cut {
  /** The logs of `__consumer_offsets`. Their copies must not change while the cut waits. */
  readonly offsets: readonly LedLog[];
  readonly stored: readonly Stored[];
  /** The ends of all other logs, read after those of `offsets`. */
  readonly ends: Ends;
}

const packsOf = ({ stored }: Cut) => stored.flatMap(({ packs }) => packs);

/** Adds the packs of a cut that waits. A pack without chunks is retired at once, so it is added again before it can expire. */
export function keepPacks(draft: Draft, cut: Cut): void {
  const { packs, snapshots } = draft.catalog;
  const mayExpireTo = snapshots.at(-1)?.number ?? 0;
  for (const pack of packsOf(cut)) {
    if ((packs.get(pack.name)?.retiredIn ?? 0) <= mayExpireTo) draft.add({ type: "pack", pack });
  }
}

/** Returns whether the chunks of a cut that has waited can still be added. */
export const isUsable = (catalog: Catalog, cut: Cut): boolean =>
  cut.offsets.every((log) => catalog.copyOf(log) !== undefined) &&
  packsOf(cut).every(({ name }) => catalog.packs.has(name) && !catalog.packs.get(name)!.isDamaged);
