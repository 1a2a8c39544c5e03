/** Resolves the effective settings of one share group from its own settings and the broker's. */
import { limitedValue } from "./group_limits.ts";
import { groupSettings } from "../declarations/group_settings.ts";
import type { BrokerSettings } from "../node_settings.ts";
import { parseValue, type SettingValue } from "../declarations/setting.ts";

export interface ShareGroupConfig {
  readonly maxSize: number;
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  /** Where the group starts in a topic: at the end, at the beginning, or this many milliseconds in the past. */
  readonly start: "latest" | "earliest" | number;
  readonly isCommittedOnly: boolean;
  readonly lockMs: number;
  readonly mayRenew: boolean;
  readonly deliveriesMax: number;
  /** Limit per partition for the acquired records. */
  readonly locksMax: number;
  /** Limit per partition for the records that wait for a retry, for their timestamp, or for the dead-letter topic. */
  readonly waitingMax: number;
  /** Delay before the second delivery. It doubles with each further one, up to `backoffMaxMs`. */
  readonly backoffMs: number;
  readonly backoffMaxMs: number;
  /** Whether a record waits until the time in its timestamp. */
  readonly isDelayed: boolean;
  readonly deadLetterTopic: string | null;
  /** Whether a dead letter has the key and the value of its record. */
  readonly copiesDeadLetters: boolean;
}

type Name = (typeof groupSettings)[number]["name"];

const SETTINGS = new Map(groupSettings.map((setting) => [setting.name, setting]));
const SECONDS_PER_UNIT = { D: 86_400, H: 3_600, M: 60, S: 1 };

export function resolveShareGroupConfig(overrides: ReadonlyMap<string, string>, broker: BrokerSettings): ShareGroupConfig {
  const value = <T extends SettingValue>(name: Name): T => {
    const setting = SETTINGS.get(name)!;
    const parsed = overrides.has(name) ? parseValue(setting, overrides.get(name)!) : null;
    return (parsed?.ok ? parsed.value : setting.default) as T;
  };
  return {
    maxSize: broker.groupShareMaxSize,
    sessionTimeoutMs: limitedValue("share.session.timeout.ms", overrides, broker),
    heartbeatIntervalMs: limitedValue("share.heartbeat.interval.ms", overrides, broker),
    start: startOf(value("share.auto.offset.reset")),
    isCommittedOnly: value("share.isolation.level") === "read_committed",
    lockMs: limitedValue("share.record.lock.duration.ms", overrides, broker),
    mayRenew: value("share.renew.acknowledge.enable"),
    deliveriesMax: limitedValue("share.delivery.count.limit", overrides, broker),
    locksMax: limitedValue("share.partition.max.record.locks", overrides, broker),
    waitingMax: value("share.partition.max.waiting.records"),
    backoffMs: value("share.retry.backoff.ms"),
    backoffMaxMs: value("share.retry.backoff.max.ms"),
    isDelayed: value("share.delayed.delivery.enable"),
    deadLetterTopic: value<string>("errors.deadletterqueue.topic.name") || null,
    copiesDeadLetters: value("errors.deadletterqueue.copy.record.enable"),
  };
}

function startOf(text: string): ShareGroupConfig["start"] {
  if (text === "latest" || text === "earliest") return text;
  let seconds = 0;
  for (const [, count, unit] of text.toUpperCase().matchAll(/([\d.]+)([DHMS])/g)) seconds += Number(count) * SECONDS_PER_UNIT[unit as "D"];
  return Math.round(seconds * 1000);
}
