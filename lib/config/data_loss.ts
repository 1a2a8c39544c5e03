/** Finds the changes of settings that can delete records, so that every entry point asks before it makes them (decision 68). */
import { describeConfigs } from "./describe.ts";
import { topicSettingByName } from "./names.ts";
import type { NodeSettings } from "./node_settings.ts";
import { formatValue } from "./setting.ts";

/** Effective values by name. A missing value, or null, stands for the default. */
export type EffectiveSettings = ReadonlyMap<string, string | null>;

/** The topic settings that `lossOfSettings` reads, and whose defaults can delete records. */
export const CLEANUP_SETTINGS: readonly string[] = [
  "cleanup.policy",
  "retention.ms",
  "retention.bytes",
  "min.compaction.lag.ms",
  "delete.retention.ms",
  "unclean.leader.election.enable",
];

/** Returns a node's defaults of `CLEANUP_SETTINGS`. Leaves out those without an effect in Barnabas, because they delete nothing. */
export function cleanupDefaults(settings: NodeSettings): EffectiveSettings {
  const rows = describeConfigs("topic", new Map(), settings);
  return new Map(rows.flatMap(({ name, value, noEffect }) => noEffect === null && CLEANUP_SETTINGS.includes(name) ? [[name, value]] : []));
}

/** Returns the values of `defaults` for a topic that has these settings of its own. */
export function effectiveSettings(defaults: EffectiveSettings, overrides: ReadonlyMap<string, string>): EffectiveSettings {
  return overrides.size === 0 ? defaults : new Map([...defaults].map(([name, value]) => [name, overrides.get(name) ?? value]));
}

/** The settings that decide which records a log keeps. A missing limit is `Infinity`. */
interface Cleanup {
  readonly compacts: boolean;
  readonly retentionMs: number;
  readonly retentionBytes: number;
  readonly compactionLagMs: number;
  readonly tombstoneMs: number;
  readonly electsUnclean: boolean;
}

/**
 * Describes the records that a change of settings can delete, for example "records older than 1 hour". Returns null if the new settings
 * keep all records that the old ones keep.
 *
 * Accepts the settings of a topic (`retention.ms`), or the defaults of brokers (`log.retention.hours`). The name of the topic setting
 * takes precedence, then the finest unit. Invalid values describe no loss, because the broker rejects them.
 */
export function lossOfSettings(before: EffectiveSettings, after: EffectiveSettings): string | null {
  const old = cleanupOf(before);
  const next = cleanupOf(after);
  const losses: string[] = [];
  if (next.retentionMs < old.retentionMs) losses.push(`records older than ${durationText(next.retentionMs)}`);
  if (next.retentionBytes < old.retentionBytes) {
    losses.push(`the oldest records of each partition that is larger than ${amountText(next.retentionBytes, SIZE_UNITS)}`);
  }
  const compactsEarlier = next.compacts && (!old.compacts || next.compactionLagMs < old.compactionLagMs);
  if (compactsEarlier) losses.push(old.compacts ? youngerDuplicates(next) : "all records but the last of each key, and all without a key");
  if (old.compacts && next.compacts && next.tombstoneMs < old.tombstoneMs) {
    losses.push(`tombstones older than ${durationText(next.tombstoneMs)}`);
  }
  if (next.electsUnclean && !old.electsUnclean) losses.push("the newest records of a partition whose in-sync replicas all fail");
  if (endsTiering(before, after)) losses.push("all records that have left the disks, and are only in the bucket");
  return losses.length === 0 ? null : losses.join("; ");
}

/** Ignores the default of the brokers, which never ends the tiering of a topic. */
function endsTiering(before: EffectiveSettings, after: EffectiveSettings): boolean {
  const flag = (settings: EffectiveSettings, name: string) => settings.get(name)?.trim().toLowerCase();
  return flag(before, "remote.storage.enable") === "true" && flag(after, "remote.storage.enable") === "false" &&
    flag(after, "remote.log.delete.on.disable") === "true";
}

const youngerDuplicates = ({ compactionLagMs }: Cleanup): string =>
  `records older than ${durationText(compactionLagMs)} whose key has a later record`;

function cleanupOf(settings: EffectiveSettings): Cleanup {
  const policies = valueOf(settings, "cleanup.policy").text.split(",").map((policy) => policy.trim());
  const deletes = policies.includes("delete");
  const amount = (name: string): number => {
    const { text, multiplier } = valueOf(settings, name);
    // The broker reads "-0" as 0.
    return /^(?:\+?\d+|-0+)$/.test(text) ? Math.abs(Number(text)) * multiplier : Infinity;
  };
  return {
    compacts: policies.includes("compact"),
    retentionMs: deletes ? amount("retention.ms") : Infinity,
    retentionBytes: deletes ? amount("retention.bytes") : Infinity,
    compactionLagMs: amount("min.compaction.lag.ms"),
    tombstoneMs: amount("delete.retention.ms"),
    electsUnclean: valueOf(settings, "unclean.leader.election.enable").text.toLowerCase() === "true",
  };
}

/** Returns the value of a topic setting, and the factor that converts it to the unit of this setting. */
function valueOf(settings: EffectiveSettings, topicName: string): { readonly text: string; readonly multiplier: number } {
  const setting = topicSettingByName.get(topicName)!;
  for (const { name, multiplier } of [{ name: topicName, multiplier: 1 }, ...setting.synonyms ?? []]) {
    const text = settings.get(name) ?? null;
    if (text !== null) return { text: text.trim(), multiplier };
  }
  return { text: formatValue(setting.default), multiplier: 1 };
}

/** Units with their size and their names for one and for many, largest first. */
type Units = readonly (readonly [size: number, one: string, many: string])[];

const TIME_UNITS: Units = [
  [86_400_000, "day", "days"],
  [3_600_000, "hour", "hours"],
  [60_000, "minute", "minutes"],
  [1_000, "second", "seconds"],
  [1, "ms", "ms"],
];
const SIZE_UNITS: Units = [[2 ** 30, "GiB", "GiB"], [2 ** 20, "MiB", "MiB"], [2 ** 10, "KiB", "KiB"], [1, "byte", "bytes"]];

export const durationText = (ms: number): string => amountText(ms, TIME_UNITS);

/** Formats an amount in the largest unit that needs no rounding. */
function amountText(amount: number, units: Units): string {
  const [size, one, many] = units.find(([size]) => amount >= size && amount % size === 0) ?? units.at(-1)!;
  return `${amount / size} ${amount === size ? one : many}`;
}
