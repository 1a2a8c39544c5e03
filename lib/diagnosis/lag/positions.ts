/** Compares committed offsets with their partitions: the lag in records, and the age of the oldest unread record. */
import {
  type Call,
  type Committed,
  committedOffsets,
  EARLIEST,
  LATEST,
  leaderOffsets,
  type PartitionLag,
  type PartitionName,
  type Services,
} from "../../broker/mod.ts";
import { nextTurn } from "../../io/mod.ts";
import { lagOf, toNumberOrInfinity, totalLag } from "../../protocol/mod.ts";
import type { RecordTimes } from "./record_times.ts";

/** The lag of a group in one partition, in records and in time. */
export interface TimedLag extends PartitionLag {
  readonly startOffset: number | null;
  /** Age of the oldest unread record. 0 if there is none, and null if it is unknown. */
  readonly lagMs: number | null;
  /** Offset of that record. Markers and removed records may lie between the committed offset and this one. */
  readonly unreadOffset: number | null;
  /** Whether an open transaction hides that record from `read_committed`. */
  readonly isInTransaction?: boolean;
}

export interface LagSources {
  readonly services: Services;
  readonly recordTimes: RecordTimes;
}

/** Number of committed offsets after which a calculation lets other work run. */
const OFFSETS_PER_TURN = 5_000;

/** Returns a function that counts finished work, and waits for the next turn of the event loop if there was enough. */
export function pacer({ io }: Services): (offsets: number) => Promise<void> | void {
  let done = 0;
  return (offsets) => {
    done += offsets + 1;
    if (done < OFFSETS_PER_TURN) return;
    done = 0;
    return nextTurn(io);
  };
}

/** Returns the committed offsets of groups that this node coordinates. Omits a group that moves to another node meanwhile. */
export async function offsetsOfGroups(services: Services, ids: readonly string[], call: Call): Promise<Map<string, readonly Committed[]>> {
  const pace = pacer(services);
  const byGroup = new Map<string, readonly Committed[]>();
  for (const id of ids) {
    const { error, offsets } = await committedOffsets(services, id, call, false);
    if (error === "NONE") byGroup.set(id, offsets);
    await pace(offsets.length);
  }
  return byGroup;
}

/**
 * Returns the positions of each group. The requests to the leaders cover all groups together.
 * @param readsMax number of records that may be read to find their age. The groups with the largest lag come first.
 * @param isUrgent selects partitions that come before all others. It receives the index of the group.
 */
export async function positionsOf(
  { services, recordTimes }: LagSources,
  groups: readonly (readonly Committed[])[],
  readsMax: number,
  call: Call,
  isUrgent: (group: number, row: TimedLag) => boolean = () => false,
): Promise<readonly (readonly TimedLag[])[]> {
  const pace = pacer(services);
  const names: PartitionName[] = [];
  const indexes = new Map<string, number[]>();
  for (const offsets of groups) {
    for (const { topic, partition } of offsets) {
      if (!indexes.has(topic)) indexes.set(topic, []);
      indexes.get(topic)![partition] ??= names.push({ topic, partition }) - 1;
    }
    await pace(offsets.length);
  }
  const offsetsAt = async (timestamp: number) => {
    // Each part starts in a turn of its own. It does not wait for earlier parts, whose leader may be silent.
    const parts = [];
    let turn = Promise.resolve();
    for (let at = 0; at < names.length; at += OFFSETS_PER_TURN) {
      if (at > 0) turn = turn.then(() => nextTurn(services.io));
      parts.push(turn.then(() => leaderOffsets(services, names.slice(at, at + OFFSETS_PER_TURN), timestamp, call)));
    }
    return (await Promise.all(parts)).flat().map((row) => row.ok ? row.value : null);
  };
  const [starts, ends] = await Promise.all([offsetsAt(EARLIEST), offsetsAt(LATEST)]);
  const all: TimedLag[][] = [];
  for (const offsets of groups) {
    all.push(offsets.map(({ topic, partition, committed }) => {
      const at = indexes.get(topic)![partition]!;
      const lag = lagOf(committed.offset, ends[at]!);
      const lagMs = lag === 0 ? 0 : null;
      return { topic, partition, committed, startOffset: starts[at]!, endOffset: ends[at]!, lag, lagMs, unreadOffset: null };
    }));
    await pace(offsets.length);
  }
  const behind = inOrderOfReads(all, isUrgent).slice(0, AGES_MAX);
  const ranges = behind.map(({ topic, partition, committed, startOffset, endOffset }) => (
    { topic, partition, from: Math.max(startOffset!, toNumberOrInfinity(committed.offset)), end: endOffset!, skipsAborted: true as const }
  ));
  for (const [at, { ageMs, offset, isInTransaction }] of (await recordTimes.ages(ranges, readsMax, call.deadline)).entries()) {
    Object.assign(behind[at]!, { lagMs: ageMs, unreadOffset: offset, isInTransaction });
  }
  return all;
}

/** Returns the positions with unread offsets. */
function inOrderOfReads(groups: readonly (readonly TimedLag[])[], isUrgent: (group: number, row: TimedLag) => boolean): TimedLag[] {
  const urgent: TimedLag[] = [];
  const others: TimedLag[] = [];
  const byLag = groups.map((rows, group) => ({ rows, group, lag: totalLag(rows) ?? 0 })).sort((a, b) => b.lag - a.lag);
  for (const { rows, group } of byLag) {
    const behind = rows.filter(({ lag, startOffset }) => lag !== null && lag > 0 && startOffset !== null);
    for (const row of behind) (isUrgent(group, row) ? urgent : others).push(row);
  }
  return [...urgent, ...others];
}

/** Number of ages that one call looks up. The others are unknown. */
const AGES_MAX = 50_000;

/** Returns the age of a group's oldest unread record, or null without commits or if the age is unknown in any partition. */
export const oldestMs = (rows: readonly TimedLag[]): number | null =>
  rows.length === 0
    ? null
    : rows.reduce<number | null>((most, { lagMs }) => most === null || lagMs === null ? null : Math.max(most, lagMs), 0);
