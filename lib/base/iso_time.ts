/** Reads and prints dates and times as in ISO 8601, with nanoseconds and with years far beyond the range of `Date`. */

export const SECONDS_PER_DAY = 86_400;
const MS_PER_DAY = 1000 * SECONDS_PER_DAY;
/** The Gregorian calendar repeats after 400 years. */
const CYCLE = { years: 400, days: 146_097 };

export interface IsoTime {
  /** Days since 1970. Null if the text has no date. */
  readonly days: number | null;
  /** Seconds since midnight, minus the offset of the zone. Null if the text has no time of day. */
  readonly seconds: number | null;
  readonly nanoseconds: number;
  readonly hasZone: boolean;
}

const DATE = /^(\d{4}|[+-]\d{4,9})-(\d\d)-(\d\d)(?:[T ](?=\d)|$)/;
const TIME = /^([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,9})0{0,30})?)?(Z|([+-])([01]\d|2[0-3])(?::?([0-5]\d))?)?$/;

/** Reads a date, a time of day, or both. Returns null for other text, and for a date or time that does not exist. */
export function parseIsoTime(text: string): IsoTime | null {
  const date = DATE.exec(text);
  const days = date && daysOf(Number(date[1]), Number(date[2]), Number(date[3]));
  if (date !== null && days === null) return null;
  if (date?.[0] === text) return { days, seconds: null, nanoseconds: 0, hasZone: false };
  const time = TIME.exec(text.slice(date?.[0].length));
  if (time === null) return null;
  const [, hour, minute, second = 0, fraction = "", zone, sign, zoneHour = 0, zoneMinute = 0] = time;
  const offset = (sign === "-" ? -1 : 1) * (Number(zoneHour) * 60 + Number(zoneMinute));
  const seconds = (Number(hour) * 60 + Number(minute) - offset) * 60 + Number(second);
  return { days, seconds, nanoseconds: Number(fraction.padEnd(9, "0")), hasZone: zone !== undefined };
}

function daysOf(year: number, month: number, day: number): number | null {
  const cycles = Math.floor((year - 2000) / CYCLE.years);
  const date = new Date(Date.UTC(year - cycles * CYCLE.years, month - 1, day));
  return date.getUTCMonth() === month - 1 ? date.getTime() / MS_PER_DAY + cycles * CYCLE.days : null;
}

/** Returns a date such as 2026-01-31. A year outside of 0 to 9999 has a sign and at least six digits. */
export function printIsoDate(days: number): string {
  const cycles = Math.floor(days / CYCLE.days);
  const text = new Date((days - cycles * CYCLE.days) * MS_PER_DAY).toISOString();
  const year = Number(text.slice(0, 4)) + cycles * CYCLE.years;
  const sign = year < 0 ? "-" : year > 9999 ? "+" : "";
  return sign + String(Math.abs(year)).padStart(sign ? 6 : 4, "0") + text.slice(4, 10);
}
