/** Checks that group settings and their defaults are within the broker's configured minimum and maximum, as Apache Kafka does. */
import type { BrokerSettings } from "./node_settings.ts";

interface Range {
  /** Name of the per-group setting. The broker setting `group.<name>` provides its default. */
  readonly name: string;
  readonly byDefault: number;
  readonly min: number;
  readonly max: number;
}

const SESSION_TIMEOUT = "consumer.session.timeout.ms";
const HEARTBEAT_INTERVAL = "consumer.heartbeat.interval.ms";

const ranges = (settings: BrokerSettings): readonly Range[] => [
  {
    name: SESSION_TIMEOUT,
    byDefault: settings.groupConsumerSessionTimeoutMs,
    min: settings.groupConsumerMinSessionTimeoutMs,
    max: settings.groupConsumerMaxSessionTimeoutMs,
  },
  {
    name: HEARTBEAT_INTERVAL,
    byDefault: settings.groupConsumerHeartbeatIntervalMs,
    min: settings.groupConsumerMinHeartbeatIntervalMs,
    max: settings.groupConsumerMaxHeartbeatIntervalMs,
  },
  {
    name: "consumer.assignment.interval.ms",
    byDefault: settings.groupConsumerAssignmentIntervalMs,
    min: settings.groupConsumerMinAssignmentIntervalMs,
    max: settings.groupConsumerMaxAssignmentIntervalMs,
  },
];

/** Returns the name of the broker setting that holds the minimum or maximum for a per-group setting. */
const limitOf = (name: string, limit: "min" | "max"): string => name.replace("consumer.", `group.consumer.${limit}.`);

/** Checks that the broker's defaults and limits for consumer groups are consistent. Returns the errors, which prevent startup. */
export function groupDefaultProblems(settings: BrokerSettings): readonly string[] {
  const problems = ranges(settings).flatMap(({ name, byDefault, min, max }) => {
    const [lowest, highest] = [`"${limitOf(name, "min")}=${min}"`, `"${limitOf(name, "max")}=${max}"`];
    if (min > max) return [`Cannot use ${lowest}: it is above ${highest}`];
    if (byDefault < min) return [`Cannot use "group.${name}=${byDefault}": it is below ${lowest}`];
    return byDefault > max ? [`Cannot use "group.${name}=${byDefault}": it is above ${highest}`] : [];
  });
  const { groupConsumerSessionTimeoutMs: session, groupConsumerHeartbeatIntervalMs: heartbeat } = settings;
  if (heartbeat >= session) {
    problems.push(`Cannot use "group.${HEARTBEAT_INTERVAL}=${heartbeat}": it must be below "group.${SESSION_TIMEOUT}=${session}"`);
  }
  return problems;
}

/**
 * Returns an error message if a group's settings violate the broker's limits, or null.
 * @param overrides the group's settings. Numeric values must already be validated as numbers.
 */
export function checkGroupConfigs(settings: BrokerSettings, overrides: ReadonlyMap<string, string>): string | null {
  const all = ranges(settings);
  for (const { name, min, max } of all) {
    const value = overrides.get(name);
    if (value === undefined || (Number(value) >= min && Number(value) <= max)) continue;
    return `Invalid value "${value}" for "${name}": accepted is a whole number from ${min} to ${max} (${limitOf(name, "min")}, ${
      limitOf(name, "max")
    })`;
  }
  const [session, heartbeat] = all.map(({ name, byDefault }) => Number(overrides.get(name) ?? byDefault)) as [number, number];
  const isChanged = overrides.has(SESSION_TIMEOUT) || overrides.has(HEARTBEAT_INTERVAL);
  return isChanged && session <= heartbeat
    ? `"${SESSION_TIMEOUT}" (${session}) must be above "${HEARTBEAT_INTERVAL}" (${heartbeat})`
    : null;
}
