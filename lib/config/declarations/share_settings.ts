/** Declares the broker settings for share groups: the defaults of the group settings, and their limits. Source: KIP-932, KIP-1191, KIP-1240. */
import { flag, int, list, positive, text } from "./declare.ts";
import { ASSIGNED_AT_ONCE } from "./no_effect.ts";

const HOUR_MS = 3_600_000;
/** The protocol has 16 bits for a delivery count. */
const DELIVERIES = { min: 1, max: 32_000 };
/** The state of a partition must fit into one record of `__consumer_offsets`. */
export const RECORDS = { min: 1, max: 100_000 };

const smallest = (name: string) => `Smallest accepted value of ${name}, which is set for single groups`;
const largest = (name: string) => `Largest accepted value of ${name}, which is set for single groups`;
const inKafka = (value: number) => ({ kafka: `has the default ${value}` });

export const shareSettings = [
  positive("group.share.max.size", 10_000, "Largest number of members of a share group", inKafka(200)),
  positive("group.share.max.share.sessions", 10_000, "Largest number of share consumers that fetch from one node", inKafka(2_000)),
  positive("group.share.session.timeout.ms", 45_000, "Time without heartbeats after which a share group removes a member"),
  positive("group.share.min.session.timeout.ms", 45_000, smallest("share.session.timeout.ms")),
  positive("group.share.max.session.timeout.ms", 60_000, largest("share.session.timeout.ms")),
  positive("group.share.heartbeat.interval.ms", 5_000, "Time between two heartbeats of a member of a share group"),
  positive("group.share.min.heartbeat.interval.ms", 5_000, smallest("share.heartbeat.interval.ms")),
  positive("group.share.max.heartbeat.interval.ms", 15_000, largest("share.heartbeat.interval.ms")),
  positive("group.share.record.lock.duration.ms", 30_000, "How long a member of a share group may lock a record"),
  positive("group.share.min.record.lock.duration.ms", 1_000, smallest("share.record.lock.duration.ms"), inKafka(15_000)),
  positive("group.share.max.record.lock.duration.ms", 12 * HOUR_MS, largest("share.record.lock.duration.ms"), inKafka(60_000)),
  int("group.share.delivery.count.limit", 5, "How often a share group delivers a record at most", DELIVERIES),
  int("group.share.min.delivery.count.limit", 1, smallest("share.delivery.count.limit"), { ...DELIVERIES, ...inKafka(2) }),
  int("group.share.max.delivery.count.limit", 1_000, largest("share.delivery.count.limit"), { ...DELIVERIES, ...inKafka(10) }),
  int("group.share.partition.max.record.locks", 2_000, "Largest number of records per partition that a share group may lock", {
    ...RECORDS,
    kafka: "limits the distance between the oldest unfinished record and the newest one",
  }),
  int("group.share.min.partition.max.record.locks", 1, smallest("share.partition.max.record.locks"), { ...RECORDS, ...inKafka(100) }),
  int("group.share.max.partition.max.record.locks", RECORDS.max, largest("share.partition.max.record.locks"), {
    ...RECORDS,
    ...inKafka(4_000),
  }),
  text("errors.deadletterqueue.topic.name.prefix", "dlq.", "Required start of the names of dead-letter topics", { live: true }),
  flag("errors.deadletterqueue.auto.create.topics.enable", false, "Whether the first dead letter creates its topic", { live: true }),
  int("group.share.assignment.interval.ms", 1_000, "Time between two assignments of a share group", {
    ...ASSIGNED_AT_ONCE,
    live: true,
    min: 0,
  }),
  list("group.share.assignors", ["simple"], "Assignor of share groups", {
    oneOf: ["simple"],
    kafka: "also accepts the name of a Java class",
  }),
] as const;
