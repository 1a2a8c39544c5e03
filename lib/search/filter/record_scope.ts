/** The variables of an expression for one record, and the work that it may still cause. Variables are computed on first use. */
import type { FilteredRecord } from "./types.ts";

type Part = "key" | "value";

export const VARIABLES: ReadonlyMap<string, { readonly type: string; read(scope: RecordScope): unknown }> = new Map([
  ["key", { type: "dyn", read: (scope): unknown => scope.content("key") }],
  ["value", { type: "dyn", read: (scope) => scope.content("value") }],
  ["keyText", { type: "dyn", read: (scope) => scope.text("key") }],
  ["valueText", { type: "dyn", read: (scope) => scope.text("value") }],
  ["headers", { type: "map<string, dyn>", read: (scope) => scope.headers() }],
  ["partition", { type: "int", read: ({ record }) => BigInt(record.partition) }],
  ["offset", { type: "int", read: ({ record }) => BigInt(record.offset) }],
  ["timestamp", { type: "google.protobuf.Timestamp", read: ({ record }) => new Date(Number(record.timestamp)) }],
  ["timestampMs", { type: "int", read: ({ record }) => BigInt(record.timestamp) }],
]);

export class TooCostly extends Error {}

/** Number of characters that one step copies or compares. */
export const CHARACTERS_PER_STEP = 8;
const STEPS_PER_JSON_CHARACTER = 2;
/** An integer can be as long as the filter, and printing it takes quadratic time. */
const HUGE_INTEGER_STEPS = 1_000;
const NOT_JSON = Symbol("not JSON");
const utf8 = new TextDecoder();

export class RecordScope {
  /** The current items of the enclosing macros, outermost first. */
  readonly items: unknown[] = [];
  /** Whether the expression has used a number that `JSON.parse` may have rounded. */
  hasLargeNumber = false;
  #steps: number;
  readonly #texts: Record<Part, string | null | undefined> = { key: undefined, value: undefined };
  readonly #json: Record<Part, unknown> = { key: undefined, value: undefined };
  #headers: Readonly<Record<string, string | null>> | undefined;

  constructor(readonly record: FilteredRecord, steps: number) {
    this.#steps = steps;
  }

  /** @throws {TooCostly} */
  spend(steps: number): void {
    if ((this.#steps -= steps) < 0) throw new TooCostly();
  }

  /** Call this for each value that is a name, or the input of a computation. */
  use(value: unknown): void {
    if (typeof value === "string") this.spend(value.length / CHARACTERS_PER_STEP);
    else if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER) this.hasLargeNumber = true;
    else if (typeof value === "bigint" && Math.abs(Number(value)) > 2 ** 64) this.spend(HUGE_INTEGER_STEPS);
  }

  /** Call this before a comparison. Rounding keeps the order of numbers, so it matters only for a tie. */
  compare(a: unknown, b: unknown): void {
    const isNumber = (value: unknown) => typeof value === "number" || typeof value === "bigint";
    if (isNumber(a) && isNumber(b) && Number(a) !== Number(b)) return;
    this.use(a);
    this.use(b);
  }

  text(part: Part): string | null {
    return this.#texts[part] ??= this.#decoded(this.record[part]);
  }

  /** Returns the parsed JSON, or else the text. */
  content(part: Part): unknown {
    const text = this.text(part);
    if (this.#json[part] === undefined) this.#json[part] = text ? this.#parsed(text) : text;
    return this.isPlainText(part) ? text : this.#json[part];
  }

  /** Returns whether `content` has failed to parse the part. */
  isPlainText(part: Part): boolean {
    return this.#json[part] === NOT_JSON;
  }

  headers(): Readonly<Record<string, string | null>> {
    return this.#headers ??= Object.fromEntries(this.record.headers.map(({ key, value }) => [key, this.#decoded(value)]));
  }

  /** Replaces the rounded integers of a part with bigints. This is slow, and few expressions need it. */
  restoreIntegers(part: Part): void {
    this.content(part);
    const text = this.text(part);
    // The search for tokens takes linear time only in valid JSON.
    if (!text || this.isPlainText(part)) return;
    const quoted = text.replace(STRING_OR_LONG_NUMBER, (token) => LONG_INTEGER.test(token) ? `"${token}"` : token);
    type Fields = Record<string, unknown>;
    const pending: [Fields, Fields][] = [[this.#json, { [part]: this.#parsed(quoted) }]];
    for (const [rounded, exact] of pending) {
      for (const name of Array.isArray(exact) ? exact.keys() : Object.keys(exact)) {
        const value = exact[name];
        if (typeof value === "string" && typeof rounded[name] === "number") rounded[name] = BigInt(value);
        else if (typeof value === "object" && value !== null) pending.push([rounded[name] as Fields, value as Fields]);
      }
    }
  }

  #decoded(bytes: Uint8Array | null): string | null {
    this.spend((bytes?.length ?? 0) / CHARACTERS_PER_STEP);
    return bytes && utf8.decode(bytes);
  }

  #parsed(text: string): unknown {
    // Most other text fails here, which is much faster than an exception.
    if (!JSON_START.test(text)) return NOT_JSON;
    this.spend(STEPS_PER_JSON_CHARACTER * text.length);
    try {
      return JSON.parse(text);
    } catch {
      return NOT_JSON;
    }
  }
}

const JSON_START = /^\s*(?:[{["]|(?:-?\d[\d.eE+-]*|true|false|null)\s*$)/;
const STRING_OR_LONG_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]{15,}/g;
const LONG_INTEGER = /^-?\d{16,100}$/;
