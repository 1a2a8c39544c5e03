/** The records of the topic `_schemas`, in Confluent's JSON format. Compaction compares keys as bytes, so the order of their fields is fixed. */
import { guidText, type Schema, SCHEMA_TYPES } from "../../formats/mod.ts";
import { type DataContract, type Metadata, metadataIn, type RuleSet, ruleSetIn } from "./data_contract.ts";
import { fingerprintOf, guidOf } from "./hashes.ts";
import { type Fields, isOneOf, isText, optional, parseObject, required } from "./json.ts";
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
  /** False to accept new schemas that have defects. */
  readonly validateNewSchemas?: boolean;
  /** The subject that requests for this subject use instead. */
  readonly alias?: string;
  /** Metadata and rules that are added to each new version. Its own properties and rules win if the names are equal. */
  readonly defaultMetadata?: Metadata;
  readonly defaultRuleSet?: RuleSet;
  /** Metadata and rules that are added to each new version. They replace its own properties and rules if the names are equal. */
  readonly overrideMetadata?: Metadata;
  readonly overrideRuleSet?: RuleSet;
}

/** Settings of Confluent's registry, each with the only value that Barnabas supports. */
export const IDLE_SETTINGS = { compatibilityPolicy: "STRICT", validateFields: false, validateRules: false, aliasForDeks: "" } as const;

export interface SubjectSchema extends Schema, DataContract {
  readonly subject: string;
}

export interface SchemaVersion extends SubjectSchema {
  readonly version: number;
  readonly id: number;
  readonly guid: string;
  readonly fingerprint: string;
  /** Whether the version is soft-deleted. Its id can still be read. */
  readonly deleted: boolean;
  /** Time of its last record, in ms since 1970. Undefined until that record has been read. */
  readonly timestamp?: number | undefined;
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

export function reservationOf(
  { subject, id, fingerprint }: Pick<SchemaVersion, "subject" | "id" | "fingerprint">,
  owner: string | undefined,
): RegistryRecord {
  return { keytype: "NOOP", subject: `${contextOf(subject)}reserved-id-${id}`, owner, value: { reservedId: id, fingerprint } };
}

/** Returns whether a key belongs to a record of `reservationOf`. */
export const isReservationKey = (key: Uint8Array): boolean =>
  /^\{"keytype":"NOOP","subject":"[^"]*reserved-id-\d+"/.test(new TextDecoder().decode(key));

/** Returns the fields of a schema in records and responses. */
export function schemaFields({ guid, schemaType, references, metadata, ruleSet, schema, deleted }: SchemaVersion) {
  return { guid, schemaType, ...references.length > 0 && { references }, metadata, ruleSet, schema, deleted };
}

export function encodeRegistryRecord(record: RegistryRecord): { readonly key: Uint8Array; readonly value: Uint8Array | null } {
  const { keytype } = record;
  const subject = record.subject || null;
  const [key, value] = record.keytype === "SCHEMA"
    ? [
      { keytype, subject, version: record.version, magic: 1 },
      record.value && { subject, version: record.version, id: record.value.id, ...schemaFields(record.value) },
    ]
    : [{ keytype, subject, magic: 0 }, record.value && { ...subject !== null && { subject }, ...record.value }];
  return { key: Buffer.from(JSON.stringify(key)), value: value && Buffer.from(JSON.stringify(value)) };
}

/** Returns null for a record that has no effect here. @throws {Error} if the record is malformed. Any producer may have written it. */
export function decodeRegistryRecord(
  keyBytes: Uint8Array | null,
  valueBytes: Uint8Array | null,
  timestamp?: number,
): RegistryRecord | null {
  const key = parseObject(keyBytes ?? new Uint8Array());
  const value = valueBytes?.length ? parseObject(valueBytes) : null;
  const subject = storedName(optional(key, "subject", isText) ?? "");
  const keytype = required(key, "keytype", isText);
  switch (keytype) {
    case "SCHEMA": {
      const version = required(key, "version", isId);
      return { keytype, subject, version, value: value && versionIn(value, subject, version, timestamp) };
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

/** Returns the reservation for a record that `decodeRegistryRecord` has refused, because records of topics may carry its id. */
export function reservationIn(keyBytes: Uint8Array | null, valueBytes: Uint8Array | null): RegistryRecord | null {
  try {
    const [{ keytype, subject }, { id }] = [keyBytes, valueBytes].map((bytes) => parseObject(bytes ?? new Uint8Array())) as [
      Fields,
      Fields,
    ];
    if (keytype !== "SCHEMA" || !isText(subject) || !isId(id)) return null;
    return reservationOf({ subject: storedName(subject), id, fingerprint: "unreadable" }, undefined);
  } catch {
    return null; // It is not JSON, so it has no id.
  }
}

function versionIn(value: Fields, subject: string, version: number, timestamp: number | undefined): SchemaVersion {
  const schema = {
    schemaType: optional(value, "schemaType", isOneOf(SCHEMA_TYPES)) ?? "AVRO",
    schema: required(value, "schema", isText),
    references: (optional(value, "references", Array.isArray) ?? []).map((one: Fields) => ({
      name: required(one, "name", isText),
      subject: required(one, "subject", isText),
      version: one.version === -1 ? -1 : required(one, "version", isId),
    })),
    metadata: readableMetadataIn(value),
    ruleSet: ruleSetIn(value.ruleSet),
  };
  // Confluent's registry stores this hash if it has encrypted a part of its input.
  const md5 = Buffer.from(optional(value, "md5", isText) ?? "", "base64");
  const guid = optional(value, "guid", isText) ?? (md5.length === 16 ? guidText(md5) : guidOf(schema));
  const id = required(value, "id", isId);
  return { ...schema, subject, version, id, guid, fingerprint: fingerprintOf(schema), deleted: value.deleted === true, timestamp };
}

const ENCRYPTED_PROPERTY = "__enc__";

export const hasEncryptedProperties = ({ md5, metadata }: Fields): boolean =>
  isText(md5) && metadataIn(metadata)?.properties?.[ENCRYPTED_PROPERTY] !== undefined;

/** Leaves out encrypted properties. They differ in each record of the same schema, and a new version must not inherit them. */
function readableMetadataIn(value: Fields): Metadata | undefined {
  const metadata = metadataIn(value.metadata);
  if (metadata === undefined || !hasEncryptedProperties(value)) return metadata;
  const hidden = new Set([ENCRYPTED_PROPERTY, ...metadata.sensitive ?? []]);
  return metadataIn({
    ...metadata,
    properties: Object.fromEntries(Object.entries(metadata.properties!).filter(([name]) => !hidden.has(name))),
  });
}

/** Returns the settings in a record or in a validated request. Leaves out those that are null, unknown or unsupported. */
export function configIn(value: Fields): SubjectConfig {
  const flag = (name: string) => typeof value[name] === "boolean" ? value[name] : undefined;
  const text = (name: string) => optional(value, name, isText) || undefined;
  const settings = {
    compatibilityLevel: optional(value, "compatibilityLevel", isOneOf(COMPATIBILITY_LEVELS)),
    normalize: flag("normalize"),
    compatibilityGroup: text("compatibilityGroup"),
    validateNewSchemas: flag("validateNewSchemas"),
    alias: text("alias"),
    defaultMetadata: metadataIn(value.defaultMetadata),
    defaultRuleSet: ruleSetIn(value.defaultRuleSet),
    overrideMetadata: metadataIn(value.overrideMetadata),
    overrideRuleSet: ruleSetIn(value.overrideRuleSet),
  };
  const idle = Object.entries(IDLE_SETTINGS).filter(([name, only]) => value[name] === only);
  return Object.fromEntries([...Object.entries(settings).filter(([, one]) => one !== undefined), ...idle]);
}

const isHash = (value: unknown): value is string => isText(value) && value.length <= 64;
const isId = (value: unknown): value is number => typeof value === "number" && (value | 0) === value && value >= 0;
