/** Builds the entries of a DescribeConfigs response: each setting's value, source, synonyms, type and documentation (KIP-226, KIP-569). */
import { defaultMinInSync, effectiveMinInSync, MIN_IN_SYNC_CONFIG } from "../../protocol/mod.ts";
import type { ConfigResourceType, TopicImage } from "../../state/metadata/image.ts";
import { SETTINGS_OF, topicSettingByName } from "../declarations/names.ts";
import type { ConfigSource, NodeSettings, SourcedValue } from "../node_settings.ts";
import { acceptedForm, type ConfigType, formatValue, normalizeValue, type Setting, withoutUrlSecrets } from "../declarations/setting.ts";
import { resolveTopicConfig } from "../topics/topic_config.ts";

export interface ConfigRow {
  readonly name: string;
  /** Null if the setting is sensitive, or has neither a value nor a default. */
  readonly value: string | null;
  readonly source: ConfigSource;
  readonly type: ConfigType;
  readonly readOnly: boolean;
  readonly sensitive: boolean;
  /** All configured values with their sources. The first one is effective. */
  readonly synonyms: readonly SourcedValue[];
  readonly documentation: string;
  /** Reason why the setting has no effect in Barnabas, or null if it has an effect. */
  readonly noEffect: string | null;
}

/**
 * Describes all settings of a resource, such as a topic.
 * @param overrides the values that were set explicitly on this resource.
 * @param settings the broker's settings. They provide a topic's or group's defaults, and all values if the resource is a broker.
 * @param minInSync the value to report as the default of `min.insync.replicas`, which depends on the number of replicas.
 */
export function describeConfigs(
  type: ConfigResourceType,
  overrides: ReadonlyMap<string, string>,
  settings: NodeSettings,
  minInSync = defaultMinInSync(settings.values.defaultReplicationFactor),
): readonly ConfigRow[] {
  return SETTINGS_OF[type].filter(({ name, hidden }) => !hidden || overrides.has(name)).map((setting) => {
    const sources = type === "broker" ? settings.sourced(setting.name) : sourcesOf(type, setting, overrides, settings);
    const hasComputedDefault = setting.name === MIN_IN_SYNC_CONFIG && settings.values.minInsyncReplicas === null;
    const shown = hasComputedDefault ? sources.map((one) => one.source === "topic" ? one : { ...one, value: String(minInSync) }) : sources;
    return row(setting, type === "broker" && !setting.live, shown);
  });
}

/** Describes all settings of a topic. The partitions of a topic have the same number of replicas. */
export function describeTopicConfigs({ configs, partitions, tiers }: TopicImage, settings: NodeSettings): readonly ConfigRow[] {
  const rows = describeConfigs("topic", configs, settings, effectiveMinInSync(null, partitions[0]!));
  // The default neither applies to a compacted topic, nor ends the tiering of another one.
  const { isEnabled, isEnding } = resolveTopicConfig(configs, settings.values).tiering;
  const value = String(tiers === undefined ? isEnabled : !isEnding);
  return rows.map((row) => row.name === "remote.storage.enable" ? { ...row, value } : row);
}

function row(setting: Setting, readOnly: boolean, sources: readonly SourcedValue[]): ConfigRow {
  // Backups copy the values that were set through an API, so these must stay complete.
  const shown = ({ value, source }: SourcedValue) => source === "static-broker" ? withoutUrlSecrets(value) : value;
  const synonyms = sources.filter(({ source }) => source !== "default" || !setting.nullIfUnset).map((one) => ({
    ...one,
    value: setting.sensitive ? "" : normalizeValue(setting, shown(one)),
  }));
  const [effective] = synonyms;
  const { name, type, doc, sensitive = false, noEffect = null } = setting;
  return {
    name,
    value: sensitive ? null : effective?.value ?? (setting.nullIfUnset ? null : formatValue(setting.default)),
    source: effective?.source ?? "default",
    type,
    readOnly,
    sensitive,
    synonyms,
    documentation: `${doc}. ${noEffect === null ? "" : `${NO_EFFECT}${noEffect}. `}Accepted: ${acceptedForm(setting)}`,
    noEffect,
  };
}

interface ConfiguredRow {
  readonly name: string;
  readonly value: string | null;
  readonly source: string;
  readonly synonyms: readonly { readonly value: string | null; readonly source: string }[];
}

/**
 * Returns whether a setting has its default value. Also true for a cluster-wide override that equals the default, such as the one that
 * Apache Kafka creates for `min.insync.replicas`.
 */
export function isDefault({ name, value, source, synonyms }: ConfiguredRow): boolean {
  // In Kafka's protocol, a topic's value also has the source "default" if it comes from a setting such as `log.retention.hours`.
  const setting = topicSettingByName.get(name);
  if (name === "remote.storage.enable" && value === "true") return false;
  if (source === "default") return setting?.synonyms?.[1] === undefined || value === formatValue(setting.default);
  return source === "dynamic-default-broker" && value === synonyms.find((one) => one.source === "default")?.value;
}

const NO_EFFECT = "No effect in Barnabas: ";

/**
 * Returns the reason why a setting has no effect, parsed from its documentation in a DescribeConfigs response. Returns null if the
 * documentation does not contain "No effect in Barnabas: ".
 */
export function noEffectIn(documentation: string | null): string | null {
  return documentation?.split(NO_EFFECT)[1]?.split(". Accepted: ")[0] ?? null;
}

/** Returns all values of a topic, group or client metrics setting with their sources. The first one is effective. */
export function sourcesOf(
  type: Exclude<ConfigResourceType, "broker">,
  setting: Setting,
  overrides: ReadonlyMap<string, string>,
  settings: NodeSettings,
): readonly SourcedValue[] {
  const found: SourcedValue[] = [];
  const own = overrides.get(setting.name);
  if (own !== undefined) found.push({ name: setting.name, value: own, source: type });
  for (const { name, multiplier } of setting.synonyms ?? []) {
    for (const { value, source } of settings.sourced(name)) {
      // Skip defaults. A setting can have several broker settings in different units, but the code below lists its default only once.
      if (source === "default") continue;
      found.push({ name, value: multiplier === 1 || Number(value) < 0 ? value : String(Number(value) * multiplier), source });
    }
  }
  // Like Kafka, list the default under the name of the broker setting. Group settings without a broker setting list it under their own
  // name.
  const defaultName = setting.synonyms?.[0]?.name ?? (type === "group" ? setting.name : undefined);
  if (defaultName !== undefined) found.push({ name: defaultName, value: formatValue(setting.default), source: "default" });
  return found;
}
