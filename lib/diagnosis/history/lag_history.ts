/** The lag of the groups that this node coordinates, for the last hour. Source: docs/decisions/54_history.md. */
import { localGroup, NODE_CALLER, type PartitionName } from "../../broker/mod.ts";
import { toNumberOrInfinity, totalLag } from "../../protocol/mod.ts";
import { type LagSources, offsetsOfGroups, oldestMs, pacer, positionsOf, type TimedLag } from "../lag/positions.ts";
import { isIgnored, type Progress, progressAfter, type Trouble, troubleOf } from "../lag/trouble.ts";
import { KEPT_MS, STEP_MS } from "./samples.ts";

export interface LagPoint {
  readonly atMs: number;
  /** Time until the next sample. A longer distance between two points is a gap. */
  readonly stepMs: number;
  readonly lag: number | null;
  readonly lagMs: number | null;
  readonly producedPerSecond: number | null;
  readonly consumedPerSecond: number | null;
}

interface Sums {
  readonly atMs: number;
  readonly partitions: number;
  readonly committed: number;
  readonly end: number;
}

interface Series {
  /** The fields of all points in the order of `FIELDS`, with NaN for null. Objects would need three times the memory. */
  readonly numbers: number[];
  topics: readonly string[];
  latest: Sums | null;
}

const FIELDS = ["atMs", "stepMs", "lag", "lagMs", "producedPerSecond", "consumedPerSecond"] as const;
/** With more groups or offsets than this, samples become rarer. An hour therefore has about 180,000 points at most, or 9 MB. */
const GROUPS_PER_STEP = 500;
const OFFSETS_PER_STEP = 10_000;
const READS_MAX = 64;
const SAMPLE_MS = 5_000;

/** Returns the number of steps between two samples. */
export const stepsBetweenSamples = (groups: number, offsets: number): number =>
  Math.ceil(Math.max(1, groups / GROUPS_PER_STEP, offsets / OFFSETS_PER_STEP));

const keyOf = ({ topic, partition }: PartitionName): string => `${topic}:${partition}`;

export class LagHistory {
  readonly #sources: LagSources;
  readonly #series = new Map<string, Series>();
  /** By group and partition. Has only the groups of the latest sample. */
  #progress = new Map<string, ReadonlyMap<string, Progress>>();
  /** By group: the partitions that members have got in a rebalance since the latest sample. */
  readonly #started = new Map<string, ReadonlySet<string>>();
  #stepsToSkip = 0;

  constructor(sources: LagSources) {
    this.#sources = sources;
  }

  /** Returns the points of a group, and the topics that they cover. */
  of(groupId: string): { readonly topics: readonly string[]; readonly points: readonly LagPoint[] } {
    const { numbers = [], topics = [] } = this.#series.get(groupId) ?? {};
    const points = Array.from({ length: numbers.length / FIELDS.length }, (_, point) => {
      const values = numbers.slice(point * FIELDS.length, (point + 1) * FIELDS.length);
      return Object.fromEntries(FIELDS.map((name, at) => [name, Number.isNaN(values[at]) ? null : values[at]])) as unknown as LagPoint;
    });
    return { topics, points };
  }

  /** Judges current positions of a group, with the help of the samples. Returns one result for each row. */
  troublesOf(groupId: string, rows: readonly TimedLag[]): readonly (Trouble | null)[] {
    const { settings } = this.#sources.services;
    const progress = this.#progressOf(groupId, isIgnored(groupId, settings.lagIgnoredGroups) ? [] : rows);
    return rows.map(keyOf).map((key) => progress.has(key) ? troubleOf(progress.get(key)!, settings) : null);
  }

  /** Call this after each rebalance. */
  noteRebalance(groupId: string): void {
    if (!this.#progress.has(groupId) || this.#started.get(groupId)?.size) return;
    this.#started.set(groupId, this.#assignedIn(groupId));
  }

  /** Call this once per step. */
  async sample(): Promise<void> {
    if (this.#stepsToSkip-- > 0) return;
    const { services } = this.#sources;
    const { clock, deadlines } = services.io;
    const atMs = Math.round(clock.wall());
    for (const [groupId, { numbers }] of this.#series) {
      // Also removes points that lie in the future because the clock was set back.
      while (Math.abs(atMs - numbers[0]!) > KEPT_MS) numbers.splice(0, FIELDS.length);
      if (numbers.length === 0) this.#series.delete(groupId);
    }
    const ids = services.groups.listLoaded().map(({ groupId }) => groupId);
    if (ids.length === 0) return this.#progress.clear();
    const call = { caller: NODE_CALLER, deadline: deadlines.in("history.lag", SAMPLE_MS) };
    const groups = [...await offsetsOfGroups(services, ids, call)].filter(([, offsets]) => offsets.length > 0);
    const steps = stepsBetweenSamples(ids.length, groups.reduce((sum, [, offsets]) => sum + offsets.length, 0));
    this.#stepsToSkip = steps - 1;
    // Busy groups must not use up the reads. The age at an offset that stands still is read once, and then stays in the cache.
    const standsStill = (group: number, row: TimedLag) =>
      this.#progress.get(groups[group]![0])?.get(keyOf(row))?.latest.offset === row.committed.offset;
    const positions = await positionsOf(this.#sources, groups.map(([, offsets]) => offsets), READS_MAX, call, standsStill);
    const pace = pacer(services);
    const progress = new Map<string, ReadonlyMap<string, Progress>>();
    for (const [at, [groupId]] of groups.entries()) {
      this.#add(groupId, positions[at]!, atMs, steps * STEP_MS);
      progress.set(groupId, this.#progressOf(groupId, positions[at]!));
      await pace(positions[at]!.length);
    }
    this.#progress = progress;
    this.#started.clear();
  }

  #assignedIn(groupId: string): ReadonlySet<string> {
    const topics = localGroup(this.#sources.services, groupId)?.members.flatMap(({ assignment }) => assignment ?? []) ?? [];
    return new Set(topics.flatMap(({ topic, partitions }) => partitions.map((partition) => keyOf({ topic, partition }))));
  }

  /** Omits partitions without a leader, because no consumer can advance in them. */
  #progressOf(groupId: string, rows: readonly TimedLag[]): ReadonlyMap<string, Progress> {
    const { services } = this.#sources;
    const atMs = services.io.clock.wall();
    const assigned = this.#assignedIn(groupId);
    const earlier = this.#progress.get(groupId);
    const progress = new Map<string, Progress>();
    for (const row of rows) {
      const { committed, endOffset, lagMs, isInTransaction = false } = row;
      if (endOffset === null) continue;
      const key = keyOf(row);
      const member = { isAssigned: assigned.has(key), hasStarted: this.#started.get(groupId)?.has(key) ?? false };
      const now = { atMs, offset: toNumberOrInfinity(committed.offset), endOffset, lagMs, isInTransaction, ...member };
      progress.set(key, progressAfter(earlier?.get(key), now));
    }
    return progress;
  }

  #add(groupId: string, rows: readonly TimedLag[], atMs: number, stepMs: number): void {
    const series = this.#series.get(groupId) ?? { numbers: [], topics: [], latest: null };
    this.#series.set(groupId, series);
    const lag = totalLag(rows);
    const end = rows.reduce((sum, { endOffset }) => sum + (endOffset ?? 0), 0);
    const [before, now] = [series.latest, lag === null ? null : { atMs, partitions: rows.length, end, committed: end - lag }];
    const rate = (sum: "end" | "committed"): number | null => {
      // A new partition or a reset of offsets changes the sums, but is not traffic.
      if (now === null || before?.partitions !== now.partitions || now[sum] < before[sum] || atMs <= before.atMs) return null;
      return (now[sum] - before[sum]) * 1_000 / (atMs - before.atMs);
    };
    const point = { atMs, stepMs, lag, lagMs: oldestMs(rows), producedPerSecond: rate("end"), consumedPerSecond: rate("committed") };
    series.numbers.push(...FIELDS.map((name) => point[name] ?? NaN));
    series.topics = [...new Set(rows.map(({ topic }) => topic))];
    series.latest = now;
  }
}
