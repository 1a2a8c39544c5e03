/** The form of a record in responses, and the parameters of all operations that read records. */
import { z } from "@hono/zod-openapi";
import { RECORD_DECODERS } from "../../formats/mod.ts";
import { int64ToJson } from "../../protocol/mod.ts";
import { field, int64, offset, orNull, text } from "../../http/api/mod.ts";
import { FORMATS, Payload, toPayload } from "./payload.ts";
import type { PeekedRecord } from "./peek.ts";
import type { DecodedPart, DecodedParts } from "../../registry/records/mod.ts";

const formatParam = (what: string) =>
  z.enum(["auto", ...FORMATS]).optional().openapi({
    description:
      `Format of ${what}. \`auto\`: JSON for objects and lists, text for other UTF-8, otherwise base64. Bytes that do not fit a format are ` +
      "returned in the next one. JSON is returned as text if it is nested very deeply, or if a 64-bit float would round one of its numbers",
    default: "auto",
    example: "json",
  });

const decoderParam = (what: string, example: string) =>
  z.enum(RECORD_DECODERS).optional().openapi({
    description:
      `Converts ${what} to the JSON in \`decoded\`, which filters also see. Numbers are big-endian, as Java's serializers write them. ` +
      "Default: the schema registry",
    example,
  });

export const READ_PARAMS = {
  isolation: z.enum(["read_uncommitted", "read_committed"]).optional().openapi({
    description: "`read_uncommitted` includes the records of aborted and open transactions. `read_committed` skips aborted transactions " +
      "and stops before the first open one",
    default: "read_uncommitted",
    example: "read_committed",
  }),
  keyFormat: formatParam("keys"),
  valueFormat: formatParam("values and headers' values"),
  keyDecoder: decoderParam("keys", "int64"),
  valueDecoder: decoderParam("values", "msgpack"),
};

export const transactionField = field(
  z.enum(["committed", "aborted", "open"]).nullable(),
  "State of the record's transaction at the time of the read. Null if the record was written without a transaction",
  "committed",
);

export const RECORD_FIELDS = {
  offset: offset("Offset of the record"),
  timestamp: int64("Milliseconds since 1970; -1 if the record has no timestamp", 1760000000000),
  timestampType: field(
    z.enum(["create", "append"]),
    "Whether the producer (`create`) or the broker (`append`) set the timestamp",
    "create",
  ),
  key: orNull(Payload, "Null if there is none"),
  value: orNull(Payload, "Null for a tombstone"),
  headers: field(
    z.array(z.object({ key: text("Name of the header", "trace-id"), value: orNull(Payload, "Null if there is none") })),
    "In their original order",
    [],
  ),
};

type Shown = z.output<typeof Payload> | null;

function withDecoded(payload: Shown, part: DecodedPart | undefined, bytesMax: number): Shown {
  if (payload === null || part === undefined) return payload;
  const bytes = Buffer.from(part.json ?? "");
  const truncated = bytes.length > bytesMax;
  // A stream omits an incomplete last character.
  const json = truncated ? new TextDecoder().decode(bytes.subarray(0, bytesMax), { stream: true }) : part.json;
  return { ...payload, decoded: { ...part, json, truncated } };
}

/** Returns the size of the decoded key and value in a response. */
export const decodedBytesOf = ({ key, value }: { readonly key: Shown; readonly value: Shown }): number =>
  Buffer.byteLength(key?.decoded?.json ?? "") + Buffer.byteLength(value?.decoded?.json ?? "");

/** @param bytesMax size at which the key and each value are truncated. */
export function recordJson(
  { offset, timestamp, isAppendTime, key, value, headers }: PeekedRecord,
  { keyFormat = "auto", valueFormat = "auto" }: z.output<z.ZodObject<typeof READ_PARAMS>>,
  bytesMax: number,
  decoded: DecodedParts = {},
) {
  return {
    offset,
    timestamp: int64ToJson(timestamp),
    timestampType: isAppendTime ? "append" as const : "create" as const,
    key: withDecoded(toPayload(key, keyFormat, bytesMax), decoded.key, bytesMax),
    value: withDecoded(toPayload(value, valueFormat, bytesMax), decoded.value, bytesMax),
    headers: headers.map((header) => ({ key: header.key, value: toPayload(header.value, valueFormat, bytesMax) })),
  };
}
