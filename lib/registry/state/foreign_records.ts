/**
 * Judges the records that clients produce to `_schemas`. Another registry may use Barnabas as its store, so the records that a registry
 * writes must pass. Refused are those that no registry can read, and those that would destroy a schema in use.
 */
import { decodeRegistryRecord, isReservationKey, type RegistryRecord } from "./records.ts";
import type { Registry } from "./registry.ts";

/** A compressed batch can contain much larger records, and each node would have to parse them. */
const RECORD_BYTES_MAX = 2 * 1024 * 1024;

/** Returns a function for the records of one batch, in their order. It returns why a record is refused, or null. */
export function foreignRecordCheck(registry: Registry): (key: Uint8Array | null, value: Uint8Array | null) => string | null {
  /** Versions that earlier records of the batch have soft-deleted, as `versionKey`. `registry` does not show this yet. */
  const softDeleted = new Set<string>();
  return (key, value) => {
    if ((key?.length ?? 0) + (value?.length ?? 0) > RECORD_BYTES_MAX) return `it has more than ${RECORD_BYTES_MAX} bytes`;
    let record: RegistryRecord | null;
    try {
      record = decodeRegistryRecord(key, value);
    } catch (error) {
      return `it is not a record of a schema registry (${(error as Error).message})`;
    }
    if (record === null) return isReservationKey(key!) ? "it would free the id of a deleted schema for a new one" : null;
    const { subject } = record;
    if (record.keytype === "DELETE_SUBJECT") {
      const upTo = record.value.version;
      for (const { version } of registry.versions(subject)) if (version <= upTo) softDeleted.add(versionKey(subject, version));
    }
    if (record.keytype !== "SCHEMA") return null;
    const stored = registry.version(subject, record.version);
    const name = versionKey(subject, record.version);
    if (stored === undefined || stored.deleted || softDeleted.has(name)) return null;
    if (record.value === null) return `it would delete ${name} for good, although that version is in use`;
    const isSameSchema = record.value.fingerprint === stored.fingerprint ||
      (registry.hasText(stored) && record.value.schema === stored.schema);
    if (record.value.id !== stored.id || !isSameSchema) return `it would replace ${name} with another schema or id`;
    if (record.value.deleted) softDeleted.add(name);
    return null;
  };
}

const versionKey = (subject: string, version: number): string => `version ${version} of subject "${subject}"`;
