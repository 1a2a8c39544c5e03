/**
 * Settings of groups and of client metrics, as in Apache Kafka 4.4.0. Those of streams groups and client metrics have no effect,
 * because Barnabas does not support these. See docs/decisions/13_groups_and_features.md.
 * Sources: KIP-848, KIP-932, KIP-1071, KIP-714.
 */
import { flag, int, list, positive, text } from "./declare.ts";
import { ASSIGNED_AT_ONCE } from "./no_effect.ts";
import type { Synonym } from "./setting.ts";
import { RECORDS } from "./share_settings.ts";

/** Declares that a group setting takes its default from the broker setting `brokerName`. */
const defaultIn = (brokerName: string) => ({ synonyms: [{ name: brokerName, multiplier: 1 } satisfies Synonym] });

/**
 * Helper for declaring group settings that Barnabas ignores.
 * @param noEffect the reason, shown to users.
 * @param brokerName the broker setting that provides the default, if any.
 */
const withoutEffect = (noEffect: string) => (brokerName?: string) => ({
  noEffect,
  ...(brokerName === undefined ? { synonyms: [] } : defaultIn(brokerName)),
});
const streams = withoutEffect("streams groups are not supported (KIP-1071)");
const clientMetrics = withoutEffect("the broker does not collect metrics from clients (KIP-714)")();

const ONLY_BARNABAS = { own: true } as const;
/** The duration has at least one part. */
const OFFSET_RESET = /^(?:latest|earliest|by_duration:P(?=.)(?:\d+D)?(?:T(?=.)(?:\d+H)?(?:\d+M)?(?:\d+(?:\.\d+)?S)?)?)$/;
const ASSIGNMENT_INTERVAL = { min: 0, max: 15_000 };
const HEARTBEAT_INTERVAL = { min: 5_000, max: 15_000 };
const SESSION_TIMEOUT = { min: 45_000, max: 60_000 };

export const groupSettings = [
  int("consumer.assignment.interval.ms", 1_000, "Shortest time between two assignments of a consumer group", {
    min: 0,
    ...defaultIn("group.consumer.assignment.interval.ms"),
  }),
  int("consumer.heartbeat.interval.ms", 5_000, "Heartbeat interval of the members of a consumer group", {
    min: 1,
    ...defaultIn("group.consumer.heartbeat.interval.ms"),
  }),
  int("consumer.session.timeout.ms", 45_000, "Time without heartbeats after which a consumer group removes a member", {
    min: 1,
    ...defaultIn("group.consumer.session.timeout.ms"),
  }),
  flag("errors.deadletterqueue.copy.record.enable", false, "Whether a dead letter has the key and the value of its record"),
  text("errors.deadletterqueue.topic.name", "", "Topic for the records that a share group has rejected or delivered too often", {
    form: { accepted: "a name that does not start with two underscores", matches: /^(?!__)/ },
  }),
  int("share.assignment.interval.ms", 1_000, "Shortest time between two assignments of a share group", {
    ...ASSIGNMENT_INTERVAL,
    ...withoutEffect(ASSIGNED_AT_ONCE.noEffect)("group.share.assignment.interval.ms"),
  }),
  text("share.auto.offset.reset", "latest", "Where a share group starts to read a topic", {
    form: { accepted: "latest, earliest, or by_duration:PnDTnHnMn.nS", matches: OFFSET_RESET },
  }),
  flag("share.delayed.delivery.enable", false, "Whether a record waits until the time in its timestamp", ONLY_BARNABAS),
  positive(
    "share.delivery.count.limit",
    5,
    "How often a share group delivers a record at most",
    defaultIn("group.share.delivery.count.limit"),
  ),
  positive(
    "share.heartbeat.interval.ms",
    5_000,
    "Heartbeat interval of the members of a share group",
    defaultIn("group.share.heartbeat.interval.ms"),
  ),
  text("share.isolation.level", "read_uncommitted", "Whether a share group reads records of open and aborted transactions", {
    oneOf: ["read_committed", "read_uncommitted"],
  }),
  positive(
    "share.partition.max.record.locks",
    2_000,
    "Largest number of records per partition that a share group may lock",
    defaultIn("group.share.partition.max.record.locks"),
  ),
  int(
    "share.partition.max.waiting.records",
    10_000,
    "Number of records per partition that may wait for a retry, their timestamp or the dead-letter topic before they hold up newer ones",
    { ...RECORDS, ...ONLY_BARNABAS },
  ),
  positive(
    "share.record.lock.duration.ms",
    30_000,
    "How long a member of a share group may lock a record",
    defaultIn("group.share.record.lock.duration.ms"),
  ),
  flag("share.renew.acknowledge.enable", true, "Whether members of a share group may extend a record lock"),
  positive("share.retry.backoff.max.ms", 3_600_000, "Longest delay before a record is delivered again", ONLY_BARNABAS),
  int("share.retry.backoff.ms", 0, "Delay before the second delivery of a record. It doubles with each further one", {
    min: 0,
    ...ONLY_BARNABAS,
  }),
  positive(
    "share.session.timeout.ms",
    45_000,
    "Time without heartbeats after which a share group removes a member",
    defaultIn("group.share.session.timeout.ms"),
  ),
  int("streams.assignment.interval.ms", 1_000, "Shortest time between two assignments of a streams group", {
    ...ASSIGNMENT_INTERVAL,
    ...streams("group.streams.assignment.interval.ms"),
  }),
  text("streams.assignor.name", "sticky", "Assignor of the tasks of a streams group", {
    oneOf: ["sticky"],
    ...streams("group.streams.assignors"),
  }),
  int("streams.heartbeat.interval.ms", 5_000, "Heartbeat interval of the members of a streams group", {
    ...HEARTBEAT_INTERVAL,
    ...streams("group.streams.heartbeat.interval.ms"),
  }),
  int("streams.initial.rebalance.delay.ms", 3_000, "How long a new streams group waits for more members", {
    min: 0,
    ...streams("group.streams.initial.rebalance.delay.ms"),
  }),
  int("streams.num.standby.replicas", 0, "Number of standby replicas of each task", {
    min: 0,
    max: 2,
    ...streams("group.streams.num.standby.replicas"),
  }),
  list(
    "streams.rack.aware.assignment.tags",
    [],
    "Client tags by which a streams group spreads its standby replicas",
    streams("group.streams.rack.aware.assignment.tags"),
  ),
  int("streams.session.timeout.ms", 45_000, "Time without heartbeats after which a streams group removes a member", {
    ...SESSION_TIMEOUT,
    ...streams("group.streams.session.timeout.ms"),
  }),
] as const;

/** One item of `match`. It must not match a comma: the check of a list would then take exponential time. */
const MATCH = "client_(?:instance_id|id|software_name|software_version|source_address|source_port)=[^,]+";

export const clientMetricsSettings = [
  int("interval.ms", 300_000, "Time between two reports of a client", { min: 100, max: 3_600_000, ...clientMetrics }),
  list("match", [], "Clients that send metrics", {
    form: {
      accepted: "a list of NAME=PATTERN separated by commas, such as client_id=orders.*",
      matches: new RegExp(`^(?:${MATCH}(?:,|$))*$`),
    },
    ...clientMetrics,
  }),
  list("metrics", [], "Prefixes of the metric names that clients send", clientMetrics),
] as const;
