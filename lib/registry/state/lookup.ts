/** Finds the subjects and versions that a request names. All functions throw `RegistryError` if there is none. */
import { RegistryError } from "./errors.ts";
import type { SchemaVersion } from "./records.ts";
import type { Registry } from "./registry.ts";

export type VersionName = number | "latest";

export function versionsOf(registry: Registry, subject: string, withDeleted = false): readonly SchemaVersion[] {
  const versions = registry.versions(subject, withDeleted);
  // Some clients search for this text.
  if (versions.length === 0) throw new RegistryError("unknown-subject", `Subject '${subject}' not found.`);
  return versions;
}

export function versionOf(registry: Registry, subject: string, name: VersionName, withDeleted = false): SchemaVersion {
  const versions = versionsOf(registry, subject, withDeleted);
  const found = name === "latest"
    ? versions.findLast(({ deleted }) => !deleted) ?? versions.at(-1)
    : versions.find(({ version }) => version === name);
  if (found === undefined) throw new RegistryError("unknown-version", `Version ${name} not found.`);
  return found;
}
