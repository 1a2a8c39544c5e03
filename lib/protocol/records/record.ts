/**
 * Encodes and decodes the records inside a batch v2, after decompression. Checks every length before it reads that many bytes.
 * Source: KIP-98, "Record" in Kafka's documentation.
 */
import { type Int64, subtractInt64 } from "../int64.ts";
import { asciiText } from "../wire/ascii.ts";
import { CorruptRecords } from "./errors.ts";
import { type Cursor, readVarint, readVarlong, varintBytes, varlongBytes, writeVarint, writeVarlong } from "./varint.ts";

export interface RecordHeader {
  readonly key: string;
  readonly value: Uint8Array | null;
}

/** A decoded record. Its key and value are views into the batch. */
export interface RecordView {
  readonly offsetDelta: number;
  readonly timestampDelta: Int64;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  /** Position of the record's headers, which `readHeaders` decodes. */
  readonly headersAt: number;
  readonly end: number;
}

const RECORD_BYTES_MIN = 7;
const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Decodes `count` records from `bytes[start, end)` and calls `visit` for each. Stops if `visit` returns false.
 * @throws {CorruptRecords} if the bytes do not contain exactly `count` records.
 */
export function forEachRecord(
  bytes: Uint8Array,
  start: number,
  end: number,
  count: number,
  visit: (record: RecordView) => boolean | void,
): void {
  if (count < 0 || count > (end - start) / RECORD_BYTES_MIN) {
    throw new CorruptRecords(`Cannot read records: ${end - start} bytes are too few for ${count} records`);
  }
  const cursor: Cursor = { bytes, at: start, end };
  for (let i = 0; i < count; i++) {
    const length = readVarint(cursor);
    const recordEnd = cursor.at + length;
    if (length < RECORD_BYTES_MIN - 1 || recordEnd > end) throw new CorruptRecords(`Cannot read record ${i}: it has the length ${length}`);
    cursor.at++; // attributes, unused
    const timestampDelta = readVarlong(cursor);
    const offsetDelta = readVarint(cursor);
    const key = readBytes(cursor, recordEnd, i);
    const value = readBytes(cursor, recordEnd, i);
    if (cursor.at >= recordEnd) throw new CorruptRecords(`Cannot read record ${i}: it ends before its headers`);
    const headersAt = cursor.at;
    if (visit({ offsetDelta, timestampDelta, key, value, headersAt, end: recordEnd }) === false) return;
    cursor.at = recordEnd;
  }
  if (cursor.at !== end) {
    throw new CorruptRecords(`Cannot read records: ${end - cursor.at} bytes remain after the last of ${count} records`);
  }
}

/** Reads the length prefix of a field. A negative length means that the field is null. */
function readLength(cursor: Cursor, limit: number, record: number): number {
  const length = readVarint(cursor);
  if (length > limit - cursor.at) throw new CorruptRecords(`Cannot read record ${record}: a field of ${length} bytes does not fit`);
  return length;
}

function readBytes(cursor: Cursor, limit: number, record: number): Uint8Array | null {
  const length = readLength(cursor, limit, record);
  if (length < 0) return null;
  const at = cursor.at;
  cursor.at += length;
  return cursor.bytes.subarray(at, at + length);
}

/** Decodes the headers of a record. @throws {CorruptRecords} */
export function readHeaders(bytes: Uint8Array, record: Pick<RecordView, "headersAt" | "end">): RecordHeader[] {
  const cursor: Cursor = { bytes, at: record.headersAt, end: record.end };
  const count = readVarint(cursor);
  if (count < 0 || count > (record.end - cursor.at) / 2) throw new CorruptRecords(`Cannot read headers: ${count} do not fit`);
  const headers: RecordHeader[] = [];
  for (let i = 0; i < count; i++) {
    const length = readLength(cursor, record.end, i);
    if (length < 0) throw new CorruptRecords("Cannot read headers: a key is null");
    const at = cursor.at;
    cursor.at += length;
    const key = asciiText(bytes, at, cursor.at) ?? utf8.decode(bytes.subarray(at, cursor.at));
    headers.push({ key, value: readBytes(cursor, record.end, i) });
  }
  if (cursor.at !== record.end) throw new CorruptRecords("Cannot read headers: there is unread data after the last one");
  return headers;
}

/** A record to be encoded. */
export interface NewRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers?: readonly RecordHeader[];
  /** Milliseconds since 1970. */
  readonly timestamp: Int64;
  /** Offset relative to the base offset of the batch. Defaults to the index of the record. */
  readonly offsetDelta?: number;
}

/** Encodes the records of a batch without compression. */
export function encodeRecords(records: readonly NewRecord[], baseTimestamp: Int64): Uint8Array {
  const text = new TextEncoder();
  const bodies = records.map((record, i) => {
    const headers = (record.headers ?? []).map((header) => ({ key: text.encode(header.key), value: header.value }));
    const [timestampDelta, offsetDelta] = [subtractInt64(record.timestamp, baseTimestamp), record.offsetDelta ?? i];
    let size = 1 + varlongBytes(timestampDelta) + varintBytes(offsetDelta) + fieldBytes(record.key) + fieldBytes(record.value) +
      varintBytes(headers.length);
    for (const header of headers) size += fieldBytes(header.key) + fieldBytes(header.value);
    return { record, headers, timestampDelta, offsetDelta, size };
  });
  const bytes = new Uint8Array(bodies.reduce((sum, body) => sum + varintBytes(body.size) + body.size, 0));
  let at = 0;
  for (const { record, headers, timestampDelta, offsetDelta, size } of bodies) {
    at = writeVarint(bytes, at, size) + 1;
    at = writeVarint(bytes, writeVarlong(bytes, at, timestampDelta), offsetDelta);
    at = writeField(bytes, writeField(bytes, at, record.key), record.value);
    at = writeVarint(bytes, at, headers.length);
    for (const header of headers) at = writeField(bytes, writeField(bytes, at, header.key), header.value);
  }
  return bytes;
}

const fieldBytes = (field: Uint8Array | null): number => field === null ? 1 : varintBytes(field.length) + field.length;

function writeField(bytes: Uint8Array, at: number, field: Uint8Array | null): number {
  if (field === null) return writeVarint(bytes, at, -1);
  const from = writeVarint(bytes, at, field.length);
  bytes.set(field, from);
  return from + field.length;
}
