/** Formats numbers and times. Null and undefined become a dash. */
import type { Int64 } from "./api.ts";
import { zone } from "./preferences.ts";

const NONE = "–";
const exact = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

/** Returns all digits: `1,234,567`. */
export const formatCount = (value: Int64 | bigint | null | undefined): string =>
  value === null || value === undefined ? NONE : exact.format(typeof value === "string" ? BigInt(value) : value);

/** Returns three digits, for rates and axes: `1.23M`. */
export const formatCompact = (value: number | null | undefined): string =>
  value === null || value === undefined ? NONE : compact.format(value);

/** Returns `1 topic` or `2 topics`. */
export const plural = (count: Int64 | bigint, noun: string): string => `${formatCount(count)} ${noun}${Number(count) === 1 ? "" : "s"}`;

export function formatBytes(bytes: Int64 | null | undefined): string {
  if (bytes === null || bytes === undefined) return NONE;
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
  let [value, unit] = [Number(bytes), 0];
  for (; Math.abs(value) >= 1_000 && unit < units.length - 1; unit++) value /= 1024;
  return `${short.format(Math.abs(value) < 1 && unit > 0 ? Math.round(value * 100) / 100 : value)} ${units[unit]}`;
}

/** Returns `250 ms`, `1.5 s` or `2 h 5 min`. */
export function formatDuration(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return NONE;
  if (ms < 1_000) return `${short.format(ms)} ms`;
  if (ms < 60_000) return `${short.format(Math.round(ms / 100) / 10)} s`;
  const [large, largeMs, small, smallMs] = ms < 3_600_000
    ? ["min", 60_000, "s", 1_000]
    : ms < 86_400_000
    ? ["h", 3_600_000, "min", 60_000]
    : ["d", 86_400_000, "h", 3_600_000];
  const rest = Math.floor(ms % largeMs / smallMs);
  return `${formatCount(Math.floor(ms / largeMs))} ${large}${rest === 0 ? "" : ` ${rest} ${small}`}`;
}

/** Returns the minutes by which the chosen zone is ahead of UTC. */
const offsetMinutes = (ms: number): number => zone.value === "utc" ? 0 : -new Date(ms).getTimezoneOffset();

/** Returns the name of the chosen zone: `UTC` or `UTC+5:30`. */
export function zoneName(ms: number = Date.now()): string {
  const offset = offsetMinutes(ms);
  const [hours, minutes] = [Math.floor(Math.abs(offset) / 60), Math.abs(offset) % 60];
  return offset === 0 ? "UTC" : `UTC${offset < 0 ? "−" : "+"}${hours}${minutes === 0 ? "" : `:${String(minutes).padStart(2, "0")}`}`;
}

/** Returns `2026-01-02T03:04:05.678` in the chosen zone, as an input of type `datetime-local` needs it. */
export const timeToInput = (ms: number): string => new Date(ms + offsetMinutes(ms) * 60_000).toISOString().slice(0, -1);

/** Returns the milliseconds for the value of an input of type `datetime-local`, or NaN. */
export const timeFromInput = (text: string): number => Date.parse(zone.value === "utc" ? `${text}Z` : text);

const YEAR_9999_MS = Date.UTC(9999, 0);

/** Returns `2026-01-02 03:04:05 UTC+1`. A timestamp that is no date keeps its digits. */
export function formatTime(time: Int64 | null | undefined, { withMs = false, withZone = true } = {}): string {
  if (time === null || time === undefined || time === -1) return NONE;
  if (typeof time === "string" || time < 0 || time > YEAR_9999_MS) return String(time);
  return timeToInput(time).replace("T", " ").slice(0, withMs ? 23 : 19) + (withZone ? ` ${zoneName(time)}` : "");
}
