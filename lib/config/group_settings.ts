/**
 * Settings of groups and of client metrics, as in Apache Kafka 4.4.0. Only the consumer group settings have an effect: Barnabas does not
 * support share groups, streams groups or client metrics. See docs/decisions/13_groups_and_features.md.
 * Sources: KIP-848, KIP-932, KIP-1071, KIP-714.
 */
import { flag, int, list, text } from "./declare.ts";
import { NO_SHARE_GROUPS } from "./no_effect.ts";
import type { Synonym } from "./setting.ts";

/** Declares that a consumer group setting takes its default from the broker setting `brokerName`. */
const consumer = (brokerName: string) => ({ synonyms: [{ name: brokerName, multiplier: 1 } satisfies Synonym] });

/**
 * Helper for declaring group settings that Barnabas ignores.
 * @param noEffect the reason, shown to users.
 * @param brokerName the broker setting that provides the default, if any.
 */
const withoutEffect = (noEffect: string) => (brokerName?: string) => ({
  noEffect,
  ...(brokerName === undefined ? { synonyms: [] } : consumer(brokerName)),
});
const share = withoutEffect(NO_SHARE_GROUPS.noEffect);
const streams = withoutEffect("streams groups are not supported (KIP-1071)");
const clientMetrics = withoutEffect("the broker does not collect metrics from clients (KIP-714)")();

const ASSIGNMENT_INTERVAL = { min: 0, max: 15_000 };
const HEARTBEAT_INTERVAL = { min: 5_000, max: 15_000 };
const SESSION_TIMEOUT = { min: 45_000, max: 60_000 };

export const groupSettings = [
  int("consumer.assignment.interval.ms", 1_000, "Shortest time between two assignments of a consumer group", {
    min: 0,
    ...consumer("group.consumer.assignment.interval.ms"),
  }),
  int("consumer.heartbeat.interval.ms", 5_000, "Heartbeat interval of the members of a consumer group", {
    min: 1,
    ...consumer("group.consumer.heartbeat.interval.ms"),
  }),
  int("consumer.session.timeout.ms", 45_000, "Time without heartbeats after which a consumer group removes a member", {
    min: 1,
    ...consumer("group.consumer.session.timeout.ms"),
  }),
  flag("errors.deadletterqueue.copy.record.enable", false, "Whether a share group copies whole records to its dead-letter topic", share()),
  text("errors.deadletterqueue.topic.name", "", "Topic for the records that a share group cannot deliver", {
    form: { accepted: "a name that does not start with two underscores", matches: /^(?!__)/ },
    ...share(),
  }),
  int("share.assignment.interval.ms", 1_000, "Shortest time between two assignments of a share group", {
    ...ASSIGNMENT_INTERVAL,
    ...share("group.share.assignment.interval.ms"),
  }),
  text("share.auto.offset.reset", "latest", "Where a new share group starts to read", {
    form: { accepted: "latest, earliest, or by_duration:PnDTnHnMn.nS", matches: /^(?:latest|earliest|by_duration:P(?=.)\w.*)$/ },
    ...share(),
  }),
  int("share.delivery.count.limit", 5, "How often a share group delivers a record at most", {
    min: 2,
    max: 10,
    ...share("group.share.delivery.count.limit"),
  }),
  int("share.heartbeat.interval.ms", 5_000, "Heartbeat interval of the members of a share group", {
    ...HEARTBEAT_INTERVAL,
    ...share("group.share.heartbeat.interval.ms"),
  }),
  text("share.isolation.level", "read_uncommitted", "Whether a share group reads records of open transactions", {
    oneOf: ["read_committed", "read_uncommitted"],
    ...share(),
  }),
  int("share.partition.max.record.locks", 2_000, "Largest number of records per partition that a share group may lock", {
    min: 100,
    max: 4_000,
    ...share("group.share.partition.max.record.locks"),
  }),
  int("share.record.lock.duration.ms", 30_000, "How long a member of a share group may lock a record", {
    min: 15_000,
    max: 60_000,
    ...share("group.share.record.lock.duration.ms"),
  }),
  flag("share.renew.acknowledge.enable", true, "Whether members of a share group may extend a record lock", share()),
  int("share.session.timeout.ms", 45_000, "Time without heartbeats after which a share group removes a member", {
    ...SESSION_TIMEOUT,
    ...share("group.share.session.timeout.ms"),
  }),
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
