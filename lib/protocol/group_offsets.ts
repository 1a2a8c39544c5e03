/** Calculations with the committed offsets of groups, for the command line and for the broker. Source: KIP-122. */
import { addInt64, type Int64, toNumberOrInfinity } from "./int64.ts";

/** Returns the number of unread records of a partition, or null if its end is unknown. */
export const lagOf = (committed: Int64, end: number | null): number | null =>
  end === null ? null : Math.max(0, end - toNumberOrInfinity(committed));

/** Returns the sum of the lags, or null if there is none or if any lag is unknown. */
export const totalLag = (rows: readonly { readonly lag: number | null }[]): number | null =>
  rows.length === 0 ? null : rows.reduce<number | null>((sum, { lag }) => sum === null || lag === null ? null : sum + lag, 0);

export type ResetTarget =
  | { readonly kind: "earliest" | "latest" }
  | { readonly kind: "timestamp"; readonly timestamp: Int64 }
  | { readonly kind: "offset"; readonly offset: number }
  | { readonly kind: "shift"; readonly by: number };

export interface ResetPosition {
  readonly start: number;
  readonly end: number;
  /** Offset of the first record at or after the time of the target. -1 if there is no such record, or the target has no time. */
  readonly atTime: number;
  readonly committed: Int64 | null;
}

/**
 * Returns the new offset of a group in one partition. An offset outside the log is clamped: changed to the nearest valid one.
 * @returns null for a shift without a committed offset, which Kafka's tool also refuses.
 */
export function resetOffset(position: ResetPosition, to: ResetTarget): { readonly offset: number; readonly isClamped: boolean } | null {
  const wanted = wantedOffset(position, to);
  if (wanted === null) return null;
  const offset = Math.min(Math.max(wanted, position.start), position.end);
  return { offset, isClamped: offset !== wanted };
}

function wantedOffset({ start, end, atTime, committed }: ResetPosition, to: ResetTarget): number | null {
  switch (to.kind) {
    case "earliest":
      return start;
    case "latest":
      return end;
    case "timestamp":
      return atTime === -1 ? end : atTime;
    case "offset":
      return to.offset;
    case "shift":
      return committed === null ? null : toNumberOrInfinity(addInt64(committed, to.by));
  }
}
