/** Turns changes of the registry into records. All functions throw `RegistryError` to refuse a change. The caller checks compatibility and memory. */
import { type DataContract, mergedContract, versionPropertyOf, withVersionProperty } from "./data_contract.ts";
import { RegistryError } from "./errors.ts";
import { fingerprintOf, guidOf, spareGuidOf } from "./hashes.ts";
import type { Fields } from "./json.ts";
import { type VersionName, versionOf, versionsOf } from "./lookup.ts";
import {
  configIn,
  type RegistryMode,
  type RegistryRecord,
  reservationOf,
  SCHEMA_ID_MAX,
  type SchemaVersion,
  type SubjectConfig,
  type SubjectSchema,
} from "./records.ts";
import type { Registry } from "./registry.ts";
import { checkSubjectName, contextOf, GLOBAL_CONTEXT, isContext } from "./subject_name.ts";

export interface RegistryDecision<Reply> {
  /** Records to append. Empty if the change has no effect. */
  readonly records: readonly RegistryRecord[];
  /** Sent after the records are committed. */
  readonly reply: Reply;
}

/** The id and version that a client asks for, usually for an import. */
export interface WantedNumbers {
  readonly id?: number | undefined;
  /** -1 for the next version. */
  readonly version?: number | undefined;
}

const notPermitted = (message: string) => new RegistryError("not-permitted", message);
const nameOf = (name: string): string => name === "" ? "the registry" : `"${name}"`;

const nextVersion = (registry: Registry, subject: string): number => (registry.versions(subject, true).at(-1)?.version ?? 0) + 1;

/**
 * Returns the metadata and rules that a new version gets. It inherits what the client has not sent, so that a producer that registers its
 * schema does not remove a rule such as the encryption of a field.
 */
export function contractOfNewVersion(registry: Registry, subject: string, sent: DataContract & WantedNumbers): DataContract {
  const latest = registry.versions(subject).at(-1);
  const { defaultMetadata, defaultRuleSet, overrideMetadata, overrideRuleSet } = registry.config(subject);
  const contract = [
    { metadata: defaultMetadata, ruleSet: defaultRuleSet },
    { metadata: sent.metadata ?? latest?.metadata, ruleSet: sent.ruleSet ?? latest?.ruleSet },
    { metadata: overrideMetadata, ruleSet: overrideRuleSet },
  ].reduce(mergedContract, {});
  const isNumbered = sent.version !== undefined || versionPropertyOf(contract) !== undefined;
  return isNumbered ? withVersionProperty(contract, nextVersion(registry, subject)) : contract;
}

/** Returns whether settings add metadata or rules to new versions. */
export const addsToContract = (config: SubjectConfig): boolean =>
  (config.defaultMetadata ?? config.defaultRuleSet ?? config.overrideMetadata ?? config.overrideRuleSet) !== undefined;

/** Adds a version. An equal schema in another subject has the same id. */
export function addVersion(registry: Registry, schema: SubjectSchema, wanted: WantedNumbers): RegistryDecision<SchemaVersion> {
  const { subject } = schema;
  if (isContext(subject)) throw new RegistryError("invalid-subject", "The name of the subject is empty");
  if (contextOf(subject) === GLOBAL_CONTEXT) {
    throw new RegistryError("invalid-subject", `"${GLOBAL_CONTEXT}" has only settings: use another context`);
  }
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
  const usualGuid = equal?.guid ?? guidOf(schema);
  const guid = registry.withId(usualGuid).some((other) => other.fingerprint !== fingerprint) ? spareGuidOf(fingerprint) : usualGuid;

  const next = nextVersion(registry, subject);
  const version = wanted.version === -1 ? next : wanted.version ?? next;
  if (!isImport && version !== next) {
    throw new RegistryError("invalid-schema", `Cannot register a schema for "${subject}": the next version is ${next}, and not ${version}`);
  }
  if ((registry.version(subject, version)?.id ?? id) !== id) throw refuse(`version ${version} exists, and has another id`);
  if (Math.max(id, version) > SCHEMA_ID_MAX) throw refuse(`an import has used the last id or version, ${SCHEMA_ID_MAX}`);
  const value = { ...schema, version, id, guid, fingerprint, deleted: false };
  return { records: [{ keytype: "SCHEMA", subject, version, value }], reply: value };
}

/** Returns those of `earlier` with which a new schema must be compatible, newest first. */
export function versionsToCompare(registry: Registry, schema: SubjectSchema, earlier: readonly SchemaVersion[]): readonly SchemaVersion[] {
  const { compatibilityLevel, compatibilityGroup } = registry.config(schema.subject);
  if (compatibilityLevel === "NONE") return [];
  const groupOf = ({ metadata }: SubjectSchema) => compatibilityGroup && metadata?.properties?.[compatibilityGroup];
  const versions = earlier.filter((one) => groupOf(one) === groupOf(schema)).reverse();
  return compatibilityLevel.endsWith("_TRANSITIVE") ? versions : versions.slice(0, 1);
}

/** Replies with the number of the version. Only a soft-deleted version can be deleted permanently. */
export function deleteVersion(registry: Registry, subject: string, name: VersionName, isPermanent: boolean): RegistryDecision<number> {
  const found = versionOf(registry, subject, name, true);
  const { version } = found;
  checkDeletion(registry, "version", `Version ${version} of "${subject}"`, [found], isPermanent);
  if (isPermanent) return { records: removalOf(registry, [found]), reply: version };
  const owner = registry.ownerOf(found);
  return { records: [{ keytype: "SCHEMA", subject, version, value: { ...found, deleted: true }, owner }], reply: version };
}

/** Replies with the numbers of the deleted versions. Only a soft-deleted subject can be deleted permanently. */
export function deleteSubject(registry: Registry, subject: string, isPermanent: boolean): RegistryDecision<readonly number[]> {
  const all = versionsOf(registry, subject, true);
  checkDeletion(registry, "subject", `Subject "${subject}"`, all, isPermanent);
  const reply = registry.versions(subject, isPermanent).map(({ version }) => version);
  if (isPermanent) return { records: removalOf(registry, all), reply };
  return { records: [{ keytype: "DELETE_SUBJECT", subject, value: { version: all.at(-1)!.version } }], reply };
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

/** Returns the records that delete versions of one subject for good. The settings of the subject go with its last version. */
function removalOf(registry: Registry, versions: readonly SchemaVersion[]): readonly RegistryRecord[] {
  const { subject } = versions[0]!;
  const isLast = versions.length === registry.versions(subject, true).length;
  return [
    ...versions.flatMap((one): RegistryRecord[] => [
      reservationOf(one, registry.ownerOf(one)),
      { keytype: "SCHEMA", subject, version: one.version, value: null },
    ]),
    ...isLast && registry.ownConfig(subject) !== undefined ? [{ keytype: "CONFIG", subject, value: null } as const] : [],
    ...isLast && registry.ownMode(subject) !== undefined ? [{ keytype: "MODE", subject, value: null } as const] : [],
  ];
}

/** Changes the given settings of a subject or context, and keeps its others. Null removes a setting. Replies with all of them. */
export function setConfig(registry: Registry, subject: string, changes: Fields): RegistryDecision<SubjectConfig> {
  checkSubjectName(subject);
  checkWritable(registry, subject);
  const value = configIn({ ...registry.ownConfig(subject), ...changes });
  return { records: [{ keytype: "CONFIG", subject, value }], reply: value };
}

/** Returns true for the default context and the global context. They always have a compatibility level and a mode. */
export const hasDefaults = (name: string): boolean => name === "" || name === GLOBAL_CONTEXT;

/** Replies with the former settings. */
export function deleteConfig(registry: Registry, subject: string): RegistryDecision<SubjectConfig> {
  checkWritable(registry, subject);
  const reply = hasDefaults(subject) ? registry.config(subject) : registry.ownConfig(subject);
  if (reply === undefined) throw new RegistryError("unknown-subject", `Subject "${subject}" has no settings of its own`);
  return { records: [{ keytype: "CONFIG", subject, value: null }], reply };
}

/** @param mode null to remove the mode of the subject or context. */
export function setMode(
  registry: Registry,
  subject: string,
  mode: RegistryMode | null,
  isForced: boolean,
): RegistryDecision<RegistryMode | null> {
  if (registry.ownMode(subject) === undefined) checkSubjectName(subject);
  const beginsImport = mode === "IMPORT" && registry.mode(subject) !== "IMPORT";
  if (beginsImport && !isForced && registry.subjectsIn(subject).some((one) => registry.versions(one).length > 0)) {
    throw notPermitted(`Cannot set the mode IMPORT, because ${nameOf(subject)} has schemas: delete them, or set force=true`);
  }
  return { records: [{ keytype: "MODE", subject, value: mode && { mode } }], reply: mode };
}

/** Replies with the former mode. @param isRecursive whether to include all that is in a context. The default context includes the others. */
export function deleteMode(registry: Registry, name: string, isRecursive: boolean): RegistryDecision<RegistryMode | undefined> {
  const reply = hasDefaults(name) ? registry.mode(name) : registry.ownMode(name);
  if (reply === undefined && !isRecursive) throw new RegistryError("unknown-subject", `Subject "${name}" has no mode of its own`);
  const isIncluded = (one: string) => one === name || (isRecursive && (hasDefaults(name) || contextOf(one) === name));
  return { records: registry.namesWith("mode").filter(isIncluded).map((subject) => ({ keytype: "MODE", subject, value: null })), reply };
}

function checkWritable(registry: Registry, subject: string): void {
  const mode = registry.mode(subject);
  if (mode.startsWith("READONLY")) throw notPermitted(`Cannot change ${nameOf(subject)} in the mode ${mode}: set the mode READWRITE first`);
}
