/** Finds the reason for a group's lag. Only computes with values. */
import type { Group, LagPoint, Member, Offset } from "./types.ts";

/** Smallest age of an unread record that counts as late. Consumers commit every 5 seconds by default. */
export const LATE_MS = 15_000;
/** Number of samples that are averaged for the rates. */
const RATE_POINTS = 6;

export interface Rates {
  readonly produced: number;
  readonly consumed: number;
}

export type LagCause =
  | { readonly kind: "no-offsets" | "caught-up" | "keeping-up" | "no-members" | "rebalancing" | "not-measured" }
  | { readonly kind: "no-leader" | "open-transaction" | "stuck" | "unassigned" | "few-partitions"; readonly partitions: readonly Offset[] }
  | { readonly kind: "no-progress" | "too-slow" | "catching-up"; readonly rates: Rates };

export const partitionName = ({ topic, partition }: Pick<Offset, "topic" | "partition">): string => `${topic}:${partition}`;

export const isRebalancing = (state: string): boolean => !["Stable", "Empty", "Dead"].includes(state);

/** Returns the members by the names of their partitions. */
export const ownersOf = (members: readonly Member[]): ReadonlyMap<string, Member> =>
  new Map(
    members.flatMap((member) =>
      (member.assignment ?? []).flatMap(({ topic, partitions }) =>
        partitions.map((partition) => [partitionName({ topic, partition }), member] as const)
      )
    ),
  );

export function recentRates(points: readonly LagPoint[]): Rates | null {
  const known = points.slice(-RATE_POINTS).filter((point) => point.producedPerSecond !== null && point.consumedPerSecond !== null);
  const mean = (name: "producedPerSecond" | "consumedPerSecond") => known.reduce((sum, point) => sum + point[name]!, 0) / known.length;
  return known.length === 0 ? null : { produced: mean("producedPerSecond"), consumed: mean("consumedPerSecond") };
}

export function lagCause({ state, members, offsets, points }: Pick<Group, "state" | "members" | "offsets" | "points">): LagCause {
  if (offsets.length === 0) return { kind: "no-offsets" };
  const unknown = offsets.filter(({ lag }) => lag === null);
  if (unknown.length > 0) return { kind: "no-leader", partitions: unknown };
  // A partition whose only unread offsets are transaction markers has the age 0.
  if (offsets.every(({ lagMs }) => lagMs === 0)) return { kind: "caught-up" };
  const stuck = offsets.filter(({ trouble }) => trouble === "stuck");
  if (stuck.length > 0) return { kind: "stuck", partitions: stuck };
  // Consumers that assign their partitions themselves commit offsets, but are no members.
  if (members.length === 0 && !points.at(-1)?.consumedPerSecond) return { kind: "no-members" };
  if (isRebalancing(state)) return { kind: "rebalancing" };
  const late = offsets.filter(({ lagMs, trouble }) => trouble !== null || lagMs === null || lagMs >= LATE_MS);
  if (late.length === 0) return { kind: "keeping-up" };
  const blocked = late.filter((row) => (row.unreadOffset ?? Number(row.committedOffset)) === row.lastStableOffset);
  if (blocked.length > 0) return { kind: "open-transaction", partitions: blocked };
  const owners = ownersOf(members);
  if (owners.size > 0 && late.every((row) => !owners.has(partitionName(row)))) return { kind: "unassigned", partitions: late };
  if (late.length * 3 <= offsets.length) return { kind: "few-partitions", partitions: late };
  const rates = recentRates(points);
  if (rates === null) return { kind: "not-measured" };
  if (rates.consumed === 0) return { kind: "no-progress", rates };
  return { kind: rates.consumed > rates.produced ? "catching-up" : "too-slow", rates };
}
