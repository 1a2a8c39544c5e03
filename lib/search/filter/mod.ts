/** Decides whether a record matches a search. The HTTP API and the command line share this filter. A filter is never executed as code. */
import { patternCompiler, TERM_LENGTH_MAX } from "./patterns.ts";
import { type FilteredRecord, type FilterResult, InvalidFilter } from "./types.ts";

export { TERM_LENGTH_MAX } from "./patterns.ts";
export { type FilteredRecord, type FilterResult, InvalidFilter, type TextSpan } from "./types.ts";

export const RECORD_PARTS = ["all", "key", "value", "headers"] as const;

/** Conditions of a search. A record must meet all of them. */
export interface FilterTerms {
  readonly contains?: string | undefined;
  /** In RE2 syntax. */
  readonly regex?: string | undefined;
  /** The part of the record for `contains` and `regex`. */
  readonly in?: typeof RECORD_PARTS[number] | undefined;
  /** In CEL, for example `value.customer.id == 7`. */
  readonly filter?: string | undefined;
  /** The exact bytes of the key. */
  readonly key?: Uint8Array | undefined;
}

/** Limits for the work on one record, in steps of roughly 50 ns at most. */
export type CostLimits = Readonly<Record<"regex" | "filter", number>>;

export interface RecordFilter {
  /**
   * Returns false if no record of a decompressed batch can match. Much faster than reading the records.
   * @param needsDecoding whether `test` will see other bytes than those of the batch.
   */
  mayMatch(records: Uint8Array, needsDecoding: boolean): boolean;
  /** Applies the term `key`. Call this before the record is decoded. */
  acceptsKey(key: Uint8Array | null): boolean;
  /** Applies all other terms. */
  test(record: FilteredRecord): FilterResult;
  /** Returns whether `test` looks at a part of the record. */
  reads(part: "key" | "value"): boolean;
  /** Describes the parts of the term `filter` that have worked for no record so far, such as a misspelled field. */
  warnings(): readonly string[];
}

const utf8 = new TextDecoder();
const includes = (bytes: Uint8Array, needle: Uint8Array): boolean =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(needle as Buffer);

/** @throws {InvalidFilter} */
export async function compileFilter(terms: FilterTerms, limits: CostLimits): Promise<RecordFilter> {
  const { contains = "", regex = "", in: where = "all", filter, key } = terms;
  const searchesText = contains !== "" || regex !== "";
  if (contains.length > TERM_LENGTH_MAX) throw new InvalidFilter("contains", `at most ${TERM_LENGTH_MAX} characters long`);
  if (where !== "all" && !searchesText) throw new InvalidFilter("in", "combined with a text or a regular expression");
  const needle = contains ? Buffer.from(contains) : null;
  const pattern = regex ? (await patternCompiler())(regex) : null;
  if (typeof pattern === "string") throw new InvalidFilter("regex", pattern);
  const expression = filter ? await (await import("./expression.ts")).compileExpression(filter, limits.filter) : null;

  const testText = (parts: readonly Uint8Array[]): FilterResult => {
    if (needle !== null && !parts.some((part) => includes(part, needle))) return false;
    if (pattern === null) return true;
    const cost = pattern.programSize() * parts.reduce((sum, part) => sum + part.length + 1, 0);
    return cost > limits.regex ? "tooCostly" : parts.some((part) => pattern.test(utf8.decode(part)));
  };
  return {
    mayMatch(records, needsDecoding) {
      if (key !== undefined && !includes(records, key)) return false;
      return needsDecoding || needle === null || includes(records, needle);
    },
    acceptsKey: (given) => key === undefined || given?.length === key.length && Buffer.compare(given, key) === 0,
    test(record) {
      const result = !searchesText || testText(partsOf(record, where));
      return result === true && expression !== null ? expression.test(record) : result;
    },
    reads: (part) => searchesText && (where === "all" || where === part) || expression?.reads(part) === true,
    warnings: () => expression?.warnings() ?? [],
  };
}

function partsOf({ key, value, headers }: FilteredRecord, where: typeof RECORD_PARTS[number]): Uint8Array[] {
  const parts = where === "all" ? [key, value] : where === "key" ? [key] : where === "value" ? [value] : [];
  if (where === "all" || where === "headers") { for (const header of headers) parts.push(Buffer.from(header.key), header.value); }
  return parts.filter((part) => part !== null);
}
