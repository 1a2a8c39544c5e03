/**
 * The current settings of a broker. In order of precedence: dynamic overrides for this broker, dynamic overrides for all brokers, startup
 * settings (flags, environment, file), defaults.
 */
import { type ConfiguredMinInSync, type Int64, MIN_IN_SYNC_CONFIG } from "../protocol/mod.ts";
import { type BrokerSettingName, brokerSettings, type BrokerValues } from "./declarations/broker_settings.ts";
import { type Key, keyOf } from "./declarations/declare.ts";
import { brokerSettingByName } from "./declarations/names.ts";
import { formatValue, parseValue, type Setting, type SettingValue, unitMs } from "./declarations/setting.ts";

/** Kafka's codes for the source of a value. */
export const CONFIG_SOURCE_CODES = {
  "topic": 1,
  "dynamic-broker": 2,
  "dynamic-default-broker": 3,
  "static-broker": 4,
  "default": 5,
  "client-metrics": 7,
  "group": 8,
} as const;
export type ConfigSource = keyof typeof CONFIG_SOURCE_CODES;

export interface SourcedValue {
  readonly name: string;
  readonly value: string;
  readonly source: ConfigSource;
}

/** The current values of all broker settings. The object is updated in place, so callers can keep it. */
export type BrokerSettings = Omit<BrokerValues, "minInsyncReplicas"> & { readonly minInsyncReplicas: ConfiguredMinInSync };

const SETTINGS_BY_KEY = new Map<string, Setting>(brokerSettings.map((setting) => [keyOf(setting.name), setting]));

export class NodeSettings {
  readonly values: BrokerSettings;
  /** The values without dynamic overrides. */
  readonly startupValues: BrokerSettings;
  readonly #given: ReadonlyMap<string, string>;
  #dynamic: ReadonlyMap<string, string> = new Map();
  #dynamicDefault: ReadonlyMap<string, string> = new Map();
  /** Defaults that depend on the cluster. They replace the declared ones. */
  readonly #defaults = new Map<string, string>();
  readonly #listeners = new Set<() => void>();

  /**
   * @param given validated values by name, from `loadSettings`.
   * @throws {RangeError} if a value is invalid.
   */
  constructor(given: ReadonlyMap<string, string> = new Map()) {
    this.#given = given;
    this.values = {} as BrokerSettings;
    const voters = (given.get("controller.quorum.voters") ?? "").split(",").length;
    this.setDefaults(clusterDefaults(voters, voters));
    this.startupValues = { ...this.values };
  }

  /** Replaces the defaults of some settings. */
  setDefaults(defaults: ReadonlyMap<string, string>): void {
    if ([...defaults].every(([name, value]) => this.#defaults.get(name) === value)) return;
    for (const [name, value] of defaults) this.#defaults.set(name, value);
    this.#refresh();
  }

  /** Replaces all overrides. @param own overrides of this broker. @param ofAll overrides that apply to all brokers. */
  override(own: ReadonlyMap<string, string>, ofAll: ReadonlyMap<string, string>): void {
    // Older versions could store this setting for a single broker. The controller ignores such a value, so the broker must ignore it too.
    this.#dynamic = new Map([...own].filter(([name]) => name !== MIN_IN_SYNC_CONFIG));
    this.#dynamicDefault = ofAll;
    this.#refresh();
    for (const listener of [...this.#listeners]) listener();
  }

  /** Returns a copy with other overrides. The parameters are those of `override`. */
  withOverrides(own: ReadonlyMap<string, string>, ofAll: ReadonlyMap<string, string>): NodeSettings {
    const copy = new NodeSettings(this.#given);
    copy.setDefaults(this.#defaults);
    copy.override(own, ofAll);
    return copy;
  }

  /** Returns the startup values for one listener: its own values override the general ones, and those of a SASL mechanism override both. */
  ofListener(listener: string, mechanism?: string): BrokerSettings {
    const given = new Map(this.#given);
    for (const scope of mechanism === undefined ? [listener] : [listener, `${listener}.${mechanism}`]) {
      const prefix = folded(`listener.name.${scope}.`);
      for (const [name, value] of this.#given) if (folded(name).startsWith(prefix)) given.set(name.slice(prefix.length), value);
    }
    return new NodeSettings(given).values;
  }

  /** Returns whether the startup settings have a value for a setting. */
  isGiven(name: string): boolean {
    return this.#given.has(name);
  }

  /** Returns whether a listener has its own value for a setting. */
  isSetForListener(listener: string, name: string): boolean {
    return [...this.#given.keys()].some((given) => folded(given) === folded(`listener.name.${listener}.${name}`));
  }

  /** Calls `changed` after every `override`. */
  subscribe(changed: () => void): { cancel(): void } {
    this.#listeners.add(changed);
    return { cancel: () => this.#listeners.delete(changed) };
  }

  /** Returns all values of a setting with their sources. The first one is effective, the last one is the default. */
  sourced(name: string): readonly SourcedValue[] {
    const setting = brokerSettingByName.get(name);
    const found: SourcedValue[] = [];
    const look = (values: ReadonlyMap<string, string>, source: ConfigSource) => {
      const value = values.get(name);
      if (value !== undefined) found.push({ name, value, source });
    };
    look(this.#dynamic, "dynamic-broker");
    look(this.#dynamicDefault, "dynamic-default-broker");
    // DescribeConfigs always reports a cluster-wide override for this setting, even if none was set. This matches Apache Kafka 4.4.0,
    // which creates such an override in every new cluster (KIP-966).
    if (name === MIN_IN_SYNC_CONFIG && !this.#dynamicDefault.has(name)) {
      found.push({ name, value: this.#given.get(name) ?? formatValue(setting!.default), source: "dynamic-default-broker" });
    }
    look(this.#given, "static-broker");
    if (setting) found.push({ name, value: this.#defaults.get(name) ?? formatValue(setting.default), source: "default" });
    return found;
  }

  #refresh(): void {
    const values = this.values as Record<string, SettingValue | null>;
    for (const [key, setting] of SETTINGS_BY_KEY) {
      const { name } = setting;
      const text = this.#dynamic.get(name) ?? this.#dynamicDefault.get(name) ?? this.#given.get(name) ?? this.#defaults.get(name);
      // The default of `min.insync.replicas` depends on the partition: see `effectiveMinInSync`.
      const fallback = name === MIN_IN_SYNC_CONFIG ? null : setting.default;
      values[key] = text === undefined ? fallback : parsed(setting, text);
    }
    for (const [coarse, fine] of COARSER) if (this.sourced(fine)[0]!.source === "default") this.#takeCoarser(coarse, fine);
  }

  /** Derives the setting `fine` (such as `log.retention.ms`) from `coarse` (such as `log.retention.hours`), if `coarse` is configured. */
  #takeCoarser(coarse: string, fine: string): void {
    const [given] = this.sourced(coarse);
    if (!given || given.source === "default") return;
    const values = this.values as Record<string, SettingValue>;
    const amount = parsed(brokerSettingByName.get(coarse)!, given.value) as Int64;
    // A bigint is already in milliseconds: settings in hours and minutes have only 32 bits.
    values[keyOf(fine)] = amount < 0 || typeof amount === "bigint" ? amount : amount * unitMs(coarse);
  }
}

/**
 * Returns the default replication settings. With them, a cluster of three brokers survives one failure. A cluster that five nodes have
 * started survives two, but one that only grows to this size keeps three replicas, so that it can shrink again.
 */
export function clusterDefaults(brokers: number, founders: number): ReadonlyMap<string, string> {
  const replicas = String(Math.min(brokers, founders) >= 5 ? 5 : Math.max(1, Math.min(3, brokers)));
  return new Map([
    ["default.replication.factor", replicas],
    ["offsets.topic.replication.factor", replicas],
    ["transaction.state.log.replication.factor", replicas],
    ["transaction.state.log.min.isr", brokers > 2 ? "2" : "1"],
  ]);
}

/**
 * Pairs of [fallback, setting]: a setting that is not configured takes its value from the fallback. If several of its fallbacks are
 * configured, the last one in this list wins.
 */
const COARSER = [
  ["log.retention.hours", "log.retention.ms"],
  ["log.retention.minutes", "log.retention.ms"],
  ["log.roll.hours", "log.roll.ms"],
  ["log.roll.jitter.hours", "log.roll.jitter.ms"],
  ["log.flush.scheduler.interval.ms", "log.flush.interval.ms"],
] as const;

/** In a name from the environment, a dot can stand for an underscore or a dash. */
const folded = (name: string): string => name.toLowerCase().replace(/[_-]/g, ".");

function parsed(setting: Setting, text: string): SettingValue {
  const result = parseValue(setting, text);
  if (!result.ok) throw new RangeError(result.message);
  return result.value;
}

export type { BrokerSettingName, Key };
