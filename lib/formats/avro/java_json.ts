/** Reads and prints the JSON of a schema as Java's Avro library does. */

import { InvalidSchema } from "../format.ts";
import { isJsonObject, type Json, LosslessNumber, parseJson, printJson } from "../json_text.ts";
import type { Walk } from "./types.ts";

/** Parses JSON that may contain comments. */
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
  return parseJson(kept + text.slice(start), InvalidSchema);
}

export function printSchemaJson(value: unknown): string {
  return printJson(value).replace(/\\\\|\\u00[01][a-f]/g, (escape) => escape.slice(0, 2) + escape.slice(2).toUpperCase());
}

/** Returns a copy in which all numbers with a fraction or an exponent have Java's notation. */
export function withJavaNumbers(value: Json, walk: Walk): Json {
  walk.spend(4);
  if (Array.isArray(value)) return value.map((item) => withJavaNumbers(item, walk));
  if (isJsonObject(value)) return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withJavaNumbers(item, walk)]));
  return isNumber(value) && /[.e]/i.test(value.toString()) ? javaDouble(Number(value.toString())) : value;
}

/** Returns a number in the notation of `Double.toString`. NaN and the infinities become strings. */
export function javaDouble(value: number): Json {
  if (!Number.isFinite(value)) return String(value);
  if (value === 0) return new LosslessNumber(Object.is(value, -0) ? "-0.0" : "0.0");
  const text = Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7 ? String(value) : value.toExponential().replace(/e\+?/, "E");
  return new LosslessNumber(text.includes(".") ? text : text.replace(/\d+/, "$&.0"));
}

export function isNumber(value: unknown): value is number | LosslessNumber {
  return typeof value === "number" || value instanceof LosslessNumber;
}
