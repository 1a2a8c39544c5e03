/**
 * The declaration of a setting, with parsing, validation and formatting of its values. Flags, environment variables, properties files,
 * DescribeConfigs and the reference page all use this declaration.
 */
import { type Int64, INT64_MAX, INT64_MIN, parseInt64 } from "../../protocol/mod.ts";

/** Kafka's codes for the type of a config (DescribeConfigs v3, KIP-569). */
export const CONFIG_TYPE_CODES = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  password: 9,
} as const;
export type ConfigType = keyof typeof CONFIG_TYPE_CODES;

/** The parsed value of a setting. The items of a list are trimmed and never empty. */
export type SettingValue = boolean | string | Int64 | readonly string[];

export interface Setting<T extends SettingValue = SettingValue> {
  readonly name: string;
  readonly type: ConfigType;
  readonly default: T;
  readonly doc: string;
  /** Inclusive bounds of numbers. */
  readonly min?: number;
  readonly max?: Int64;
  /** Accepted values, or accepted items of a list. Absent if all are accepted. */
  readonly oneOf?: readonly string[];
  /** Required format of the value. `accepted` describes the format to users. If `matches` is given, the normalized value must match it. */
  readonly form?: { readonly accepted: string; readonly matches?: RegExp };
  /** Whether the setting can change while the broker runs. */
  readonly live?: boolean;
  readonly sensitive?: boolean;
  /** Whether a listener can have its own value, as `listener.name.LISTENER.NAME` or `listener.name.LISTENER.MECHANISM.NAME`. */
  readonly perListener?: true;
  /** Broker settings that provide the value if the topic or group has none. The first one that is set wins. */
  readonly synonyms?: readonly Synonym[];
  /** Reason why the setting has no effect in Barnabas. The broker still checks, stores and shows the value, like Apache Kafka. */
  readonly noEffect?: string;
  /** True if DescribeConfigs returns the setting only when it has been set explicitly. */
  readonly hidden?: true;
  /** True if DescribeConfigs returns null while the setting is not set, because it has no default in Apache Kafka. */
  readonly nullIfUnset?: true;
  /** Flag of `serve` for this setting, without the dashes. */
  readonly flag?: string;
  /** Other accepted names. The setting's own name has precedence. */
  readonly aliases?: readonly string[];
  /** Difference from Apache Kafka's setting of the same name. Absent if there is no difference or no such setting. */
  readonly kafka?: string;
  /** True if Apache Kafka has no setting of this name. */
  readonly own?: true;
}

/** An equivalent setting, possibly in another unit. `multiplier` is the conversion factor, such as 3,600,000 from hours to milliseconds. */
export interface Synonym {
  readonly name: string;
  readonly multiplier: number;
}

/** Returns the factor that converts a setting's value to milliseconds: 3,600,000 for `*.hours`, 60,000 for `*.minutes`, otherwise 1. */
export const unitMs = (name: string): number => name.endsWith(".hours") ? 3_600_000 : name.endsWith(".minutes") ? 60_000 : 1;

const RANGES: Readonly<Partial<Record<ConfigType, readonly [Int64, Int64]>>> = {
  int: [-(2 ** 31), 2 ** 31 - 1],
  short: [-32_768, 32_767],
  long: [INT64_MIN, INT64_MAX],
};

export type Parsed<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly message: string };

/** Describes the accepted values, for error messages and the reference page. */
export function acceptedForm(setting: Setting): string {
  if (setting.form !== undefined) return setting.form.accepted;
  const words = setting.oneOf?.map((word) => `"${word}"`).join(", ");
  switch (setting.type) {
    case "boolean":
      return `"true" or "false"`;
    case "list":
      return words ? `a list of ${words}, separated by commas` : "a list separated by commas";
    case "string":
    case "password":
      return words ? `one of ${words}` : "any text";
    case "double":
      return `a number from ${setting.min ?? "any"} to ${setting.max ?? "any"}`;
    default: {
      const [low, high] = RANGES[setting.type]!;
      return `a whole number from ${setting.min ?? low} to ${formatValue(setting.max ?? high)}`;
    }
  }
}

/** The user and password of a URL whose scheme is missing. Principals and mapping rules have the same form. */
const BARE_CREDENTIALS = /(?<=^|[\s,])(?!User:|Group:|RULE:)[^\s,:@]+:(?!\/\/)[^\s,]*@/g;

/** Hides the user, the password, the query and the fragment of each URL in a text. A password may contain any character, so the last `@` ends it. */
export function withoutUrlSecrets(text: string): string {
  // Clients choose the text. Each pattern starts only at the first "://", because a try at each one would take quadratic time.
  const hide = (urls: string) => urls.replace(/^:\/\/.*@/s, "://…@").replace(/^([^?#]*[?#]).+/s, "$1…");
  return text.replace(/:\/\/.*/s, hide).replace(BARE_CREDENTIALS, "…@");
}

/** Parses a value and checks it against the type, bounds and accepted values of the setting. */
export function parseValue(setting: Setting, text: string): Parsed<SettingValue> {
  const trimmed = text.trim();
  const value = read(setting, trimmed);
  if (value !== null && (setting.form?.matches?.test(formatValue(value)) ?? true)) return { ok: true, value };
  return {
    ok: false,
    message: `Invalid value "${setting.sensitive ? "…" : withoutUrlSecrets(trimmed)}" for "${setting.name}": accepted is ${
      acceptedForm(setting)
    }`,
  };
}

/**
 * Normalizes a value as Apache Kafka does: for example, `05` becomes `5`, and `a, b` becomes `a,b`. Large integers keep their precision.
 */
export function normalizeValue(setting: Setting, text: string): string {
  const parsed = parseValue(setting, text);
  if (!parsed.ok) return text;
  if (setting.type === "double") return formatValue(parsed.value).replace(/^-?\d+$/, "$&.0");
  return typeof parsed.value === "number" ? String(BigInt(text.trim().replace("+", ""))) : formatValue(parsed.value);
}

function read(setting: Setting, text: string): SettingValue | null {
  const known = (word: string) => setting.oneOf === undefined || setting.oneOf.includes(word);
  switch (setting.type) {
    case "boolean":
      return /^(?:true|false)$/i.test(text) && known(text.toLowerCase()) ? text.toLowerCase() === "true" : null;
    case "string":
    case "password":
      return known(text) ? text : null;
    case "list": {
      const words = text === "" ? [] : text.split(",").map((word) => word.trim());
      return words.every((word) => word.length > 0 && known(word)) ? words : null;
    }
    case "double": {
      const value = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i.test(text) ? Number(text) : NaN;
      return Number.isFinite(value) && within(setting, value) ? value : null;
    }
    default: {
      const value = parseInt64(text);
      const [low, high] = RANGES[setting.type]!;
      return value !== null && value >= low && value <= high && within(setting, value) ? value : null;
    }
  }
}

const within = (setting: Setting, value: Int64): boolean => value >= (setting.min ?? -Infinity) && value <= (setting.max ?? Infinity);

/** Formats a value as Kafka does in DescribeConfigs. */
export function formatValue(value: SettingValue): string {
  if (typeof value === "number") return String(value).replace("e+", "E");
  return typeof value === "object" ? value.join(",") : String(value);
}

/** Returns the unit of a number, derived from the end of the name; null for counts and other types. */
export function unitOf({ name, type }: Setting): string | null {
  if (!["int", "short", "long", "double"].includes(type)) return null;
  return UNITS.find(([ending]) => ending.test(name))?.[1] ?? null;
}

const UNITS: readonly (readonly [RegExp, string])[] = [
  [/\.ms$/, "milliseconds"],
  [/\.ms\.max$/, "milliseconds"],
  [/\.minutes$/, "minutes"],
  [/\.hours$/, "hours"],
  [/(?:^|\.)bytes(?:\.max)?$|\.buffer\.size$/, "bytes"],
  [/\.ratio$/, "share of one"],
  [/\.rate$/, "a second"],
];
