/** Writes single values as JSON, and limits the documents that consist of them. */
import { Buffer } from "node:buffer";
import { shortestFloat } from "../avro/java_json.ts";
import { InvalidPayload } from "../format.ts";
import { JSON_DEPTH_MAX } from "../json_text.ts";

const VALUES_MAX = 100_000;
/** Each level of maps as keys doubles the backslashes. */
const COMPLEX_KEY_LENGTH_MAX = 200;
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;

function fixed(size: number, read: (bytes: Buffer) => number | bigint): (bytes: Uint8Array) => string {
  return (bytes) => {
    if (bytes.length !== size) throw new InvalidPayload(`the number needs ${size} bytes, but there are ${bytes.length}`);
    return scalarJson(read(Buffer.from(bytes)));
  };
}

export const SCALAR_DECODERS = {
  int16: fixed(2, (bytes) => bytes.readInt16BE()),
  int32: fixed(4, (bytes) => bytes.readInt32BE()),
  int64: fixed(8, (bytes) => bytes.readBigInt64BE()),
  float: fixed(4, (bytes) => shortestFloat(bytes.readFloatBE())),
  double: fixed(8, (bytes) => bytes.readDoubleBE()),
  uuid(bytes: Uint8Array): string {
    if (bytes.length === 16) return `"${bytes.toHex().replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-")}"`;
    const text = bytes.length === 36 ? Buffer.from(bytes).toString() : "";
    if (!UUID.test(text)) throw new InvalidPayload("a UUID has 16 bytes, or 36 characters with hexadecimal digits and hyphens");
    return `"${text.toLowerCase()}"`;
  },
};

/** Bytes become base64. NaN and the infinities become strings, as for Avro and Protobuf. */
export function scalarJson(value: unknown): string {
  if (typeof value === "bigint") return String(value);
  if (typeof value === "number" && !Number.isFinite(value)) return `"${value}"`;
  return JSON.stringify(value instanceof Uint8Array ? value.toBase64() : value ?? null);
}

/** Converts the JSON of a map's key to a JSON string. */
export function keyJson(json: string): string {
  if (json.startsWith('"')) return json;
  if (json.length > COMPLEX_KEY_LENGTH_MAX) throw new InvalidPayload("a map has a large key that is not text");
  return JSON.stringify(json);
}

/** Returns a time as in ISO 8601, or null if it is beyond the range of `Date`. */
export function isoTime(seconds: number, nanoseconds: number): string | null {
  const date = new Date(1000 * seconds);
  if (Number.isNaN(date.getTime()) || nanoseconds >= 1e9) return null;
  return `${date.toISOString().slice(0, -"000Z".length)}${String(nanoseconds).padStart(9, "0").replace(/(?:000){1,2}$/, "")}Z`;
}

export function checkValueCount(count: number): void {
  if (count > VALUES_MAX) throw new InvalidPayload(`the data has more than ${VALUES_MAX} values`);
}

export function checkDepth(depth: number): void {
  if (depth > JSON_DEPTH_MAX) throw new InvalidPayload(`the data has more than ${JSON_DEPTH_MAX} levels`);
}

/** Adds an item to a list of JSON texts. Unlike `join`, this does not copy a long text again on each level. */
export const withItem = (items: string, item: string): string => items === "" ? item : items + "," + item;
