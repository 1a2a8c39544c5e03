/** The records of the topic `_schemas`, in Confluent's JSON format. Compaction compares keys as bytes, so the order of their fields is fixed. */
import { fingerprintOf, guidOf, type Schema, SCHEMA_TYPES } from "../../formats/mod.ts";
import { contextOf, storedName } from "./subject_name.ts";

export const COMPATIBILITY_LEVELS = [
  "NONE",
  "BACKWARD",
  "BACKWARD_TRANSITIVE",
  "FORWARD",
  "FORWARD_TRANSITIVE",
  "FULL",
  "FULL_TRANSITIVE",
] as const;
export const REGISTRY_MODES = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"] as const;
export type RegistryMode = typeof REGISTRY_MODES[number];

/** Largest id and version. */
export const SCHEMA_ID_MAX = 0x7fffffff;

export interface SubjectConfig {
  readonly compatibilityLevel?: typeof COMPATIBILITY_LEVELS[number];
  readonly normalize?: boolean;
  /** Name of a metadata property. Only versions with the same value of it must be compatible. */
  readonly compatibilityGroup?: string;
}

export interface SubjectSchema extends Schema {
  readonly subject: string;
}

export interface SchemaVersion extends SubjectSchema {
  readonly version: number;
  readonly id: number;
  readonly guid: string;
  readonly fingerprint: string;
  /** Whether the version is soft-deleted. Its id can still be read. */
  readonly deleted: boolean;
}

/** A null value is a tombstone. In records of settings, `subject` may also be a context, or empty for the global settings. */
export type RegistryRecord =
  & {
    readonly subject: string;
    /** The principal whose limit the memory counts towards. It is stored in a header, which other registries ignore. */
    readonly owner?: string | undefined;
  }
  & (
    | { readonly keytype: "SCHEMA"; readonly version: number; readonly value: SchemaVersion | null }
    | { readonly keytype: "CONFIG"; readonly value: SubjectConfig | null }
    | { readonly keytype: "MODE"; readonly value: { readonly mode: RegistryMode } | null }
    /** Soft-deletes all versions up to this one. */
    | { readonly keytype: "DELETE_SUBJECT"; readonly value: { readonly version: number } }
    /** Removes soft-deleted versions. Only Confluent's registry writes it. */
    | { readonly keytype: "CLEAR_SUBJECT"; readonly value: object }
    /** Keeps the id of a permanently deleted schema reserved after compaction. Other registries skip this key type. */
    | { readonly keytype: "NOOP"; readonly value: { readonly reservedId: number; readonly fingerprint: string } }
  );

export function reservationOf({ subject, id, fingerprint }: SchemaVersion, owner: string | undefined): RegistryRecord {
  return { keytype: "NOOP", subject: `${contextOf(subject)}reserved-id-${id}`, owner, value: { reservedId: id, fingerprint } };
}

/** Returns whether a key belongs to a record of `reservationOf`. */
export const isReservationKey = (key: Uint8Array): boolean => /^\{"keytype":"NOOP","subject":"[^"]*reserved-id-\d+"/.test(utf8.decode(key));

/** Returns the fields of a schema in records and responses. Like Confluent, leaves out the type AVRO and an empty list of references. */
export function schemaFields({ schemaType, references, metadata, ruleSet, schema }: Schema) {
  return { ...schemaType !== "AVRO" && { schemaType }, ...references.length > 0 && { references }, metadata, ruleSet, schema };
}

export function versionFields(found: SchemaVersion) {
  const { subject, version, id, guid } = found;
  return { subject, version, id, guid, ...schemaFields(found) };
}

export function encodeRegistryRecord(record: RegistryRecord): { readonly key: Uint8Array; readonly value: Uint8Array | null } {
  const { keytype } = record;
  const subject = record.subject || null;
  const [key, value] = record.keytype === "SCHEMA"
    ? [
      { keytype, subject, version: record.version, magic: 1 },
      record.value && { ...versionFields(record.value), deleted: record.value.deleted },
    ]
    : [{ keytype, subject, magic: 0 }, record.value && { ...subject !== null && { subject }, ...record.value }];
  return { key: Buffer.from(JSON.stringify(key)), value: value && Buffer.from(JSON.stringify(value)) };
}

type Fields = Readonly<Record<string, unknown>>;

/** Returns null for a record that has no effect here. @throws {Error} if the record is malformed. Any producer may have written it. */
export function decodeRegistryRecord(keyBytes: Uint8Array | null, valueBytes: Uint8Array | null): RegistryRecord | null {
  const key = parse(keyBytes ?? new Uint8Array());
  const value = valueBytes?.length ? parse(valueBytes) : null;
  const subject = storedName(optional(key, "subject", isText) ?? "");
  const keytype = required(key, "keytype", isText);
  switch (keytype) {
    case "SCHEMA": {
      const version = required(key, "version", isId);
      return { keytype, subject, version, value: value && versionIn(value, subject, version) };
    }
    case "CONFIG":
      return { keytype, subject, value: value && configIn(value) };
    case "MODE":
      return { keytype, subject, value: value && { mode: required(value, "mode", isOneOf(REGISTRY_MODES)) } };
    case "DELETE_SUBJECT":
      return value && { keytype, subject, value: { version: required(value, "version", isId) } };
    case "CLEAR_SUBJECT":
      return value && { keytype, subject, value };
    case "NOOP":
      return isId(value?.reservedId)
        ? { keytype, subject, value: { reservedId: value.reservedId, fingerprint: required(value, "fingerprint", isHash) } }
        : null;
    default:
      return null;
  }
}

function versionIn(value: Fields, subject: string, version: number): SchemaVersion {
  const schema: Schema = {
    schemaType: optional(value, "schemaType", isOneOf(SCHEMA_TYPES)) ?? "AVRO",
    schema: required(value, "schema", isText),
    references: (optional(value, "references", Array.isArray) ?? []).map((one: Fields) => ({
      name: required(one, "name", isText),
      subject: required(one, "subject", isText),
      version: required(one, "version", isId),
    })),
    metadata: optional(value, "metadata", isObject),
    ruleSet: optional(value, "ruleSet", isObject),
  };
  const guid = optional(value, "guid", isText) ?? guidOf(schema);
  const id = required(value, "id", isId);
  return { ...schema, subject, version, id, guid, fingerprint: fingerprintOf(schema), deleted: value.deleted === true };
}

function configIn(value: Fields): SubjectConfig {
  const compatibilityLevel = optional(value, "compatibilityLevel", isOneOf(COMPATIBILITY_LEVELS));
  const { normalize, compatibilityGroup } = value;
  return {
    ...compatibilityLevel && { compatibilityLevel },
    ...typeof normalize === "boolean" && { normalize },
    ...isText(compatibilityGroup) && { compatibilityGroup },
  };
}

const utf8 = new TextDecoder();
const parse = (bytes: Uint8Array): Fields => required({ record: JSON.parse(utf8.decode(bytes)) }, "record", isObject);

const isText = (value: unknown): value is string => typeof value === "string";
const isHash = (value: unknown): value is string => isText(value) && value.length <= 64;
const isId = (value: unknown): value is number => typeof value === "number" && (value | 0) === value && value >= 0;
const isObject = (value: unknown): value is Fields => typeof value === "object" && value !== null;
const isOneOf = <T>(all: readonly T[]) => (value: unknown): value is T => all.includes(value as T);

function required<T>(fields: Fields, name: string, isValid: (value: unknown) => value is T): T {
  const value = fields[name];
  if (!isValid(value)) throw new Error(`"${name}" is missing or invalid`);
  return value;
}

const optional = <T>(fields: Fields, name: string, isValid: (value: unknown) => value is T): T | undefined =>
  (fields[name] ?? null) === null ? undefined : required(fields, name, isValid);
