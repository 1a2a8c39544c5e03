/**
 * Describes settings for users: meaning, accepted values, ways to set them, and the effective value. Used by the command `config explain`
 * and by docs/reference/configuration.md.
 */
import { suggestion } from "../../base/mod.ts";
import { INT64_MAX } from "../../protocol/mod.ts";
import { brokerSettings } from "../declarations/broker_settings.ts";
import { sourcesOf } from "./describe.ts";
import { clientMetricsSettings, groupSettings } from "../declarations/group_settings.ts";
import { unsupportedRule } from "../declarations/unsupported_settings.ts";
import type { LoadedSettings } from "../loading/load.ts";
import { brokerSettingByName, topicSettingByName } from "../declarations/names.ts";
import { NodeSettings } from "../node_settings.ts";
import { keyOf } from "../declarations/declare.ts";
import {
  acceptedForm,
  type ConfigType,
  formatValue,
  type Setting,
  type SettingValue,
  unitOf,
  withoutUrlSecrets,
} from "../declarations/setting.ts";
import { type ConfiguredValue, SOURCES, variableOf } from "../loading/sources.ts";
import { topicSettings } from "../declarations/topic_settings.ts";

export interface Explanation {
  readonly name: string;
  /** Whether this is a setting of the broker or of topics. */
  readonly of: "broker" | "topic";
  readonly doc: string;
  readonly type: ConfigType;
  /** Unit of a number; null for counts and other types. */
  readonly unit: string | null;
  readonly accepted: string;
  /** Default value as text. List entries are separated by commas. */
  readonly default: string;
  /** Default value in a larger unit, such as `7 days`. Null if no larger unit fits. */
  readonly defaultInWords: string | null;
  /** Ways to set the value, the one with the highest precedence first. */
  readonly setBy: readonly string[];
  /** Whether the setting can change while the broker runs. */
  readonly live: boolean;
  /** Effective value. */
  readonly value: string;
  /** Source of the effective value. */
  readonly from: string;
  /** Ignored values from sources with a lower precedence. */
  readonly overruled: readonly { readonly value: string; readonly where: string }[];
  /** Notes for the user about this setting's aliases, and about its precedence relative to similar settings. */
  readonly related: readonly string[];
  /** Difference from Kafka's setting of the same name; null if there is no difference or no such setting. */
  readonly kafka: string | null;
  /** True if Kafka has no such setting. */
  readonly own: boolean;
  /** Reason why the setting has no effect in Barnabas, or null if it has an effect. */
  readonly noEffect: string | null;
}

/** Describes all settings, or only those called `name`. One name can match both a broker setting and a topic setting. */
export function explainSettings(loaded: LoadedSettings, name?: string): readonly Explanation[] {
  const config = new NodeSettings(loaded.given);
  const named = (setting: Setting) => name === undefined || setting.name === name || (setting.aliases?.includes(name) ?? false);
  return [
    ...(brokerSettings as readonly Setting[]).filter(named).map((setting) => explainBroker(setting, config, loaded.configured)),
    ...(topicSettings as readonly Setting[]).filter(named).map((setting) => explainTopic(setting, config)),
  ];
}

/** Returns help text for a name that is not a broker or topic setting of Barnabas. `isKafkas` is true if Apache Kafka knows the name. */
export function explainUnknown(name: string): { readonly isKafkas: boolean; readonly text: string } {
  const setting = ([...groupSettings, ...clientMetricsSettings] as readonly Setting[]).find((one) => one.name === name);
  if (setting !== undefined) {
    const effect = setting.noEffect === undefined
      ? "You can set it for a single group"
      : `It has no effect in Barnabas: ${setting.noEffect}`;
    const text = `"${name}" is a setting of groups or of client metrics. ${effect}. Accepted is ${acceptedForm(setting)}`;
    return { isKafkas: true, text };
  }
  const rule = unsupportedRule(name);
  if (rule === null) {
    return {
      isKafkas: false,
      text: `Unknown setting "${name}"${suggestion(name, [...brokerSettingByName.keys(), ...topicSettingByName.keys()])}`,
    };
  }
  const consequence = rule.judge === undefined ? "It is ignored" : "The broker does not start with a value that it cannot follow";
  return {
    isKafkas: true,
    text: `"${name}" is a setting of Apache Kafka that Barnabas does not have (${rule.group}): ${rule.why}. ${consequence}`,
  };
}

function explainBroker(setting: Setting, config: NodeSettings, configured: ReadonlyMap<string, readonly ConfiguredValue[]>): Explanation {
  const { name, flag, live = false, aliases = [] } = setting;
  const places = configured.get(name) ?? [];
  const [counts, ...others] = places;
  const value = formatValue((config.values as Readonly<Record<string, SettingValue>>)[keyOf(name)] ?? setting.default);
  const topics = (topicSettings as readonly Setting[]).filter(({ synonyms }) => synonyms?.some((one) => one.name === name));
  return {
    ...explainAny(setting),
    of: "broker",
    setBy: [
      ...(live ? [`barnabas config set broker ${name}=VALUE, on a running broker`] : []),
      flag === undefined ? `flag --set ${name}=VALUE` : `flag --${flag}, or --set ${name}=VALUE`,
      `environment ${variableOf(name, "BARNABAS_")} or ${variableOf(name)}${name === "cluster.id" ? " or CLUSTER_ID" : ""}`,
      `${name} in the properties file`,
    ],
    live,
    value: setting.sensitive ? "(hidden)" : withoutUrlSecrets(value),
    from: counts?.where ?? (value === formatValue(setting.default) ? "the default" : "a related setting"),
    overruled: others.map(({ value, where }) => ({ value: setting.sensitive ? "(hidden)" : withoutUrlSecrets(value.trim()), where })),
    related: [
      ...aliases.map((alias) => `"${alias}" is another name of this setting`),
      ...topics.map((topic) => `default of the topic setting "${topic.name}": ${topic.doc}`),
      ...otherUnits(name, topics, config),
    ],
  };
}

/** Describes the precedence among variants of a setting in different units: `log.retention.ms` overrides `log.retention.hours`. */
function otherUnits(name: string, topics: readonly Setting[], config: NodeSettings): readonly string[] {
  const chain = topics[0]?.synonyms?.map((one) => one.name) ?? [];
  const at = chain.indexOf(name);
  return [
    ...chain.slice(0, at).map((finer) =>
      `"${finer}" overrides this setting${config.sourced(finer)[0]?.source === "default" ? "" : ", and is set"}`
    ),
    ...chain.slice(at + 1).map((coarser) => `"${coarser}" applies if this setting has no value`),
  ];
}

function explainTopic(setting: Setting, config: NodeSettings): Explanation {
  const given = sourcesOf("topic", setting, new Map(), config).find(({ source }) => source === "static-broker");
  const brokerNames = setting.synonyms?.map(({ name }) => name) ?? [];
  return {
    ...explainAny(setting),
    of: "topic",
    setBy: [
      `barnabas config set topic/NAME ${setting.name}=VALUE`,
      `flag --topic NAME:PARTITIONS:${setting.name}=VALUE`,
      "when a topic is created",
    ],
    live: true,
    value: given?.value ?? formatValue(setting.default),
    from: given === undefined ? "the default" : `the broker's "${given.name}"`,
    overruled: [],
    related: brokerNames.map((name) => `"${name}" of the broker applies if the topic has no value`),
  };
}

function explainAny(setting: Setting) {
  const unit = unitOf(setting);
  return {
    name: setting.name,
    doc: setting.doc,
    type: setting.type,
    unit,
    accepted: acceptedForm(setting),
    default: formatValue(setting.default),
    defaultInWords: inWords(setting.default, unit),
    kafka: setting.kafka ?? null,
    own: setting.own ?? false,
    noEffect: setting.noEffect ?? null,
  };
}

const STEPS: Readonly<Record<string, readonly (readonly [size: number, word: string])[]>> = {
  milliseconds: [[86_400_000, "days"], [3_600_000, "hours"], [60_000, "minutes"], [1_000, "seconds"]],
  minutes: [[1_440, "days"], [60, "hours"]],
  hours: [[24, "days"]],
  bytes: [[1 << 30, "GiB"], [1 << 20, "MiB"], [1 << 10, "KiB"]],
};

/** Converts a value to a larger unit, for example 604800000 milliseconds to `7 days`. Null if no larger unit divides the value. */
function inWords(value: unknown, unit: string | null): string | null {
  if (value === INT64_MAX) return "no limit";
  if (typeof value !== "number" || unit === null || value <= 0) return null;

  const step = STEPS[unit]?.find(([size]) => value % size === 0);
  if (step === undefined) return null;
  const amount = value / step[0];
  return `${amount} ${amount === 1 ? step[1].replace(/s$/, "") : step[1]}`;
}

/** Text that shows users the precedence of setting sources, such as flags, environment and file, from highest to lowest. */
export const PRECEDENCE = [...SOURCES].reverse().join(" > ") + " > default";
