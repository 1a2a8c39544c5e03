/** Parses and prints hostile JSON text without rounding numbers. */

import { LosslessNumber, parse, stringify } from "lossless-json";

/** A number whose text JavaScript would change, such as 9007199254740993 or 1.0. The text is in `value`. */
export { LosslessNumber };

export type Json = null | boolean | number | LosslessNumber | string | Json[] | JsonObject;

/** `__proto__` can be an own key. Read keys from the input with `member`, and copy them with `Object.fromEntries`. */
export interface JsonObject {
  [key: string]: Json;
}

/** Maximum number of arrays and objects around a value. */
export const JSON_DEPTH_MAX = 200;

/**
 * Returns the value of a JSON text. The last of two equal keys wins. The caller limits the length.
 * @throws {Failure} if the text is malformed or too deep.
 */
export function parseJson(text: string, Failure: new (message: string) => Error): Json {
  if (isTooDeep(text)) throw new Failure(`the JSON text has more than ${JSON_DEPTH_MAX} levels: use less nesting`);
  try {
    return parse(text, null, { parseNumber, onDuplicateKey: ({ newValue }) => newValue }) as Json;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new Failure(`the text is not valid JSON: ${error.message.slice(0, 200)}`);
  }
}

/** Returns compact JSON text. Prints a bigint as a number, and leaves out members that are undefined. */
export function printJson(value: unknown): string {
  return stringify(value) ?? "null";
}

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof LosslessNumber);
}

/** Returns an own member, never an inherited one such as `constructor`. */
export function member(object: JsonObject, key: string): Json | undefined {
  return Object.hasOwn(object, key) ? object[key] : undefined;
}

/** Returns a copy whose objects have sorted keys. JavaScript keeps keys that are array indexes first. */
export function withSortedKeys(value: Json): Json {
  if (Array.isArray(value)) return value.map(withSortedKeys);
  if (!isJsonObject(value)) return value;
  return Object.fromEntries(Object.keys(value).sort().map((key) => [key, withSortedKeys(value[key]!)]));
}

function parseNumber(text: string): number | LosslessNumber {
  const number = Number(text);
  return String(number) === text ? number : new LosslessNumber(text);
}

function isTooDeep(text: string): boolean {
  let depth = 0;
  let inString = false;
  for (let i = 0; i < text.length && depth <= JSON_DEPTH_MAX; i++) {
    const char = text[i];
    if (char === '"') inString = !inString;
    else if (inString) i += char === "\\" ? 1 : 0;
    else if (char === "[" || char === "{") depth++;
    else if (char === "]" || char === "}") depth--;
  }
  return depth > JSON_DEPTH_MAX;
}
