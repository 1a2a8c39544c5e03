/**
 * Converts records to and from JSON lines. `produce` can read the output of `consume --format json` and of `kcat -J`. Keys and values that
 * are not UTF-8 use the fields `keyBase64` and `valueBase64`.
 */
import { isExactNumber, mayHaveInexactNumber } from "../../base/mod.ts";
import { type Int64, int64ToJson, parseInt64 } from "../../protocol/mod.ts";
import type { IncomingRecord, OutgoingRecord } from "../../client/mod.ts";
import { CommandFailed } from "../framework/exit.ts";

const STRICT = { fatal: true, ignoreBOM: true } as const;

export function jsonLine(
  { topic, partition, offset, timestamp, key, value, headers }: Omit<IncomingRecord, "timestampType" | "leaderEpoch">,
): string {
  const decoder = new TextDecoder("utf-8", STRICT);
  return JSON.stringify({
    topic,
    partition,
    offset,
    timestamp: int64ToJson(timestamp),
    ...textOrBytes("key", key, decoder),
    ...textOrBytes("value", value, decoder),
    headers: headers.map((header) => ({ key: header.key, ...textOrBytes("value", header.value, decoder) })),
  });
}

function textOrBytes(name: "key" | "value", bytes: Uint8Array | null, decoder: TextDecoder): Readonly<Record<string, string | null>> {
  if (bytes === null) return { [name]: null };
  try {
    return { [name]: decoder.decode(bytes) };
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return { [`${name}Base64`]: bytes.toBase64() };
  }
}

type Fields = Omit<OutgoingRecord, "topic">;

const JSON_FORM = 'an object like {"key":"a","value":"b","headers":{"c":"d"},"partition":0,"timestamp":1767225600000}';
const JSON_FIELDS = new Set(["topic", "partition", "offset", "timestamp", "key", "keyBase64", "value", "valueBase64", "headers"]);
const USE_LINES = "To send each line as a value, leave out --format";

/**
 * Parses a line of `consume --format json` output into a record. A key or value that is not a string is encoded as JSON text.
 * @throws {CommandFailed}
 */
export function recordOfJson(line: string): Fields {
  const from = parsed(line);
  // Otherwise a file of JSON documents would become records without values, and these delete their keys in a compacted topic.
  const unknown = Object.keys(from).find((name) => !JSON_FIELDS.has(name));
  if (unknown !== undefined) throw new CommandFailed(`The field "${unknown}" would be lost: expected ${JSON_FORM}. ${USE_LINES}`);
  const partition = wholeNumber(from, "partition");
  const timestamp = int64(from, "timestamp");
  return {
    key: bytesOf(from, "key"),
    value: bytesOf(from, "value"),
    headers: headersOf(from["headers"]),
    ...(partition === null ? {} : { partition }),
    ...(timestamp === null ? {} : { timestamp }),
  };
}

/** Parses a line of `kcat -J`. @throws {CommandFailed} */
export function recordOfKcat(line: string): Fields {
  const from = parsed(line);
  if (!("payload" in from || "payloadBase64" in from)) throw new CommandFailed(`It has no "payload", as "kcat -J" prints it. ${USE_LINES}`);
  const flat = from["headers"] ?? [];
  if (!Array.isArray(flat) || flat.length % 2 !== 0) throw new CommandFailed('"headers" is not a list of names and values');
  const headers = flat.flatMap((name, at) => at % 2 === 0 ? [{ key: String(name), value: encoded(flat[at + 1]) }] : []);
  const timestamp = int64(from, "ts");
  return { key: bytesOf(from, "key"), value: bytesOf(from, "payload"), headers, ...(timestamp === null ? {} : { timestamp }) };
}

/** Functions for the source text of JSON values. Node.js 20 lacks them. */
const RAW_JSON = JSON as { rawJSON?(text: string): unknown; isRawJSON?(value: unknown): boolean };

/** Replaces a number that `JSON.parse` may have rounded with its source text, which `JSON.stringify` writes unchanged. */
function keepExact(_: string, value: unknown, context?: { readonly source?: string }): unknown {
  if (typeof value !== "number" || context?.source === undefined) return value;
  return Number.isSafeInteger(value) && isExactNumber(context.source) ? value : RAW_JSON.rawJSON?.(context.source) ?? value;
}

function parsed(line: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = mayHaveInexactNumber(line) ? JSON.parse(line, keepExact) : JSON.parse(line);
    const isObject = typeof value === "object" && value !== null && !Array.isArray(value) && !RAW_JSON.isRawJSON?.(value);
    if (isObject) return value as Readonly<Record<string, unknown>>;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new CommandFailed(`Invalid JSON (${error.message}): expected ${JSON_FORM}`);
  }
  throw new CommandFailed(`Not a JSON object: expected ${JSON_FORM}`);
}

function wholeNumber(from: Readonly<Record<string, unknown>>, name: string): number | null {
  const value = from[name];
  if (value === undefined || value === null) return null;
  if (typeof value === "number" && Number.isSafeInteger(value)) return value;
  throw new CommandFailed(`"${name}" is ${JSON.stringify(value)}: expected a whole number`);
}

/** Returns a 64-bit integer field, or null if it is missing. Values above 2^53 must be given as JSON strings to stay exact. */
function int64(from: Readonly<Record<string, unknown>>, name: string): Int64 | null {
  const value = from[name];
  const exact = typeof value === "string" ? parseInt64(value) : null;
  if (exact !== null) return exact;
  const number = RAW_JSON.isRawJSON?.(value) ? Number(JSON.stringify(value)) : value;
  if (Number.isInteger(number) && !Number.isSafeInteger(number)) {
    throw new CommandFailed(
      `"${name}" is ${number}: write integers beyond 2^53 as text, such as "1767225600000000001", to keep them exact`,
    );
  }
  return wholeNumber(from, name);
}

function bytesOf(from: Readonly<Record<string, unknown>>, name: string): Uint8Array | null {
  const base64 = from[`${name}Base64`];
  if (base64 === undefined) return encoded(from[name]);
  if (typeof base64 !== "string") throw new CommandFailed(`"${name}Base64" is not a string`);
  return fromBase64(base64, `"${name}Base64"`);
}

/** Decodes Base64. @throws {CommandFailed} if the text is invalid. */
export function fromBase64(text: string, what: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text.trim());
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new CommandFailed(`${what} is not base64`);
  }
}

function encoded(value: unknown): Uint8Array | null {
  if (value === undefined || value === null) return null;
  return new TextEncoder().encode(typeof value === "string" ? value : JSON.stringify(value));
}

function headersOf(from: unknown): NonNullable<OutgoingRecord["headers"]> {
  if (from === undefined || from === null) return [];
  if (typeof from !== "object" || RAW_JSON.isRawJSON?.(from)) {
    throw new CommandFailed('"headers" is neither an object nor a list of key and value');
  }
  if (!Array.isArray(from)) return Object.entries(from).map(([key, value]) => ({ key, value: encoded(value) }));
  return from.map((header: unknown) => {
    if (typeof header !== "object" || header === null || !("key" in header) || typeof header.key !== "string") {
      throw new CommandFailed(`"headers" has ${JSON.stringify(header)}: expected {"key":"a","value":"b"}`);
    }
    return { key: header.key, value: bytesOf(header as Readonly<Record<string, unknown>>, "value") };
  });
}
