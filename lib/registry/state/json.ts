/** Checks and compares the JSON values in the records of `_schemas`. */
export type Fields = Readonly<Record<string, unknown>>;

export const isText = (value: unknown): value is string => typeof value === "string";
export const isObject = (value: unknown): value is Fields => typeof value === "object" && value !== null && !Array.isArray(value);
export const isOneOf = <T>(all: readonly T[]) => (value: unknown): value is T => all.includes(value as T);

/** @throws {Error} */
export function required<T>(fields: Fields, name: string, isValid: (value: unknown) => value is T): T {
  const value = fields[name];
  if (!isValid(value)) throw new Error(`"${name}" is missing or invalid`);
  return value;
}

/** @throws {Error} */
export const optional = <T>(fields: Fields, name: string, isValid: (value: unknown) => value is T): T | undefined =>
  (fields[name] ?? null) === null ? undefined : required(fields, name, isValid);

const utf8 = new TextDecoder();

/** @throws {Error} */
export const parseObject = (bytes: Uint8Array): Fields => required({ record: JSON.parse(utf8.decode(bytes)) }, "record", isObject);

export const sortedEntries = <T>(fields: Readonly<Record<string, T>> = {}) => Object.entries(fields).sort(([a], [b]) => a < b ? -1 : 1);

/** Returns JSON that does not depend on the order of keys. */
export const sortedJson = (value: unknown): string =>
  JSON.stringify(value, (_key, one) => isObject(one) ? Object.fromEntries(sortedEntries(one)) : one);
