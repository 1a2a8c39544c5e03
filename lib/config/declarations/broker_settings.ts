/**
 * Declares the broker settings, grouped as in the reference page. The property `own` marks settings that Apache Kafka does not have. The
 * property `kafka` describes how a setting differs from Kafka's.
 */
import { INT64_MAX, RECORD_BYTES_MAX } from "../../protocol/mod.ts";
import { balanceSettings } from "./balance_settings.ts";
import { bucketSettings } from "./bucket_settings.ts";
import { double, durationMs, flag, int, limit, list, long, positive, short, text, type Values } from "./declare.ts";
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
import { aclSettings } from "../security/acl_settings.ts";
import { peerSettings } from "../security/peer_settings.ts";
import { saslSettings } from "../security/sasl_settings.ts";
import { secretsSettings } from "../security/secure_settings.ts";
import { tlsSettings } from "../security/tls_settings.ts";
import { quotaSettings } from "../security/quota_settings.ts";
import type { Setting } from "./setting.ts";
import { shareSettings } from "./share_settings.ts";
import { tuningSettings } from "./tuning_settings.ts";

const HOUR = 3_600_000;
const RACK_AWARE = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
const live = { live: true };
const own = { own: true } as const;
const nullIfUnset = { nullIfUnset: true } as const;
const bounded = { kafka: "has no limit by default (2147483647)" };

const identity = [
  int("node.id", 1, "Id of this node in its cluster. A node that joins without one gets the next free id", {
    min: 0,
    flag: "node-id",
    aliases: ["broker.id"],
    kafka: "has no default and must be given",
  }),
  text(
    "cluster.id",
    "",
    "Cluster id of a new data directory; random if empty. The broker refuses a data directory of another cluster",
    {
      ...own,
      flag: "cluster-id",
      form: { accepted: "a UUID as 22 letters of base64, or any other text, from which the broker derives the UUID that clients see" },
    },
  ),
  list(
    "controller.quorum.voters",
    [],
    "The nodes that start a new cluster together, as ID@HOST:PORT. Each has the same list. Empty for a single node",
    {
      flag: "voters",
      form: { accepted: "a list of ID@HOST:PORT, separated by commas" },
    },
  ),
  list(
    "controller.quorum.bootstrap.servers",
    [],
    "Nodes of the cluster that this node joins: the addresses at which they listen for other nodes",
    {
      flag: "join",
      form: { accepted: "a list of HOST:PORT, separated by commas" },
      kafka: "needs the addresses of controllers. In Barnabas, any node accepts a new one",
    },
  ),
  list(
    "process.roles",
    ["broker", "controller"],
    "A broker has partitions and serves clients. A controller may vote and lead the metadata",
    {
      form: { accepted: "broker, controller, or both separated by a comma" },
      kafka: "has no default and must be given",
    },
  ),
  text(
    "peer.advertised.listener",
    "",
    "Address at which the other nodes reach this node. Default: its address in controller.quorum.voters, or else peer.listener, with the host that clients use instead of a wildcard",
    { ...own, flag: "peer-advertise", form: { accepted: "host:port, with IPv6 in brackets" } },
  ),
  text(
    "controller.quorum.size",
    "auto",
    "Number of voters that the controller keeps, the same on all nodes. auto: 3, or 5 if five nodes may vote. manual: only a node that leaves changes the voters",
    { ...live, ...own, oneOf: ["auto", "manual", "1", "3", "5", "7"] },
  ),
  int(
    "controller.quorum.replace.after.ms",
    300_000,
    "Time after which a voter that is down loses its vote, if another node can replace it",
    {
      min: 1_000,
      ...live,
      ...own,
    },
  ),
  text(
    "peer.listener",
    "",
    "Address on which this node listens for the other nodes. A single node accepts new nodes only if this is set. Default: its address in controller.quorum.voters, or else the port after that for clients",
    { ...own, flag: "peer-listen", form: { accepted: "host:port, with IPv6 in brackets; no host means all interfaces" } },
  ),
  int(
    "peer.round.trip.max.ms",
    500,
    "Longest round trip between two nodes with which the cluster must work. Higher values delay the failover from a node that is cut off",
    { min: 100, max: 2_000, ...own },
  ),
  limit(
    "version.level.delay.ms",
    HOUR,
    "How long all nodes must have run a newer version before the version level rises. Until then, nodes can go back. The longest value of any node counts; -1 means never",
    own,
  ),
  text("broker.rack", "", "Rack of this broker. Consumers with the same client.rack read from its replicas", nullIfUnset),
  text(
    "replica.selector.class",
    RACK_AWARE,
    "By default, consumers read from an in-sync replica in their rack. If empty, they read from the leader",
    {
      oneOf: [RACK_AWARE, ""],
      kafka: "is empty by default, and takes any Java class",
    },
  ),
  text("log.dirs", "./data", "The data directory; exactly one", {
    flag: "data",
    form: { accepted: "the path of one directory" },
    aliases: ["log.dir"],
    kafka: "takes several directories and spreads partitions over them; the default of log.dir is /tmp/kafka-logs",
  }),
  list(
    "listeners",
    ["PLAINTEXT://127.0.0.1:9092"],
    "Addresses that Kafka clients connect to, as NAME://host:port; no host means all interfaces, port 0 takes a free port",
    {
      flag: "listen",
      form: { accepted: "a list of NAME://host:port or host:port, separated by commas, with IPv6 in brackets" },
      kafka: "listens on all interfaces by default: PLAINTEXT://:9092",
    },
  ),
  list(
    "forwarding.listeners",
    [],
    "Names of the listeners on which this node appears to clients as the only broker, and forwards requests to the nodes that lead the partitions and groups. For clients that cannot connect to each node, for example behind a load balancer",
    { ...own, form: { accepted: "names of listeners, separated by commas" } },
  ),
  list(
    "advertised.listeners",
    [],
    "Addresses that clients connect to, as NAME://host:port by listener name. A listener without one advertises the address that it is bound to",
    {
      flag: "advertise",
      form: { accepted: "a list of NAME://host:port, separated by commas, with IPv6 in brackets; no wildcard, no port 0" },
    },
  ),
  text(
    "advertised.host.name",
    "",
    "Host name that clients connect to, for listeners on all interfaces without an entry in advertised.listeners. The port is the listener's",
    { ...own, flag: "advertise-host", form: { accepted: "a host name or an address, no wildcard" } },
  ),
  list(
    "listener.security.protocol.map",
    [],
    "Security protocol of each listener, as NAME:PROTOCOL. The HTTP listener has the name ADMIN. The default is the protocol that the listener is named after, or PLAINTEXT",
    {
      form: { accepted: "a list of NAME:PROTOCOL, separated by commas" },
      kafka: "has entries for the four protocols by default, and refuses other names that have none",
    },
  ),
  text("admin.listener", "127.0.0.1:9644", 'Address of the HTTP admin API; "none" turns it off', {
    ...own,
    flag: "admin",
    form: { accepted: 'host:port, with IPv6 in brackets, or "none"' },
  }),
  list(
    "admin.origins",
    [],
    "Further names under which clients reach the HTTP API and the schema registry, for example https://kafka.example.com of a reverse proxy",
    own,
  ),
  flag("admin.faults.enable", false, "Lets tests make Kafka requests fail, with `/v1/faults`. Refused with TLS, logins or ACLs", {
    ...own,
    flag: "faults",
  }),
  flag("admin.read.only", false, "Whether the HTTP API and the console refuse all changes. Kafka clients are not affected", own),
  text("cluster.name", "", "Name that the console shows on every page, also before the login. Set the same on all nodes", {
    ...live,
    ...own,
    form: { accepted: "one line of up to 40 characters", matches: /^\P{Cc}{0,40}$/u },
  }),
  text("cluster.color", "blue", "Colour with which the console marks this cluster", {
    ...live,
    ...own,
    oneOf: ["blue", "green", "orange", "red", "purple", "gray"],
  }),
  positive(
    "lag.stuck.ms",
    120_000,
    "Time without progress in a partition with unread records, after which the console and `doctor` report a running consumer as stuck",
    { ...live, ...own },
  ),
  positive("lag.behind.ms", 900_000, "Age of an unread record from which the console and `doctor` report its group as far behind", {
    ...live,
    ...own,
  }),
  list(
    "lag.ignored.groups",
    [],
    "Groups that are never reported as stuck or far behind, such as nightly jobs. A `*` matches any text",
    { ...live, ...own },
  ),
  flag("schema.registry.enable", false, "Whether this node serves the schema registry", { ...own, flag: "schema-registry" }),
  text("schema.registry.listener", "127.0.0.1:8081", "Address of the schema registry. It has the TLS and logins of the HTTP admin API", {
    ...own,
    flag: "schema-registry-listen",
    form: { accepted: "host:port, with IPv6 in brackets" },
  }),
  durationMs(
    "shutdown.delay.ms",
    0,
    "How long the broker continues to serve clients after a stop signal, while /readyz already returns 503. Set it to the check interval of a load balancer",
    { max: 600_000, ...own },
  ),
  text("logging.level", "info", "Lowest level of log lines to write. An embedded broker uses the logging of its program", {
    ...live,
    ...own,
    oneOf: ["debug", "info", "warn", "error"],
    flag: "log-level",
  }),
  text("logging.format", "auto", 'Format of log lines; "auto" is text on a terminal and json elsewhere', {
    ...own,
    oneOf: ["auto", "text", "json"],
    flag: "log-format",
  }),
] as const;

const metrics = [
  int("metrics.topics.max", 1_000, "Largest number of topics with their own metrics; 0 disables them", {
    min: 0,
    max: 100_000,
    ...live,
    ...own,
  }),
  int("metrics.group.lag.max", 1_000, "Largest number of consumer lag metrics, one per group and topic; 0 disables them", {
    min: 0,
    max: 100_000,
    ...live,
    ...own,
  }),
] as const;

const topics = [
  positive("num.partitions", 1, "Default number of partitions of a new topic", live),
  durationMs(
    "replica.lag.time.max.ms",
    30_000,
    "Longest time that a follower may be behind the leader before it leaves the in-sync replicas",
    { min: 1 },
  ),
  long("move.bytes.per.second", 52_428_800, "Speed at which a node sends, and receives, the old records of partitions that move", {
    ...own,
    ...live,
    min: 1,
  }),
  long("leader.replication.throttled.rate", INT64_MAX, "If set, replaces move.bytes.per.second for the records that a node sends", {
    ...live,
    min: 1,
  }),
  long("follower.replication.throttled.rate", INT64_MAX, "If set, replaces move.bytes.per.second for the records that a node receives", {
    ...live,
    min: 1,
  }),
  long("replica.alter.log.dirs.io.max.bytes.per.second", INT64_MAX, "Speed of moves between the directories of a broker", {
    ...live,
    min: 1,
    noEffect: "a node has one data directory",
  }),
  int(
    "default.replication.factor",
    1,
    "Default number of replicas of a new topic. The default is the number of brokers up to 3, and 5 if five nodes have started the cluster",
    {
      min: 1,
      max: 32_767,
      kafka: "uses 1 by default for all partitions",
      ...live,
    },
  ),
  flag("auto.create.topics.enable", true, "Whether a topic is created when a client first uses it"),
  flag("delete.topic.enable", true, "Whether topics can be deleted"),
  positive(
    "min.insync.replicas",
    1,
    "Number of in-sync replicas that a write with acks=all needs. If not set, partitions with three or more replicas need 2",
    {
      kafka: "uses 1 by default for all partitions",
      ...live,
    },
  ),
  positive("max.partitions.per.topic", 10_000, "Largest number of partitions of one topic", { ...live, ...own }),
  positive("max.partitions", 100_000, "Largest number of partitions in the cluster", { ...live, ...own }),
] as const;

/** Broker settings that are the defaults of topic settings. */
const logs = [
  list("log.cleanup.policy", ["delete"], "Default of cleanup.policy", { oneOf: ["compact", "delete"], ...live }),
  text("compression.type", "producer", "Codec of stored batches, for topics without their own compression.type", {
    oneOf: ["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"],
    ...live,
  }),
  durationMs("log.cleaner.delete.retention.ms", 24 * HOUR, "Default of delete.retention.ms", live),
  durationMs("log.segment.delete.delay.ms", 60_000, "Default of file.delete.delay.ms", live),
  int("log.index.interval.bytes", 4096, "Default of index.interval.bytes", { min: 0, ...live }),
  durationMs("log.cleaner.max.compaction.lag.ms", INT64_MAX, "Default of max.compaction.lag.ms", { min: 1, ...live }),
  positive("max.decompressed.message.bytes", RECORD_BYTES_MAX, "Largest record in a compressed batch, for topics without their own value", {
    max: RECORD_BYTES_MAX,
    ...live,
  }),
  int("message.max.bytes", 1_048_588, "Default of max.message.bytes", { min: 0, ...live }),
  durationMs("log.message.timestamp.after.max.ms", HOUR, "Default of message.timestamp.after.max.ms", live),
  durationMs("log.message.timestamp.before.max.ms", INT64_MAX, "Default of message.timestamp.before.max.ms", live),
  text("log.message.timestamp.type", "CreateTime", "Default of message.timestamp.type", {
    oneOf: ["CreateTime", "LogAppendTime"],
    ...live,
  }),
  double("log.cleaner.min.cleanable.ratio", 0.5, "Default of min.cleanable.dirty.ratio", { min: 0, max: 1, ...live }),
  durationMs("log.cleaner.min.compaction.lag.ms", 0, "Default of min.compaction.lag.ms", live),
  long("log.retention.bytes", -1, "Default of retention.bytes", live),
  limit("log.retention.ms", 7 * 24 * HOUR, "Default of retention.ms", { ...live, ...nullIfUnset }),
  int("log.retention.minutes", 7 * 24 * 60, "Default of retention.ms in minutes, if log.retention.ms is not set", {
    min: -1,
    ...nullIfUnset,
  }),
  int("log.retention.hours", 7 * 24, "Default of retention.ms in hours, if neither log.retention.ms nor log.retention.minutes is set", {
    min: -1,
  }),
  int("log.segment.bytes", 1_073_741_824, "Default of segment.bytes", { min: 1_048_576, ...live }),
  durationMs("log.roll.ms", 7 * 24 * HOUR, "Default of segment.ms", { min: 1, ...live, ...nullIfUnset }),
  positive("log.roll.hours", 7 * 24, "Default of segment.ms in hours, if log.roll.ms is not set"),
  int("compression.gzip.level", -1, "Default of compression.gzip.level", { ...GZIP_LEVEL, ...live }),
  int("compression.lz4.level", 9, "Default of compression.lz4.level", { ...LZ4_LEVEL, ...live }),
  int("compression.zstd.level", 3, "Default of compression.zstd.level", { ...ZSTD_LEVEL, ...live }),
  long("log.flush.interval.messages", INT64_MAX, "Default of flush.messages", { ...SYNCED, min: 1, max: INT64_MAX, ...live }),
  long("log.flush.interval.ms", INT64_MAX, "Default of flush.ms", { ...SYNCED, max: INT64_MAX, ...live, ...nullIfUnset }),
  long("log.flush.scheduler.interval.ms", INT64_MAX, "Default of flush.ms, if log.flush.interval.ms is not set", {
    ...SYNCED,
    max: INT64_MAX,
  }),
  int("log.index.size.max.bytes", 10_485_760, "Default of segment.index.bytes", { ...INDEX_SIZE, ...live }),
  long("log.local.retention.bytes", -2, "Default of local.retention.bytes", { min: -2, ...live }),
  long("log.local.retention.ms", -2, "Default of local.retention.ms", { min: -2, ...live }),
  flag("log.preallocate", false, "Default of preallocate", { ...GROWING_FILES, ...live }),
  limit("log.remote.copy.lag.bytes", -1, "Default of remote.copy.lag.bytes", { ...UPLOADED_IN_ROUNDS, ...live }),
  limit("log.remote.copy.lag.ms", 0, "Default of remote.copy.lag.ms", { ...UPLOADED_IN_ROUNDS, ...live }),
  long("log.roll.jitter.ms", 0, "Default of segment.jitter.ms", { ...NO_JITTER, ...live, ...nullIfUnset }),
  int("log.roll.jitter.hours", 0, "Default of segment.jitter.ms in hours, if log.roll.jitter.ms is not set", { ...NO_JITTER, min: 0 }),
  flag("unclean.leader.election.enable", false, "Default of unclean.leader.election.enable", { ...CLEAN_ELECTION, ...live }),
  durationMs("log.retention.check.interval.ms", 300_000, "Time between two checks for segments to delete by retention", { min: 1 }),
  durationMs(
    "log.cleaner.backoff.ms",
    15_000,
    "Longest pause between two checks for partitions to compact. Values below 100 count as 100",
    live,
  ),
  long("log.cleaner.dedupe.buffer.size", 33_554_432, "Largest amount of memory for the keys of one compaction", {
    min: 1_048_576,
    kafka: "takes 128 MiB by default, for all cleaner threads",
  }),
  long(
    "log.scrub.bytes.per.second",
    8_388_608,
    "Rate at which the broker reads all stored records in the background to find damage; 0 turns this off",
    { ...own, min: 0 },
  ),
  long("log.scrub.interval.ms", 86_400_000, "Pause between two such checks. The first one begins at most 10 minutes after the start", {
    ...own,
    min: 1,
  }),
  limit(
    "log.min.free.bytes",
    -1,
    "Free disk space below which the broker rejects writes; -1 is 5 % of the disk, from 64 MiB (at most a quarter) to 1 GiB",
    own,
  ),
] as const;

const writeAheadLog = [
  positive("wal.commit.bytes.max", 8 << 20, "Largest size of one group commit to the write-ahead log", own),
  positive(
    "wal.large.commit.bytes",
    256 << 10,
    "A group commit with at least this much data per partition writes it only to the segments, and not to the write-ahead log first",
    own,
  ),
  positive(
    "wal.queue.bytes.max",
    32 << 20,
    "Largest amount of data waiting for the write-ahead log. Above three quarters of it, the broker stops reading produce requests",
    own,
  ),
  int("wal.file.bytes", 64 << 20, "Size of a write-ahead log file. Files are reused", { min: 1 << 20, ...own }),
  durationMs("wal.sync.stall.ms", 1_000, "Duration of a disk sync after which the broker reports that it is not ready", { min: 1, ...own }),
  durationMs(
    "wal.sync.exit.ms",
    10_000,
    "Duration of a disk sync after which the broker exits, unless most disks of its cluster are stalled",
    { min: 1, ...own },
  ),
] as const;

const memory = [
  long("memory.limit.bytes", -1, "Memory that the node may use; -1 is the limit of its container, or else the memory of the machine", {
    form: { accepted: "-1, or at least 50000000", matches: /^(?:-1|[5-9]\d{7}|[1-9]\d{8,})$/ },
    ...own,
  }),
  long(
    "memory.soft.limit.bytes",
    160 << 20,
    "Resident memory above which garbage collection runs early, at most 5/16 of memory.limit.bytes; 0 disables this",
    {
      min: 0,
      ...own,
    },
  ),
] as const;

const connections = [
  positive("socket.request.max.bytes", 104_857_600, "Largest size of a request"),
  limit(
    "queued.max.request.bytes",
    24 << 20,
    "Total size of requests in progress above which the broker stops reading from connections; -1 is the default",
    {
      kafka: "has no limit by default, and -1 means none",
    },
  ),
  positive("connection.output.bytes.max", 8 << 20, "Size of unsent responses of one connection above which its next requests wait", own),
  positive("connection.requests.max", 100, "Number of requests in progress above which the broker stops reading from a connection", own),
  positive("max.connections", 10_000, "Largest number of connections", bounded),
  positive("max.connections.per.ip", 1_000, "Largest number of connections from one IP address", bounded),
  positive("max.connection.creation.rate", 500, "Largest number of new connections per second", bounded),
  durationMs("connections.max.idle.ms", 600_000, "Idle time after which a connection is closed", { min: 1 }),
  positive("request.timeout.ms", 30_000, "Timeout of requests that do not specify one"),
  int("fetch.max.bytes", 57_671_680, "Largest size of a fetch response", { min: 1024 }),
  positive("max.incremental.fetch.session.cache.slots", 1_000, "Largest number of cached fetch sessions"),
] as const;

const groups = [
  positive("offsets.topic.num.partitions", 50, "Number of partitions of __consumer_offsets when it is created"),
  short("offsets.topic.replication.factor", 1, "Number of replicas of __consumer_offsets. The default is 3 or 5 in a cluster", {
    min: 1,
    kafka: "uses 3 by default, also for a single node",
  }),
  int("offsets.topic.segment.bytes", 104_857_600, "Segment size of __consumer_offsets", { min: 1_048_576 }),
  positive("offsets.retention.minutes", 10_080, "How long the committed offsets of an empty group are kept"),
  durationMs("offsets.retention.check.interval.ms", 600_000, "Time between two checks for expired offsets", { min: 1 }),
  int("offset.metadata.max.bytes", 4096, "Largest size of the metadata text of an offset commit", { min: 0 }),
  int("group.min.session.timeout.ms", 6_000, "Shortest session timeout that a group member may request", { min: 0 }),
  int("group.max.session.timeout.ms", 1_800_000, "Longest session timeout that a group member may request", { min: 0 }),
  int("group.initial.rebalance.delay.ms", 0, "How long a new group waits for more members before the first assignment", {
    min: 0,
    kafka: "waits 3 seconds by default, which delays every test and every restart",
  }),
  positive("group.max.size", 10_000, "Largest number of members of a group", bounded),
  positive("group.consumer.max.size", 10_000, "Largest number of members of a group (consumer protocol)", bounded),
  positive("group.consumer.session.timeout.ms", 45_000, "Time without heartbeats after which a member is removed (consumer protocol)"),
  positive("group.consumer.heartbeat.interval.ms", 5_000, "Time between two heartbeats of a group member (consumer protocol)"),
  int("group.consumer.assignment.interval.ms", 1_000, "Shortest time between two assignments (consumer protocol)", { min: 0 }),
  positive(
    "group.consumer.min.session.timeout.ms",
    45_000,
    "Smallest accepted value of consumer.session.timeout.ms, which is set for single groups",
  ),
  positive(
    "group.consumer.max.session.timeout.ms",
    60_000,
    "Largest accepted value of consumer.session.timeout.ms, which is set for single groups",
  ),
  positive(
    "group.consumer.min.heartbeat.interval.ms",
    5_000,
    "Smallest accepted value of consumer.heartbeat.interval.ms, which is set for single groups",
  ),
  positive(
    "group.consumer.max.heartbeat.interval.ms",
    15_000,
    "Largest accepted value of consumer.heartbeat.interval.ms, which is set for single groups",
  ),
  int(
    "group.consumer.min.assignment.interval.ms",
    0,
    "Smallest accepted value of consumer.assignment.interval.ms, which is set for single groups",
    { min: 0 },
  ),
  int(
    "group.consumer.max.assignment.interval.ms",
    15_000,
    "Largest accepted value of consumer.assignment.interval.ms, which is set for single groups",
    { min: 0 },
  ),
  list("group.consumer.assignors", ["uniform", "range"], "Assignors for groups with the consumer protocol. The first one is the default", {
    oneOf: ["uniform", "range"],
    kafka: "also accepts the names of Java classes",
  }),
  text(
    "group.consumer.migration.policy",
    "bidirectional",
    'Which groups may change their protocol while they have members. "upgrade" allows only the change from classic to consumer',
    { oneOf: ["bidirectional", "upgrade", "downgrade", "disabled"] },
  ),
] as const;

const producers = [
  positive("producer.id.expiration.ms", 86_400_000, "Idle time after which the broker forgets an idempotent producer"),
  positive(
    "producers.per.partition.max",
    10_000,
    "Largest number of idempotent producers that a partition remembers. The one that has been idle longest is forgotten first",
    own,
  ),
] as const;

const transactions = [
  positive("transaction.max.timeout.ms", 900_000, "Longest transaction timeout that a producer may request"),
  positive("transactional.id.expiration.ms", 604_800_000, "Time after which an unused transactional id is deleted"),
  positive("transaction.state.log.num.partitions", 50, "Number of partitions of __transaction_state when it is created"),
  short("transaction.state.log.replication.factor", 1, "Number of replicas of __transaction_state. The default is 3 or 5 in a cluster", {
    min: 1,
    kafka: "uses 3 by default, also for a single node",
  }),
  int("transaction.state.log.min.isr", 1, "Number of in-sync replicas that __transaction_state needs. The default is 2 in a cluster", {
    min: 1,
    kafka: "uses 2 by default, also for a single node",
  }),
  int("transaction.state.log.segment.bytes", 104_857_600, "Segment size of __transaction_state", { min: 1_048_576 }),
] as const;

export const brokerSettings = [
  ...identity,
  ...balanceSettings,
  ...metrics,
  ...topics,
  ...logs,
  ...writeAheadLog,
  ...memory,
  ...connections,
  ...groups,
  ...shareSettings,
  ...bucketSettings,
  ...producers,
  ...transactions,
  ...secretsSettings,
  ...tlsSettings,
  ...saslSettings,
  ...aclSettings,
  ...quotaSettings,
  ...peerSettings,
  ...tuningSettings,
] as const;

/** All broker settings, grouped by chapter of the reference page. */
export const brokerChapters: readonly { readonly title: string; readonly settings: readonly Setting[] }[] = [
  { title: "Identity and addresses", settings: identity },
  { title: "Balancing", settings: balanceSettings },
  { title: "Metrics", settings: metrics },
  { title: "Topics", settings: topics },
  { title: "Logs: defaults of the topic settings", settings: logs },
  { title: "Write-ahead log", settings: writeAheadLog },
  { title: "Memory", settings: memory },
  { title: "Connections and requests", settings: connections },
  { title: "Groups", settings: groups },
  { title: "Share groups", settings: shareSettings },
  { title: "Bucket", settings: bucketSettings },
  { title: "Producers", settings: producers },
  { title: "Transactions", settings: transactions },
  { title: "Secrets directory", settings: secretsSettings },
  { title: "TLS", settings: tlsSettings },
  { title: "Logins", settings: saslSettings },
  { title: "ACLs", settings: aclSettings },
  { title: "Quotas", settings: quotaSettings },
  { title: "Security between nodes", settings: peerSettings },
  { title: "Tuning of Apache Kafka", settings: tuningSettings },
];

export type BrokerValues = Values<typeof brokerSettings>;
export type BrokerSettingName = (typeof brokerSettings)[number]["name"];
