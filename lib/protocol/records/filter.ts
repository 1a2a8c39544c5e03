/** Decides whether a record matches a search. The HTTP API and the command line share this filter. A filter is never executed as code. */
import { isExactNumber, mayHaveInexactNumber, significantDigits } from "../exact_json.ts";
import { compareIsoTimes, parseIsoTime } from "../iso_time.ts";
import { expandedLength, foldsTooMuch, WIDE_RANGES_MAX } from "../regex_cost.ts";
import { type Comparison, JSON_NUMBER, parseComparison } from "./comparison.ts";
import type { RecordHeader } from "./record.ts";

export const RECORD_PARTS = ["all", "key", "value", "headers"] as const;
export const FILTER_LENGTH_MAX = 256;

/** Conditions of a search. A record must meet all of them. */
export interface FilterTerms {
  readonly contains?: string | undefined;
  /** In RE2 syntax. */
  readonly regex?: string | undefined;
  /** Comparison of a JSON field, for example `customer.id=7`. */
  readonly field?: string | undefined;
  readonly in?: typeof RECORD_PARTS[number] | undefined;
}

export interface FilteredRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

export interface RecordFilter {
  /** Returns false if no record of a decompressed batch can match. Much faster than decoding the records. */
  mayMatch(records: Uint8Array): boolean;
  /** Returns the work for `matches`, in steps of roughly 50 ns at most. A server uses it to refuse records that would block it. */
  cost(record: FilteredRecord): number;
  /** @param onUnreadable called if the record does not match only because a comparison cannot read its value, or the searched key, as JSON. */
  matches(record: FilteredRecord, onUnreadable?: () => void): boolean;
}

export class InvalidFilter extends Error {
  override readonly name = "InvalidFilter";

  constructor(readonly term: "contains" | "regex" | "field", readonly accepted: string) {
    super(`Cannot search with this "${term}": it must be ${accepted}`);
  }
}

interface Condition {
  readonly stepsPerByte: number;
  test(bytes: Uint8Array): boolean | "unreadable";
}

/** @throws {InvalidFilter} */
export async function compileFilter(terms: FilterTerms): Promise<RecordFilter> {
  for (const term of ["contains", "regex", "field"] as const) {
    if ((terms[term]?.length ?? 0) > FILTER_LENGTH_MAX) throw new InvalidFilter(term, `at most ${FILTER_LENGTH_MAX} characters long`);
  }
  const substring = terms.contains ? containing(terms.contains) : null;
  const conditions = [substring, terms.field ? comparing(terms.field) : null, terms.regex ? await matching(terms.regex) : null]
    .filter((condition) => condition !== null);
  const stepsPerByte = conditions.reduce((sum, condition) => sum + condition.stepsPerByte, 0);
  const where = terms.in ?? "all";
  return {
    mayMatch: (records) => substring === null || substring.test(records) === true,
    cost: (record) => stepsPerByte && stepsPerByte * partsOf(record, where).reduce((sum, part) => sum + part.length + 1, 0),
    matches(record, onUnreadable) {
      // Most keys and headers are plain text, and the user expects no fields there.
      const expectsJson = where === "key" ? record.key : where === "headers" ? null : record.value;
      let isUnreadable = false;
      for (const { test } of conditions) {
        let isUnknown = false;
        const isMet = partsOf(record, where).some((part) => {
          const result = test(part);
          isUnknown ||= result === "unreadable" && part === expectsJson;
          return result === true;
        });
        if (!isMet && !isUnknown) return false;
        isUnreadable ||= !isMet;
      }
      if (isUnreadable) onUnreadable?.();
      return !isUnreadable;
    },
  };
}

function partsOf({ key, value, headers }: FilteredRecord, where: typeof RECORD_PARTS[number]): Uint8Array[] {
  const parts = where === "all" ? [key, value] : where === "key" ? [key] : where === "value" ? [value] : [];
  if (where === "all" || where === "headers") { for (const header of headers) parts.push(Buffer.from(header.key), header.value); }
  return parts.filter((part) => part !== null);
}

const utf8 = new TextDecoder();
/** Converts a part of a record to the text that regular expressions and comparisons see. */
const textOf = (bytes: Uint8Array): string => utf8.decode(bytes);

function containing(text: string): Condition {
  const needle = Buffer.from(text);
  return { stepsPerByte: 0, test: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(needle) };
}

/** Maximum number of instructions of a compiled expression. Matching takes up to one step for each instruction and byte. */
const PROGRAM_SIZE_MAX = 1_000;

async function matching(source: string): Promise<Condition> {
  if (foldsTooMuch(source)) {
    throw new InvalidFilter("regex", `case-sensitive, or have at most ${WIDE_RANGES_MAX} ranges of characters beyond U+07FF`);
  }
  const { RE2JS, RE2JSSyntaxException } = await import("re2js");
  try {
    // The compilation of a large program alone can take a second, and hundreds of megabytes.
    const pattern = expandedLength(source) > 2 * PROGRAM_SIZE_MAX ? null : RE2JS.compile(source);
    if (pattern === null || pattern.programSize() > PROGRAM_SIZE_MAX) {
      throw new InvalidFilter("regex", "a simpler expression, with fewer repetitions");
    }
    return { stepsPerByte: pattern.programSize(), test: (bytes) => pattern.test(textOf(bytes)) };
  } catch (error) {
    if (error instanceof RE2JSSyntaxException) throw new InvalidFilter("regex", `an expression in RE2 syntax (${error.message})`);
    throw error;
  }
}

const ORDERS: Readonly<Record<Exclude<Comparison["operator"], "!=">, (order: number) => boolean>> = {
  "=": (order) => order === 0,
  "<": (order) => order < 0,
  "<=": (order) => order <= 0,
  ">": (order) => order > 0,
  ">=": (order) => order >= 0,
};

function comparing(source: string): Condition {
  const comparison = parseComparison(source);
  if ("accepted" in comparison) throw new InvalidFilter("field", comparison.accepted);
  const { path, operator, value: wanted } = comparison;
  const accepts = ORDERS[operator === "!=" ? "=" : operator];
  const compare = comparerTo(wanted);
  return {
    stepsPerByte: 2,
    test(bytes) {
      const json = parseExactly(textOf(bytes));
      if (json === undefined) return bytes.length === 0 ? false : "unreadable";
      const found = path.reduce(fieldsOf, [json]);
      const isAccepted = found.flat().some((value) => !isContainer(value) && accepts(compare(String(value))));
      return operator === "!=" ? found.length > 0 && !isAccepted : isAccepted;
    },
  };
}

const isContainer = (value: unknown): value is Readonly<Record<string, unknown>> => typeof value === "object" && value !== null;

/** Returns the field `name` of each value that has it. For an array, a name that is no index means that field of all its elements. */
function fieldsOf(values: readonly unknown[], name: string): unknown[] {
  const hasField = (value: unknown) => isContainer(value) && Object.hasOwn(value, name);
  const isIndex = /^\d+$/.test(name);
  const owners = values.flatMap((value) => Array.isArray(value) && !isIndex && !hasField(value) ? value : [value]);
  return owners.filter(hasField).map((owner) => owner[name]);
}

const JSON_START = /^\s*(?:[{["]|(?:-?\d[\d.eE+-]*|true|false|null)\s*$)/;

/** Parses JSON. Numbers that a float would round become strings. Returns undefined for other text. */
function parseExactly(text: string): unknown {
  // Most other text fails here, which is much faster than an exception.
  if (!JSON_START.test(text)) return undefined;
  try {
    // The search for tokens takes linear time only in valid JSON.
    const value: unknown = JSON.parse(text);
    if (!mayHaveInexactNumber(text)) return value;
    const quoted = (token: string) => token[0] === '"' || isExactNumber(token) ? token : `"${token}"`;
    return JSON.parse(text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, quoted));
  } catch {
    return undefined;
  }
}

/** Returns a function that compares numbers and times by value, and anything else as text. A number and a text have no order: NaN. */
function comparerTo(wanted: string): (value: string) => number {
  if (JSON_NUMBER.test(wanted)) return comparerToNumber(wanted);
  const wantedTime = parseIsoTime(wanted);
  return (value) => {
    const time = wantedTime && parseIsoTime(value);
    return time ? compareIsoTimes(time, wantedTime) : JSON_NUMBER.test(value) ? NaN : order(value, wanted);
  };
}

function comparerToNumber(wanted: string): (value: string) => number {
  const [rounded, exact] = [Number(wanted), scientific(wanted)];
  const exactly = (value: string) => {
    const { sign, exponent, digits } = scientific(value);
    return sign - exact.sign || sign * (order(exponent, exact.exponent) || order(digits, exact.digits));
  };
  // The exact comparison is slow, so its most frequent case is computed only once.
  const usual = String(rounded);
  const orderOfUsual = exactly(usual);
  return (value) => !JSON_NUMBER.test(value) ? NaN : order(Number(value), rounded) || (value === usual ? orderOfUsual : exactly(value));
}

const order = <T>(a: T, b: T): number => a < b ? -1 : a > b ? 1 : 0;

/** Splits a JSON number into its sign, the place of its first significant digit, and its significant digits. */
function scientific(number: string): { readonly sign: number; readonly exponent: number; readonly digits: string } {
  const [mantissa = "", exponent = 0] = number.split(/e/i);
  const digits = significantDigits(mantissa);
  const point = mantissa.includes(".") ? mantissa.indexOf(".") : mantissa.length;
  const first = mantissa.replace(".", "").search(/[1-9]/);
  return { sign: digits === "" ? 0 : number[0] === "-" ? -1 : 1, exponent: point - first + Number(exponent), digits };
}
