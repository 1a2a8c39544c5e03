/** Checks the records of `Producer.send` and `Broker.produce`. Runs for each record, so a valid record passes only cheap tests. */
import { type Int64, isInt64, type RecordHeader } from "../../protocol/mod.ts";
import { KafkaError } from "../errors.ts";
import type { Bytes, OutgoingRecord } from "../types.ts";
import * as input from "./checks.ts";
import { RECORD_ADVICE } from "./foreign_names.ts";

/** Key, value and headers of a record with their sizes. Strings are not encoded yet. */
export interface RecordParts {
  readonly key: Bytes | null;
  /** Size in bytes, 0 for null. */
  readonly keyLength: number;
  readonly value: Bytes | null;
  readonly valueLength: number;
  readonly headers: readonly RecordHeader[];
  /** Total size of key, value and headers. */
  readonly bytes: number;
}

export const byteLength = (bytes: Bytes | null): number =>
  bytes === null ? 0 : typeof bytes === "string" ? Buffer.byteLength(bytes) : bytes.length;

const NO_HEADERS: readonly RecordHeader[] = [];
const FIELDS = ["topic", "key", "value", "headers", "partition", "timestamp"] satisfies (keyof OutgoingRecord)[];

/**
 * Validates a record and measures its key, value and headers.
 * @param topic the topic of a record that has none of its own.
 * @throws {KafkaError} `INVALID_RECORD` or `INVALID_TIMESTAMP`
 */
export function partsOf(
  record: Omit<OutgoingRecord, "topic"> & { readonly topic?: string },
  topic: string | undefined = record?.topic,
): RecordParts {
  let code: "INVALID_RECORD" | "INVALID_TIMESTAMP" = "INVALID_RECORD";
  try {
    expectFields(record);
    input.text(topic, "topic");
    const { partition, timestamp } = record;
    if (partition !== undefined && !Number.isInteger(partition)) input.rejectValue("partition", partition, "an integer");
    const key = payload(record.key ?? null, "key");
    const value = payload(record.value, "value");
    const headers = record.headers === undefined ? NO_HEADERS : headersOf(record.headers);
    const keyLength = byteLength(key);
    const valueLength = byteLength(value);
    let bytes = keyLength + valueLength;
    for (const header of headers) bytes += byteLength(header.key) + byteLength(header.value);
    code = "INVALID_TIMESTAMP";
    if (timestamp !== undefined) timestampMs(timestamp, "timestamp");
    return { key, keyLength, value, valueLength, headers, bytes };
  } catch (cause) {
    const to = typeof topic === "string" ? ` to "${topic}"` : "";
    throw new KafkaError(code, `Cannot send a record${to}: ${(cause as Error).message}`);
  }
}

/** Rejects unknown properties. Allows those of a record that was read, so that it can be sent again. */
function expectFields(record: object): void {
  if (typeof record !== "object" || record === null || (!("value" in record) && input.tagOf(record) !== "Object")) {
    input.rejectType("record", record, "an object such as { key, value }");
  }
  for (const name in record) {
    if (name === "topic" || name === "value" || name === "key" || name === "headers" || name === "partition" || name === "timestamp") {
      continue;
    }
    if (name !== "offset" && name !== "leaderEpoch" && name !== "timestampType") input.rejectName("", name, FIELDS, RECORD_ADVICE);
  }
}

function payload(value: unknown, name: string): Bytes | null {
  if (value === null || typeof value === "string" || input.isBytes(value)) return value;
  const isBinary = ArrayBuffer.isView(value) || input.tagOf(value).endsWith("ArrayBuffer");
  const isData = value !== undefined && input.tagOf(value) !== "Promise";
  const advice = isBinary ? ". Wrap the bytes in a Uint8Array" : isData ? ". Convert it, for example with JSON.stringify" : "";
  return input.rejectType(name, value, `a string, a Uint8Array or null${advice}`);
}

function headersOf(headers: unknown): readonly RecordHeader[] {
  if (input.isList(headers)) {
    return Array.from(headers as Iterable<RecordHeader | null>, (one) => header(one?.key, one?.value));
  }
  const tag = input.tagOf(headers);
  if (tag === "Object") return Object.entries(headers as object).map(([key, value]) => header(key, value));
  if (tag === "Map") return Array.from(headers as Map<unknown, unknown>, ([key, value]) => header(key, value));
  return input.rejectType("headers", headers, "an object, a Map or a list of { key, value }");
}

function header(key: unknown, value: unknown): RecordHeader {
  if (typeof key !== "string") input.reject("headers", "has an entry without a name, expected { key, value } with a string as key");
  if (typeof value === "string") return { key, value: Buffer.from(value) };
  return { key, value: input.isBytes(value) ? value : payload(value, `headers.${key}`) as null };
}

export const timestampMs: input.Check<Int64> = (value, name) =>
  isInt64(value as Int64)
    ? value as Int64
    : input.rejectValue(name, value, "milliseconds since 1970 as a 64-bit integer, such as date.getTime(). Use a bigint beyond 2^53");
