/** Finds settings by name, and detects misspelled names. */
import { editDistance } from "../../base/mod.ts";
import type { ConfigResourceType } from "../../state/metadata/image.ts";
import { brokerSettings } from "./broker_settings.ts";
import { clientMetricsSettings, groupSettings } from "./group_settings.ts";
import type { Setting } from "./setting.ts";
import { topicSettings } from "./topic_settings.ts";

const byName = (settings: readonly Setting[]): ReadonlyMap<string, Setting> => new Map(settings.map((setting) => [setting.name, setting]));

export const brokerSettingByName = byName(brokerSettings);
export const topicSettingByName = byName(topicSettings);

/** Returns the declaration of a broker setting. The name may have the prefix of a listener. */
export function brokerSettingOf(name: string): Setting | undefined {
  if (!name.startsWith("listener.name.")) return brokerSettingByName.get(name);
  return (brokerSettings as readonly Setting[]).find((setting) => setting.perListener && name.endsWith(`.${setting.name}`));
}

/** Settings of each resource type, in the order in which they are listed. */
export const SETTINGS_OF: Readonly<Record<ConfigResourceType, readonly Setting[]>> = {
  topic: topicSettings,
  broker: brokerSettings,
  group: groupSettings,
  "client-metrics": clientMetricsSettings,
};
const settingsByName: Readonly<Record<ConfigResourceType, ReadonlyMap<string, Setting>>> = {
  topic: topicSettingByName,
  broker: brokerSettingByName,
  group: byName(groupSettings),
  "client-metrics": byName(clientMetricsSettings),
};
export const settingsOf = (type: ConfigResourceType): ReadonlyMap<string, Setting> => settingsByName[type];

/** Largest edit distance of a misspelled name. Kafka's other settings differ more than this from all supported ones. */
const MISSPELLED_DISTANCE_MAX = 3;

/** Returns the names of supported broker settings that differ from `name` in at most `distance` letters. */
export const similarNames = (name: string, distance = 2): readonly string[] =>
  [...brokerSettingByName.keys()].filter((known) => editDistance(name, known, distance) <= distance);

/** Returns whether `name` is almost the name of a supported broker setting. */
export const isMisspelled = (name: string): boolean =>
  !brokerSettingByName.has(name) && similarNames(name, MISSPELLED_DISTANCE_MAX).length > 0;
