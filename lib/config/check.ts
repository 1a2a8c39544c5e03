/** Validates changes of settings. Error messages name the setting, the given value and the accepted values. */
import { suggestion } from "../base/mod.ts";
import { parseInt64 } from "../protocol/mod.ts";
import type { ConfigResourceType } from "../state/metadata/image.ts";
import { brokerSettingOf, settingsOf } from "./declarations/names.ts";
import { formatValue, parseValue } from "./declarations/setting.ts";
import { unsupportedRule } from "./declarations/unsupported_settings.ts";

/** Validates a new value for a setting. Returns an error message, or null if the change is allowed. */
export function checkConfig(type: ConfigResourceType, name: string, value: string): string | null {
  const setting = settingOf(type, name);
  const rule = type === "broker" && !setting && !name.endsWith(".file") ? unsupportedRule(name) : null;
  if (rule) return `Cannot change "${name}": ${rule.why}`;
  if (!setting) return unknownSetting(type, name);
  if (type === "broker" && (!setting.live || setting.name !== name)) {
    return `Cannot change "${name}" on a running broker: set it in the flags, the environment or the properties file, and restart`;
  }
  const parsed = parseValue(setting, value);
  return parsed.ok ? null : parsed.message;
}

const settingOf = (type: ConfigResourceType, name: string) => type === "broker" ? brokerSettingOf(name) : settingsOf(type).get(name);

/** Returns an error message if there is no setting of this name, or null. */
export function unknownSetting(type: ConfigResourceType, name: string): string | null {
  return settingOf(type, name) ? null : `Unknown ${type} setting "${name}"${suggestion(name, settingsOf(type).keys())}`;
}

/** Checks that the settings of a resource do not contradict each other. Returns an error message, or null if they are consistent. */
export function checkConfigs(type: ConfigResourceType, overrides: ReadonlyMap<string, string>): string | null {
  if (type !== "topic") return null;
  const [min, max] = [overrides.get("min.compaction.lag.ms"), overrides.get("max.compaction.lag.ms")].map((text) =>
    text === undefined ? null : parseInt64(text)
  );
  if (min != null && max != null && min > max) return `"min.compaction.lag.ms" (${min}) is above "max.compaction.lag.ms" (${max})`;
  return null;
}

/**
 * Returns the default value of a list setting, or null if the setting is not a list. The APPEND and SUBTRACT operations of
 * IncrementalAlterConfigs start from this value if the setting is unset.
 */
export function listDefault(type: ConfigResourceType, name: string): string | null {
  const setting = settingsOf(type).get(name);
  return setting?.type === "list" ? formatValue(setting.default) : null;
}

/** Returns false for a setting that Barnabas only accepts for compatibility. */
export const hasEffect = (type: ConfigResourceType, name: string): boolean => settingsOf(type).get(name)?.noEffect === undefined;
