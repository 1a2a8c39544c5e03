/**
 * Takes the values of settings from files and environment variables: Kafka's config providers (KIP-297), names that end in `.file`, and the
 * variables of Kafka's images. Only startup settings are resolved. A value from an API never is (CVE-2024-31141).
 */
import { brokerSettingOf } from "../declarations/names.ts";
import { parseProperties } from "../loading/properties.ts";

/** The text of each file by its path, or the error from reading it. */
export type FileTexts = ReadonlyMap<string, string | Error>;

interface Value {
  readonly name: string;
  readonly value: string;
  readonly where: string;
}

const PROVIDER_CLASSES = { file: "FileConfigProvider", directory: "DirectoryConfigProvider", env: "EnvVarConfigProvider" } as const;
type Provider = keyof typeof PROVIDER_CLASSES;
const REFERENCE = /\$\{([\w.-]+):([^}]+)\}/g;

/** The images of Apache Kafka and Confluent take the names of files in this directory. */
const IMAGE_SECRETS = "/etc/kafka/secrets";

/** Returns whether the value of a setting must be hidden. Judges the settings that Barnabas does not have by their names. */
export const isSecret = (name: string): boolean =>
  brokerSettingOf(name)?.sensitive ??
    (brokerSettingOf(name) === undefined && /(?:password|passphrase|secret|jaas\.config|\.key)$/.test(name));

/** Returns whether a value contains a secret itself, and not a reference to one. */
export const revealsSecret = (name: string, value: string): boolean => isSecret(name) && value !== "" && value.search(REFERENCE) < 0;

/** Converts a setting that names a file to the setting for which it stands. Returns all others unchanged. */
export function fromFileForm(name: string, value: string): readonly [name: string, value: string] {
  const [, store, kind] = /^(ssl\.(?:keystore|truststore|key))\.(filename|credentials)$/.exec(name) ?? [];
  if (kind === "filename") return [`${store}.location`, `${IMAGE_SECRETS}/${value.trim()}`];
  if (kind === "credentials") return [`${store}.password`, contentOf(`${IMAGE_SECRETS}/${value.trim()}`)];
  const base = name.replace(/\.file$/, "");
  return base !== name && brokerSettingOf(base)?.sensitive ? [base, contentOf(value.trim())] : [name, value];
}

/** Returns a reference to the whole content of a file. The empty key allows colons in the path. */
export const contentOf = (path: string): string => `\${file:${path}:}`;

/** Replaces the references in all values. Leaves out values with an error. `paths` lists the files that the caller must provide. */
export function resolveReferences<T extends Value>(
  values: readonly T[],
  env: Readonly<Record<string, string | undefined>>,
  files: FileTexts = new Map(),
): { readonly values: readonly T[]; readonly errors: readonly string[]; readonly paths: readonly string[] } {
  const errors: string[] = [];
  const paths = new Set<string>();
  const providers = providersOf(values, errors);
  const read = (path: string): string | Error => {
    paths.add(path);
    const text = files.get(path) ?? new Error('only "barnabas serve" reads such files. Pass the value itself');
    return text instanceof Error ? new Error(`cannot read "${path}": ${text.message}`) : text;
  };
  const resolved = values.flatMap((one) => {
    const errorsBefore = errors.length;
    const value = one.value.replace(REFERENCE, (whole, alias: string, target: string) => {
      const provider = providers.get(alias);
      // Like Kafka, keep text that only looks like a reference.
      if (provider === undefined) return whole;
      const text = provider === "env" ? variable(env, target) : fromFile(provider, target, read);
      if (text instanceof Error) errors.push(`Cannot get the value of "${one.name}": ${text.message} (in ${one.where})`);
      return String(text);
    });
    return errors.length > errorsBefore ? [] : [{ ...one, value }];
  });
  return { values: resolved, errors, paths: [...paths] };
}

/** Returns the providers by name. The three of Kafka need no declaration under their usual names. */
function providersOf(values: readonly Value[], errors: string[]): ReadonlyMap<string, Provider> {
  const known = Object.keys(PROVIDER_CLASSES) as readonly Provider[];
  const providers = new Map<string, Provider>(known.map((provider) => [provider, provider]));
  for (const { name, value, where } of values) {
    const alias = /^config\.providers\.(.+)\.class$/.exec(name)?.[1];
    if (alias === undefined) continue;
    const provider = known.find((one) => value.trim() === `org.apache.kafka.common.config.provider.${PROVIDER_CLASSES[one]}`);
    if (provider !== undefined) providers.set(alias, provider);
    else {
      const accepted = Object.values(PROVIDER_CLASSES).join(", ");
      errors.push(`Cannot start with "${name}=${value}": Barnabas cannot load Java classes. Use Kafka's ${accepted} (in ${where})`);
    }
  }
  return providers;
}

function variable(env: Readonly<Record<string, string | undefined>>, target: string): string | Error {
  const name = target.replace(/^:/, "");
  return env[name] || new Error(`the environment variable ${name} is not set`);
}

/** @param target `PATH:KEY` of a properties file, `PATH` of a whole file, or `DIRECTORY:FILE`. */
function fromFile(provider: Provider, target: string, read: (path: string) => string | Error): string | Error {
  const [, first = target, key = ""] = /^(.+):([^:]*)$/s.exec(target) ?? [];
  const path = provider === "directory" ? `${first}/${key}` : first;
  const text = read(path);
  if (text instanceof Error) return text;
  // An empty secret would turn its protection off.
  if (provider === "directory" || key === "") return text.trim() || new Error(`"${path}" is empty`);
  return parseProperties(text).lines.findLast(({ name }) => name === key)?.value || new Error(`"${path}" has no value for "${key}"`);
}
