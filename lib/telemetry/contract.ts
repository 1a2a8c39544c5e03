/**
 * Declares every metric of a broker with name, labels, unit, description and alert. `docs/reference/metrics.md` is generated from this file. Metrics
 * never change their meaning.
 */

export type MetricType = "counter" | "gauge" | "histogram";

export interface Metric<Label extends string = string> {
  readonly name: string;
  readonly type: MetricType;
  readonly labels: readonly Label[];
  readonly unit: string;
  readonly help: string;
  /** Condition for an alert, in words or in PromQL. */
  readonly alert?: string;
}

const declare = (type: MetricType, prefix = "barnabas_") =>
<const Label extends string = never>(
  name: string,
  unit: string,
  help: string,
  labels: readonly Label[] = [],
  alert?: string,
): Metric<Label> => ({ name: `${prefix}${name}`, type, unit, help, labels, ...(alert === undefined ? {} : { alert }) });

const counter = declare("counter");
const gauge = declare("gauge");
const histogram = declare("histogram");

export const METRICS = {
  // ── the node ──
  buildInfo: gauge("build_info", "1", "Version of Barnabas and of its runtime, as labels", ["version", "runtime"]),
  ready: gauge("ready", "0 or 1", "Whether the broker can serve clients, as in /readyz", [], "`barnabas_ready == 0` for 1 minute"),
  unready: gauge(
    "unready",
    "0 or 1",
    "Whether a reason of /readyz currently applies: starting, draining, storage_stalled, storage_full, storage_failed, no_metadata_leader, no_read_lease, refusing_clients, cannot_forward",
    ["reason"],
    '`barnabas_unready{reason="storage_full"} == 1`: producers are refused until there is space',
  ),

  // ── connections ──
  connections: gauge("connections", "connections", "Open Kafka connections", ["listener"]),
  connectionsAccepted: counter("connections_accepted_total", "connections", "Kafka connections accepted", ["listener"]),
  connectionsRefused: counter(
    "connections_refused_total",
    "connections",
    "Kafka connections closed at once because a limit was reached",
    [],
    "`rate(barnabas_connections_refused_total[5m]) > 0`: `max.connections`, `max.connections.per.ip` or `max.connection.creation.rate`",
  ),
  receivedBytes: counter("network_received_bytes_total", "bytes", "Bytes received from Kafka clients", ["listener"]),
  sentBytes: counter("network_sent_bytes_total", "bytes", "Bytes sent to Kafka clients", ["listener"]),
  logins: counter(
    "logins_total",
    "logins",
    "Logins of Kafka clients, and HTTP requests with credentials. The outcome is succeeded or failed",
    ["listener", "mechanism", "outcome"],
    '`rate(barnabas_logins_total{outcome="failed"}[5m]) > 1`: the audit log has the addresses, users and reasons',
  ),
  peerEvents: counter(
    "peer_events_total",
    "events",
    "Protocol violations and refused connections, by type",
    ["event"],
    '`increase(barnabas_peer_events_total{event="internalError"}[10m]) > 0`: a bug, the log has its stack',
  ),

  peerConnectionsCreated: counter(
    "peer_connections_created_total",
    "connections",
    "Connections that this node has opened to the other nodes of its cluster. Requests share them, so this grows only after failures",
    [],
    "`increase(barnabas_peer_connections_created_total[10m]) > 10`: the network between the nodes is unreliable",
  ),
  certificateExpiry: gauge(
    "tls_certificate_expiry_timestamp_seconds",
    "seconds",
    "Time since 1970 at which the certificate chain of a listener, or the last certificate of its trust store, expires",
    ["listener"],
    "`barnabas_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400`: renew the certificate",
  ),
  certificateRefused: gauge(
    "tls_reload_refused",
    "0 or 1",
    "Whether the changed TLS files of a listener are invalid, so that the previous ones stay in use",
    ["listener"],
    "`barnabas_tls_reload_refused == 1` for 5 minutes: the log has the reason",
  ),

  // ── requests ──
  requests: counter("requests_total", "requests", "Kafka requests with a supported version", ["api", "version"]),
  requestSeconds: histogram(
    "request_seconds",
    "seconds",
    "Time from the last byte of a request to its encoded response. Includes the time that fetches wait for data and joins wait for other members",
    ["api"],
    '`histogram_quantile(0.99, sum by (le) (rate(barnabas_request_seconds_bucket{api="Produce"}[5m]))) > 0.5`',
  ),
  requestErrors: counter(
    "request_errors_total",
    "errors",
    "Errors in responses, by Kafka's name. A response for ten partitions can contain ten. Many are part of normal operation (NOT_COORDINATOR, REBALANCE_IN_PROGRESS)",
    ["api", "error"],
    '`rate(barnabas_request_errors_total{error=~"KAFKA_STORAGE_ERROR|UNKNOWN_SERVER_ERROR|NOT_ENOUGH_REPLICAS"}[5m]) > 0`',
  ),
  quotaExceeded: counter(
    "quota_exceeded_total",
    "requests",
    "Requests after which a client had to pause, by the name of the quota. The log names the clients",
    ["quota"],
  ),
  requestFailures: counter(
    "request_failures_total",
    "requests",
    "Kafka requests answered with an error because their handler failed or timed out",
    ["api"],
    "`rate(barnabas_request_failures_total[5m]) > 0`",
  ),
  requestsInFlight: gauge(
    "requests_in_flight",
    "requests",
    "Kafka requests in progress, including delayed fetches and waiting group members",
  ),

  // ── queues and memory ──
  fetchesParked: gauge("fetches_parked", "requests", "Fetches that wait for new records"),
  fetchesWaiting: gauge(
    "fetches_waiting_for_memory",
    "requests",
    "Fetches that wait for memory, until other responses are sent",
    [],
    "above 0 for 1 minute: clients that read slowly hold the memory",
  ),
  fetchSessions: gauge("fetch_sessions", "sessions", "Cached fetch sessions"),
  memory: gauge(
    "memory_bytes",
    "bytes",
    "Memory by use: requests (in progress and arriving), connections (arriving requests, decoded ones and unsent responses), http_bodies, searches, request_buffers_idle (kept for reuse), fetch_replies (not sent yet), wal_queue (waiting for a commit), unwritten (durable, but not yet in a segment), index_cache, heap (JavaScript objects)",
    ["part"],
  ),
  readPauses: counter(
    "read_pauses_total",
    "pauses",
    "Times that the broker stopped reading from a connection because requests used `queued.max.request.bytes`",
  ),
  requestMemoryRefusals: counter(
    "request_memory_refusals_total",
    "requests",
    "Connections closed because there was no memory for a request",
    [],
    "`increase(barnabas_request_memory_refusals_total[10m]) > 0`",
  ),

  // ── metadata ──
  topics: gauge("topics", "topics", "Topics in the cluster, including internal ones"),
  partitions: gauge("partitions", "partitions", "Partitions in the cluster", [], "above 80 % of `max.partitions`"),
  partitionsOffline: gauge(
    "partitions_offline",
    "partitions",
    "Partitions of this broker that are offline because of corrupt or missing files",
    [],
    "`barnabas_partitions_offline > 0`",
  ),
  damageFound: counter(
    "damage_found_total",
    "places",
    "Damaged places that this broker has found in its segments and indexes",
    [],
    "any increase: check the disk",
  ),
  damageRepaired: counter("damage_repaired_total", "places", "Damaged places that this broker has repaired"),
  damageUnrepaired: gauge(
    "damage_unrepaired",
    "places",
    "Damaged places whose records this broker cannot read now",
    [],
    "`barnabas_damage_unrepaired > 0` for 1 minute",
  ),
  scrubbedBytes: counter("scrubbed_bytes_total", "bytes", "Stored records that this broker has checked in the background"),
  partitionsLeaderless: gauge(
    "partitions_leaderless",
    "partitions",
    "Partitions without a leader",
    [],
    "`barnabas_partitions_leaderless > 0` for 1 minute",
  ),
  partitionsLed: gauge("partitions_led", "partitions", "Partitions that this broker leads. Kafka: LeaderCount"),
  partitionsMoving: gauge(
    "partitions_moving",
    "partitions",
    "Partitions that this broker leads and that move to other nodes. Kafka: ReassigningPartitions",
  ),
  partitionsUnderReplicated: gauge(
    "partitions_under_replicated",
    "partitions",
    "Partitions that this broker leads and that have a replica that is not in sync. Kafka: UnderReplicatedPartitions",
    [],
    "`sum(barnabas_partitions_under_replicated) > 0` for 5 minutes: a node is down or too slow, and another failure may stop writes",
  ),
  partitionsUnderMinInSync: gauge(
    "partitions_under_min_isr",
    "partitions",
    "Partitions that this broker leads and that have fewer in-sync replicas than `min.insync.replicas`: producers with acks=all cannot write. Kafka: UnderMinIsrPartitionCount",
    [],
    "`sum(barnabas_partitions_under_min_isr) > 0` for 1 minute",
  ),
  inSyncChanges: counter(
    "isr_changes_total",
    "changes",
    "Replicas that joined (`expand`) or left (`shrink`) the in-sync replicas of partitions that this broker leads. Kafka: IsrExpandsPerSec, IsrShrinksPerSec",
    ["change"],
    '`rate(barnabas_isr_changes_total{change="shrink"}[10m]) > 0` for 30 minutes: a node or its disk is too slow',
  ),
  leaderElections: counter(
    "partition_leader_elections_total",
    "elections",
    "Number of times that this broker became the leader of a partition",
  ),
  replicationLagRecords: gauge(
    "replication_lag_records",
    "records",
    "Records of partitions led by this broker that another node does not have on its disk yet. Only for connected nodes",
    ["node"],
    "rises for 10 minutes: the node is too slow to catch up",
  ),
  replicationLagBytes: gauge(
    "replication_lag_bytes",
    "bytes",
    "Approximate size of the records in `barnabas_replication_lag_records`",
    ["node"],
  ),
  brokers: gauge(
    "brokers",
    "brokers",
    "Brokers of the cluster by state: active or fenced. A fenced broker does not respond, cannot write, or is stopping. Kafka: ActiveBrokerCount, FencedBrokerCount",
    ["state"],
    '`barnabas_brokers{state="fenced"} > 0` for 5 minutes',
  ),
  metadataIndex: gauge("metadata_index", "entries", "Raft index of the last applied entry"),
  versionLevel: gauge("version_level", "levels", "Version level of the cluster. It rises at the end of an upgrade"),
  raftTerm: gauge("raft_term", "terms", "Raft term", [], "`changes(barnabas_raft_term[10m]) > 3`: repeated elections"),
  raftLeader: gauge("raft_leader", "0 or 1", "Whether this broker is the Raft leader"),
  raftLag: gauge(
    "raft_follower_lag_entries",
    "entries",
    "Entries of the metadata log that another node does not have yet. Only on the Raft leader, for nodes that have responded to it",
    ["node"],
  ),
  raftStepSeconds: histogram(
    "raft_step_seconds",
    "seconds",
    "Time that the broker needs for one event of the metadata log. It does nothing else meanwhile",
    [],
    "`histogram_quantile(0.99, rate(barnabas_raft_step_seconds_bucket[5m])) > 0.001`",
  ),
  metadataReads: counter("metadata_reads_total", "requests", "Requests of clients about topics, brokers and offsets of records"),
  leaseValidReads: counter(
    "lease_valid_reads_total",
    "requests",
    "Requests in `barnabas_metadata_reads_total` that this node answered at once, because it had recently heard from the Raft leader",
    [],
    "`rate(barnabas_lease_valid_reads_total[5m]) / rate(barnabas_metadata_reads_total[5m]) < 0.95`: the connection to the leader is unreliable",
  ),
  raftSnapshotFailed: gauge(
    "raft_snapshot_failed",
    "0 or 1",
    "Whether the last metadata snapshot failed. No data is lost, but the Raft log grows",
    [],
    "`barnabas_raft_snapshot_failed > 0` for 1 hour",
  ),

  // ── storage ──
  storageState: gauge(
    "storage_state",
    "0 or 1",
    "Whether storage is in this state: ok, stalled, full, failed",
    ["state"],
    '`barnabas_storage_state{state="ok"} == 0` for 10 seconds',
  ),
  walCommitSeconds: histogram(
    "wal_commit_seconds",
    "seconds",
    "Duration of a group commit to the write-ahead log: write and sync",
    [],
    "`histogram_quantile(0.99, rate(barnabas_wal_commit_seconds_bucket[5m])) > 0.1`: the disk is slow",
  ),
  walWrittenBytes: counter("wal_written_bytes_total", "bytes", "Bytes written to the write-ahead log"),
  walSyncRunning: gauge(
    "wal_sync_running_seconds",
    "seconds",
    "Duration of the group commit in progress; 0 if there is none",
    [],
    "`barnabas_wal_sync_running_seconds > 1`: the disk does not respond; the broker exits after `wal.sync.exit.ms`",
  ),
  walQueueLimit: gauge(
    "wal_queue_limit_bytes",
    "bytes",
    '`wal.queue.bytes.max`: the broker stops reading produce requests when `barnabas_memory_bytes{part="wal_queue"}` exceeds three quarters of it',
  ),
  openFiles: gauge("open_log_files", "files", "Open partition files"),
  diskFree: gauge(
    "disk_free_bytes",
    "bytes",
    "Free space on the disk of the data directory",
    [],
    "`barnabas_disk_free_bytes / barnabas_disk_size_bytes < 0.15`",
  ),
  diskSize: gauge("disk_size_bytes", "bytes", "Size of the disk of the data directory"),
  logsSize: gauge("logs_size_bytes", "bytes", "Size of all partitions of this broker"),

  // ── topics: at most `metrics.topics.max` of them ──
  topicSize: gauge("topic_size_bytes", "bytes", "Size of a topic on this broker", ["topic"]),
  topicTotalSize: gauge(
    "topic_total_size_bytes",
    "bytes",
    "Size of the partitions that this broker leads, with the records that only the bucket has. Missing while it is unknown",
    ["topic"],
  ),
  topicRecords: counter(
    "topic_records_total",
    "records",
    "Records appended to a topic since its creation: the sum of its high watermarks",
    [
      "topic",
    ],
  ),
  topicBytes: counter("topic_appended_bytes_total", "bytes", "Bytes committed to a topic since the broker started", ["topic"]),

  // ── transactions ──
  transactions: gauge("transactions", "transactional ids", "Transactional ids by the state of their latest transaction", ["state"]),
  transactionShards: gauge(
    "transaction_shards",
    "partitions",
    "Partitions of __transaction_state that this broker leads, by state: loading or active",
    ["state"],
    '`barnabas_transaction_shards{state="loading"} > 0` for 5 minutes',
  ),
  transactionsEnding: gauge(
    "transactions_ending",
    "transactions",
    "Ended transactions of which some partitions do not have the marker yet",
    [],
    "`barnabas_transactions_ending > 0` for 5 minutes: a partition has no leader, and consumers with `read_committed` wait",
  ),
  partitionsWithLateTransactions: gauge(
    "partitions_with_late_transactions",
    "partitions",
    "Partitions that this broker leads with an open transaction whose last record is older than `transaction.max.timeout.ms` plus 5 minutes. Kafka: PartitionsWithLateTransactionsCount",
    [],
    "`sum(barnabas_partitions_with_late_transactions) > 0` for 5 minutes: a hanging transaction blocks consumers with `read_committed`, and compaction. See [operations](../operate/operations.md#a-transaction-hangs)",
  ),

  // ── groups ──
  groups: gauge("groups", "groups", "Consumer groups by state: Empty, PreparingRebalance, CompletingRebalance, Stable, Dead", ["state"]),
  groupShards: gauge(
    "group_shards",
    "partitions",
    "Partitions of __consumer_offsets that this broker leads, by state: loading or active",
    ["state"],
    '`barnabas_group_shards{state="loading"} > 0` for 5 minutes',
  ),
  groupRequestsWaiting: gauge(
    "group_requests_waiting",
    "requests",
    "Group requests in progress: joins that wait for other members, and commits",
  ),
  groupRebalances: counter(
    "group_rebalances_total",
    "rebalances",
    "Completed rebalances",
    [],
    "`rate(barnabas_group_rebalances_total[10m]) > 0.1`: members join and leave repeatedly",
  ),
  groupLag: gauge(
    "group_lag_records",
    "records",
    "Consumer lag: records of a topic after the group's committed offsets. The coordinator reports it, and omits the row if the " +
      "leader of a partition does not respond within one second. At most `metrics.group.lag.max` rows",
    ["group", "topic"],
    "`barnabas_group_lag_records > N and deriv(barnabas_group_lag_records[10m]) > 0`: the group falls behind",
  ),
  queueRecords: gauge(
    "queue_records",
    "records",
    "Records of a share group by state: waiting, in_progress, delayed, dying (not in the dead-letter topic yet), or dead (there, and not " +
      "sent back). The coordinator reports them, for at most `metrics.group.lag.max` groups",
    ["group", "state"],
    '`barnabas_queue_records{state="dead"} > 0`: jobs have failed for good. See them with `barnabas queue dead`',
  ),
  queueOldest: gauge(
    "queue_oldest_record_age_seconds",
    "seconds",
    "Age of the oldest record of a share group that is waiting or in progress, by its timestamp",
    ["group"],
    "`barnabas_queue_oldest_record_age_seconds > N` for 5 minutes: the workers are too slow, or have stopped",
  ),
  queueEvents: counter(
    "queue_events_total",
    "records",
    "Records of share groups in the partitions that this node leads, by event: delivered, accepted, released, rejected, expired, dead",
    ["event"],
  ),
  queuePartitions: gauge(
    "queue_partitions",
    "partitions",
    "Pairs of a share group and a partition in memory (open), and those of them whose dead letters cannot be written (blocked), or in " +
      "which too many records wait (full)",
    ["state"],
    '`barnabas_queue_partitions{state=~"blocked|full"} > 0` for 5 minutes: run `barnabas doctor`',
  ),
  queueSessions: gauge("queue_sessions", "sessions", "Share consumers that fetch from this node"),
  rowsOmitted: gauge(
    "metrics_rows_omitted",
    "rows",
    "Metric rows omitted because of `metrics.topics.max` (topic) or `metrics.group.lag.max` (group_lag, queue), or because a lag is unknown",
    ["family"],
  ),

  // ── the bucket ──
  bucketAge: gauge(
    "bucket_age_seconds",
    "seconds",
    "Age of the copy: the bucket has all changes that are older. Missing without `bucket.url`, and after `--restore-copy`",
    [],
    "`barnabas_bucket_age_seconds > 2 * barnabas_bucket_lag_limit_seconds` for 5 minutes: `barnabas doctor` names the cause. " +
      "`absent(barnabas_bucket_age_seconds)` finds a forgotten `--bucket`",
  ),
  bucketLagLimit: gauge("bucket_lag_limit_seconds", "seconds", "The setting `bucket.lag.ms`"),
  bucketState: gauge(
    "bucket_state",
    "0 or 1",
    "Whether the bucket has this state: copying, restoring, read_only or fenced",
    ["state"],
    '`barnabas_bucket_state{state="fenced"} == 1`: the bucket belongs to another cluster, or is newer than the disks',
  ),
  bucketDamaged: gauge(
    "bucket_damaged_objects",
    "objects",
    "Damaged or missing objects in the bucket that are not replaced yet",
    [],
    "`barnabas_bucket_damaged_objects > 0` for 15 minutes: run `barnabas bucket verify`",
  ),
  bucketUnconfirmed: gauge(
    "bucket_unconfirmed_topics",
    "topics",
    "Topics that wait for `barnabas bucket confirm`, because they were restored, or have lost records without a deletion (restored, lost)",
    ["reason"],
    "`barnabas_bucket_unconfirmed_topics > 0` for 1 hour: the disks or the bucket grow. Run `barnabas bucket status`",
  ),
  bucketRequests: counter("bucket_requests_total", "requests", "Requests of this node to the bucket"),
  bucketRequestFailures: counter("bucket_request_failures_total", "requests", "Requests to the bucket that have failed or timed out"),
  bucketUploadedBytes: counter("bucket_uploaded_bytes_total", "bytes", "Bytes that this node has written to the bucket"),
  bucketDownloadedBytes: counter("bucket_downloaded_bytes_total", "bytes", "Bytes that this node has read from the bucket"),
  bucketCacheSize: gauge("bucket_cache_bytes", "bytes", "Memory of the downloaded records of tiered topics"),

  // ── deadlines ──
  deadlineExceeded: counter(
    "deadline_exceeded_total",
    "operations",
    "Operations that exceeded their timeout",
    ["op"],
    '`increase(barnabas_deadline_exceeded_total{op=~"wal.*"}[10m]) > 0`',
  ),
  deadlineUsed: histogram(
    "deadline_used_share",
    "share of 1",
    "Share of the timeout that operations used; above 1 means that the timeout was exceeded",
    [
      "op",
    ],
  ),

  // ── the process, under the standard names of Prometheus exporters ──
  processCpu: declare("counter", "")("process_cpu_seconds_total", "seconds", "CPU time of the process, user and system"),
  processResident: declare("gauge", "")(
    "process_resident_memory_bytes",
    "bytes",
    "Resident memory of the process",
    [],
    "above 80 % of the container's memory limit",
  ),
  processOpenFds: declare("gauge", "")(
    "process_open_fds",
    "descriptors",
    "Open file descriptors",
    [],
    "`process_open_fds / process_max_fds > 0.8`",
  ),
  processMaxFds: declare("gauge", "")("process_max_fds", "descriptors", "Largest number of file descriptors that the process may open"),
  processStart: declare("gauge", "")(
    "process_start_time_seconds",
    "seconds since 1970",
    "When the process started",
    [],
    "`changes(process_start_time_seconds[30m]) > 2`: the broker restarts repeatedly",
  ),
} as const;
