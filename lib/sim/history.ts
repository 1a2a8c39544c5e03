/**
 * The history of a run: every client operation with its outcome, in the order of completion. It is the only input of the checks in
 * `oracles/`. The crash tests (`tests/system/crash`) record the same format as JSON lines, so they can use these checks too.
 */

/**
 * Outcome of an operation:
 * - `ok`: the broker confirmed it.
 * - `failed`: the broker refused it, and it had no effect.
 * - `unknown`: no answer came (timeout, lost connection, dead client). It may have happened, or may still happen later.
 */
export type RequestOutcome = "ok" | "failed" | "unknown";

/** An operation of a client. Its times are in milliseconds on a clock that all clients share, so that operations can be ordered. */
interface Operation {
  /** Name of the client process. A restarted client gets a new name. */
  readonly client: string;
  /** Time at which the client sent the request. Consumers do not report fetch times, so a `Read` may use the consumer's start time. */
  readonly invokedAt: number;
  /** Time at which the client got the response, or gave up. */
  readonly completedAt: number;
  /** Set for offsets from the HTTP description of a topic. They may be stale, because any node shows them, not only the leader. */
  readonly isFromHttp?: true;
  /**
   * Sequence number of the request on its connection. Set only by clients that pipeline requests.
   * These clients record each connection under a separate `client` name.
   */
  readonly position?: number;
}
interface PartitionId {
  readonly topic: string;
  readonly partition: number;
}

/** A producer sent one record. */
export interface Produced extends Operation, PartitionId {
  readonly kind: "produced";
  /** Unique text at the start of the record value. Identifies the record when a consumer reads it. */
  readonly recordId: string;
  readonly outcome: RequestOutcome;
  /** Offset of the record in the log, as reported by the broker. -1 if it is unknown. */
  readonly offset: number;
  /** True if the producer is idempotent. The record must then appear in the log at most once, and in the order in which it was sent. */
  readonly idempotent: boolean;
  /**
   * True if the producer has at most one request in flight to this partition. The log must then contain its acknowledged records in the
   * order of sending.
   */
  readonly singleInFlight?: boolean;
  /** Key of the record. Set only in compacted topics, where a later record with the same key may replace this one. */
  readonly key?: string;
  /** True if the record has no value and deletes its key. Compaction may remove it, together with all earlier records of the key. */
  readonly isTombstone?: boolean;
  /** The virtual time at which a correct clock shows the record's timestamp. Set only in topics with `retention.ms`. */
  readonly stampedAt?: number;
  /** Name of the record's transaction, if any. If set, `outcome` and `completedAt` describe the whole transaction. */
  readonly transaction?: string;
}

/**
 * A consumer returned one record to its application. For each client and partition, these events are in the order in which the consumer
 * returned the records.
 */
export interface Read extends Operation, PartitionId {
  readonly kind: "read";
  readonly offset: number;
  readonly recordId: string;
  /** Empty for a consumer without a group. */
  readonly group: string;
}

/** A client fetched from a partition in one leader epoch. The response had no error and no diverging epoch. */
export interface Fetched extends Operation, PartitionId {
  readonly kind: "fetched";
  readonly leaderEpoch: number;
  readonly logStart: number;
  readonly highWatermark: number;
  /** The records that the response contains or confirms, in offset order. Each has the leader epoch in which it was written. */
  readonly entries: readonly (readonly [offset: number, epoch: number])[];
}

/** A client saw the end offset of a partition: the offset after its last readable record. */
export interface EndOffsetSeen extends Operation, PartitionId {
  readonly kind: "endOffsetSeen";
  readonly offset: number;
}

/** A client saw the log start offset of a partition. */
export interface LogStartSeen extends Operation, PartitionId {
  readonly kind: "logStartSeen";
  readonly offset: number;
}

/** A group member got its assignment. An empty list means that the member has no partitions any more. */
export interface Assigned extends Operation {
  readonly kind: "assigned";
  readonly group: string;
  /** Stable name of the member: the instance id of a static member, otherwise the member id. */
  readonly member: string;
  /** Group generation, or -1 under the consumer protocol (KIP-848). */
  readonly generation: number;
  /** The partitions assigned to the member. Under the KIP-848 consumer protocol, lists only the newly added ones. */
  readonly partitions: readonly string[];
}

/** A group member sent a ConsumerGroupHeartbeat request (KIP-848). */
export interface Heartbeat extends Operation {
  readonly kind: "heartbeat";
  readonly group: string;
  readonly member: string;
  /** Whether the member joined the group with this heartbeat. */
  readonly isJoining: boolean;
  /** Partitions that the member has reported as its own. Null if the heartbeat did not contain this list. */
  readonly reported: readonly string[] | null;
  /** All partitions of the member according to the response, or null if they have not changed. */
  readonly partitions: readonly string[] | null;
  readonly outcome: RequestOutcome;
}

/** A client committed an offset for a group. */
export interface Committed extends Operation, PartitionId {
  readonly kind: "committed";
  readonly group: string;
  readonly member: string;
  readonly generation: number;
  readonly offset: number;
  readonly outcome: RequestOutcome;
  /** Name of the transaction that commits the offset, if any. If set, `outcome` and `completedAt` describe the whole transaction. */
  readonly transaction?: string;
}

/** A client saw the committed offset of a group. `offset` is -1 if the group has none. */
export interface CommittedOffsetSeen extends Operation, PartitionId {
  readonly kind: "committedOffsetSeen";
  readonly group: string;
  readonly offset: number;
}

/** A client changed a topic or a partition, or deleted a group. */
export interface Changed extends Operation {
  readonly kind: "changed";
  readonly change:
    | "createTopic"
    | "deleteTopic"
    | "createPartitions"
    | "alterConfig"
    | "deleteRecords"
    | "deleteGroup"
    | "electUnclean"
    | "abortHanging";
  /** Name of the topic, or of the group for `deleteGroup`. */
  readonly topic: string;
  /** The changed partition, or the requested partition count for `createTopic` and `createPartitions`. Otherwise 0. */
  readonly partition: number;
  /**
   * The argument of the change:
   * - For `createTopic` and `alterConfig`: the settings as `name=value`, separated by spaces.
   * - For `deleteRecords`: the new log start offset. It is -1 if a request to delete all records got no response.
   */
  readonly detail: string;
  readonly outcome: RequestOutcome;
}

/** A client saw the settings of a topic. Settings that the topic inherits from the broker are left out. */
export interface Described extends Operation {
  readonly kind: "described";
  readonly topic: string;
  readonly configs: Readonly<Record<string, string>>;
}

/** A client listed all topics, with their numbers of partitions. */
export interface Listed extends Operation {
  readonly kind: "listed";
  readonly topics: Readonly<Record<string, number>>;
}

/** A client read a whole partition at the end of the run, after all faults had ended. */
export interface FinalRead extends PartitionId {
  readonly kind: "finalRead";
  /** Name that identifies this read in error messages. Each partition is read more than once, before and after a broker restart. */
  readonly reader: string;
  readonly logStart: number;
  /** Set after an unclean election, which may leave the replicas with different starts. A later leader may then have a lower `logStart`. */
  readonly isStartOfOneReplica?: true;
  readonly end: number;
  /** All records between `logStart` and `end`, in offset order. */
  readonly records: readonly (readonly [offset: number, recordId: string])[];
}

/** An administrator set or removed a password or a permission through a node. */
export interface AccessChanged extends Operation {
  readonly kind: "accessChanged";
  /** For example "the password of alice". */
  readonly subject: string;
  /** Null for a removal. */
  readonly value: string | null;
  readonly node: string;
  readonly outcome: Exclude<RequestOutcome, "failed">;
}

/** A node accepted or refused a request that is allowed only if the subject has this value. */
export interface AccessTried extends Operation {
  readonly kind: "accessTried";
  readonly subject: string;
  readonly value: string;
  readonly node: string;
  readonly isAllowed: boolean;
  /** True at the end of the run, when all nodes have the same metadata. */
  readonly isFinal: boolean;
}

/** A version of a subject in the schema registry. */
export interface SchemaEntry {
  readonly subject: string;
  readonly id: number;
  readonly schema: string;
}

/** A client changed a subject. A deletion has an empty `schema`. `id` is -1 except for an acknowledged registration. */
export interface SubjectChanged extends Operation, SchemaEntry {
  readonly kind: "subjectChanged";
  readonly change: "register" | "deleteVersion" | "deleteSubject";
  readonly isPermanent: boolean;
  readonly outcome: RequestOutcome;
}

/** A client read the schema of an id. */
export interface SchemaRead extends Operation, Omit<SchemaEntry, "subject"> {
  readonly kind: "schemaRead";
  /** The subject or context that the request names. */
  readonly scope?: string;
}

interface SchemaLookup extends Operation, Pick<SchemaRead, "scope"> {
  readonly node: string;
  readonly request: string;
  /** Whether the request also finds soft-deleted versions. */
  readonly withDeleted: boolean;
}

/** A client listed the versions of all subjects in a context. */
export interface SchemasListed extends SchemaLookup {
  readonly kind: "schemasListed";
  readonly entries: readonly SchemaEntry[];
}

/** A node did not find an id in `subject`, or in any subject. */
export interface SchemaMissed extends SchemaLookup {
  readonly kind: "schemaMissed";
  readonly id: number;
  readonly subject?: string;
}

/** A client changed a value in the schema registry: a setting, an alias, a mode, or the latest schema of a subject. */
export interface SettingChanged extends Operation {
  readonly kind: "settingChanged";
  /** The path that returns the value. */
  readonly name: string;
  /** Null if there is none. */
  readonly value: string | null;
  readonly outcome: RequestOutcome;
}

export interface SettingRead extends Operation, Pick<SettingChanged, "name" | "value"> {
  readonly kind: "settingRead";
  readonly node: string;
}

interface Job extends Operation, PartitionId {
  readonly offset: number;
}

/** A member of a share group acquired a record. */
export interface Delivered extends Job {
  readonly kind: "delivered";
  /** A member uses only one connection. */
  readonly member: string;
  readonly recordId: string;
  /** Time before which the record must not be delivered. */
  readonly dueAt: number;
}

export interface Acknowledged extends Job {
  readonly kind: "acknowledged";
  readonly member: string;
  readonly type: "gap" | "accept" | "release" | "reject" | "renew";
  /** Shortest time until the next delivery of a released record. */
  readonly backoffMs: number;
  readonly outcome: RequestOutcome;
}

/** A client found a dead letter for the record at this place. */
export interface DeadLetter extends Job {
  readonly kind: "deadLetter";
  readonly recordId: string;
}

/** An administrator set a share group back to the beginning of a topic. */
export interface PositionsReset extends Operation {
  readonly kind: "positionsReset";
  readonly topic: string;
  readonly outcome: RequestOutcome;
}

/** A share group had no lag in a topic at the end of the run. */
export interface QueueDrained extends Operation {
  readonly kind: "queueDrained";
  readonly topic: string;
}

export type HistoryEvent =
  | Produced
  | Read
  | Fetched
  | EndOffsetSeen
  | LogStartSeen
  | Assigned
  | Heartbeat
  | Committed
  | CommittedOffsetSeen
  | Changed
  | Described
  | Listed
  | AccessChanged
  | AccessTried
  | SubjectChanged
  | SchemaRead
  | SchemasListed
  | SchemaMissed
  | SettingChanged
  | SettingRead
  | Delivered
  | Acknowledged
  | DeadLetter
  | PositionsReset
  | QueueDrained
  | FinalRead;
export type History = readonly HistoryEvent[];

/** Checks one rule on a history, for example that no acknowledged record is lost. Returns one sentence for each violation. */
export type Oracle = (history: History) => readonly string[];

export const formatHistory = (history: History): string => history.map((event) => JSON.stringify(event) + "\n").join("");
