/** The subjects, schemas and settings of the registry, with their indexes. Only `replay` changes them. */
import type { SchemaId, SchemaReference } from "../../formats/mod.ts";
import { RegistryError } from "./errors.ts";
import type { RegistryMode, RegistryRecord, SchemaVersion, SubjectConfig, SubjectSchema } from "./records.ts";
import { contextOf, GLOBAL_CONTEXT, isContext, referencedName, topicOfSubject, withoutContext } from "./subject_name.ts";
import { bytesOf, type Charge, MAKE_ROOM, Usage } from "./usage.ts";

/** Memory of the entries in the maps for a version, a setting or a reserved id, and for each key of the index. */
const ENTRY_BYTES = 320;
const INDEX_KEY_BYTES = 96;

export class Registry {
  readonly #subjects = new Map<string, Map<number, SchemaVersion>>();
  /** Versions by the keys of `indexKeysOf`. Most keys have one version, and a set for it would double the memory of the registry. */
  readonly #index = new Map<string, SchemaVersion | Set<SchemaVersion>>();
  /** Fingerprint for each id that was ever used, by `idKey`. */
  readonly #fingerprints = new Map<string, string>();
  readonly #highestIds = new Map<string, number>();
  readonly #configs = new Map<string, SubjectConfig>();
  readonly #modes = new Map<string, RegistryMode>();
  readonly #usage: Usage;
  /** By `chargeKey`. */
  readonly #charges = new Map<string, Charge>();
  /** The versions of `withoutText`, with the memory that their texts would need. */
  readonly #missing = new Map<SchemaVersion, number>();
  #missingBytes = 0;

  /** @param shareBytes the node's memory for the registry. */
  constructor(shareBytes: number) {
    this.#usage = new Usage(shareBytes);
  }

  /** Whether the registry is too large for this node, although it has left out texts. */
  get isTooLarge(): boolean {
    return !this.#usage.fits("copy");
  }

  /** Whether texts were left out, and all of them would fit now. */
  get canRestoreTexts(): boolean {
    return this.#missing.size > 0 && this.#usage.fits("allTexts", this.#missingBytes);
  }

  /** Returns false if the text, metadata and rules of a version were left out. Reading them then throws a `RegistryError`. */
  hasText(version: SchemaVersion): boolean {
    return !this.#missing.has(version);
  }

  ownerOf({ subject, version }: SchemaVersion): string | undefined {
    return this.#charges.get(chargeKey({ keytype: "SCHEMA", subject, version }))?.principal;
  }

  /** @throws {RegistryError} if the record adds a version or a setting, or makes a setting larger, and there is no room for that. */
  checkRoom(record: RegistryRecord): void {
    if (!["SCHEMA", "CONFIG", "MODE"].includes(record.keytype) || record.value === null) return;
    const [previous, next] = [this.#charges.get(chargeKey(record)), chargeOf(record)];
    if (previous === undefined) return this.#usage.checkAddition(next);
    const growth = next.bytes - previous.bytes;
    if (record.keytype === "CONFIG" && growth > 0) {
      this.#usage.checkAddition(previous.principal === next.principal ? { ...next, bytes: growth } : next);
    }
  }

  /** Returns the sorted names of all subjects, also of soft-deleted ones. */
  subjects(): readonly string[] {
    return [...this.#subjects.keys()].sort();
  }

  /** Returns the subjects that a setting for `name` affects. */
  subjectsIn(name: string): readonly string[] {
    return isContext(name) ? this.subjects().filter((subject) => name === GLOBAL_CONTEXT || contextOf(subject) === name) : [name];
  }

  /** Returns the subjects in which a read searches, in their order. A name without a context also stands for that name in other contexts. */
  searchedFor(subject: string): readonly string[] {
    if (contextOf(subject) !== "") return [subject];
    const others = new Set(this.#indexed(searchKey(subject)).map((one) => one.subject));
    return [subject, ...[...others].sort()];
  }

  /** Returns the target of an alias, or else the subject itself. An alias of the target does not count. */
  aliased(subject: string): string {
    const alias = this.ownConfig(subject)?.alias;
    return alias === undefined || isContext(subject) ? subject : referencedName(alias, subject);
  }

  /** Returns the subjects and contexts that have settings or a mode of their own. */
  namesWith(kind: "config" | "mode"): readonly string[] {
    return [...(kind === "config" ? this.#configs : this.#modes).keys()].sort();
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
    const name = referencedName(subject, parent.subject);
    return version === -1 ? this.versions(name).at(-1) : this.version(name, version);
  }

  /**
   * Returns all versions of the schema that has an id, also soft-deleted ones. That of `subject` comes first.
   * @param subject the subject or context of the reader. It chooses the context, because each one has its own numbers. GUIDs are valid in all.
   */
  withId(id: SchemaId, subject = ""): readonly SchemaVersion[] {
    const [named] = isContext(subject) ? [] : this.#named(subject, id);
    const all = this.#indexed(idKey(id, contextOf(named?.subject ?? subject)));
    return named === undefined ? all : [named, ...all.filter((one) => one !== named)];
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
    return this.#indexed(nameKey(subject, id)).some((one) => one.subject === subject && !one.deleted);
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

  /** Returns each setting in effect: that of the subject, else of its context, else of the global context. */
  config(name: string): SubjectConfig & Required<Pick<SubjectConfig, "compatibilityLevel">> {
    const { alias: _alias, ...inherited } = { ...this.ownConfig(GLOBAL_CONTEXT), ...this.ownConfig(contextOf(name)) };
    return { compatibilityLevel: "BACKWARD", ...inherited, ...this.ownConfig(name) };
  }

  ownMode(name: string): RegistryMode | undefined {
    return this.#modes.get(name);
  }

  /** Returns the mode in effect. READONLY_OVERRIDE also applies to subjects that have their own mode, and from the default context to all. */
  mode(name: string): RegistryMode {
    const modes = [name, contextOf(name), GLOBAL_CONTEXT].flatMap((one) => this.ownMode(one) ?? []);
    return [...modes, this.ownMode("")].includes("READONLY_OVERRIDE") ? "READONLY_OVERRIDE" : modes[0] ?? "READWRITE";
  }

  /** Applies a record. Returns false, and changes nothing, if the record would give an id that is in use to a second schema. */
  replay(record: RegistryRecord): boolean {
    const { subject, owner } = record;
    switch (record.keytype) {
      case "SCHEMA":
        if (record.value !== null && !this.#reserve(record.value.id, subject, record.value.fingerprint, owner)) return false;
        this.#store(subject, record.version, record.value, owner);
        break;
      case "NOOP":
        return this.#reserve(record.value.reservedId, subject, record.value.fingerprint, owner);
      case "DELETE_SUBJECT":
        for (const one of this.versions(subject)) {
          if (one.version > record.value.version) continue;
          const missingBytes = this.#missing.get(one);
          this.#set(subject, one.version, missingBytes === undefined ? { ...one, deleted: true } : withoutText(one, true), missingBytes);
        }
        break;
      case "CLEAR_SUBJECT":
        for (const one of this.subjectsIn(subject).flatMap((name) => this.versions(name, true))) {
          if (one.deleted) this.#store(one.subject, one.version, null, undefined);
        }
        break;
      case "CONFIG":
        setOrDelete(this.#configs, subject, record.value);
        this.#charge(chargeKey(record), record.value && chargeOf(record));
        break;
      case "MODE":
        setOrDelete(this.#modes, subject, record.value?.mode ?? null);
        this.#charge(chargeKey(record), record.value && chargeOf(record));
    }
    return true;
  }

  /** Takes a text that was left out from an earlier record. Ignores all other records. */
  restoreText(record: RegistryRecord): void {
    if (record.keytype !== "SCHEMA") return;
    const stored = this.version(record.subject, record.version);
    if (stored === undefined || this.hasText(stored) || stored.fingerprint !== record.value?.fingerprint) return;
    const { subject, version, id, guid, deleted, timestamp } = stored;
    this.#store(subject, version, { ...record.value, id, guid, deleted, timestamp }, this.ownerOf(stored));
  }

  #reserve(id: number, subject: string, fingerprint: string, principal: string | undefined): boolean {
    const context = contextOf(subject);
    const key = idKey(id, context);
    if (this.#index.has(key) && this.#fingerprints.get(key) !== fingerprint) return false;
    if (!this.#fingerprints.has(key)) this.#usage.count({ bytes: ENTRY_BYTES + 2 * bytesOf(key), topic: null, principal }, 1);
    this.#fingerprints.set(key, fingerprint);
    this.#highestIds.set(context, Math.max(id, this.highestId(context)));
    return true;
  }

  /** Stores a version, without its text if there is no room for that. */
  #store(subject: string, version: number, value: SchemaVersion | null, owner: string | undefined): void {
    const record = { keytype: "SCHEMA", subject, version, value, owner } as const;
    this.#charge(chargeKey(record), null);
    if (value === null) return this.#set(subject, version, null);
    const whole = chargeOf(record);
    const keepsText = this.#usage.keepsText(whole);
    const charge = keepsText ? whole : chargeOf({ ...record, value: { ...value, schema: "", metadata: undefined, ruleSet: undefined } });
    this.#charge(chargeKey(record), charge);
    if (keepsText) this.#set(subject, version, value);
    else this.#set(subject, version, withoutText(value, value.deleted), whole.bytes - charge.bytes);
  }

  #charge(key: string, next: Charge | null): void {
    const previous = this.#charges.get(key);
    if (previous !== undefined) this.#usage.count(previous, -1);
    if (next !== null) this.#usage.count(next, 1);
    setOrDelete(this.#charges, key, next);
  }

  /** @param missingBytes the memory of the text, if `next` lacks it. */
  #set(subject: string, version: number, next: SchemaVersion | null, missingBytes?: number): void {
    const versions = this.#subjects.get(subject) ?? new Map<number, SchemaVersion>();
    const previous = versions.get(version);
    if (previous !== undefined) {
      this.#updateIndex(previous, "delete");
      this.#missingBytes -= this.#missing.get(previous) ?? 0;
      this.#missing.delete(previous);
    }
    if (next !== null) {
      this.#updateIndex(next, "add");
      this.#missingBytes += missingBytes ?? 0;
      setOrDelete(this.#missing, next, missingBytes ?? null);
    }
    setOrDelete(versions, version, next);
    setOrDelete(this.#subjects, subject, versions.size === 0 ? null : versions);
  }

  #updateIndex(version: SchemaVersion, change: "add" | "delete"): void {
    for (const key of indexKeysOf(version)) {
      const found = this.#index.get(key);
      const versions = found instanceof Set ? found : new Set(found && [found]);
      versions[change](version);
      setOrDelete(this.#index, key, versions.size > 1 ? versions : [...versions][0] ?? null);
    }
  }

  /** Returns the versions with this id in the subjects of `searchedFor`, in that order. */
  #named(subject: string, id: SchemaId): readonly SchemaVersion[] {
    const context = contextOf(subject);
    return this.#indexed(nameKey(subject, id)).filter((one) => context === "" || contextOf(one.subject) === context)
      .sort((a, b) => a.subject === b.subject ? b.version - a.version : contextOf(a.subject) < contextOf(b.subject) ? -1 : 1);
  }

  #indexed(key: string): readonly SchemaVersion[] {
    const found = this.#index.get(key);
    return found instanceof Set ? [...found] : found === undefined ? [] : [found];
  }
}

/** Returns a version that can be listed and deleted. Every use of its content fails, also a copy, so no answer or record can lack it. */
function withoutText(whole: SchemaVersion, deleted: boolean): SchemaVersion {
  const { subject, version, id, guid, fingerprint, schemaType, references, timestamp } = whole;
  const rest = { subject, version, id, guid, fingerprint, schemaType, references, timestamp, deleted };
  return Object.defineProperties(rest, MISSING) as SchemaVersion;
}

const FAILS: PropertyDescriptor = {
  enumerable: true,
  get(this: SchemaVersion) {
    throw new RegistryError("no-memory", `This node has no memory for the schema with id ${this.id}. ${MAKE_ROOM}`);
  },
};
const MISSING = { schema: FAILS, metadata: FAILS, ruleSet: FAILS };

const chargeKey = ({ keytype, subject, version = 0 }: { keytype: string; subject: string; version?: number }): string =>
  `${keytype} ${version} ${subject}`;

function chargeOf(record: RegistryRecord): Charge {
  const { subject, owner, value } = record;
  const keys = record.keytype === "SCHEMA" && record.value !== null ? indexKeysOf(record.value) : [];
  const contents = Object.values(value ?? {});
  const bytes = ENTRY_BYTES + keys.length * INDEX_KEY_BYTES + bytesOf([subject, subject, owner, keys, contents]);
  return { bytes, topic: topicOfSubject(subject), principal: owner };
}

const idKey = (id: SchemaId, context: string): string => typeof id === "number" ? `id ${id} ${context}` : `guid ${id}`;
const fingerprintKey = (fingerprint: string, context: string): string => `fingerprint ${fingerprint} ${context}`;
const referenceKey = (subject: string, version: number): string => `reference ${version} ${subject}`;
const nameKey = (subject: string, id: SchemaId): string => `name ${id} ${withoutContext(subject)}`;
const searchKey = (subject: string): string => `search ${withoutContext(subject)}`;

function indexKeysOf({ subject, id, guid, fingerprint, references }: SchemaVersion): readonly string[] {
  const context = contextOf(subject);
  return [
    idKey(id, context),
    idKey(guid, context),
    fingerprintKey(fingerprint, context),
    nameKey(subject, id),
    nameKey(subject, guid),
    ...context === "" ? [] : [searchKey(subject)],
    ...references.map((reference) => referenceKey(referencedName(reference.subject, subject), reference.version)),
  ];
}

function setOrDelete<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | null): void {
  if (value === null) map.delete(key);
  else map.set(key, value);
}
