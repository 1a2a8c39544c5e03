/** Validates changes of settings. Error messages name the setting, the given value and the accepted values. */
import { parseInt64 } from "../protocol/mod.ts";
import type { ConfigResourceType } from "../state/metadata/image.ts";
import { settingsOf, suggestion } from "./names.ts";
import { formatValue, parseValue } from "./setting.ts";

/** Returns an error message if `value` is invalid, or null. */
export function checkConfig(type: ConfigResourceType, name: string, value: string): string | null {
  const known = settingsOf(type);
  const setting = known.get(name);
  if (!setting) return `Unknown ${type} setting "${name}"${suggestion(name, known.keys())}`;
  if (type === "broker" && !setting.live) {
    return `Cannot change "${name}" on a running broker: set it in the flags, the environment or the properties file, and restart`;
  }
  const parsed = parseValue(setting, value);
  return parsed.ok ? null : parsed.message;
}

/** Returns an error message if the settings of a resource contradict each other, or null. */
export function checkConfigs(type: ConfigResourceType, overrides: ReadonlyMap<string, string>): string | null {
  if (type !== "topic") return null;
  const [min, max] = [overrides.get("min.compaction.lag.ms"), overrides.get("max.compaction.lag.ms")].map((text) =>
    text === undefined ? null : parseInt64(text)
  );
  if (min != null && max != null && min > max) return `"min.compaction.lag.ms" (${min}) is above "max.compaction.lag.ms" (${max})`;
  return null;
}

/**
 * Returns the default of a list setting, or null for other types. IncrementalAlterConfigs appends to or subtracts from this default if the
 * setting has no override.
 */
export function listDefault(type: ConfigResourceType, name: string): string | null {
  const setting = settingsOf(type).get(name);
  return setting?.type === "list" ? formatValue(setting.default) : null;
}
