/**
 * Checks the arguments of public functions, which JavaScript programs can call with any value. Errors quote a text only where a fixed word
 * or a number is expected, so they contain no secrets. The checks avoid `instanceof`, because jest's realm has its own `Map` and `Date`.
 *
 * ```ts
 * const OPTIONS = input.object<Options>({ name: input.text, count: input.optional(input.integer(1)) });
 * const options = input.check(given, OPTIONS, "", (why) => new TypeError(`Cannot start: ${why}`));
 * ```
 */
import { suggestion } from "../../base/mod.ts";

/** Returns the value in its normal form, for example an array for a `Set`. Calls `reject` if it is invalid. */
export type Check<T> = (value: unknown, name: string) => T;
/** One check for each property of `T`. The type keeps the list complete. */
export type Fields<T> = { readonly [Name in keyof Required<T>]: Check<T[Name]> };

/**
 * What to write instead of the names of other libraries. A key is the right name, or a sentence. Its value lists the wrong names, separated
 * by spaces. Case, dots, dashes and underscores in these names do not matter.
 */
export type Advice = Readonly<Record<string, string>>;

class WrongInput extends Error {}

/**
 * Returns `value` in its normal form.
 * @param name of the argument in messages. Empty for options, whose properties then have no prefix.
 * @param errorOf creates the error to throw. `why` is, for example, `"count" is NaN, expected an integer of at least 1`.
 */
export function check<T>(value: unknown, expected: Check<T>, name: string, errorOf: (why: string) => Error): T {
  try {
    return expected(value, name);
  } catch (error) {
    throw error instanceof WrongInput ? errorOf(error.message) : error;
  }
}

/** Ends a check with the problem `"<name>" <why>`. */
export function reject(name: string, why: string): never {
  throw new WrongInput(`${name === "" ? "the argument" : `"${name}"`} ${why}`);
}

/** Ends a check because of the type of `value`. Does not quote the value. */
export function rejectType(name: string, value: unknown, expected: string): never {
  return reject(name, `is ${kindOf(value)}, expected ${expected}${tagOf(value) === "Promise" ? `. Is an "await" missing?` : ""}`);
}

/** Ends a check, and quotes `value` if it is a number or a short text. */
export function rejectValue(name: string, value: unknown, expected: string): never {
  if (typeof value === "number" || typeof value === "boolean") reject(name, `is ${value}, expected ${expected}`);
  if (typeof value === "string" && value.length <= 32) reject(name, `is ${JSON.stringify(value)}, expected ${expected}`);
  return rejectType(name, value, expected);
}

/** Ends a check because the object `name` has an unknown property. */
export function rejectName(name: string, unknown: string, known: readonly string[], advice: Advice): never {
  return reject(pathOf(name, unknown), `is unknown${hint(unknown, known, advice)}`);
}

/** Returns whether `value` is a `Uint8Array` or a `Buffer`, from any realm. */
export const isBytes = (value: unknown): value is Uint8Array => (value as Uint8Array | null)?.[Symbol.toStringTag] === "Uint8Array";

/** Returns the built-in class of a value from any realm, for example `Map`. Instances of other classes are `Object`. */
export const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

function kindOf(value: unknown): string {
  if (value === undefined) return "missing";
  if (value === null) return "null";
  const tag = tagOf(value);
  const kind = typeof value !== "object" || tag === "Object" ? typeof value : tag === "Array" ? "list" : tag;
  return `${/^[AEIo]/.test(kind) ? "an" : "a"} ${kind}`;
}

export const text: Check<string> = (value, name) => typeof value === "string" ? value : rejectType(name, value, "a string");

export const nonEmptyText: Check<string> = (value, name) => text(value, name) || reject(name, "is empty");

export const boolean: Check<boolean> = (value, name) => typeof value === "boolean" ? value : rejectType(name, value, "true or false");

/** Accepts any function. */
export const callback = <F>(value: unknown, name: string): F =>
  typeof value === "function" ? value as F : rejectType(name, value, "a function");

/** Accepts integers in a range, also as a `bigint`. The default maximum fits Kafka's 32-bit fields. */
export const integer = (min: number, max = 2 ** 31 - 1): Check<number> => (value, name) => {
  const number = typeof value === "bigint" ? Number(value) : value as number;
  if (Number.isInteger(number) && number >= min && number <= max) return number;
  return rejectValue(name, number, `an integer of ${typeof number === "number" && number > max ? `at most ${max}` : `at least ${min}`}`);
};

/** Accepts a time to wait, including fractions and `Infinity`. A negative time has already passed, and becomes 0. */
export const milliseconds: Check<number> = (value, name) =>
  typeof value === "number" && !Number.isNaN(value) ? Math.max(0, value) : rejectValue(name, value, "a number of milliseconds");

export const oneOf = <const T extends string | number>(...choices: readonly T[]): Check<T> => (value, name) =>
  choices.includes(value as T) ? value as T : rejectValue(name, value, `one of ${choices.join(", ")}`);

export const optional = <T>(expected: Check<T>): Check<T | undefined> => (value, name) =>
  value === undefined ? undefined : expected(value, name);

export const nullable = <T>(expected: Check<T>): Check<T | null> => (value, name) => value === null ? null : expected(value, name);

/** Returns whether `value` is an array, a `Set` or another iterable of items. Strings, bytes and maps are not lists. */
export const isList = (value: unknown): value is Iterable<unknown> =>
  typeof value === "object" && value !== null && Symbol.iterator in value && !ArrayBuffer.isView(value) && tagOf(value) !== "Map";

/** Accepts a list, and returns it as a new array. */
export const list = <T>(item: Check<T>): Check<T[]> => (value, name) =>
  isList(value) ? Array.from(value, (one, index) => item(one, `${name}[${index}]`)) : rejectType(name, value, "a list");

/** Accepts an object or a `Map` with any names, and returns an object. */
export const dictionary = <T>(item: Check<T>): Check<Record<string, T>> => (value, name) => {
  const tag = tagOf(value);
  if (tag !== "Map" && tag !== "Object") rejectType(name, value, "an object or a Map");
  const entries = tag === "Map" ? [...value as Map<unknown, unknown>] : Object.entries(value as object);
  return Object.fromEntries(entries.map(([key, one]) => {
    if (typeof key !== "string" && typeof key !== "number") reject(name, `has a key that is ${kindOf(key)}, expected a string`);
    return [key, item(one, pathOf(name, String(key)))];
  }));
};

/** Accepts the value of a Kafka setting: a string, or a number or boolean, which becomes a string. */
export const settingValue: Check<string> = (value, name) =>
  typeof value === "boolean" || typeof value === "bigint" || Number.isFinite(value) ? String(value) : text(value, name);

/** Accepts an object without unknown properties. Returns a copy without the properties that are undefined. */
export function object<T>(fields: Fields<T>, advice: Advice = {}): Check<T> {
  const known = Object.keys(fields);
  const knownPart = objectWith(fields);
  return (value, name) => {
    const unknown = tagOf(value) === "Object" ? Object.keys(value as object).find((key) => !known.includes(key)) : undefined;
    return unknown === undefined ? knownPart(value, name) : rejectName(name, unknown, known, advice);
  };
}

/** Like `object`, but leaves out other properties. For arguments that are often results of other calls, such as a record as a partition. */
export function objectWith<T>(fields: Fields<T>): Check<T> {
  const checks = Object.entries<Check<unknown>>(fields);
  return (value, name) => {
    if (tagOf(value) !== "Object") rejectType(name, value, "an object");
    const result: Record<string, unknown> = {};
    for (const [key, expected] of checks) {
      const field = expected((value as Record<string, unknown>)[key], pathOf(name, key));
      if (field !== undefined) result[key] = field;
    }
    return result as T;
  };
}

const pathOf = (name: string, key: string): string => name === "" ? key : `${name}.${key}`;

const plain = (name: string): string => name.toLowerCase().replace(/[._-]/g, "");

function hint(unknown: string, known: readonly string[], advice: Advice): string {
  const key = plain(unknown);
  const same = known.find((name) => plain(name) === key || plain(name) === `${key}ms`);
  if (same !== undefined) return `: did you mean "${same}"?`;
  const instead = Object.keys(advice).find((one) => advice[one]!.split(" ").some((name) => plain(name) === key));
  if (instead?.includes(" ")) return `: ${instead}`;
  if (instead !== undefined && known.includes(instead)) return `: did you mean "${instead}"?`;
  return suggestion(unknown, known) || `, expected one of ${known.join(", ")}`;
}
