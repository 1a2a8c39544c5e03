/** Public types of the admin client: its operations with their options and results. */
import type { Acl, AclFilter, Int64, ScramMechanism } from "../protocol/mod.ts";
import type { KafkaError } from "./errors.ts";
import type { ClusterNode, OffsetAndMetadata, Position, TopicPartition, TopicView } from "./types.ts";

/** Result for one item of a request with several items. Each item succeeds or fails on its own. */
export type Outcome<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: KafkaError };

/** Result for one partition. Lists of results are in the order of the requested partitions. */
export type PartitionOutcome<T> = TopicPartition & Outcome<T>;

export interface NewTopic {
  readonly name: string;
  /** Number of partitions. If absent or -1, the broker's `num.partitions` applies. */
  readonly partitions?: number;
  readonly replicationFactor?: number;
  /** Node ids of the replicas of each partition. Use this option instead of `partitions` and `replicationFactor`. */
  readonly assignments?: ReadonlyMap<number, readonly number[]>;
  readonly configs?: Readonly<Record<string, string>>;
}

export type ConfigResource =
  | { readonly type: "topic" | "group"; readonly name: string }
  | { readonly type: "broker"; /** Node id. Omit it to select the cluster-wide defaults. */ readonly name?: string };

export interface ConfigEntry {
  readonly name: string;
  /** Null if the value is sensitive. */
  readonly value: string | null;
  readonly source: "topic" | "dynamic-broker" | "dynamic-default-broker" | "static-broker" | "default" | "group" | "unknown";
  readonly isReadOnly: boolean;
  readonly isSensitive: boolean;
  readonly type: string;
  readonly documentation: string | null;
  readonly synonyms: readonly { readonly name: string; readonly value: string | null; readonly source: string }[];
}

export interface ConfigChange {
  readonly name: string;
  readonly operation: "set" | "delete" | "append" | "subtract";
  readonly value?: string;
}

export interface GroupListing {
  readonly groupId: string;
  readonly protocolType: string;
  readonly state: string;
  readonly type: string;
}

export interface GroupMember {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly assignment: readonly TopicPartition[];
}

export interface GroupDescription {
  readonly groupId: string;
  readonly state: string;
  readonly protocolType: string;
  readonly protocol: string;
  readonly coordinator: number;
  readonly members: readonly GroupMember[];
}

export interface ShareGroupOffset extends TopicPartition {
  /** The start offset: all records before it are finished. */
  readonly offset: number;
  /** Number of unfinished records, or null if the broker does not know it. */
  readonly lag: number | null;
}

export interface LogDirReplica extends TopicPartition {
  readonly sizeBytes: number;
  readonly offsetLag: number;
  readonly isFuture: boolean;
}

export interface LogDir {
  readonly node: number;
  readonly path: string;
  readonly error: KafkaError | null;
  /** Size of the disk in bytes, or -1 if the broker does not report it. */
  readonly totalBytes: number;
  readonly usableBytes: number;
  readonly replicas: readonly LogDirReplica[];
}

export interface ProducerState {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly lastSequence: number;
  readonly lastTimestamp: Int64;
  /** Leader epoch of the transaction coordinator that wrote the producer's last marker, or -1. */
  readonly coordinatorEpoch: number;
  /** First offset of the open transaction, or -1 if none is open. */
  readonly currentTransactionStart: number;
}

export interface TransactionListing {
  readonly transactionalId: string;
  readonly producerId: number;
  /** `Empty`, `Ongoing`, `PrepareCommit`, `PrepareAbort`, `CompleteCommit`, `CompleteAbort`, `PrepareEpochFence` or `Dead`. */
  readonly state: string;
  /** Node id of the transaction coordinator. */
  readonly coordinator: number;
}

export interface TransactionDescription extends TransactionListing {
  readonly producerEpoch: number;
  readonly timeoutMs: number;
  /** Milliseconds since 1970, or -1 if no transaction is open. */
  readonly startTimestamp: number;
  /** Partitions in the open transaction. */
  readonly partitions: readonly TopicPartition[];
}

/** A transaction that is open in a partition. */
export interface PartitionTransaction extends TopicPartition {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly coordinatorEpoch: number;
  readonly startOffset: number;
  /** Timestamp of the producer's last record. */
  readonly lastTimestamp: Int64;
}

export interface QuorumVoter {
  readonly id: number;
  /** Id of the node's data directory. All zeros if it is unknown. */
  readonly directoryId: string;
  readonly logEndOffset: number;
  readonly lastFetchTimestamp: number;
  readonly lastCaughtUpTimestamp: number;
}

export interface QuorumDescription {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly highWatermark: number;
  readonly voters: readonly QuorumVoter[];
  readonly observers: readonly QuorumVoter[];
}

export type { Acl, AclFilter };

/** An ACL to create. By default, the pattern type is `literal`, the host is `*` and the permission is `allow`. */
export type NewAcl = Pick<Acl, "resourceType" | "resourceName" | "principal" | "operation"> & Partial<Acl>;

export interface User {
  readonly name: string;
  readonly credentials: readonly { readonly mechanism: ScramMechanism; readonly iterations: number }[];
}

/** The clients to which a quota applies. Null stands for each name that has no quota of its own. Only Apache Kafka supports `ip`. */
export interface QuotaEntity {
  readonly user?: string | null;
  readonly clientId?: string | null;
  readonly ip?: string | null;
}

export interface Quota {
  readonly entity: QuotaEntity;
  /** The limits by Kafka's names, for example `producer_byte_rate`. */
  readonly values: Readonly<Record<string, number>>;
}

export interface AdminApi extends AsyncDisposable {
  createTopics(
    topics: readonly NewTopic[],
    options?: { readonly validateOnly?: boolean },
  ): Promise<ReadonlyMap<string, Outcome<TopicView>>>;
  deleteTopics(names: readonly string[]): Promise<ReadonlyMap<string, Outcome<void>>>;
  listTopics(options?: { readonly internal?: boolean }): Promise<readonly TopicView[]>;
  describeTopics(names: readonly string[]): Promise<ReadonlyMap<string, Outcome<TopicView>>>;
  /** Increases the number of partitions of each topic to the given total. */
  createPartitions(
    totals: Readonly<Record<string, number>>,
    options?: { readonly validateOnly?: boolean },
  ): Promise<ReadonlyMap<string, Outcome<void>>>;
  /** Deletes all records before `offset` (-1: the high watermark). Returns the new log start offsets. */
  deleteRecords(before: readonly (TopicPartition & { readonly offset: number })[]): Promise<readonly PartitionOutcome<number>[]>;
  /** Looks up the offset of each position, such as the log end or a timestamp. The offset is null if a timestamp is after all records. */
  listOffsets(at: readonly (TopicPartition & { readonly position: Position })[]): Promise<readonly PartitionOutcome<number | null>[]>;
  describeConfigs(resources: readonly ConfigResource[]): Promise<readonly Outcome<readonly ConfigEntry[]>[]>;
  alterConfigs(
    changes: readonly { readonly resource: ConfigResource; readonly changes: readonly ConfigChange[] }[],
    options?: { readonly validateOnly?: boolean },
  ): Promise<readonly Outcome<void>[]>;
  listGroups(options?: { readonly states?: readonly string[]; readonly types?: readonly string[] }): Promise<readonly GroupListing[]>;
  describeGroups(ids: readonly string[]): Promise<ReadonlyMap<string, Outcome<GroupDescription>>>;
  deleteGroups(ids: readonly string[]): Promise<ReadonlyMap<string, Outcome<void>>>;
  /** Returns the committed offsets of the group, optionally only for `partitions`. Partitions without a committed offset are omitted. */
  listGroupOffsets(group: string, partitions?: readonly TopicPartition[]): Promise<readonly (TopicPartition & OffsetAndMetadata)[]>;
  /** Sets committed offsets. Fails while the group has members. */
  alterGroupOffsets(
    group: string,
    offsets: readonly (TopicPartition & OffsetAndMetadata)[],
  ): Promise<readonly PartitionOutcome<void>[]>;
  deleteGroupOffsets(group: string, partitions: readonly TopicPartition[]): Promise<readonly PartitionOutcome<void>[]>;
  /** Returns the start offset and the lag of a share group in each partition that it has read. */
  listShareGroupOffsets(group: string): Promise<readonly ShareGroupOffset[]>;
  /** Sets the start offsets of a share group, and forgets its deliveries. Creates a missing group. Fails while the group has members. */
  alterShareGroupOffsets(
    group: string,
    offsets: readonly (TopicPartition & { readonly offset: number })[],
  ): Promise<readonly PartitionOutcome<void>[]>;
  /** Makes a share group forget these topics. Fails while the group has members. */
  deleteShareGroupOffsets(group: string, topics: readonly string[]): Promise<ReadonlyMap<string, Outcome<void>>>;
  removeGroupMembers(group: string, members: readonly { readonly memberId?: string; readonly groupInstanceId?: string }[]): Promise<
    readonly Outcome<void>[]
  >;
  /**
   * Returns the cluster id, the controller and the brokers.
   * @param options `fenced` also lists fenced brokers, if the cluster supports this.
   */
  describeCluster(options?: { readonly fenced?: boolean }): Promise<
    {
      readonly clusterId: string | null;
      readonly controller: number | null;
      readonly nodes: readonly (ClusterNode & { readonly isFenced: boolean })[];
    }
  >;
  /**
   * Elects the preferred replica as the leader of each partition.
   * @param partitions the partitions, or null for all that need an election.
   * @param options set `isUnclean` to run an unclean election instead, which may lose acknowledged records.
   */
  electLeaders(
    partitions: readonly TopicPartition[] | null,
    options?: { readonly isUnclean?: boolean },
  ): Promise<readonly PartitionOutcome<void>[]>;
  describeLogDirs(): Promise<readonly LogDir[]>;
  describeProducers(partitions: readonly TopicPartition[]): Promise<readonly PartitionOutcome<readonly ProducerState[]>[]>;
  describeQuorum(): Promise<QuorumDescription>;
  /** Makes an observer of the metadata log a voter, or a voter an observer. Barnabas then stops choosing its voters by itself. */
  changeVoter(id: number, isVoter: boolean): Promise<void>;
  /**
   * Lists the transactional ids of all brokers.
   * @param filter `olderThanMs` selects transactions that have been open for longer than this time.
   */
  listTransactions(
    filter?: { readonly states?: readonly string[]; readonly producerIds?: readonly number[]; readonly olderThanMs?: number },
  ): Promise<readonly TransactionListing[]>;
  describeTransactions(ids: readonly string[]): Promise<ReadonlyMap<string, Outcome<TransactionDescription>>>;
  /** Aborts the open transactions of these transactional ids. Their producers cannot be used any more. */
  fenceProducers(ids: readonly string[]): Promise<ReadonlyMap<string, Outcome<void>>>;
  /**
   * Finds hanging transactions: those that are open in a partition but unknown to their coordinator. They block `read_committed` consumers.
   * @param options transactions that wrote a record within the last `olderThanMs` are ignored. Default 900 000, as for Kafka's
   * `transaction.max.timeout.ms`.
   */
  findHangingTransactions(
    partitions: readonly TopicPartition[],
    options?: { readonly olderThanMs?: number },
  ): Promise<readonly PartitionOutcome<readonly PartitionTransaction[]>[]>;
  /** Aborts a hanging transaction in one partition. Never use it for other transactions: their other partitions would stay open. */
  abortTransaction(transaction: PartitionTransaction): Promise<Outcome<void>>;
  /** Lists the users that have SCRAM credentials. */
  listUsers(): Promise<readonly User[]>;
  /** Sets the password for both SCRAM mechanisms. Creates the user if necessary. */
  setPassword(user: string, password: string): Promise<void>;
  /** Deletes all credentials of the users. Their ACLs and quotas stay. */
  deleteUsers(names: readonly string[]): Promise<ReadonlyMap<string, Outcome<void>>>;
  listAcls(filter?: AclFilter): Promise<readonly Acl[]>;
  createAcls(acls: readonly NewAcl[]): Promise<readonly Outcome<void>[]>;
  /** Deletes the ACLs that match each filter, and returns them. An empty filter matches all. */
  deleteAcls(filters: readonly AclFilter[]): Promise<readonly Outcome<readonly Acl[]>[]>;
  listQuotas(): Promise<readonly Quota[]>;
  /** Sets limits, and removes those whose value is null. Other limits of the entity stay. */
  alterQuotas(entity: QuotaEntity, values: Readonly<Record<string, number | null>>): Promise<void>;
  close(): Promise<void>;
}
