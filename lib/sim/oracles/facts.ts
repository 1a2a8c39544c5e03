/** Helpers shared by the history checks. They filter events, name partitions, and determine where records may legitimately be missing. */
import type { Changed, FinalRead, History, HistoryEvent, Produced, Read } from "../history.ts";

export const partitionName = ({ topic, partition }: { readonly topic: string; readonly partition: number }): string =>
  `${topic}-${partition}`;

export function eventsOf<Kind extends HistoryEvent["kind"]>(
  history: History,
  kind: Kind,
): readonly Extract<HistoryEvent, { kind: Kind }>[] {
  return history.filter((event) => "kind" in event && event.kind === kind) as Extract<HistoryEvent, { kind: Kind }>[];
}

/** Returns the changes of one kind that succeeded or may have succeeded. */
export const changesOf = (history: History, change: Changed["change"]): readonly Changed[] =>
  eventsOf(history, "changed").filter((event) => event.change === change && event.outcome !== "failed");

/**
 * Returns the latest time at which an operation may take effect. An operation with an unknown outcome may still take effect at any later
 * time.
 */
export const latestEffectAt = ({ outcome, completedAt }: { readonly outcome: string; readonly completedAt: number }): number =>
  outcome === "unknown" ? Infinity : completedAt;

/** Returns whether `a` completed no later than `b` was invoked. */
export const happensBefore = (a: { readonly completedAt: number }, b: { readonly invokedAt: number }): boolean =>
  a.completedAt <= b.invokedAt;

/** Parses settings in the form `name=value name=value`. */
export function configsOf(detail: string): ReadonlyMap<string, string> {
  return new Map(
    detail.split(" ").filter((part) => part.includes("=")).map((part) => {
      const at = part.indexOf("=");
      return [part.slice(0, at), part.slice(at + 1)];
    }),
  );
}

/** Topics and partitions in which records may legitimately be missing. */
export interface AllowedLosses {
  /** Topics that a client has deleted, or may have deleted if the outcome is unknown. */
  readonly deleted: ReadonlySet<string>;
  /** Topics with a retention limit. */
  readonly retained: ReadonlySet<string>;
  /** Compacted topics. */
  readonly compacted: ReadonlySet<string>;
  /** Partitions where a client has deleted records, or may have deleted them if the outcome is unknown. */
  readonly recordsDeleted: ReadonlySet<string>;
  /** Topics with transactions. Consumers see neither aborted records nor the markers that end transactions. */
  readonly transactional: ReadonlySet<string>;
}

export function lossesOf(history: History): AllowedLosses {
  const configured = [...changesOf(history, "createTopic"), ...changesOf(history, "alterConfig")];
  const withConfig = (fits: (name: string, value: string) => boolean) =>
    new Set(configured.filter(({ detail }) => [...configsOf(detail)].some(([name, value]) => fits(name, value))).map(({ topic }) => topic));
  return {
    deleted: new Set(changesOf(history, "deleteTopic").map(({ topic }) => topic)),
    retained: withConfig((name, value) => name.startsWith("retention.") && value !== "-1"),
    compacted: withConfig((name, value) => name === "cleanup.policy" && value.includes("compact")),
    recordsDeleted: new Set(changesOf(history, "deleteRecords").map(partitionName)),
    transactional: new Set(eventsOf(history, "produced").filter((event) => event.transaction !== undefined).map(({ topic }) => topic)),
  };
}

/** Returns whether offsets of the partition may be missing, because records were deleted, compacted or aborted. */
export const mayHaveGaps = (losses: AllowedLosses, of: { readonly topic: string; readonly partition: number }): boolean =>
  losses.deleted.has(of.topic) || losses.retained.has(of.topic) || losses.compacted.has(of.topic) ||
  losses.transactional.has(of.topic) || losses.recordsDeleted.has(partitionName(of));

/** Groups events by partition, in the order of the history. */
export const byPartition = <Event extends Produced | Read | FinalRead>(events: readonly Event[]): ReadonlyMap<string, readonly Event[]> =>
  Map.groupBy(events, partitionName);
