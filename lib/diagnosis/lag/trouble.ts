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
  /** Whether a rebalance has given the partition to a member since the previous observation. */
  readonly hasStarted: boolean;
  /** Whether an open transaction hides the oldest unread record from `read_committed`. */
  readonly isInTransaction: boolean;
}

/** The starts of members at the same unread record. A consumer that crashes there is rarely a member when it is observed. */
interface Starts {
  readonly count: number;
  readonly firstAtMs: number;
  readonly lastAtMs: number;
}

const CRASH_LOOP_STARTS = 3;
/** Longest pause in a series of starts. Kubernetes waits up to five minutes before a restart. */
const START_PAUSE_MS = 360_000;

/** The summary of all observations of a partition. */
export interface Progress {
  readonly latest: Observation;
  /** Time for which members have had unread records at the latest offset. */
  readonly stalledMs: number;
  readonly starts: Starts | null;
  /** The group has read all records that had arrived by this time. */
  readonly readUntilMs: number;
  /** `readUntilMs` advances when the group reaches the end offset of this observation. */
  readonly goal: Observation;
}

const canAdvance = ({ lagMs, isInTransaction }: Observation): boolean => lagMs !== 0 && !isInTransaction;
const hasWork = (seen: Observation): boolean => seen.isAssigned && canAdvance(seen);

function startsAfter({ starts, latest }: Progress, { atMs, offset, hasStarted }: Observation): Starts | null {
  if (offset !== latest.offset || !canAdvance(latest)) return null;
  const recent = starts !== null && atMs - starts.lastAtMs <= START_PAUSE_MS ? starts : null;
  return hasStarted ? { count: (recent?.count ?? 0) + 1, firstAtMs: recent?.firstAtMs ?? atMs, lastAtMs: atMs } : recent;
}

export function progressAfter(before: Progress | undefined, now: Observation): Progress {
  const fresh = { latest: now, stalledMs: 0, starts: null, goal: now };
  if (now.lagMs === 0) return { ...fresh, readUntilMs: now.atMs };
  if (before === undefined || now.offset < before.latest.offset) return { ...fresh, readUntilMs: -Infinity };
  const { latest, goal } = before;
  const waitedMs = hasWork(latest) && hasWork(now) ? now.atMs - latest.atMs : 0;
  const stalledMs = now.offset === latest.offset ? before.stalledMs + waitedMs : 0;
  const next = { ...before, latest: now, stalledMs, starts: startsAfter(before, now) };
  return now.offset >= goal.endOffset ? { ...next, goal: now, readUntilMs: goal.atMs } : next;
}

export function troubleOf(
  { latest, stalledMs, starts, readUntilMs }: Progress,
  limits: Pick<BrokerSettings, "lagStuckMs" | "lagBehindMs">,
): Trouble | null {
  if (latest.lagMs === null) return null;
  // A record that has just arrived can have an old timestamp.
  const unreadMs = Math.min(latest.lagMs, latest.atMs - readUntilMs);
  const crashingMs = starts !== null && starts.count >= CRASH_LOOP_STARTS ? starts.lastAtMs - starts.firstAtMs : 0;
  const stuckMs = Math.max(crashingMs, hasWork(latest) ? stalledMs : 0);
  if (Math.min(stuckMs, unreadMs) >= limits.lagStuckMs) return "stuck";
  return unreadMs >= limits.lagBehindMs ? "far-behind" : null;
}

/** @param patterns the setting `lag.ignored.groups`. */
export const isIgnored = (groupId: string, patterns: readonly string[]): boolean => patterns.some((pattern) => matches(groupId, pattern));

/** A `*` matches any text. A regular expression could need minutes for a long id. */
function matches(text: string, pattern: string): boolean {
  const [first = "", ...middle] = pattern.split("*");
  const last = middle.pop();
  if (last === undefined) return text === first;
  let from = first.length;
  for (const part of middle) {
    const at = text.indexOf(part, from);
    if (at < 0) return false;
    from = at + part.length;
  }
  return text.startsWith(first) && text.slice(from).endsWith(last);
}
