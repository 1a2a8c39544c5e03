/** Converts the values of logical types to and from the text that people write. Never rounds. Source: "Logical Types" in the specification. */

import { Buffer } from "node:buffer";
import { parseIsoTime, printIsoDate, SECONDS_PER_DAY } from "../../base/mod.ts";
import { InvalidPayload } from "../format.ts";
import type { JsonObject } from "../json_text.ts";
import { guidText } from "../schema_id.ts";
import { BinaryReader, BinaryWriter } from "./binary.ts";

/** `Raw` is the value of the underlying type. */
export interface Logical<Raw> {
  /** The kind of JSON value that shows the text. */
  readonly shownAs: "number" | "string";
  /** Returns undefined if the value is not valid for this type. */
  print(raw: Raw): string | undefined;
  /** Returns the value, or a description of the expected text. */
  parse(text: string): Raw | string;
}

/** Converting a longer decimal would take too long. PostgreSQL has the same limit for the precision of a column. */
const DIGITS_MAX = 1000;
const DECIMAL_BYTES_MAX = 416;
const isInt = (value: unknown): value is number => typeof value === "number" && value === (value | 0);

/** Returns the logical type of an int or long, or undefined if it has no valid one. */
export function logicalOfInteger(kind: string, { logicalType }: JsonObject): Logical<bigint> | undefined {
  return typeof logicalType === "string" ? INTEGER_TYPES.get(`${kind} ${logicalType}`) : undefined;
}

/** Returns the logical type of bytes, or of a fixed type with `size`. Returns undefined if it has no valid one. */
export function logicalOfBytes({ logicalType, precision, scale = 0 }: JsonObject, size?: number): Logical<Buffer> | undefined {
  if (logicalType === "uuid" && size === 16) return UUID;
  if (logicalType === "duration" && size === 12) return DURATION;
  if (logicalType === "big-decimal" && size === undefined) return BIG_DECIMAL;
  if (logicalType !== "decimal" || !isInt(precision) || !isInt(scale) || precision < 1 || scale < 0 || scale > precision) return undefined;
  return size === undefined || precision <= Math.log10(2) * (8 * size - 1) ? decimal(precision, scale, size) : undefined;
}

function decimal(precision: number, scale: number, size: number | undefined): Logical<Buffer> {
  const digitsMax = Math.min(precision, DIGITS_MAX);
  return {
    shownAs: "number",
    print: (bytes) => printDecimal(bytes, scale, digitsMax),
    parse(text) {
      const number = parseDecimal(text);
      if (number === null) return "a decimal number such as 129.99";
      const zeros = number.digits === "" ? 0 : scale - number.scale;
      if (zeros < 0 && /[1-9]/.test(number.digits.slice(zeros))) return `a decimal with at most ${scale} digits after the point`;
      if (number.digits.length + zeros > digitsMax) return `a decimal with at most ${digitsMax} digits, ${scale} of them after the point`;
      return twosComplement(number.isNegative, zeros < 0 ? number.digits.slice(0, zeros) : number.digits + "0".repeat(zeros), size);
    },
  };
}

/** Each value has its own scale, which follows its digits. */
const BIG_DECIMAL: Logical<Buffer> = {
  shownAs: "number",
  print(bytes) {
    const reader = new BinaryReader(bytes, () => NO_BIG_DECIMAL);
    try {
      const text = printDecimal(reader.take(reader.int()), reader.int(), DIGITS_MAX);
      return reader.remaining === 0 ? text : undefined;
    } catch (error) {
      if (error !== NO_BIG_DECIMAL) throw error;
      return undefined;
    }
  },
  parse(text) {
    const number = parseDecimal(text);
    if (number === null || number.digits.length > DIGITS_MAX || !isInt(number.scale)) {
      return `a decimal number such as 129.99, with at most ${DIGITS_MAX} digits`;
    }
    const writer = new BinaryWriter();
    writer.bytes(twosComplement(number.isNegative, number.digits));
    writer.long(number.scale);
    return writer.written;
  },
};
/** A new error for each value would be slow. */
const NO_BIG_DECIMAL = new InvalidPayload();

/** Returns the digits without leading zeros, and how many places they are shifted to the right. */
function parseDecimal(text: string): { isNegative: boolean; digits: string; scale: number } | null {
  const match = text.length > 3 * DIGITS_MAX ? null : /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d{1,10}))?$/i.exec(text);
  if (match === null) return null;
  const [, sign, whole, fraction = "", exponent = 0] = match;
  return { isNegative: sign === "-", digits: (whole + fraction).replace(/^0+/, ""), scale: fraction.length - Number(exponent) };
}

function printDecimal(bytes: Buffer, scale: number, digitsMax: number): string | undefined {
  if (bytes.length === 0 || bytes.length > DECIMAL_BYTES_MAX) return undefined;
  const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x${bytes.toString("hex")}`));
  const [sign, digits] = unscaled < 0n ? ["-", String(-unscaled)] : ["", String(unscaled)];
  if (digits.length > digitsMax) return undefined;
  if (scale === 0) return sign + digits;
  if (scale < 0 || scale > DIGITS_MAX) return `${sign}${digits}e${-scale}`;
  return `${sign}${digits.slice(0, -scale) || "0"}.${digits.slice(-scale).padStart(scale, "0")}`;
}

/** Returns the shortest bytes of an integer, or `size` bytes. */
function twosComplement(isNegative: boolean, digits: string, size?: number): Buffer {
  const value = isNegative ? -BigInt(digits) : BigInt(digits);
  const length = ((value < 0n ? ~value : value).toString(2).length >> 3) + 1;
  const bytes = Buffer.alloc(size ?? length, value < 0n ? 0xff : 0);
  bytes.write(BigInt.asUintN(8 * length, value).toString(16).padStart(2 * length, "0"), bytes.length - length, "hex");
  return bytes;
}

const UUID: Logical<Buffer> = {
  shownAs: "string",
  print: guidText,
  parse: (text) =>
    /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)
      ? Buffer.from(text.replaceAll("-", ""), "hex")
      : 'a UUID such as "123e4567-e89b-12d3-a456-426614174000"',
};

const PERIOD =
  /^P(?!$)(?:(\d{1,10})Y)?(?:(\d{1,10})M)?(?:(\d{1,10})D)?(?:T(?!$)(?:(\d{1,10})H)?(?:(\d{1,10})M)?(?:(\d{1,10})(?:\.(\d{1,3})0{0,6})?S)?)?$/;

/** Months, days and milliseconds, as in ISO 8601. */
const DURATION: Logical<Buffer> = {
  shownAs: "string",
  print: (bytes) => `P${bytes.readUInt32LE(0)}M${bytes.readUInt32LE(4)}DT${bytes.readUInt32LE(8) / 1000}S`,
  parse(text) {
    const match = PERIOD.exec(text);
    if (match === null) return 'a duration such as "P1M2DT3.004S", in whole milliseconds';
    const at = (group: number) => Number(match[group] ?? 0);
    const parts = [at(1) * 12 + at(2), at(3), ((at(4) * 60 + at(5)) * 60 + at(6)) * 1000 + Number((match[7] ?? "").padEnd(3, "0"))];
    if (parts.some((part) => part >= 2 ** 32)) return `a duration with fewer than ${2 ** 32} months, days and milliseconds each`;
    const bytes = Buffer.alloc(12);
    parts.forEach((part, index) => bytes.writeUInt32LE(part, 4 * index));
    return bytes;
  },
};

const DATE: Logical<bigint> = {
  shownAs: "string",
  print: (days) => printIsoDate(Number(days)),
  parse(text) {
    const { days = null, seconds } = parseIsoTime(text) ?? {};
    if (days === null || seconds !== null) return 'a date that exists, such as "2026-01-31"';
    return isInt(days) ? BigInt(days) : "a date in the range of int";
  },
};

const TIME_FORMS = {
  "time": { hasDate: false, hasZone: false, expected: 'a time of day such as "12:30:00"' },
  "timestamp": { hasDate: true, hasZone: true, expected: 'a date and time that exist, with a zone, such as "2026-01-31T12:30:00Z"' },
  "local": { hasDate: true, hasZone: false, expected: 'a date and time that exist, without a zone, such as "2026-01-31T12:30:00"' },
};

/** @param digits of the fraction of a second. */
function time(form: keyof typeof TIME_FORMS, digits: number): Logical<bigint> {
  const { hasDate, hasZone, expected } = TIME_FORMS[form];
  const [perSecond, unitNs] = [10 ** digits, 10 ** (9 - digits)];
  const perDay = BigInt(SECONDS_PER_DAY * perSecond);
  return {
    shownAs: "string",
    print(value) {
      const ofDay = (value % perDay + perDay) % perDay;
      if (!hasDate && ofDay !== value) return undefined;
      const units = Number(ofDay);
      const part = (seconds: number) => String(Math.floor(units / perSecond / seconds) % 60).padStart(2, "0");
      const clock = `${part(3600)}:${part(60)}:${part(1)}.${String(units % perSecond).padStart(digits, "0")}`;
      return hasDate ? `${printIsoDate(Number((value - ofDay) / perDay))}T${clock}${hasZone ? "Z" : ""}` : clock;
    },
    parse(text) {
      const given = parseIsoTime(text);
      if (given === null || given.seconds === null || (given.days !== null) !== hasDate || given.hasZone !== hasZone) return expected;
      if (given.nanoseconds % unitNs !== 0) return `a time with at most ${digits} digits after the point`;
      const value = BigInt(given.days ?? 0) * perDay + BigInt(given.seconds * perSecond + given.nanoseconds / unitNs);
      return BigInt.asIntN(64, value) === value ? value : "a time in the range of long";
    },
  };
}

const INTEGER_TYPES = new Map([
  ["int date", DATE],
  ["int time-millis", time("time", 3)],
  ["long time-micros", time("time", 6)],
  ["long timestamp-millis", time("timestamp", 3)],
  ["long timestamp-micros", time("timestamp", 6)],
  ["long timestamp-nanos", time("timestamp", 9)],
  ["long local-timestamp-millis", time("local", 3)],
  ["long local-timestamp-micros", time("local", 6)],
  ["long local-timestamp-nanos", time("local", 9)],
]);
