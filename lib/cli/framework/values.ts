/** Parses and formats durations, sizes, times and positions in a log. */
import { type Int64, parseInt64 } from "../../protocol/mod.ts";
import type { Position } from "../../client/mod.ts";
import { UsageError } from "./exit.ts";

const DURATION_UNITS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const SIZE_UNITS: Readonly<Record<string, number>> = {
  "": 1,
  b: 1,
  k: 1024,
  kib: 1024,
  kb: 1000,
  m: 1024 ** 2,
  mib: 1024 ** 2,
  mb: 1000 ** 2,
  g: 1024 ** 3,
  gib: 1024 ** 3,
  gb: 1000 ** 3,
  t: 1024 ** 4,
  tib: 1024 ** 4,
  tb: 1000 ** 4,
};

/** Parses a duration such as `1h30m` to milliseconds; null if it is invalid. */
export function parseDuration(text: string): number | null {
  if (!/^(?:\d+(?:\.\d+)?(?:ms|s|m|h|d))+$/.test(text)) return null;
  let ms = 0;
  for (const [, number, unit] of text.matchAll(/(\d+(?:\.\d+)?)(ms|s|m|h|d)/g)) ms += Number(number) * DURATION_UNITS[unit!]!;
  return Number.isSafeInteger(Math.round(ms)) ? Math.round(ms) : null;
}

/** Parses a size such as `64KiB` to bytes; null if it is invalid. */
export function parseSize(text: string): number | null {
  const match = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(text);
  const unit = match && SIZE_UNITS[match[2]!.toLowerCase()];
  if (!match || unit === undefined) return null;
  const bytes = Math.round(Number(match[1]) * unit!);
  return Number.isSafeInteger(bytes) ? bytes : null;
}

export const TIME_FORM = "2026-01-31T12:00:00Z, @1767225600000 (milliseconds since 1970) or 15m (that long ago)";

/** Parses a time to milliseconds since 1970; null if it is invalid. A time without a time zone is local. */
export function parseTime(text: string, nowMs: number): Int64 | null {
  if (/^@\d+$/.test(text)) return parseInt64(text.slice(1));
  const ago = parseDuration(text);
  if (ago !== null) return nowMs - ago;
  if (!/^\d{4}-\d{2}-\d{2}(?:[T ]\d{2}:\d{2}(?::\d{2}(?:\.\d+)?)?(?:Z|[+-]\d{2}:?\d{2})?)?$/.test(text)) return null;
  // `Date.parse` moves February 30 into March, and reads a date without a time as UTC.
  if (dayProblem(text) !== null) return null;
  const date = text.slice(0, 10);
  const ms = Date.parse(text === date ? `${date}T00:00` : text.replace(" ", "T"));
  return Number.isNaN(ms) ? null : ms;
}

/** Returns a message if the text begins with a date whose day is not in its month. Otherwise returns null. */
function dayProblem(text: string): string | null {
  const [, month, day] = /^(\d{4}-(?:0[1-9]|1[0-2]))-(\d{2})/.exec(text) ?? [];
  if (month === undefined) return null;
  const last = new Date(`${month}-01`);
  last.setUTCMonth(last.getUTCMonth() + 1, 0);
  const days = last.getUTCDate();
  return Number(day) >= 1 && Number(day) <= days ? null : `this date does not exist, choose a day from 01 to ${days}`;
}

/** Returns the error for a flag whose text `parseTime` has refused. @param accepted description of the values of the flag. */
export function invalidTime(flag: string, text: string, accepted: string): UsageError {
  return new UsageError(`Invalid "${flag} ${text}": ${dayProblem(text) ?? `accepted are ${accepted}`}`);
}

/** A position in a partition: an offset, a time, the start or end of the log, or a number of records before the end. */
export type OffsetSpec = Position | { readonly last: number };

export const OFFSET_SPEC_FORM = `earliest, latest, an offset, -N (the last N records), or a time: ${TIME_FORM}`;

/** Parses a position such as `earliest`, an offset or a time. @throws {UsageError} if the text is invalid. */
export function parseOffsetSpec(flag: string, text: string, nowMs: number): OffsetSpec {
  if (text === "earliest" || text === "beginning" || text === "start") return "earliest";
  if (text === "latest" || text === "end") return "latest";
  if (/^\d{1,15}$/.test(text)) return Number(text);
  if (/^-\d{1,15}$/.test(text)) return { last: Number(text.slice(1)) };
  const timestamp = parseTime(text, nowMs);
  if (timestamp === null) throw invalidTime(flag, text, OFFSET_SPEC_FORM);
  return { timestamp };
}

/** Parses `NAME=VALUE` pairs. @throws {UsageError} */
export function parsePairs(flag: string, texts: readonly string[]): readonly (readonly [name: string, value: string])[] {
  return texts.map((text) => {
    const at = text.indexOf("=");
    if (at < 1) throw new UsageError(`Invalid "${`${flag} ${text}`.trim()}": write ${`${flag} NAME=VALUE`.trim()}`);
    return [text.slice(0, at), text.slice(at + 1)] as const;
  });
}

/** Parses `NAME=VALUE` pairs of settings, whose values may have units. @throws {UsageError} */
export const parseSettings = (flag: string, texts: readonly string[]): readonly (readonly [name: string, value: string])[] =>
  parsePairs(flag, texts).map(([name, value]) => [name, withoutUnit(name, value)]);

/** Milliseconds in the unit of a setting, by the end of its name. */
const SETTING_UNITS = [[/\.ms(?:\.max)?$/, 1], [/\.seconds$/, 1000], [/\.minutes$/, 60_000], [/\.hours$/, 3_600_000]] as const;
const SIZE_SETTING = /\bbytes\b|\.size$|\.throttled\.rate$/;

/**
 * Converts a value such as `7d` or `1GiB` to the number that the setting expects. Returns all other values unchanged, so that the broker
 * explains invalid ones.
 */
export function withoutUnit(name: string, value: string): string {
  if (!/[a-z]$/i.test(value)) return value;
  const unitMs = SETTING_UNITS.find(([ending]) => ending.test(name))?.[1];
  if (unitMs === undefined) return String((SIZE_SETTING.test(name) ? parseSize(value) : null) ?? value);
  const ms = parseDuration(value);
  return ms !== null && ms % unitMs === 0 ? String(ms / unitMs) : value;
}

/** Parses `orders` or `orders:0,3-5`. For `orders`, the returned partitions are null, which means all. @throws {UsageError} */
export function parseTopicPartitions(
  flag: string,
  text: string,
): { readonly topic: string; readonly partitions: readonly number[] | null } {
  const match = /^([^:]+)(?::(.+))?$/.exec(text);
  if (!match) throw new UsageError(`Invalid "${flag} ${text}": write TOPIC or TOPIC:PARTITION,…`);
  return { topic: match[1]!, partitions: match[2] === undefined ? null : parsePartitions(`${flag} ${text}`, match[2]) };
}

/** Maximum number of partitions in one flag. A larger number is probably a typing error. */
const PARTITIONS_MAX = 100_000;

/** Parses `0,3-5` to 0, 3, 4, 5. @throws {UsageError} */
export function parsePartitions(where: string, text: string): readonly number[] {
  const partitions = new Set<number>();
  for (const part of text.split(",")) {
    const match = /^(\d{1,9})(?:-(\d{1,9}))?$/.exec(part);
    const from = Number(match?.[1]);
    const to = Number(match?.[2] ?? match?.[1]);
    if (!match || to < from || to - from >= PARTITIONS_MAX) {
      throw new UsageError(`Invalid "${where}": partitions are written 0,3-5`);
    }
    for (let partition = from; partition <= to; partition++) partitions.add(partition);
  }
  return [...partitions].sort((a, b) => a - b);
}

/** Formats a time as ISO 8601 in UTC; `-` for Kafka's -1 (no time). */
export function timeText(ms: Int64): string {
  return ms < 0 || ms > 8.64e15 ? "-" : new Date(Number(ms)).toISOString();
}

/** Quotes a word for a POSIX shell, if necessary. */
export const shellWord = (word: string): string => /^[\w.,:=@/+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
