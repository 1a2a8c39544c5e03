/**
 * The id with which a key or value names its schema, in Confluent's wire format: byte 0 and a 32-bit number, or byte 1 and a GUID. The id is
 * in a header of the record, or else at the start of the key or value.
 */
import { createHash } from "node:crypto";
import { CorruptRecords, type Cursor, readHeaders, readVarint, readVarlong, type RecordHeader } from "../protocol/mod.ts";

/** A number, or a GUID. */
export type SchemaId = number | string;
export type RecordPart = "key" | "value";

export const ID_HEADERS = { key: "__key_schema_id", value: "__value_schema_id" } as const;
const NUMBER_BYTES = 5;
const GUID_BYTES = 17;

export const guidText = (bytes: Uint8Array): string =>
  Buffer.from(bytes).toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");

/** Returns the hash of the parts of a schema, joined without separators. Texts count as UTF-8. */
export function digestOf(algorithm: "md5" | "sha256", parts: readonly (string | Uint8Array | undefined)[]): Buffer {
  const hash = createHash(algorithm);
  for (const part of parts) if (part !== undefined) hash.update(part);
  return hash.digest();
}

function idAt(bytes: Uint8Array, at: number, length: number): SchemaId | null {
  if (length >= NUMBER_BYTES && bytes[at] === 0) return bytes[at + 1]! << 24 | bytes[at + 2]! << 16 | bytes[at + 3]! << 8 | bytes[at + 4]!;
  return length >= GUID_BYTES && bytes[at] === 1 ? guidText(bytes.subarray(at + 1, at + GUID_BYTES)) : null;
}

const idHeader = (part: RecordPart, headers: readonly RecordHeader[]): Uint8Array | null =>
  headers.findLast(({ key }) => key === ID_HEADERS[part])?.value ?? null;

/** Splits a key or value into its id and the argument of `ParsedSchema.decode`. Returns null if it has no id. */
export function splitSchemaId(
  part: RecordPart,
  bytes: Uint8Array,
  headers: readonly RecordHeader[],
): { readonly id: SchemaId; readonly payload: Uint8Array } | null {
  const header = idHeader(part, headers);
  const start = header ?? bytes;
  const id = idAt(start, 0, start.length);
  if (id === null) return null;
  const rest = start.subarray(typeof id === "number" ? NUMBER_BYTES : GUID_BYTES);
  // For Protobuf, the header also has the indexes of the message type.
  return { id, payload: header === null ? rest : Buffer.concat([rest, bytes]) };
}

export function withSchemaId(id: number, payload: Uint8Array): Uint8Array {
  return Buffer.concat([Uint8Array.of(0, id >> 24, id >> 16, id >> 8, id), payload]);
}

/**
 * Calls `visit` with the id of each key or each value that is not null. Allocates nothing for records without headers.
 * @param bytes the uncompressed records of a batch.
 * @throws {CorruptRecords}
 */
export function forEachSchemaId(bytes: Uint8Array, part: RecordPart, visit: (id: SchemaId | null, batchIndex: number) => void): void {
  const cursor: Cursor = { bytes, at: 0, end: bytes.length };
  for (let batchIndex = 0; cursor.at < bytes.length; batchIndex++) {
    const end = readVarint(cursor) + cursor.at;
    cursor.at++; // attributes
    readVarlong(cursor); // timestamp
    readVarint(cursor); // offset
    const keyLength = readVarint(cursor);
    const keyAt = cursor.at;
    cursor.at += Math.max(0, keyLength);
    const valueLength = readVarint(cursor);
    const headersAt = cursor.at + Math.max(0, valueLength);
    if (keyLength < -1 || valueLength < -1 || headersAt >= end || end > bytes.length) {
      throw new CorruptRecords(`Cannot read record ${batchIndex}: its value does not fit`);
    }
    const length = part === "key" ? keyLength : valueLength;
    if (length >= 0) {
      const header = bytes[headersAt] === 0 ? null : idHeader(part, readHeaders(bytes, { headersAt, end }));
      visit(header === null ? idAt(bytes, part === "key" ? keyAt : cursor.at, length) : idAt(header, 0, header.length), batchIndex);
    }
    cursor.at = end;
  }
}
