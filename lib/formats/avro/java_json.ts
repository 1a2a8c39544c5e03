/** Reads and prints the JSON of a schema as Java's Avro library does. */

import { InvalidSchema } from "../format.ts";
import { isJsonObject, type Json, LosslessNumber, parseJson, printJson } from "../json_text.ts";
import type { Walk } from "./types.ts";

/** Parses JSON that may contain comments. Appends U+0000 to each key that is a number, because JavaScript would reorder such keys. */
export function parseSchemaJson(text: string): Json {
  let kept = "";
  let start = 0;
  let inString = false;
  for (let i = 0; i < text.length; i++) {
    const char = text[i];
    if (char === '"') inString = !inString;
    else if (inString) i += char === "\\" ? 1 : 0;
    else if (char === "/" && (text[i + 1] === "/" || text[i + 1] === "*")) {
      const terminator = text[i + 1] === "/" ? "\n" : "*/";
      const end = text.indexOf(terminator, i + 2);
      kept += text.slice(start, i);
      start = end < 0 ? text.length : end + terminator.length;
      // Spaces keep the positions in error messages right.
      kept += " ".repeat(start - i);
      i = start - 1;
    }
  }
  return parseJson((kept + text.slice(start)).replace(/[{,]\s*"\d+(?:\\u0000)*(?="\s*:)/g, "$&\\u0000"), InvalidSchema);
}

const withoutMarks = (json: string) => json.replace(/([{,]"\d+(?:\\u0000)*)\\u0000":/g, '$1":');

/** Returns a part of the result of `parseSchemaJson` with its original keys. */
export function withPlainKeys(value: Json): Json {
  return Array.isArray(value) || isJsonObject(value) ? parseJson(withoutMarks(printJson(value)), InvalidSchema) : value;
}

export function printSchemaJson(value: unknown): string {
  return withoutMarks(printJson(value)).replace(/\\\\|\\u00[01][a-f]/g, (escape) => escape.slice(0, 2) + escape.slice(2).toUpperCase());
}

/** Returns a copy in which all numbers with a fraction or an exponent have Java's notation. */
export function withJavaNumbers(value: Json, walk: Walk): Json {
  walk.spend(4);
  if (Array.isArray(value)) return value.map((item) => withJavaNumbers(item, walk));
  if (isJsonObject(value)) return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withJavaNumbers(item, walk)]));
  if (!isNumber(value)) return value;
  const text = value.toString();
  return /[.e]/i.test(text) ? javaDouble(Number(text)) : text === "-0" ? 0 : value;
}

/** Returns a number in the notation of `Double.toString`. NaN and the infinities become strings. */
export function javaDouble(value: number): Json {
  if (!Number.isFinite(value)) return String(value);
  if (value === 0) return new LosslessNumber(Object.is(value, -0) ? "-0.0" : "0.0");
  if (Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7) return new LosslessNumber(Number.isInteger(value) ? `${value}.0` : String(value));
  const text = value.toExponential();
  return new LosslessNumber((text.includes(".") ? text : value.toExponential(1)).replace(/e\+?/, "E"));
}

/** Returns a short number that is the same 32-bit float: 0.1 instead of 0.10000000149011612. */
export function shortestFloat(value: number): number {
  // Only the smallest floats have fewer than six exact digits.
  for (let digits = Math.abs(value) < 1e-37 ? 2 : 6; digits <= 9 && value !== 0; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return value;
}

export function isNumber(value: unknown): value is number | LosslessNumber {
  return typeof value === "number" || value instanceof LosslessNumber;
}
