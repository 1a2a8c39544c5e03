/** The subjects, schemas and settings of the registry, with their indexes. Only `replay` changes them. */
import type { SchemaId, SchemaReference } from "../../formats/mod.ts";
import {
  type RegistryMode,
  type RegistryRecord,
  schemaFields,
  type SchemaVersion,
  type SubjectConfig,
  type SubjectSchema,
} from "./records.ts";
import { contextOf, isContext, referencedName } from "./subject_name.ts";

/** Estimated memory of a version, a setting or a reserved id, without the text of the schema. */
const ENTRY_BYTES = 1_024;

export class Registry {
  readonly #subjects = new Map<string, Map<number, SchemaVersion>>();
  /** Versions by the keys of `indexKeysOf`. */
  readonly #index = new Map<string, Set<SchemaVersion>>();
  /** Fingerprint for each id that was ever used, by `idKey`. */
  readonly #fingerprints = new Map<string, string>();
  readonly #highestIds = new Map<string, number>();
  readonly #configs = new Map<string, SubjectConfig>();
  readonly #modes = new Map<string, RegistryMode>();
  #versionBytes = 0;

  get estimatedBytes(): number {
    return this.#versionBytes + ENTRY_BYTES * (this.#fingerprints.size + this.#configs.size + this.#modes.size);
  }

  /** Returns the sorted names of all subjects, also of soft-deleted ones. */
  subjects(): readonly string[] {
    return [...this.#subjects.keys()].sort();
  }

  /** Returns the subjects that a setting for `name` affects. */
  subjectsIn(name: string): readonly string[] {
    return isContext(name) ? this.subjects().filter((subject) => contextOf(subject) === name) : [name];
  }

  /** Returns the versions of a subject, oldest first. */
  versions(subject: string, withDeleted = false): readonly SchemaVersion[] {
    const all = [...this.#subjects.get(subject)?.values() ?? []];
    return all.filter(({ deleted }) => withDeleted || !deleted).sort((a, b) => a.version - b.version);
  }

  /** Returns a version, also a soft-deleted one. */
  version(subject: string, version: number): SchemaVersion | undefined {
    return this.#subjects.get(subject)?.get(version);
  }

  resolve({ subject, version }: SchemaReference, parent: SubjectSchema): SchemaVersion | undefined {
    return this.version(referencedName(subject, parent.subject), version);
  }

  /** Returns all versions that have an id, also soft-deleted ones. A GUID is valid in all contexts. */
  withId(id: SchemaId, context = ""): readonly SchemaVersion[] {
    return this.#indexed(idKey(id, context));
  }

  withFingerprint(fingerprint: string, context: string): readonly SchemaVersion[] {
    return this.#indexed(fingerprintKey(fingerprint, context));
  }

  /** Returns the versions that reference this one directly, also soft-deleted ones. */
  referrers({ subject, version }: SchemaVersion): readonly SchemaVersion[] {
    return this.#indexed(referenceKey(subject, version));
  }

  /** Returns whether a version of the subject has this id, and is not deleted. */
  isRegistered(subject: string, id: SchemaId): boolean {
    return this.#index.has(liveKey(subject, id));
  }

  /** Returns the fingerprint of the schema that has an id, or had it before its permanent deletion. */
  fingerprintOfId(id: number, context: string): string | undefined {
    return this.#fingerprints.get(idKey(id, context));
  }

  highestId(context: string): number {
    return this.#highestIds.get(context) ?? 0;
  }

  ownConfig(name: string): SubjectConfig | undefined {
    return this.#configs.get(name);
  }

  /** Returns the settings in effect: those of the subject, else of its context, else the global ones. */
  config(name: string): SubjectConfig & Required<Pick<SubjectConfig, "compatibilityLevel">> {
    return { compatibilityLevel: "BACKWARD", ...this.ownConfig(""), ...this.ownConfig(contextOf(name)), ...this.ownConfig(name) };
  }

  ownMode(name: string): RegistryMode | undefined {
    return this.#modes.get(name);
  }

  /** Returns the mode in effect. READONLY_OVERRIDE also applies to subjects that have their own mode. */
  mode(name: string): RegistryMode {
    const modes = [name, contextOf(name), ""].flatMap((one) => this.ownMode(one) ?? []);
    return modes.includes("READONLY_OVERRIDE") ? "READONLY_OVERRIDE" : modes[0] ?? "READWRITE";
  }

  /** Applies a record. Returns false, and changes nothing, if the record would give an id that is in use to a second schema. */
  replay(record: RegistryRecord): boolean {
    const { subject } = record;
    switch (record.keytype) {
      case "SCHEMA":
        if (record.value !== null && !this.#reserve(record.value.id, subject, record.value.fingerprint)) return false;
        this.#set(subject, record.version, record.value);
        break;
      case "NOOP":
        return this.#reserve(record.value.reservedId, subject, record.value.fingerprint);
      case "DELETE_SUBJECT":
        for (const one of this.versions(subject)) {
          if (one.version <= record.value.version) this.#set(subject, one.version, { ...one, deleted: true });
        }
        break;
      case "CLEAR_SUBJECT":
        for (const one of this.subjectsIn(subject).flatMap((name) => this.versions(name, true))) {
          if (one.deleted) this.#set(one.subject, one.version, null);
        }
        break;
      case "CONFIG":
        setOrDelete(this.#configs, subject, record.value);
        break;
      case "MODE":
        setOrDelete(this.#modes, subject, record.value?.mode ?? null);
    }
    return true;
  }

  #reserve(id: number, subject: string, fingerprint: string): boolean {
    const context = contextOf(subject);
    const key = idKey(id, context);
    if (this.#index.has(key) && this.#fingerprints.get(key) !== fingerprint) return false;
    this.#fingerprints.set(key, fingerprint);
    this.#highestIds.set(context, Math.max(id, this.highestId(context)));
    return true;
  }

  #set(subject: string, version: number, next: SchemaVersion | null): void {
    const versions = this.#subjects.get(subject) ?? new Map<number, SchemaVersion>();
    const previous = versions.get(version);
    if (previous !== undefined) this.#updateIndex(previous, "delete");
    if (next !== null) this.#updateIndex(next, "add");
    setOrDelete(versions, version, next);
    setOrDelete(this.#subjects, subject, versions.size === 0 ? null : versions);
  }

  #updateIndex(version: SchemaVersion, change: "add" | "delete"): void {
    const keys = indexKeysOf(version);
    this.#versionBytes += (change === "add" ? 1 : -1) * (ENTRY_BYTES + JSON.stringify([keys, schemaFields(version)]).length);
    for (const key of keys) {
      const versions = this.#index.get(key) ?? new Set();
      versions[change](version);
      setOrDelete(this.#index, key, versions.size === 0 ? null : versions);
    }
  }

  #indexed(key: string): readonly SchemaVersion[] {
    return [...this.#index.get(key) ?? []];
  }
}

const idKey = (id: SchemaId, context: string): string => typeof id === "number" ? `id ${id} ${context}` : `guid ${id}`;
const fingerprintKey = (fingerprint: string, context: string): string => `fingerprint ${fingerprint} ${context}`;
const referenceKey = (subject: string, version: number): string => `reference ${version} ${subject}`;
const liveKey = (subject: string, id: SchemaId): string => `live ${id} ${subject}`;

function indexKeysOf({ subject, id, guid, fingerprint, references, deleted }: SchemaVersion): readonly string[] {
  const context = contextOf(subject);
  return [
    idKey(id, context),
    idKey(guid, context),
    fingerprintKey(fingerprint, context),
    ...deleted ? [] : [liveKey(subject, id), liveKey(subject, guid)],
    ...references.map((reference) => referenceKey(referencedName(reference.subject, subject), reference.version)),
  ];
}

function setOrDelete<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | null): void {
  if (value === null) map.delete(key);
  else map.set(key, value);
}
