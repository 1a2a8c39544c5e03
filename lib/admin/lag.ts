/** Calculates consumer lag from committed offsets and the end offsets that the partition leaders report. */
import { LATEST, type Services } from "../broker/mod.ts";
import type { PartitionLag } from "../coordinator/types.ts";
import type { Deadline } from "../io/mod.ts";
import { toNumberOrInfinity } from "../protocol/mod.ts";
import { leaderOffsets } from "./leaders.ts";

export type Committed = Pick<PartitionLag, "topic" | "partition" | "committed">;

/** Adds `endOffset` and `lag` to each committed offset. Both are null if the partition's leader does not respond before the deadline. */
export async function withLag(services: Services, rows: readonly Committed[], deadline: Deadline): Promise<readonly PartitionLag[]> {
  const ends = await leaderOffsets(services, rows, LATEST, deadline);
  return rows.map((row, at) => {
    const end = ends[at]!;
    if (!end.ok) return { ...row, endOffset: null, lag: null };
    return { ...row, endOffset: end.value, lag: Math.max(0, end.value - toNumberOrInfinity(row.committed.offset)) };
  });
}

/** Returns the sum of the lags, or null if any lag is unknown. */
export const totalLag = (rows: readonly PartitionLag[]): number | null =>
  rows.reduce<number | null>((sum, { lag }) => sum === null || lag === null ? null : sum + lag, 0);
