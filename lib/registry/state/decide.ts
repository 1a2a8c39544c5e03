/** Turns changes of the registry into records. All functions throw `RegistryError` to refuse a change. The caller checks compatibility and memory. */
import { fingerprintOf, guidOf } from "../../formats/mod.ts";
import { RegistryError } from "./errors.ts";
import { type VersionName, versionOf, versionsOf } from "./lookup.ts";
import {
  type RegistryMode,
  type RegistryRecord,
  reservationOf,
  SCHEMA_ID_MAX,
  type SchemaVersion,
  type SubjectConfig,
  type SubjectSchema,
} from "./records.ts";
import type { Registry } from "./registry.ts";
import { checkSubjectName, contextOf, isContext } from "./subject_name.ts";

export interface RegistryDecision<Reply> {
  /** Records to append. Empty if the change has no effect. */
  readonly records: readonly RegistryRecord[];
  /** Sent after the records are committed. */
  readonly reply: Reply;
}

/** The id and version that a client asks for, usually for an import. */
export interface WantedNumbers {
  readonly id?: number | undefined;
  readonly version?: number | undefined;
}

const notPermitted = (message: string) => new RegistryError("not-permitted", message);
const nameOf = (name: string): string => name === "" ? "the registry" : `"${name}"`;

/** Adds a version. An equal schema in another subject has the same id. */
export function addVersion(registry: Registry, schema: SubjectSchema, wanted: WantedNumbers): RegistryDecision<SchemaVersion> {
  const { subject } = schema;
  if (isContext(subject)) throw new RegistryError("invalid-subject", "The name of the subject is empty");
  checkSubjectName(subject);
  checkWritable(registry, subject);
  const refuse = (why: string) => notPermitted(`Cannot register a schema for "${subject}": ${why}`);
  const isImport = registry.mode(subject) === "IMPORT";
  if (isImport && wanted.id === undefined) throw refuse('the mode is IMPORT. Pass an "id", or set the mode READWRITE');
  if (!isImport && wanted.id !== undefined) throw refuse('only the mode IMPORT allows an "id"');

  const context = contextOf(subject);
  const fingerprint = fingerprintOf(schema);
  // The choice must not depend on the order of the index, which compaction can change.
  const [equal] = registry.withFingerprint(fingerprint, context).toSorted((a, b) => a.id - b.id);
  const id = wanted.id ?? equal?.id ?? registry.highestId(context) + 1;
  if ((registry.fingerprintOfId(id, context) ?? fingerprint) !== fingerprint) {
    throw refuse(`id ${id} was given to another schema, and records may still carry it. Import into a new context, such as ":.import:"`);
  }
  const guid = equal?.guid ?? guidOf(schema);
  if (registry.withId(guid).some((other) => other.fingerprint !== fingerprint)) {
    throw refuse(`another schema has its GUID ${guid}. Change its text, for example with a description`);
  }

  const next = (registry.versions(subject, true).at(-1)?.version ?? 0) + 1;
  const version = wanted.version ?? next;
  if (!isImport && version !== next) throw refuse(`the next version is ${next}, and not ${version}`);
  if ((registry.version(subject, version)?.id ?? id) !== id) throw refuse(`version ${version} exists, and has another id`);
  if (Math.max(id, version) > SCHEMA_ID_MAX) throw refuse(`an import has used the last id or version, ${SCHEMA_ID_MAX}`);
  const value = { ...schema, version, id, guid, fingerprint, deleted: false };
  return { records: [{ keytype: "SCHEMA", subject, version, value }], reply: value };
}

/** Returns the versions with which a new schema must be compatible, newest first. */
export function versionsToCompare(registry: Registry, schema: SubjectSchema): readonly SchemaVersion[] {
  const { compatibilityLevel, compatibilityGroup } = registry.config(schema.subject);
  const groupOf = ({ metadata }: SubjectSchema) => compatibilityGroup && metadata?.properties?.[compatibilityGroup];
  const versions = registry.versions(schema.subject).filter((one) => groupOf(one) === groupOf(schema)).reverse();
  return compatibilityLevel.endsWith("_TRANSITIVE") ? versions : versions.slice(0, 1);
}

/** Replies with the number of the version. Only a soft-deleted version can be deleted permanently. */
export function deleteVersion(registry: Registry, subject: string, name: VersionName, isPermanent: boolean): RegistryDecision<number> {
  const found = versionOf(registry, subject, name, true);
  const { version } = found;
  checkDeletion(registry, "version", `Version ${version} of "${subject}"`, [found], isPermanent);
  if (isPermanent) return { records: removalOf(registry, found), reply: version };
  const settings = registry.versions(subject).length === 1 ? withoutSettings(registry, subject) : [];
  const owner = registry.ownerOf(found);
  return { records: [{ keytype: "SCHEMA", subject, version, value: { ...found, deleted: true }, owner }, ...settings], reply: version };
}

/** Replies with the numbers of the deleted versions. Only a soft-deleted subject can be deleted permanently. */
export function deleteSubject(registry: Registry, subject: string, isPermanent: boolean): RegistryDecision<readonly number[]> {
  const all = versionsOf(registry, subject, true);
  checkDeletion(registry, "subject", `Subject "${subject}"`, all, isPermanent);
  const reply = registry.versions(subject, isPermanent).map(({ version }) => version);
  if (isPermanent) return { records: all.flatMap((one) => removalOf(registry, one)), reply };
  return {
    records: [{ keytype: "DELETE_SUBJECT", subject, value: { version: all.at(-1)!.version } }, ...withoutSettings(registry, subject)],
    reply,
  };
}

function checkDeletion(
  registry: Registry,
  kind: "subject" | "version",
  name: string,
  versions: readonly SchemaVersion[],
  isPermanent: boolean,
): void {
  checkWritable(registry, versions[0]!.subject);
  const isDeleted = versions.every(({ deleted }) => deleted);
  if (isDeleted && !isPermanent) throw new RegistryError(`${kind}-deleted`, `${name} was soft deleted. Set permanent=true to remove it`);
  if (!isDeleted && isPermanent) {
    throw new RegistryError(`${kind}-not-deleted`, `${name} must be soft deleted before its permanent deletion`);
  }
  const own = new Set(versions);
  // The id of a soft-deleted schema can still be read, so its references must stay readable too.
  const referrer = versions.flatMap((one) => registry.referrers(one)).find((one) => !own.has(one) && (isPermanent || !one.deleted));
  if (referrer === undefined) return;
  const how = isPermanent ? " permanently" : "";
  throw new RegistryError("referenced", `${name} is referenced by the schema with id ${referrer.id}: first delete that schema${how}`);
}

const removalOf = (registry: Registry, found: SchemaVersion): readonly RegistryRecord[] => [
  reservationOf(found, registry.ownerOf(found)),
  { keytype: "SCHEMA", subject: found.subject, version: found.version, value: null },
];

const withoutSettings = (registry: Registry, subject: string): readonly RegistryRecord[] => [
  ...registry.ownConfig(subject) === undefined ? [] : [{ keytype: "CONFIG", subject, value: null } as const],
  ...registry.ownMode(subject) === undefined ? [] : [{ keytype: "MODE", subject, value: null } as const],
];

/** Changes the given settings of a subject or context, and keeps its others. */
export function setConfig(registry: Registry, subject: string, changes: SubjectConfig): RegistryDecision<null> {
  checkSubjectName(subject);
  checkWritable(registry, subject);
  return { records: [{ keytype: "CONFIG", subject, value: { ...registry.ownConfig(subject), ...changes } }], reply: null };
}

/** Replies with the former settings. */
export function deleteConfig(registry: Registry, subject: string): RegistryDecision<SubjectConfig> {
  checkWritable(registry, subject);
  const reply = subject === "" ? registry.config("") : registry.ownConfig(subject);
  if (reply === undefined) throw new RegistryError("unknown-subject", `Subject "${subject}" has no settings of its own`);
  return { records: [{ keytype: "CONFIG", subject, value: null }], reply };
}

export function setMode(registry: Registry, subject: string, mode: RegistryMode, isForced: boolean): RegistryDecision<RegistryMode> {
  if (registry.ownMode(subject) === undefined) checkSubjectName(subject);
  const beginsImport = mode === "IMPORT" && registry.mode(subject) !== "IMPORT";
  if (beginsImport && !isForced && registry.subjectsIn(subject).some((one) => registry.versions(one).length > 0)) {
    throw notPermitted(`Cannot set the mode IMPORT, because ${nameOf(subject)} has schemas: delete them, or set force=true`);
  }
  return { records: [{ keytype: "MODE", subject, value: { mode } }], reply: mode };
}

/** Replies with the former mode. */
export function deleteMode(registry: Registry, subject: string): RegistryDecision<RegistryMode> {
  const reply = subject === "" ? registry.mode("") : registry.ownMode(subject);
  if (reply === undefined) throw new RegistryError("unknown-subject", `Subject "${subject}" has no mode of its own`);
  return { records: [{ keytype: "MODE", subject, value: null }], reply };
}

function checkWritable(registry: Registry, subject: string): void {
  const mode = registry.mode(subject);
  if (mode.startsWith("READONLY")) throw notPermitted(`Cannot change ${nameOf(subject)} in the mode ${mode}: set the mode READWRITE first`);
}
