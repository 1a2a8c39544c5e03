/** Decides whether a group is stuck or far behind in a partition. Only computes with values. Source: docs/decisions/90_lag_trouble.md. */
import type { BrokerSettings } from "../../config/mod.ts";

/** The more urgent kind comes first. */
export const TROUBLES = ["stuck", "far-behind"] as const;
export type Trouble = typeof TROUBLES[number];

/** The state of a group in one partition at one time. */
export interface Observation {
  readonly atMs: number;
  readonly offset: number;
  readonly endOffset: number;
  /** Age of the oldest unread record by its timestamp. 0 if there is none, and null if it is unknown. */
  readonly lagMs: number | null;
  /** Whether the partition belongs to a member. */
  readonly isAssigned: boolean;
}

/** The summary of all observations of a partition. */
export interface Progress {
  readonly latest: Observation;
  /** Time for which members have had unread records at the latest offset. */
  readonly stalledMs: number;
  /** The group has read all records that had arrived by this time. */
  readonly readUntilMs: number;
  /** `readUntilMs` advances when the group reaches the end offset of this observation. */
  readonly goal: Observation;
}

const hasWork = ({ isAssigned, lagMs }: Observation): boolean => isAssigned && lagMs !== 0;

export function progressAfter(before: Progress | undefined, now: Observation): Progress {
  const fresh = { latest: now, stalledMs: 0, goal: now };
  if (now.lagMs === 0) return { ...fresh, readUntilMs: now.atMs };
  if (before === undefined || now.offset < before.latest.offset) return { ...fresh, readUntilMs: -Infinity };
  const { latest, goal } = before;
  const waitedMs = hasWork(latest) && hasWork(now) ? now.atMs - latest.atMs : 0;
  const stalledMs = now.offset === latest.offset ? before.stalledMs + waitedMs : 0;
  return now.offset >= goal.endOffset ? { ...fresh, stalledMs, readUntilMs: goal.atMs } : { ...before, latest: now, stalledMs };
}

export function troubleOf(
  { latest, stalledMs, readUntilMs }: Progress,
  limits: Pick<BrokerSettings, "lagStuckMs" | "lagBehindMs">,
): Trouble | null {
  if (latest.lagMs === null) return null;
  // A record that has just arrived can have an old timestamp.
  const unreadMs = Math.min(latest.lagMs, latest.atMs - readUntilMs);
  if (latest.isAssigned && Math.min(stalledMs, unreadMs) >= limits.lagStuckMs) return "stuck";
  return unreadMs >= limits.lagBehindMs ? "far-behind" : null;
}

/** @param patterns the setting `lag.ignored.groups`. */
export const isIgnored = (groupId: string, patterns: readonly string[]): boolean =>
  patterns.some((pattern) => pattern.endsWith("*") ? groupId.startsWith(pattern.slice(0, -1)) : groupId === pattern);
