/** Declares Apache Kafka's dynamic broker settings that have no effect in Barnabas, so that tools can still apply and read them. */
import { INT64_MAX } from "../../protocol/mod.ts";
import { double, flag, int, list, long, positive, text } from "./declare.ts";

const because = (noEffect: string) => ({ live: true, noEffect });
const THREADS = because("one event loop serves all clients");
const CLEANER = because("one log at a time is compacted, with log.cleaner.dedupe.buffer.size of memory");
const NO_BUFFER = { ...because("its records are written like all others"), min: 524_288 };
const REMOTE_WAIT = { ...because("a request waits for the bucket until its own timeout"), min: 1 };
const REMOTE_LIMIT = { ...because("only shares of memory.limit.bytes limit the uploads, the downloads and their cache"), min: 1 };

export const tuningSettings = [
  positive("background.threads", 10, "Threads for background tasks", THREADS),
  positive("num.io.threads", 8, "Threads for requests", THREADS),
  positive("num.network.threads", 3, "Threads for connections", THREADS),
  positive("num.recovery.threads.per.data.dir", 2, "Threads for recovery", because("recovery replays one write-ahead log")),
  positive("num.replica.fetchers", 1, "Threads for replication", because("replication adapts to the load")),
  int("log.cleaner.threads", 1, "Threads for compaction", { ...CLEANER, min: 0 }),
  int("log.cleaner.io.buffer.size", 524_288, "Buffer for the reads and writes of compaction", { ...CLEANER, min: 0 }),
  double("log.cleaner.io.buffer.load.factor", 0.9, "Usable share of the memory for keys", CLEANER),
  double("log.cleaner.io.max.bytes.per.second", Number.MAX_VALUE, "Rate limit of compaction", CLEANER),
  list("config.providers", [], "Providers of values", because("those for files, directories and variables are always on at the start")),
  list(
    "metric.reporters",
    ["org.apache.kafka.common.metrics.JmxReporter"],
    "Java classes that receive metrics",
    because("metrics are at /metrics of the admin listener"),
  ),
  text("max.connections.per.ip.overrides", "", "Limits of single addresses", because("max.connections.per.ip applies to all addresses")),
  flag(
    "transaction.partition.verification.enable",
    true,
    "Whether to check that a partition belongs to the transaction",
    because("the broker always checks this"),
  ),
  int("group.coordinator.cached.buffer.max.bytes", 1_048_588, "Write buffer of the group coordinator", NO_BUFFER),
  int("share.coordinator.cached.buffer.max.bytes", 1_048_588, "Write buffer of the share coordinator", NO_BUFFER),
  int("group.streams.assignment.interval.ms", 1_000, "Time between two assignments of a streams group", {
    ...because("streams groups are not supported"),
    min: 0,
  }),
  flag(
    "follower.fetch.last.tiered.offset.enable",
    false,
    "Whether new followers skip remote records",
    because("a new follower always copies only the records on the disk of its leader"),
  ),
  positive("remote.fetch.max.wait.ms", 500, "Timeout of a remote fetch", REMOTE_WAIT),
  long("remote.list.offsets.request.timeout.ms", 30_000, "Timeout of a remote offset search", REMOTE_WAIT),
  long("remote.log.index.file.cache.total.size.bytes", 1_073_741_824, "Cache for remote indexes", REMOTE_LIMIT),
  long("remote.log.manager.copy.max.bytes.per.second", INT64_MAX, "Rate limit of uploads", REMOTE_LIMIT),
  long("remote.log.manager.fetch.max.bytes.per.second", INT64_MAX, "Rate limit of downloads", REMOTE_LIMIT),
  positive("remote.log.manager.copier.thread.pool.size", 10, "Threads for uploads", THREADS),
  positive("remote.log.manager.expiration.thread.pool.size", 10, "Threads for remote retention", THREADS),
  positive("remote.log.manager.follower.thread.pool.size", 2, "Threads for the remote offsets of followers", THREADS),
  positive("remote.log.reader.threads", 10, "Threads for downloads", THREADS),
] as const;
