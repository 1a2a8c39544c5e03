/**
 * Topic settings with the names, types, defaults and bounds of Apache Kafka 4.4.0. If a topic does not override a setting, the value comes
 * from the broker settings listed in `synonyms`.
 */
import { INT64_MAX, RECORD_BYTES_MAX } from "../../protocol/mod.ts";
import { double, durationMs, flag, int, limit, list, long, positive, text, type TopicSetting } from "./declare_topic.ts";
import {
  CLEAN_ELECTION,
  GROWING_FILES,
  GZIP_LEVEL,
  INDEX_SIZE,
  LZ4_LEVEL,
  NO_JITTER,
  SYNCED,
  UPLOADED_IN_ROUNDS,
  ZSTD_LEVEL,
} from "./no_effect.ts";
import { type Synonym, unitMs } from "./setting.ts";

const broker = (...names: readonly string[]): readonly Synonym[] => names.map((name) => ({ name, multiplier: unitMs(name) }));

const THROTTLED = {
  form: { accepted: '"*", or a list of PARTITION:BROKER separated by commas', matches: /^(?:\*|(?:\d+:\d+(?:,|$))*)$/ },
  kafka: "throttles a move only if it is listed",
};

/** Hidden unless set, so that tools can copy all listed settings of a topic to Apache Kafka. */
const ONLY_BARNABAS = { own: true, hidden: true } as const;

// The usual `Consequences`.
const HARMLESS = { deletes: "never", copied: "if set" } as const;
const CLEANUP = { deletes: "even by default", copied: "always" } as const;
const LOCAL = { deletes: "never", copied: "if set, or else the target keeps its own" } as const;

export const topicSettings = [
  text(
    "allow.loss.of",
    "nothing",
    'Allows the deletion of _schemas ("schemas"), __consumer_offsets ("offsets") or __transaction_state ("transactions"). "only-replica" stops the warning of `barnabas doctor` about a topic with one replica',
    { ...HARMLESS, ...ONLY_BARNABAS, oneOf: ["nothing", "schemas", "offsets", "transactions", "only-replica"] },
  ),
  flag("bucket.enable", true, "Whether the records are copied to the bucket, if the cluster has one", { ...HARMLESS, ...ONLY_BARNABAS }),
  list(
    "cleanup.policy",
    ["delete"],
    "What happens to old segments: delete them by age and size, compact them to the last record of each key, or both",
    {
      ...CLEANUP,
      oneOf: ["compact", "delete"],
      synonyms: broker("log.cleanup.policy"),
    },
  ),
  int("compression.gzip.level", -1, "Compression level of the broker for gzip; -1 is the codec's default", {
    ...HARMLESS,
    ...GZIP_LEVEL,
    synonyms: broker("compression.gzip.level"),
  }),
  int("compression.lz4.level", 9, "Compression level of the broker for lz4", {
    ...HARMLESS,
    ...LZ4_LEVEL,
    synonyms: broker("compression.lz4.level"),
  }),
  text(
    "compression.type",
    "producer",
    'Codec of stored batches: "producer" keeps the codec of the producer, "uncompressed" decompresses all batches',
    {
      ...HARMLESS,
      oneOf: ["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"],
      synonyms: broker("compression.type"),
    },
  ),
  int("compression.zstd.level", 3, "Compression level of the broker for zstd", {
    ...HARMLESS,
    ...ZSTD_LEVEL,
    synonyms: broker("compression.zstd.level"),
  }),
  flag("confluent.key.schema.validation", false, "Whether each key needs the id of a schema in the subject TOPIC-key", {
    ...HARMLESS,
    ...ONLY_BARNABAS,
  }),
  flag("confluent.value.schema.validation", false, "Whether each value needs the id of a schema in the subject TOPIC-value", {
    ...HARMLESS,
    ...ONLY_BARNABAS,
  }),
  durationMs("delete.retention.ms", 86_400_000, "Minimum time for which a tombstone stays readable after the first compaction", {
    ...CLEANUP,
    synonyms: broker("log.cleaner.delete.retention.ms"),
  }),
  flag("errors.deadletterqueue.group.enable", false, "Whether share groups may use the topic for dead letters", HARMLESS),
  durationMs("file.delete.delay.ms", 60_000, "How long the files of a deleted segment stay on disk", {
    ...HARMLESS,
    synonyms: broker("log.segment.delete.delay.ms"),
  }),
  long("flush.messages", INT64_MAX, "Number of records after which the log is synced", {
    ...HARMLESS,
    ...SYNCED,
    min: 1,
    max: INT64_MAX,
    synonyms: broker("log.flush.interval.messages"),
  }),
  durationMs("flush.ms", INT64_MAX, "Time after which the log is synced", {
    ...HARMLESS,
    ...SYNCED,
    synonyms: broker("log.flush.interval.ms", "log.flush.scheduler.interval.ms"),
  }),
  list("follower.replication.throttled.replicas", [], "Replicas that are throttled like moves while they are out of sync", {
    ...HARMLESS,
    ...THROTTLED,
  }),
  int("index.interval.bytes", 4096, "Number of bytes between two entries of the offset index", {
    ...HARMLESS,
    min: 0,
    synonyms: broker("log.index.interval.bytes"),
  }),
  int("internal.segment.bytes", 1_073_741_824, "Replaces segment.bytes, without its lower bound. For tests only", {
    ...HARMLESS,
    min: 1,
    hidden: true,
  }),
  list(
    "leader.replication.throttled.replicas",
    [],
    "Leaders whose followers are throttled like moves while they are out of sync",
    { ...HARMLESS, ...THROTTLED },
  ),
  long("local.retention.bytes", -2, "Size of a partition that stays on the local disk: -2 is retention.bytes", {
    ...LOCAL,
    min: -2,
    synonyms: broker("log.local.retention.bytes"),
  }),
  long("local.retention.ms", -2, "Age up to which records stay on the local disk: -2 is retention.ms", {
    ...LOCAL,
    min: -2,
    synonyms: broker("log.local.retention.ms"),
  }),
  durationMs("max.compaction.lag.ms", INT64_MAX, "Longest time before a record becomes eligible for compaction", {
    ...HARMLESS,
    min: 1,
    synonyms: broker("log.cleaner.max.compaction.lag.ms"),
  }),
  positive(
    "max.decompressed.message.bytes",
    RECORD_BYTES_MAX,
    "Largest record that is accepted in a compressed batch, in decompressed size. With a value below the default, the broker decompresses each batch, " +
      "up to this size plus four times max.message.bytes and at most 64 MiB. Prefer a small value, because that work delays other clients",
    {
      ...HARMLESS,
      max: RECORD_BYTES_MAX,
      synonyms: broker("max.decompressed.message.bytes"),
      kafka: "also fails the compaction of stored records that are larger, and searches for their timestamps",
    },
  ),
  int("max.message.bytes", 1_048_588, "Largest batch that is accepted, in compressed size", {
    deletes: "never",
    copied: "always",
    min: 0,
    synonyms: broker("message.max.bytes"),
  }),
  durationMs("message.timestamp.after.max.ms", 3_600_000, "How far a record's timestamp may be ahead of the broker's clock", {
    ...HARMLESS,
    synonyms: broker("log.message.timestamp.after.max.ms"),
  }),
  durationMs("message.timestamp.before.max.ms", INT64_MAX, "How far a record's timestamp may be behind the broker's clock", {
    ...HARMLESS,
    synonyms: broker("log.message.timestamp.before.max.ms"),
  }),
  text("message.timestamp.type", "CreateTime", "Whether records keep the producer's timestamp or get the broker's", {
    deletes: "never",
    copied: "always",
    oneOf: ["CreateTime", "LogAppendTime"],
    synonyms: broker("log.message.timestamp.type"),
  }),
  double("min.cleanable.dirty.ratio", 0.5, "Share of uncompacted data in a log above which it is compacted", {
    ...HARMLESS,
    min: 0,
    max: 1,
    synonyms: broker("log.cleaner.min.cleanable.ratio"),
  }),
  durationMs("min.compaction.lag.ms", 0, "Shortest age at which compaction may remove a record", {
    ...CLEANUP,
    synonyms: broker("log.cleaner.min.compaction.lag.ms"),
  }),
  positive(
    "min.insync.replicas",
    1,
    "Number of in-sync replicas that a write with acks=all needs. If not set, partitions with three or more replicas need 2",
    {
      ...HARMLESS,
      synonyms: broker("min.insync.replicas"),
    },
  ),
  flag("preallocate", false, "Whether a new segment file gets its full size at once", {
    ...HARMLESS,
    ...GROWING_FILES,
    synonyms: broker("log.preallocate"),
  }),
  limit("remote.copy.lag.bytes", -1, "Amount of newer data after which a segment is copied to remote storage", {
    ...HARMLESS,
    ...UPLOADED_IN_ROUNDS,
    synonyms: broker("log.remote.copy.lag.bytes"),
  }),
  limit("remote.copy.lag.ms", 0, "Age at which a segment is copied to remote storage", {
    ...HARMLESS,
    ...UPLOADED_IN_ROUNDS,
    synonyms: broker("log.remote.copy.lag.ms"),
  }),
  flag("remote.log.copy.disable", false, "Whether no more records leave the disks. Those in the bucket stay readable", HARMLESS),
  flag("remote.log.delete.on.disable", false, "Whether remote.storage.enable=false may delete the records that only the bucket has", {
    deletes: "if set",
    copied: "if set",
  }),
  flag("remote.storage.enable", false, "Whether old records leave the disks, and are read from the bucket", {
    deletes: "if set",
    copied: "if set",
    synonyms: broker("log.remote.storage.enable"),
  }),
  long("retention.bytes", -1, "Size of a partition above which its oldest segments are deleted: a negative number is no limit", {
    ...CLEANUP,
    synonyms: broker("log.retention.bytes"),
  }),
  limit("retention.ms", 604_800_000, "Age at which segments are deleted; -1 is never", {
    ...CLEANUP,
    synonyms: broker("log.retention.ms", "log.retention.minutes", "log.retention.hours"),
  }),
  int("segment.bytes", 1_073_741_824, "Size at which a new segment starts", {
    ...HARMLESS,
    min: 1_048_576,
    synonyms: broker("log.segment.bytes"),
  }),
  int("segment.index.bytes", 10_485_760, "Largest size of a segment's index", {
    ...HARMLESS,
    ...INDEX_SIZE,
    synonyms: broker("log.index.size.max.bytes"),
  }),
  durationMs("segment.jitter.ms", 0, "Upper limit of a random time that is subtracted from segment.ms", {
    ...HARMLESS,
    ...NO_JITTER,
    synonyms: broker("log.roll.jitter.ms", "log.roll.jitter.hours"),
  }),
  durationMs("segment.ms", 604_800_000, "Age at which a new segment starts, even if the old one is not full", {
    ...HARMLESS,
    min: 1,
    synonyms: broker("log.roll.ms", "log.roll.hours"),
  }),
  flag("unclean.leader.election.enable", false, "Whether a replica that is not in sync may become leader, which can lose records", {
    deletes: "even by default",
    copied: "if set",
    ...CLEAN_ELECTION,
    synonyms: broker("unclean.leader.election.enable"),
  }),
] as const satisfies readonly TopicSetting[];

type Declared = typeof topicSettings[number];
export type TopicSettingName = Declared["name"];
export type DeletingSettingName = Exclude<Declared, { readonly deletes: "never" }>["name"];

export const topicSettingNames = (isWanted: (setting: TopicSetting) => boolean): readonly string[] =>
  topicSettings.filter(isWanted).map(({ name }) => name);
