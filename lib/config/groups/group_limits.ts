/** Checks that group settings and their defaults are within the broker's configured minimum and maximum, as Apache Kafka does. */
import { keyOf } from "../declarations/declare.ts";
import type { BrokerSettings } from "../node_settings.ts";

/** The limited settings of single groups. `TYPE.NAME` has its default in `group.TYPE.NAME`, and its limits in `group.TYPE.min.NAME` and `max`. */
const LIMITED = [
  "consumer.session.timeout.ms",
  "consumer.heartbeat.interval.ms",
  "consumer.assignment.interval.ms",
  "share.session.timeout.ms",
  "share.heartbeat.interval.ms",
  "share.record.lock.duration.ms",
  "share.delivery.count.limit",
  "share.partition.max.record.locks",
] as const;
type Limited = typeof LIMITED[number];

const TIMEOUTS = (["consumer", "share"] as const).map((type) => [`${type}.session.timeout.ms`, `${type}.heartbeat.interval.ms`] as const);

/** Returns the name of the broker setting that holds the minimum or maximum for a per-group setting. */
const limitOf = (name: string, limit: "min" | "max"): string => `group.${name.replace(".", `.${limit}.`)}`;

const KEYS = new Map(LIMITED.map((name) => [name, [`group.${name}`, limitOf(name, "min"), limitOf(name, "max")].map(keyOf)]));

function rangeOf(name: Limited, settings: BrokerSettings) {
  const [byDefault, min, max] = KEYS.get(name)!.map((key) => settings[key as keyof BrokerSettings]) as [number, number, number];
  return { byDefault, min, max };
}

/** Returns a group's value of a setting. A stored value may be outside of the limits, because they can change with a restart. */
export function limitedValue(name: Limited, overrides: ReadonlyMap<string, string>, settings: BrokerSettings): number {
  const { byDefault, min, max } = rangeOf(name, settings);
  return Math.min(Math.max(Number(overrides.get(name) ?? byDefault), min), max);
}

/** Checks that the broker's defaults and limits for groups are consistent. Returns the errors, which prevent startup. */
export function groupDefaultProblems(settings: BrokerSettings): readonly string[] {
  const problems = LIMITED.flatMap((name) => {
    const { byDefault, min, max } = rangeOf(name, settings);
    const [lowest, highest] = [`"${limitOf(name, "min")}=${min}"`, `"${limitOf(name, "max")}=${max}"`];
    if (min > max) return [`Cannot use ${lowest}: it is above ${highest}`];
    if (byDefault < min) return [`Cannot use "group.${name}=${byDefault}": it is below ${lowest}`];
    return byDefault > max ? [`Cannot use "group.${name}=${byDefault}": it is above ${highest}`] : [];
  });
  for (const [sessionName, heartbeatName] of TIMEOUTS) {
    const [session, heartbeat] = [rangeOf(sessionName, settings).byDefault, rangeOf(heartbeatName, settings).byDefault];
    if (heartbeat < session) continue;
    problems.push(`Cannot use "group.${heartbeatName}=${heartbeat}": it must be below "group.${sessionName}=${session}"`);
  }
  return problems;
}

/**
 * Returns an error message if a group's settings violate the broker's limits, or null.
 * @param overrides the group's settings. Numeric values must already be validated as numbers.
 */
export function checkGroupConfigs(settings: BrokerSettings, overrides: ReadonlyMap<string, string>): string | null {
  for (const name of LIMITED) {
    const { min, max } = rangeOf(name, settings);
    const value = overrides.get(name);
    if (value === undefined || (Number(value) >= min && Number(value) <= max)) continue;
    const limits = `${limitOf(name, "min")}, ${limitOf(name, "max")}`;
    return `Invalid value "${value}" for "${name}": accepted is a whole number from ${min} to ${max} (${limits})`;
  }
  for (const names of TIMEOUTS) {
    const [session, heartbeat] = names.map((name) => limitedValue(name, overrides, settings)) as [number, number];
    const isChanged = names.some((name) => overrides.has(name));
    if (isChanged && session <= heartbeat) return `"${names[0]}" (${session}) must be above "${names[1]}" (${heartbeat})`;
  }
  return null;
}
