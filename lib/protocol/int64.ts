/**
 * A full-range 64-bit integer, such as a record timestamp: a `number` up to ±(2^53 − 1), and a `bigint` beyond that.
 *
 * Each value has exactly one representation, so comparisons and `Map` keys work. For arithmetic, use `addInt64` and `subtractInt64`.
 * Offsets, epochs, producer ids and sizes stay below 2^53 and use plain `number` instead. See docs/decisions/20_64_bit_integers.md.
 */
export type Int64 = number | bigint;

export const INT64_MAX = 2n ** 63n - 1n;
export const INT64_MIN = -(2n ** 63n);

/** Converts a bigint to an `Int64`: a `number` up to ±(2^53 − 1), otherwise the bigint itself. */
export function toInt64(value: bigint): Int64 {
  return value >= Number.MIN_SAFE_INTEGER && value <= Number.MAX_SAFE_INTEGER ? Number(value) : value;
}

/** Returns whether `value` is an exact integer of at most 64 bits. */
export const isInt64 = (value: Int64): boolean =>
  typeof value === "bigint" ? BigInt.asIntN(64, value) === value : Number.isSafeInteger(value);

/** Converts an `Int64` to a number. Values beyond ±2^53 become ±Infinity: no real offset, size or duration is that large. */
export const toNumberOrInfinity = (value: Int64): number => typeof value === "number" ? value : value > 0 ? Infinity : -Infinity;

/** Returns the exact sum. It wraps around at 64 bits, as in Java. */
export function addInt64(a: Int64, b: Int64): Int64 {
  if (typeof a === "number" && typeof b === "number") {
    // Rounding cannot turn a sum beyond 2^53 into a smaller one, so this check is exact.
    const sum = a + b;
    if (sum <= Number.MAX_SAFE_INTEGER && sum >= Number.MIN_SAFE_INTEGER) return sum;
  }
  return toInt64(BigInt.asIntN(64, BigInt(a) + BigInt(b)));
}

/** Returns the exact difference. It wraps around at 64 bits, as in Java. */
export function subtractInt64(a: Int64, b: Int64): Int64 {
  return typeof b === "number" ? addInt64(a, -b) : addInt64(a, toInt64(-b));
}

export const maxInt64 = (a: Int64, b: Int64): Int64 => a >= b ? a : b;
export const minInt64 = (a: Int64, b: Int64): Int64 => a <= b ? a : b;

/** Parses a decimal integer. Returns null for any other text, and for integers of more than 64 bits. */
export function parseInt64(text: string): Int64 | null {
  if (!/^[+-]?\d{1,30}$/.test(text)) return null;
  const value = BigInt(text.replace("+", ""));
  return value >= INT64_MIN && value <= INT64_MAX ? toInt64(value) : null;
}

/** An `Int64` in JSON. Values beyond 2^53 are strings, because most JSON parsers would round them (RFC 7493, section 2.2). */
export type JsonInt64 = number | string;

export const int64ToJson = (value: Int64): JsonInt64 => typeof value === "bigint" ? String(value) : value;

/** Converts a value from `int64ToJson` back to an `Int64`. */
export const int64FromJson = (value: JsonInt64): Int64 => Number.isSafeInteger(value) ? value as number : toInt64(BigInt(value));
