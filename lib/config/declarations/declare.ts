/**
 * Helpers for declaring settings, one per value type. They preserve the name as a literal type, so that access to settings is type-safe.
 */
import { type Int64, INT64_MAX } from "../../protocol/mod.ts";
import { type Setting, type SettingValue } from "./setting.ts";

type Declared<Name extends string, T extends SettingValue> = Setting<T> & { readonly name: Name };
export type Extras<T extends SettingValue> = Partial<Omit<Setting<T>, "name" | "type" | "default" | "doc">>;

export type Declare<T extends SettingValue> = <const Name extends string>(
  name: Name,
  value: T,
  doc: string,
  more?: Extras<T>,
) => Declared<Name, T>;

const declare = <T extends SettingValue>(type: Setting["type"], extras: Extras<T> = {}): Declare<T> => (name, value, doc, more = {}) => ({
  name,
  type,
  default: value,
  doc,
  ...extras,
  ...more,
});

export const flag: Declare<boolean> = declare("boolean");
export const text: Declare<string> = declare("string");
export const password: Declare<string> = declare("password", { sensitive: true });
export const list: Declare<readonly string[]> = declare("list");
export const int: Declare<number> = declare("int");
export const short: Declare<number> = declare("short");
export const long: Declare<Int64> = declare("long");
export const double: Declare<number> = declare("double");
export const positive: Declare<number> = declare("int", { min: 1 });
/** A duration in milliseconds; `INT64_MAX` means no limit. */
export const durationMs: Declare<Int64> = declare("long", { min: 0, max: INT64_MAX });
/** A number of milliseconds or bytes; -1 means no limit. */
export const limit: Declare<Int64> = declare("long", { min: -1, max: INT64_MAX });

/** The setting's name as an object key: `logRetentionMs` for `log.retention.ms`. */
export type Key<Name extends string> = Name extends `${infer Head}.${infer Tail}` ? `${Head}${Capitalize<Key<Tail>>}` : Name;
export type Values<Table extends readonly Setting[]> = {
  readonly [S in Table[number] as Key<S["name"]>]: S extends Setting<infer T> ? T : never;
};

export const keyOf = (name: string): string => name.replace(/\.([a-z])/g, (_, letter: string) => letter.toUpperCase());
