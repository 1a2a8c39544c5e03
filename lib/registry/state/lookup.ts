/** Finds the subjects and versions that a request names. `versionsOf` and `versionOf` throw `RegistryError` if there is none. */
import { RegistryError } from "./errors.ts";
import type { SchemaVersion } from "./records.ts";
import type { Registry } from "./registry.ts";
import { isContext, withoutContext } from "./subject_name.ts";

export type VersionName = number | "latest";

export function versionsOf(registry: Registry, subject: string, withDeleted = false): readonly SchemaVersion[] {
  const versions = registry.versions(subject, withDeleted);
  // Some clients search for this text.
  if (versions.length === 0) throw new RegistryError("unknown-subject", `Subject '${subject}' not found.`);
  return versions;
}

export function versionOf(registry: Registry, subject: string, name: VersionName, withDeleted = false): SchemaVersion {
  const found = versionIn(versionsOf(registry, subject, withDeleted), name);
  if (found === undefined) throw unknownVersion(name);
  return found;
}

/** Returns the subject from which a read takes a version: the first one of `searchedFor` that has it, or else the given one. */
export function subjectWith(registry: Registry, subject: string, name: VersionName, withDeleted = false): string {
  return registry.searchedFor(subject).find((one) => versionIn(registry.versions(one, withDeleted), name) !== undefined) ?? subject;
}

/** Returns false if the first result of `withId` is only a fallback, which a newer record for the subject would replace. */
export const isFoundIn = (subject: string, found: SchemaVersion): boolean =>
  isContext(subject) || withoutContext(found.subject) === withoutContext(subject);

export const unknownVersion = (name: VersionName) => new RegistryError("unknown-version", `Version ${name} not found.`);

const versionIn = (versions: readonly SchemaVersion[], name: VersionName): SchemaVersion | undefined =>
  name === "latest" ? versions.findLast(({ deleted }) => !deleted) ?? versions.at(-1) : versions.find(({ version }) => version === name);
