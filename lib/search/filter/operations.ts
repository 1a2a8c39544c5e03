/**
 * The operators and functions of an expression, with their costs. The library computes them, except for frequent comparisons, and for
 * lists and maps: it would walk through these without a limit, and remember the type of each.
 */
import { type Environment, EvaluationError } from "@marcbachmann/cel-js";
import { parseIsoTime, SECONDS_PER_DAY } from "../../base/mod.ts";
import { plainSummary } from "./language.ts";
import { CHARACTERS_PER_STEP, type RecordScope } from "./record_scope.ts";

/** An error as a value. In CEL, `false && error` is false, and `true || error` is true. */
export class Failure {
  constructor(readonly reason: string, readonly notJson?: "key" | "value") {}
}

export type Operation = (scope: RecordScope, operands: readonly unknown[]) => unknown;

const LIBRARY_STEPS = 30;
const EXCEPTION_STEPS = 500;
const TIME_ZONE_STEPS = 10_000;
const STEPS_PER_NAME = 4;
const SECONDS_OF_YEAR_10000 = 253_402_300_800;
const COMPARED_DEPTH_MAX = 128;

export const isMap = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;

export function kindOf(value: unknown): string {
  if (typeof value === "string") return "text";
  if (typeof value === "number" || typeof value === "bigint") return "a number";
  if (typeof value === "boolean") return "a boolean";
  if (value === null) return "null";
  return Array.isArray(value) ? "a list" : isMap(value) ? "a map" : value instanceof Date ? "a timestamp" : "another type";
}

/** Returns the items of a list, or the names of a map. Returns null for other values. */
export function itemsOf(scope: RecordScope, value: unknown): readonly unknown[] | null {
  if (!isMap(value)) return Array.isArray(value) ? value : null;
  const names = Object.keys(value);
  scope.spend(STEPS_PER_NAME * names.length);
  return names;
}

// JavaScript compares a number and a bigint exactly.
const ORDERS: ReadonlyMap<string, (a: number, b: number) => boolean> = new Map([
  ["<", (a, b) => a < b],
  ["<=", (a, b) => a <= b],
  [">", (a, b) => a > b],
  [">=", (a, b) => a >= b],
]);

export class Operations {
  readonly #environment: Environment;
  readonly #libraryEquals: Operation;

  constructor(environment: Environment) {
    this.#environment = environment.clone({ unlistedVariablesAreDyn: true });
    this.#libraryEquals = this.#library("==", "x0 == x1");
  }

  operator(name: string): Operation {
    if (name === "==" || name === "!=") return (scope, [a, b]) => this.#equals(scope, a, b, 0) === (name === "==");
    const library = this.#library(name, name.endsWith("_") ? `${name[0]}x0` : `x0 ${name} x1`);
    const order = ORDERS.get(name);
    return (scope, operands) => {
      const [a, b] = operands;
      if (order !== undefined && typeof a !== "object" && kindOf(a) === kindOf(b)) {
        scope.compare(a, b);
        return order(a as number, b as number);
      }
      if (name === "in" && Array.isArray(b)) return b.some((item) => this.#equals(scope, a, item, 0));
      if (name === "in" && isMap(b)) {
        scope.use(a);
        return typeof a !== "object" && Object.hasOwn(b, String(a));
      }
      if (name !== "+" || !Array.isArray(a) || !Array.isArray(b)) return library(scope, operands);
      scope.spend(a.length + b.length);
      return a.concat(b);
    };
  }

  /** @param count number of operands, including the receiver of a method. */
  function(name: string, count: number, isMethod: boolean): Operation {
    if (name === "dyn") return (_, [value]) => value;
    if (name === "timestamp") return (scope, [value]) => timestampOf(scope, value);
    const names = Array.from({ length: count }, (_, at) => `x${at}`);
    const library = this.#library(name, isMethod ? `x0.${name}(${names.slice(1)})` : `${name}(${names})`);
    if (name === "int" || name === "uint") {
      return (scope, operands) => {
        const result = library(scope, operands);
        // The library converts such a text to 0.
        return typeof operands[0] === "string" && operands[0].trim() === "" ? new Failure("The text is empty") : result;
      };
    }
    return name !== "size" ? library : (scope, operands) => {
      const items = itemsOf(scope, operands[0]);
      return items === null ? library(scope, operands) : BigInt(items.length);
    };
  }

  /** @param source an expression with the operands x0, x1 and x2. */
  #library(name: string, source: string): Operation {
    let evaluate: ReturnType<Environment["parse"]>;
    return (scope, operands) => {
      scope.spend(LIBRARY_STEPS + costOf(name, operands));
      for (const operand of operands) scope.use(operand);
      const [x0, x1, x2] = operands.map((operand) => Array.isArray(operand) ? [] : isMap(operand) ? {} : operand);
      try {
        return (evaluate ??= this.#environment.parse(source))({ x0, x1, x2 });
      } catch (error) {
        // A RangeError comes from an unknown time zone, or a date that is out of range.
        if (!(error instanceof EvaluationError || error instanceof RangeError)) throw error;
        scope.spend(EXCEPTION_STEPS);
        return new Failure(plainSummary(error instanceof EvaluationError ? error.summary : error.message));
      }
    };
  }

  #equals(scope: RecordScope, a: unknown, b: unknown, depth: number): boolean {
    scope.spend(depth > COMPARED_DEPTH_MAX ? Infinity : 1);
    if (a === null || b === null) return a === b;
    scope.compare(a, b);
    if (typeof a !== "object" && typeof b !== "object") {
      return a === b || typeof a !== typeof b && kindOf(a) === kindOf(b) && a! <= b! && a! >= b!;
    }
    if (Array.isArray(a) && Array.isArray(b)) {
      return a.length === b.length && a.every((item, at) => this.#equals(scope, item, b[at], depth + 1));
    }
    if (!isMap(a) || !isMap(b)) return this.#libraryEquals(scope, [a, b]) === true;
    const names = itemsOf(scope, a) as string[];
    return names.length === itemsOf(scope, b)!.length &&
      names.every((name) => Object.hasOwn(b, name) && this.#equals(scope, a[name], b[name], depth + 1));
  }
}

const SEARCHES: ReadonlySet<string> = new Set(["contains", "indexOf", "lastIndexOf", "split"]);
const lengthOf = (value: unknown): number => typeof value === "string" || value instanceof Uint8Array ? value.length : 0;

/** Returns the steps that a function of the library takes in the worst case. */
function costOf(name: string, [first, second]: readonly unknown[]): number {
  const [a, b] = [lengthOf(first), lengthOf(second)];
  if (SEARCHES.has(name)) return a + a * b / (4 * CHARACTERS_PER_STEP);
  // The library reads a duration with a regular expression that backtracks.
  if (name === "duration") return a ** 3;
  return a + b + (first instanceof Date && typeof second === "string" ? TIME_ZONE_STEPS : 0);
}

/** Replaces the function of the library, which refuses dates and long fractions, and depends on the time zone of the machine. */
function timestampOf(scope: RecordScope, value: unknown): Date | Failure {
  scope.spend(LIBRARY_STEPS + lengthOf(value));
  const time = typeof value === "string" ? parseIsoTime(value) : null;
  if (time !== null && time.days !== null) {
    return new Date(1000 * (time.days * SECONDS_PER_DAY + (time.seconds ?? 0)) + Math.floor(time.nanoseconds / 1e6));
  }
  const isSeconds = kindOf(value) === "a number" && Math.abs(Number(value)) < SECONDS_OF_YEAR_10000;
  return isSeconds
    ? new Date(1000 * Number(value))
    : new Failure('A timestamp needs text such as "2026-01-31T12:00:00Z", or seconds since 1970');
}
