/**
 * Public types of the Kafka client: `Producer`, `Consumer`, `Admin` and their options. `Cluster` is the connection pool with metadata cache
 * that all three share.
 */
import type { Deadline } from "../io/deadline.ts";
import type { KafkaError } from "./errors.ts";
import type { Api, CompressionType, Int64, RecordHeader } from "../protocol/mod.ts";
import type { SaslOptions, SslOptions } from "./security/types.ts";

export interface ClientOptions {
  /** One or more `host:port`, as a list or separated by commas. */
  readonly bootstrapServers: string | readonly string[];
  /** Encrypts the connections with TLS. `true` trusts the public authorities. */
  readonly ssl?: boolean | SslOptions;
  /** Logs in with a password or a token. */
  readonly sasl?: SaslOptions;
  /** Name of the client in requests and broker logs. Default `"barnabas"`. */
  readonly clientId?: string;
  /** Timeout for each request. Also limits the total duration of an `Admin` call, including retries. Default 30 000. */
  readonly requestTimeoutMs?: number;
  /** Timeout for opening a connection. Default 10 000. */
  readonly connectTimeoutMs?: number;
  /** Metadata is refreshed when it is older than this. Default 300 000. */
  readonly metadataMaxAgeMs?: number;
  /** Backoff before the first retry. Doubles with each retry, with jitter, up to `retryBackoffMaxMs`. Default 100. */
  readonly retryBackoffMs?: number;
  /** Maximum backoff between two retries. Default 1 000. */
  readonly retryBackoffMaxMs?: number;
  /** Idle connections are closed after this time. Default 540 000: less than the ten minutes after which Kafka brokers close them. */
  readonly connectionsMaxIdleMs?: number;
}

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

// ── the pool ──────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface ClusterNode {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
}

export interface PartitionView {
  readonly partition: number;
  /** Node id of the leader, -1 if the partition has none. */
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** Replicas whose broker is down or whose log is offline. Absent if there are none. */
  readonly offlineReplicas?: readonly number[];
}

export interface TopicView {
  readonly name: string;
  /** All zeros if the cluster does not support topic ids. */
  readonly topicId: string;
  readonly isInternal: boolean;
  /** Sorted by partition number. */
  readonly partitions: readonly PartitionView[];
}

/** Destination of a request: a node id, any broker, or the controller. */
export type Target = number | "any" | "controller";

export interface CallOptions {
  readonly deadline: Deadline;
  /** Lowest acceptable version. The call fails with `UNSUPPORTED_VERSION` if the broker only supports older ones. */
  readonly minVersion?: number;
  readonly maxVersion?: number;
  /**
   * Connection to use. Fetches and group joins have their own connections, because the broker may delay their responses for a long time.
   * For the same reason, they are exempt from `requestTimeoutMs`.
   */
  readonly channel?: "default" | "fetch" | "group";
}

/**
 * Connection pool shared by all requests of a client. It opens connections to brokers, pipelines requests, negotiates API versions and
 * respects throttle times. Callers must check the error codes inside responses.
 */
export interface Cluster extends AsyncDisposable {
  readonly options: Required<Omit<ClientOptions, "bootstrapServers" | "ssl" | "sasl">> & { readonly bootstrapServers: readonly string[] };
  /** Number of connections so far that were lost or could not be opened. */
  readonly connectionFailures: number;
  /** Connects to any broker and loads the list of brokers. Retries until the deadline. @throws {KafkaError} */
  connect(deadline: Deadline): Promise<void>;
  /**
   * Sends a request and resolves with its response.
   * @throws {KafkaError} `NETWORK_EXCEPTION`, `REQUEST_TIMED_OUT` or `UNSUPPORTED_VERSION`.
   */
  call<Draft, Read>(target: Target, api: Api<unknown, never, Draft, Read>, draft: Draft, options: CallOptions): Promise<Read>;
  /**
   * Sends a request that has no response (Produce with `acks` 0). Resolves when the request is queued for the socket.
   * @throws {KafkaError} the same errors as `call`.
   */
  sendWithoutReply<Draft>(target: Target, api: Api<unknown, never, Draft, unknown>, draft: Draft, options: CallOptions): Promise<void>;
  /** Returns the API version that `call` would use, or null if client and broker have none in common. */
  versionOf(target: Target, api: Api<unknown, never, never, unknown>, deadline: Deadline): Promise<number | null>;
  /** Returns the finalized level of a feature (KIP-584), or 0 if the cluster does not have it. @throws {KafkaError} */
  featureLevel(target: Target, name: string, deadline: Deadline): Promise<number>;
  /** Returns the available brokers from the cache. Reloads the cache if it is old. @throws {KafkaError} (retriable) if there is none. */
  nodes(deadline: Deadline): Promise<readonly ClusterNode[]>;
  clusterId(deadline: Deadline): Promise<string | null>;
  /** Returns the metadata of each topic, or an error if it cannot be loaded. Refreshes missing and stale cache entries with one request. */
  topics(names: readonly string[], deadline: Deadline, allowAutoCreate?: boolean): Promise<ReadonlyMap<string, TopicView | KafkaError>>;
  allTopics(deadline: Deadline): Promise<readonly TopicView[]>;
  /** Marks cached metadata of the topic as stale, so that the next `topics` call reloads it. */
  forgetTopic(name: string): void;
  /** Marks the cached broker list and controller as stale. */
  forgetNodes(): void;
  hintLeader(
    topic: Pick<TopicView, "name" | "topicId">,
    partition: number,
    leader: number,
    leaderEpoch: number,
    node: ClusterNode | null,
  ): void;
  /** Finds the coordinator of a group or transactional id. @throws {KafkaError} */
  coordinator(type: "group" | "transaction", key: string, deadline: Deadline): Promise<number>;
  forgetCoordinator(type: "group" | "transaction", key: string): void;
  /** Retries `attempt` with backoff until it succeeds, fails with a non-retriable error, or the deadline passes. */
  retry<T>(deadline: Deadline, attempt: () => Promise<T>): Promise<T>;
  /** Closes all connections. Requests in flight fail with `NETWORK_EXCEPTION`. */
  close(): Promise<void>;
}

// ── Producer ──────────────────────────────────────────────────────────────────────────────────────────────────────────

export type Bytes = Uint8Array | string;

export interface OutgoingRecord {
  readonly topic: string;
  readonly key?: Bytes | null;
  readonly value: Bytes | null;
  readonly headers?: readonly RecordHeader[] | Readonly<Record<string, Bytes | null>> | ReadonlyMap<string, Bytes | null>;
  /** Default: chosen by the partitioner. */
  readonly partition?: number;
  /** Milliseconds since 1970. Default: now. */
  readonly timestamp?: Int64;
}

/** Position at which a record was written. */
export interface RecordMetadata extends TopicPartition {
  /** Offset in the partition, or -1 with `acks: 0`. */
  readonly offset: number;
  /** Time of the append if the topic has `message.timestamp.type=LogAppendTime`, otherwise the record's own timestamp. */
  readonly timestamp: Int64;
}

export interface ProducerOptions extends ClientOptions {
  /** Replicas that must have the record before the broker acknowledges it. Default `"all"`. */
  readonly acks?: "all" | 1 | 0;
  /** Prevents duplicate records after retries. Default true; needs `acks: "all"`. */
  readonly idempotent?: boolean;
  /** Compression of record batches. Default `"none"`. */
  readonly compression?: CompressionType;
  /**
   * How long a batch waits for more records before it is sent.
   * Default: up to 5 ms if the batch is small (at most 16 KiB) and requests to its broker are in flight; otherwise no wait.
   */
  readonly lingerMs?: number;
  /** Maximum size of a batch in bytes. A full batch is sent at once. Default 262 144. */
  readonly batchBytes?: number;
  /** Timeout from `send` to its result, including queueing and retries. Default 120 000. */
  readonly deliveryTimeoutMs?: number;
  /** Maximum number of unanswered requests per broker; at most 5 if idempotent. Default 5. */
  readonly inFlightMax?: number;
  /** Maximum total size of unacknowledged records. Beyond it, records wait until others are acknowledged. Default 32 MiB. */
  readonly bufferBytes?: number;
  /**
   * Enables transactions. Each running producer needs its own id, and must keep that id across restarts. On `connect`, any earlier producer
   * with the same id is fenced, and its open transaction is aborted.
   */
  readonly transactionalId?: string;
  /** The broker aborts a transaction that is open for longer than this. Default 60 000. */
  readonly transactionTimeoutMs?: number;
  /**
   * Chooses a record's partition. By default, the key is hashed as in the Java client, and records without a key use sticky partitioning
   * (KIP-480).
   */
  readonly partitioner?: (record: OutgoingRecord, partitions: number) => number;
}

export interface ProducerApi extends AsyncDisposable {
  /** Resolves when the record is acknowledged according to `acks`. Do not change it or its bytes until then. @throws {KafkaError} */
  send(record: OutgoingRecord): Promise<RecordMetadata>;
  /** Sends many records. Resolves with their results in the same order. */
  sendAll(records: Iterable<OutgoingRecord> | AsyncIterable<OutgoingRecord>): Promise<readonly RecordMetadata[]>;
  /**
   * Runs `work` in a transaction, and commits when `work` returns. If `work` throws or a record cannot be written, aborts the transaction
   * and throws that error. The transactions of a producer run one after another. Needs `transactionalId`.
   * @throws {KafkaError} If the error is `retriable`, a new transaction may succeed. If `isFenced` is set, close the producer. If
   * `isOutcomeUnknown` is set, the transaction may have been committed.
   */
  transaction<T>(work: (transaction: Transaction) => T | Promise<T>): Promise<T>;
  /** Sends all buffered records and resolves when each has succeeded or failed. */
  flush(): Promise<void>;
  /** Flushes, then closes. Aborts an open transaction. */
  close(): Promise<void>;
}

/** An open transaction. Its records and offsets take effect together, or not at all. */
export interface Transaction {
  /** Sends a record in this transaction. Awaiting the result is optional, because the commit waits for all records. */
  send(record: OutgoingRecord): Promise<RecordMetadata>;
  sendAll(records: Iterable<OutgoingRecord> | AsyncIterable<OutgoingRecord>): Promise<readonly RecordMetadata[]>;
  /**
   * Commits offsets of a consumer group as part of the transaction.
   * @param source the consumer that read the records, with auto-commit off. If another client library read them, pass its `GroupMetadata`.
   * @param offsets defaults to the consumer's current positions. Required if `source` is a `GroupMetadata`.
   */
  commitOffsets(source: ConsumerApi | GroupMetadata, offsets?: readonly (TopicPartition & OffsetAndMetadata)[]): Promise<void>;
}

/**
 * Identifies a consumer group and, optionally, the member that commits offsets. If the member is given, the coordinator rejects commits
 * from an outdated generation.
 */
export interface GroupMetadata {
  readonly groupId: string;
  readonly memberId?: string;
  readonly generation?: number;
  readonly groupInstanceId?: string | null;
}

// ── Consumer ──────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface IncomingRecord extends TopicPartition {
  readonly offset: number;
  /** Milliseconds since 1970. A `bigint` if the value exceeds 2^53, which happens if a producer wrote nanoseconds by mistake. */
  readonly timestamp: Int64;
  readonly timestampType: "create" | "log-append";
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
  readonly leaderEpoch: number;
}

export type Assignor = "range" | "roundrobin" | "sticky" | "cooperative-sticky";

export interface ConsumerOptions extends ClientOptions {
  /** Id of the consumer group. Required for `subscribe` and `commit`, but not for `assign`. */
  readonly groupId?: string;
  readonly groupInstanceId?: string;
  /**
   * Rebalance protocol: `"classic"`, or `"consumer"` (KIP-848), in which the broker assigns the partitions incrementally. A group can have
   * members of both protocols.
   *
   * `Consumer.connect` defaults to `"consumer"` if the cluster supports it. Setting `assignors`, `sessionTimeoutMs` or
   * `heartbeatIntervalMs` changes the default to `"classic"`. Without this option, the consumer also changes to `"classic"` if the broker
   * refuses the consumer protocol for the group. With an explicit `"consumer"`, reads throw instead.
   */
  readonly groupProtocol?: "classic" | "consumer";
  /** Assignors, the preferred one first. All members must have one in common. Default `["range", "cooperative-sticky"]`, as in Java. */
  readonly assignors?: readonly Assignor[];
  /**
   * Time without heartbeats after which the group removes the member. Default 45 000. Applies only to classic groups. With the `"consumer"`
   * protocol, the broker sets this timeout.
   */
  readonly sessionTimeoutMs?: number;
  /** Interval between two heartbeats. Default 3 000. Only for classic groups. */
  readonly heartbeatIntervalMs?: number;
  /** Maximum time between polls before the consumer leaves its group. Also used as the rebalance timeout. Default 300 000. */
  readonly maxPollIntervalMs?: number;
  /** Starting position for partitions without a committed offset. Default `"latest"`. */
  readonly autoOffsetReset?: "earliest" | "latest" | "none";
  /** Interval of automatic commits of processed records. Null turns them off. Default 5 000. */
  readonly autoCommitIntervalMs?: number | null;
  readonly isolation?: "read_uncommitted" | "read_committed";
  /** Minimum number of bytes for a fetch response. The broker waits up to `fetchMaxWaitMs` for this amount. Default 1. */
  readonly fetchMinBytes?: number;
  /** Maximum time that the broker waits for `fetchMinBytes`. Default 500. */
  readonly fetchMaxWaitMs?: number;
  /** Maximum size of the data fetched per partition and request. Default 1 MiB. */
  readonly partitionBytes?: number;
  /** Maximum size of all fetched records that the application has not read yet. Fetching pauses above it. Default 16 MiB. */
  readonly bufferBytes?: number;
  readonly rackId?: string;
  /** Timeout of `close`: final commit, callbacks and leaving the group. Default 10 000. */
  readonly closeTimeoutMs?: number;
  /** Called before the first record of these partitions is returned. */
  readonly onAssigned?: (partitions: readonly TopicPartition[]) => void | Promise<void>;
  readonly onRevoked?: (partitions: readonly TopicPartition[]) => void | Promise<void>;
  /** Called instead of `onRevoked` if another member may already own the partitions. Offsets can then no longer be committed. */
  readonly onLost?: (partitions: readonly TopicPartition[]) => void | Promise<void>;
  /**
   * Called when a partition cannot be fetched because of a retriable error: from a broker, a failed connection or a missing leader. The
   * consumer tries again and does not throw the error. `offset` is -1 if the position is not known yet.
   * Also called with OFFSET_OUT_OF_RANGE after `autoOffsetReset` has replaced a position, for example because its records were deleted.
   */
  readonly onFetchRetry?: (error: KafkaError, at: TopicPartition & { readonly offset: number }) => void;
}

export interface OffsetAndMetadata {
  readonly offset: number;
  readonly leaderEpoch?: number;
  readonly metadata?: string;
}

/** Position to seek to: an offset, the start or end of the log, or the first record at or after a timestamp (milliseconds since 1970). */
export type Position = number | "earliest" | "latest" | { readonly timestamp: Int64 };

/**
 * A Kafka consumer. Read records with `poll` or `for await (const record of consumer)`, but never concurrently. Leaving the loop does not
 * close the consumer.
 */
export interface ConsumerApi extends AsyncIterable<IncomingRecord>, AsyncDisposable {
  /** Subscribes to the given topics, or to all topics that match a pattern. Replaces the previous subscription. Needs `groupId`. */
  subscribe(topics: readonly string[] | RegExp): void;
  /** Reads exactly these partitions, without group membership. */
  assign(partitions: readonly TopicPartition[]): void;
  readonly assignment: readonly TopicPartition[];
  /** Returns all buffered records. Waits up to `waitMs` for the first one; the list is empty if none arrives. */
  poll(waitMs: number): Promise<readonly IncomingRecord[]>;
  seek(partition: TopicPartition, position: Position): Promise<void>;
  pause(partitions: readonly TopicPartition[]): void;
  resume(partitions: readonly TopicPartition[]): void;
  /** Offset of the next record to return, or null if not yet known. */
  position(partition: TopicPartition): number | null;
  /** High watermark minus position, as of the last fetch, or null if not yet known. */
  lag(partition: TopicPartition): number | null;
  /** Commits offsets and waits until they are stored. By default, commits all records returned so far. @throws {KafkaError} */
  commit(offsets?: readonly (TopicPartition & OffsetAndMetadata)[]): Promise<void>;
  committed(partitions: readonly TopicPartition[]): Promise<readonly (OffsetAndMetadata | null)[]>;
  /**
   * Returns the offsets that `commit()` would commit, and the membership of this consumer. `Transaction.commitOffsets` uses both.
   * @throws {KafkaError} if the consumer commits automatically, or is no longer a member of its group.
   */
  offsetsForTransaction(): {
    readonly group: GroupMetadata;
    readonly offsets: readonly (TopicPartition & OffsetAndMetadata)[];
    /** Returns whether the partition has been assigned to this consumer without interruption since this call. */
    readonly isStillAssigned: (partition: TopicPartition) => boolean;
  };
  /** Commits processed records (unless automatic commits are off), leaves the group and closes the connections. */
  close(): Promise<void>;
}
