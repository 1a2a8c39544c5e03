/** Converts the values of settings to and from common units. The name of a setting tells its unit. Uses no floats, which would round. */

type Units = readonly (readonly [string, bigint])[];

const DURATIONS: Units = [["d", 86_400_000n], ["h", 3_600_000n], ["min", 60_000n], ["s", 1_000n], ["ms", 1n]];
const SIZES: Units = [["TiB", 1n << 40n], ["GiB", 1n << 30n], ["MiB", 1n << 20n], ["KiB", 1n << 10n], ["B", 1n]];
const NO_LIMIT = "No limit";
const INT64_MAX = "9223372036854775807";

export const unitsOf = (name: string): Units => /\.ms$/.test(name) ? DURATIONS : /\.bytes(\.max)?$/.test(name) ? SIZES : [];

/** Returns `7 d` for 604800000 milliseconds, or `1 MiB 12 B`. Returns null if the value is already easy to read. */
export function describeSetting(name: string, value: string): string | null {
  if (value === INT64_MAX || value === "-1" && /retention\.(ms|bytes)$/.test(name)) return NO_LIMIT;
  if (!/^[1-9]\d*$/.test(value)) return null;
  let rest = BigInt(value);
  const parts = unitsOf(name).flatMap(([unit, size]) => {
    const count = rest / size;
    rest %= size;
    return count === 0n ? [] : [`${count} ${unit}`];
  });
  return parts.length === 0 || parts.length > 2 ? null : parts.join(" ");
}

/** Returns which records a topic keeps: `7 d or 1 GiB per partition`. @param valueOf returns a setting of the topic. */
export function describeRetention(valueOf: (name: string) => string): string {
  const limitOf = (name: string, unit: string, scope = "") => {
    const text = describeSetting(name, valueOf(name)) ?? `${valueOf(name)} ${unit}`;
    return text === NO_LIMIT ? [] : [text + scope];
  };
  const policy = valueOf("cleanup.policy");
  const limits = policy.includes("delete") ? [...limitOf("retention.ms", "ms"), ...limitOf("retention.bytes", "B", " per partition")] : [];
  if (policy.includes("compact")) return limits.length === 0 ? "Compacted" : `Compacted, ${limits.join(" or ")}`;
  return limits.join(" or ") || NO_LIMIT;
}

/** Returns the value for a text such as `7 d` or `512 MiB`. Returns other text unchanged, so that the node checks it. */
export function parseSetting(name: string, text: string): string {
  const [, count, unit] = /^\s*(\d+)\s*([a-z]+)\s*$/i.exec(text) ?? [];
  const size = unitsOf(name).find(([one]) => one.toLowerCase() === unit?.toLowerCase())?.[1];
  return size === undefined ? text.trim() : String(BigInt(count!) * size);
}
