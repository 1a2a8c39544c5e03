/**
 * Converts record keys and values between bytes and the formats of the HTTP API: text, JSON, hex and base64. Falls back to another format
 * if the bytes are not valid in the requested one.
 */
import { z } from "@hono/zod-openapi";
import { jsonProblem } from "../../base/mod.ts";
import { field, subjectName } from "../../http/api/mod.ts";

export const FORMATS = ["text", "json", "hex", "base64"] as const;
export type Format = typeof FORMATS[number];

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const loose = new TextDecoder("utf-8", { ignoreBOM: true });

const Decoded = z.object({
  schemaId: field(z.union([z.int(), z.string(), z.null()]), "The id or GUID in the record; null if the request names a decoder", 7),
  subject: field(z.string().nullable(), "A subject that has the schema; null if the caller may see none", "orders-value"),
  version: field(z.int().nullable(), "Version of the schema in `subject`", 2),
  json: field(z.string().nullable(), "The content as JSON text, with exact numbers; null if there is a `problem`", '{"id":7}'),
  truncated: field(z.boolean(), "Whether `json` was truncated", false),
  problem: field(z.string().nullable(), "The reason why the bytes were not decoded", null),
}).openapi("Decoded", {
  description: "Present if the request names a decoder, or if the cluster has schemas and a key or value has a schema id",
});

export const Payload = z.object({
  format: field(z.enum(FORMATS), "Encoding of `data`", "json"),
  data: z.unknown().openapi({ description: "The content as text, hex, base64 or a JSON value", examples: [{ id: 7 }] }),
  sizeBytes: field(z.int().min(0), "Size in the record, in bytes", 8),
  truncated: field(z.boolean(), "Whether `data` was truncated", false),
  decoded: Decoded.optional(),
}).openapi("Payload");

/**
 * Converts a record's key or value for an HTTP response. Falls back to text for invalid JSON, and to base64 for invalid UTF-8.
 * @param wanted output format. `auto` chooses JSON if the data looks like a JSON object or array, and text otherwise.
 * @param bytesMax size at which the data is truncated. Truncated data is never parsed as JSON.
 */
export function toPayload(bytes: Uint8Array | null, wanted: Format | "auto", bytesMax: number): z.output<typeof Payload> | null {
  if (bytes === null) return null;
  const truncated = bytes.length > bytesMax;
  const shown = truncated ? bytes.subarray(0, bytesMax) : bytes;
  const rest = { sizeBytes: bytes.length, truncated };
  if (wanted === "hex") return { format: "hex", data: shown.toHex(), ...rest };
  if (wanted === "base64") return { format: "base64", data: shown.toBase64(), ...rest };
  const text = decoded(shown, truncated);
  if (text === null) return { format: "base64", data: shown.toBase64(), ...rest };
  if (!truncated && (wanted === "json" || (wanted === "auto" && /^\s*[{[]/.test(text)))) {
    const value = parsed(text);
    if (value !== undefined) return { format: "json", data: value.json, ...rest };
  }
  return { format: "text", data: text, ...rest };
}

function decoded(bytes: Uint8Array, isCut: boolean): string | null {
  try {
    return utf8.decode(bytes);
  } catch {
    // Not valid UTF-8. If the value was truncated, perhaps only its last character is incomplete: remove this character.
    if (!isCut) return null;
    const text = loose.decode(bytes);
    return text.indexOf("\ufffd") >= text.length - 1 ? text.slice(0, -1) : null;
  }
}

function parsed(text: string): { readonly json: unknown } | undefined {
  try {
    const json: unknown = JSON.parse(text);
    return jsonProblem(text) === null ? { json } : undefined;
  } catch {
    return undefined;
  }
}

const data = "The content, in the given `format`";

const written = <F extends string>(format: F, how: string) => z.literal(format).openapi({ description: how, examples: [format] });

const PLAIN_FORMS = [
  z.strictObject({ format: written("text", "The bytes are UTF-8"), data: z.string().openapi({ description: data, examples: ["paid"] }) }),
  z.strictObject({
    format: written("hex", "The bytes are pairs of hexadecimal digits"),
    data: z.string().regex(/^([0-9a-fA-F]{2})*$/, "pairs of hexadecimal digits").openapi({ description: data, examples: ["00ff"] }),
  }),
  z.strictObject({
    format: written("base64", "The bytes are base64 with its padding"),
    data: z.string().refine((text) => fromBase64(text) !== null, "base64 with its padding").openapi({
      description: data,
      pattern: "^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/][AQgw]==|[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=)?$",
      examples: ["cGFpZAo="],
    }),
  }),
  z.strictObject({
    format: written("json", "The bytes are a JSON text in UTF-8"),
    data: z.unknown().refine((value) => value !== undefined, "a JSON value").openapi({ description: data, examples: [{ id: 7 }] }),
  }),
] as const;

const SCHEMA_FORM = z.strictObject({
  format: written("schema", "The bytes are a schema id, and `data` encoded with that schema"),
  data: field(
    z.unknown().refine((value) => value !== undefined, "a JSON value"),
    "A JSON value. A string counts as JSON text, which keeps 64-bit numbers exact",
    { id: 7 },
  ),
  subject: field(subjectName.optional(), "Default: the name of the topic, followed by `-key` or `-value`", "orders-value"),
  version: field(z.int().min(1).optional(), "Version of the subject. Default: the latest", 2),
  message: field(z.string().optional(), "Name of a Protobuf message. Default: the first one", "Order"),
});

/** The value of a header in a request. */
export const GivenPayload = z.union([z.string(), z.discriminatedUnion("format", PLAIN_FORMS), z.null()])
  .openapi("GivenPayload", { description: "Text, null, or an object with an encoding" });

export const GivenKeyOrValue = z.union([z.string(), z.discriminatedUnion("format", [...PLAIN_FORMS, SCHEMA_FORM]), z.null()])
  .openapi("GivenKeyOrValue", { description: "Text, null, or an object with an encoding or a schema" });

export function fromPayload(given: z.output<typeof GivenPayload> | undefined): Uint8Array | null {
  if (given === null || given === undefined) return null;
  if (typeof given === "string") return new TextEncoder().encode(given);
  switch (given.format) {
    case "text":
      return new TextEncoder().encode(given.data);
    case "json":
      return new TextEncoder().encode(JSON.stringify(given.data));
    case "hex":
      return Uint8Array.fromHex(given.data);
    case "base64":
      return fromBase64(given.data) ?? new Uint8Array();
  }
}

export function fromBase64(text: string): Uint8Array | null {
  try {
    return Uint8Array.fromBase64(text, { lastChunkHandling: "strict" });
  } catch {
    return null;
  }
}
