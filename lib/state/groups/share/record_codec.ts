/** Encodes the records of share groups. Each key starts with the record type (int16), and each value with its version (int16). */
import {
  decode,
  encode,
  type Message,
  type Reader,
  SHARE_GROUP_KEY_TYPES as TYPES,
  ShareGroupKey,
  ShareGroupValue,
  ShareMemberKey,
  ShareMemberValue,
  SharePositionKey,
  SharePositionValue,
  type Writer,
} from "../../../protocol/mod.ts";
import type { ShareGroupRecord } from "./types.ts";

const VERSION = 0;

const FORMATS = {
  shareGroup: { type: TYPES.group, key: ShareGroupKey, value: ShareGroupValue },
  shareMember: { type: TYPES.member, key: ShareMemberKey, value: ShareMemberValue },
  sharePosition: { type: TYPES.position, key: SharePositionKey, value: SharePositionValue },
} as const;
const KINDS = new Map(Object.entries(FORMATS).map(([kind, { type }]) => [type as number, kind as ShareGroupRecord["kind"]]));

/** The fields of a record have the names of the fields of its key and value. TypeScript cannot follow this through the table. */
const formatOf = (kind: ShareGroupRecord["kind"]) =>
  FORMATS[kind] as unknown as { readonly type: number; readonly key: Message<object, object>; readonly value: Message<object, object> };

export const isShareRecord = (record: { readonly kind: string }): record is ShareGroupRecord => record.kind in FORMATS;

export function encodeShareRecord(record: ShareGroupRecord, writer: Writer): { key: Uint8Array; value: Uint8Array | null } {
  const bytes = (prefix: number, message: Message<object, object>, fields: object): Uint8Array => {
    writer.int16(prefix);
    encode(message, VERSION, fields, writer);
    return writer.finishJoined();
  };
  const { type, key, value } = formatOf(record.kind);
  return { key: bytes(type, key, record), value: record.value && bytes(VERSION, value, record.value) };
}

/** Returns null for other types of records, and for unknown versions. @throws {DecodeError} */
export function decodeShareRecord(type: number, key: Reader, value: Reader | null): ShareGroupRecord | null {
  const kind = KINDS.get(type);
  if (kind === undefined || (value !== null && value.int16() !== VERSION)) return null;
  const format = formatOf(kind);
  return { kind, ...decode(format.key, VERSION, key), value: value && decode(format.value, VERSION, value) } as ShareGroupRecord;
}
