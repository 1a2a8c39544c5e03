/** Finds settings by name, and suggests the closest name for a misspelled one. */
import type { ConfigResourceType } from "../state/metadata/image.ts";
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

/** Returns the edit distance, or `limit + 1` if the lengths differ by more than `limit`. */
function distance(a: string, b: string, limit: number): number {
  if (Math.abs(a.length - b.length) > limit) return limit + 1;
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) next[j] = Math.min(next[j - 1]! + 1, row[j]! + 1, row[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1));
    row = next;
  }
  return row[b.length]!;
}

/** Largest edit distance of a misspelled name. Kafka's other settings differ more than this from all supported ones. */
const MISSPELLED_DISTANCE_MAX = 3;

/** Returns whether `name` is almost the name of a supported broker setting. */
export const isMisspelled = (name: string): boolean =>
  !brokerSettingByName.has(name) &&
  brokerSettings.some((setting) => distance(name, setting.name, MISSPELLED_DISTANCE_MAX) <= MISSPELLED_DISTANCE_MAX);

/** Returns `: did you mean "x"?`, or an empty string if no name is similar. */
export function suggestion(name: string, known: Iterable<string>): string {
  const limit = Math.max(2, Math.floor(name.length / 4));
  let best: string | null = null;
  let bestDistance = limit + 1;
  for (const candidate of known) {
    const d = distance(name.slice(0, 100), candidate, limit);
    if (d < bestDistance) [best, bestDistance] = [candidate, d];
  }
  return best === null ? "" : `: did you mean "${best}"?`;
}
