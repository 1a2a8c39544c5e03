/** Finds the changes of settings that can delete records, so that every entry point asks before it makes them (decision 68). */
import { describeConfigs } from "../describe/describe.ts";
import { topicSettingByName } from "../declarations/names.ts";
import type { NodeSettings } from "../node_settings.ts";
import { formatValue } from "../declarations/setting.ts";
import { type DeletingSettingName, topicSettingNames } from "../declarations/topic_settings.ts";

/** Effective values by name. A missing value, or null, stands for the default. */
export type EffectiveSettings = ReadonlyMap<string, string | null>;

/** The topic settings whose defaults can delete records. */
export const CLEANUP_SETTINGS = topicSettingNames(({ deletes }) => deletes === "even by default");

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
  /** These two ignore the default of the brokers, which never ends the tiering of a topic. */
  readonly isTiered: boolean;
  readonly endsTiering: boolean;
}

/** Describes the records that are lost, or returns false. */
type Loss = (old: Cleanup, next: Cleanup) => string | false;

const lossOfTier: Loss = (old, next) =>
  old.isTiered && next.endsTiering && "all records that have left the disks, and are only in the bucket";

/** The loss by each setting that is declared with `deletes`, in the order in which users read them. */
const LOSSES: Readonly<Record<DeletingSettingName, Loss>> = {
  "retention.ms": (old, next) => next.retentionMs < old.retentionMs && `records older than ${durationText(next.retentionMs)}`,
  "retention.bytes": (old, { retentionBytes }) =>
    retentionBytes < old.retentionBytes &&
    `the oldest records of each partition that is larger than ${amountText(retentionBytes, SIZE_UNITS)}`,
  "cleanup.policy": (old, next) => next.compacts && !old.compacts && "all records but the last of each key, and all without a key",
  "min.compaction.lag.ms": (old, next) => {
    if (!old.compacts || !next.compacts) return false;
    return next.compactionLagMs < old.compactionLagMs &&
      `records older than ${durationText(next.compactionLagMs)} whose key has a later record`;
  },
  "delete.retention.ms": (old, next) => {
    if (!old.compacts || !next.compacts) return false;
    return next.tombstoneMs < old.tombstoneMs && `tombstones older than ${durationText(next.tombstoneMs)}`;
  },
  "unclean.leader.election.enable": (old, next) =>
    next.electsUnclean && !old.electsUnclean && "the newest records of a partition whose in-sync replicas all fail",
  "remote.storage.enable": lossOfTier,
  "remote.log.delete.on.disable": lossOfTier,
};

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
  const losses = new Set(Object.values(LOSSES).flatMap((loss) => loss(old, next) || []));
  return losses.size === 0 ? null : [...losses].join("; ");
}

function cleanupOf(settings: EffectiveSettings): Cleanup {
  const policies = valueOf(settings, "cleanup.policy").text.split(",").map((policy) => policy.trim());
  const deletes = policies.includes("delete");
  const flag = (name: DeletingSettingName) => settings.get(name)?.trim().toLowerCase();
  const amount = (name: DeletingSettingName): number => {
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
    isTiered: flag("remote.storage.enable") === "true",
    endsTiering: flag("remote.storage.enable") === "false" && flag("remote.log.delete.on.disable") === "true",
  };
}

/** Returns the value of a topic setting, and the factor that converts it to the unit of this setting. */
function valueOf(settings: EffectiveSettings, topicName: DeletingSettingName): { readonly text: string; readonly multiplier: number } {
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
