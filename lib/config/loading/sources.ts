/**
 * Reads settings from flags, environment variables, a properties file and the defaults of the installation. Finds the setting for each
 * name, but does not validate values. Environment variables are named as in the images of Apache and Bitnami.
 */
import { brokerSettings } from "../declarations/broker_settings.ts";
import { parseProperties } from "./properties.ts";
import { contentOf, type FileTexts, fromFileForm, resolveReferences } from "../security/secrets.ts";
import type { Setting } from "../declarations/setting.ts";

export interface SettingTexts {
  /** Values of the flags, by setting name. */
  readonly flags?: ReadonlyMap<string, string>;
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Content of a `server.properties`. */
  readonly properties?: string;
  /** Defaults of a container image or package. All other sources override them. */
  readonly installation?: ReadonlyMap<string, string>;
  /** The files that values refer to. */
  readonly files?: FileTexts;
  /** The settings that "secrets.dir" stands for. They override all others. */
  readonly secure?: ReadonlyMap<string, string>;
}

/** Sources of settings, the one with the lowest precedence first. */
export const SOURCES = ["installation", "file", "environment", "flags"] as const;
export type SettingsSource = (typeof SOURCES)[number];

export interface ConfiguredValue {
  /** Main name of the setting, for example `node.id` if the user wrote `broker.id`. */
  readonly name: string;
  /** Name that the user wrote. */
  readonly written: string;
  readonly value: string;
  readonly source: SettingsSource;
  /** Where the value was set, for use in messages. Examples: `KAFKA_NODE_ID`, `line 3 of the properties file`. */
  readonly where: string;
}

/** A variable of the apache/kafka image that has no effect in Barnabas. */
export interface OtherVariable {
  readonly name: string;
  readonly group: string;
  readonly why: string;
}

export interface Sources {
  /** Configured values, the one with the lowest precedence first. */
  readonly values: readonly ConfiguredValue[];
  readonly others: readonly OtherVariable[];
  readonly warnings: readonly string[];
  readonly errors: readonly string[];
  /** Paths of the files that values refer to. */
  readonly paths: readonly string[];
}

const CANONICAL: ReadonlyMap<string, string> = new Map(
  (brokerSettings as readonly Setting[]).flatMap(({ name, aliases = [] }) => aliases.map((alias) => [alias, name] as const)),
);
const canonical = (name: string): string => CANONICAL.get(name) ?? name;

const BITNAMI = "KAFKA_CFG_";

const JAVA = { group: "Java", why: "Barnabas does not use Java; memory is limited by queued.max.request.bytes and wal.queue.bytes.max" };
const LOG4J = { group: "logging", why: "set logging.level instead; the log goes to standard error" };

/**
 * Patterns of environment variables that look like settings but are ignored, such as `KAFKA_HEAP_OPTS`. Each pattern is paired with an
 * explanation for the log, or with null if nothing is logged.
 */
const VARIABLES: readonly (readonly [RegExp, { readonly group: string; readonly why: string } | null])[] = [
  [/^KAFKA_(?:HEAP_OPTS|OPTS|JVM_PERFORMANCE_OPTS|GC_LOG_OPTS|JMX_OPTS|JMX_PORT|JMX_HOSTNAME)$/, JAVA],
  [/^KAFKA_(?:LOG4J_OPTS|LOG4J_LOGGERS|TOOLS_LOG4J_LOGLEVEL)$/, LOG4J],
  // Bitnami's switch for running without ZooKeeper.
  [/^KAFKA_ENABLE_KRAFT$/, null],
  // Version and directory of an installed Kafka.
  [/^KAFKA_(?:VERSION|HOME)$/, null],
  // Only the other `barnabas` commands use these variables, not `serve`.
  [/^BARNABAS_(?:BOOTSTRAP|ADMIN_URL|SCHEMA_REGISTRY_URL|COMMAND_CONFIG|DEFAULT_LOGIN|PROFILE|CONFIG_DIR|PASSWORD)$/, null],
  // Kubernetes sets these variables for services with the name "kafka" or "barnabas".
  [/^(?:KAFKA|BARNABAS)(?:_\w+)?_(?:SERVICE_(?:HOST|PORT(?:_\w+)?)|PORT(?:_\d+_(?:TCP|UDP)(?:_(?:PROTO|PORT|ADDR))?)?)$/, null],
];

/** The only option of Java that matters here. Kafka's images name their JAAS file with it. */
const JAAS_OPTION = /-Djava\.security\.auth\.login\.config==?["']?(?:file:)?([^\s"']+)/;

const LOG4J_LEVELS: ReadonlyMap<string, string> = new Map([
  ["trace", "debug"],
  ["fatal", "error"],
  ["off", "error"],
  ["warning", "warn"],
  ["all", "debug"],
]);

export function readSources({ flags, env = {}, properties = "", installation, files, secure }: SettingTexts): Sources {
  const others: OtherVariable[] = [];
  const file = parseProperties(properties);
  const layers: readonly (readonly ConfiguredValue[])[] = [
    listed(installation, "installation", "the installation"),
    file.lines.map(({ name, value, line }) => configuredValue(name, value, "file", `line ${line} of the properties file`)),
    variables(env, "KAFKA_", others),
    variables(env, BITNAMI, others),
    variables(env, "BARNABAS_", others),
    listed(flags, "flags", "the flags"),
    listed(secure, "flags", "secrets.dir"),
  ];
  const { values, errors, paths } = resolveReferences(layers.flatMap(ownNamesLast), env, files);
  return {
    values,
    paths,
    others,
    warnings: layers.flatMap(contradictions),
    errors: [...file.problems.map((problem) => `Cannot read the properties file: ${problem}`), ...errors],
  };
}

function configuredValue(written: string, text: string, source: SettingsSource, where: string): ConfiguredValue {
  const [name, value] = fromFileForm(canonical(written), text);
  return { name, written, value, source, where };
}

const listed = (texts: ReadonlyMap<string, string> = new Map(), source: SettingsSource, where: string): readonly ConfiguredValue[] =>
  [...texts].map(([name, value]) => configuredValue(name, value, source, where));

/** Returns the settings from the environment. Ignores empty variables, which compose files often contain. */
function variables(env: Readonly<Record<string, string | undefined>>, prefix: string, others: OtherVariable[]): readonly ConfiguredValue[] {
  const found: ConfiguredValue[] = [];
  for (const [variable, value = ""] of Object.entries(env)) {
    // Only for this setting, Kafka's compose files use an empty value on purpose.
    if (value === "" && !variable.endsWith("_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM")) continue;
    if (prefix === "KAFKA_" && /^(?:KAFKA_KRAFT_)?CLUSTER_ID$/.test(variable)) {
      found.push(configuredValue("cluster.id", value, "environment", variable));
      continue;
    }
    if (!variable.startsWith(prefix) || prefix !== BITNAMI && variable.startsWith(BITNAMI)) continue;
    const known = VARIABLES.find(([pattern]) => pattern.test(variable));
    const jaasFile = variable === "KAFKA_OPTS" ? JAAS_OPTION.exec(value)?.[1] : undefined;
    if (jaasFile !== undefined) found.push(configuredValue("sasl.jaas.sections", contentOf(jaasFile), "environment", variable));
    else if (known !== undefined) {
      if (known[1] !== null) others.push({ name: variable, ...known[1] });
    } else if (variable === "KAFKA_LOG4J_ROOT_LOGLEVEL") {
      const level = value.trim().toLowerCase();
      found.push(configuredValue("logging.level", LOG4J_LEVELS.get(level) ?? level, "environment", variable));
    } else found.push(configuredValue(settingNameOf(variable.slice(prefix.length)), value, "environment", variable));
  }
  return found;
}

/** Converts a variable to a setting name as the apache/kafka image does: `_` to a dot, `__` to an underscore, `___` to a dash. */
export function settingNameOf(variable: string): string {
  return variable.toLowerCase().replaceAll("_", ".").replaceAll("...", "-").replaceAll("..", "_");
}

/** Returns the environment variable of a setting, for example `KAFKA_NODE_ID` for `node.id`. */
export function variableOf(name: string, prefix: "KAFKA_" | "BARNABAS_" = "KAFKA_"): string {
  return prefix + name.replaceAll("_", "__").replaceAll("-", "___").replaceAll(".", "_").toUpperCase();
}

/** Reorders the values of one source so that a setting's main name overrides its aliases. The last value wins, so aliases go first. */
const ownNamesLast = (layer: readonly ConfiguredValue[]): readonly ConfiguredValue[] => [
  ...layer.filter(({ name, written }) => name !== written),
  ...layer.filter(({ name, written }) => name === written),
];

/** Warns if one source has two different values for a setting. */
function contradictions(layer: readonly ConfiguredValue[]): readonly string[] {
  return [...Map.groupBy(ownNamesLast(layer), ({ name }) => name).values()].flatMap((same) => {
    const last = same.at(-1)!;
    const other = same.find(({ value }) => value.trim() !== last.value.trim());
    if (other === undefined) return [];
    return [`"${other.written}" of ${other.where} is overridden by "${last.written}" of ${last.where}`];
  });
}
