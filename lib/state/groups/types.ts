/**
 * Commands, replies and records of classic consumer groups. Request handlers convert them from and to the versions of the Kafka protocol.
 * Source: KIP-62, 345, 394, 447 and 814.
 */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { Uuid } from "../../protocol/ids.ts";
import type { Int64 } from "../../protocol/int64.ts";
import type { TransactionMarker } from "../../protocol/records/mod.ts";
import type {
  ConsumerGroupRecord,
  ConsumerGroupSettings,
  ConsumerGroupStateName,
  ConsumerHeartbeatCommand,
  ConsumerHeartbeatReply,
  Topics,
} from "./consumer/types.ts";
import type {
  ShareGroupRecord,
  ShareGroupSettings,
  ShareHeartbeatCommand,
  SharePositionsCommand,
  SharePositionsReply,
} from "./share/types.ts";
import type { MemberProtocol, RequestId } from "./shared_types.ts";

export type { MemberProtocol, RequestId };

export interface GroupSettings {
  /** Range of allowed session timeouts, inclusive: `group.min.session.timeout.ms` to `group.max.session.timeout.ms`. */
  readonly minSessionTimeoutMs: number;
  readonly maxSessionTimeoutMs: number;
  /** Time that a new group waits for further members: `group.initial.rebalance.delay.ms`. */
  readonly initialRebalanceDelayMs: number;
  /**
   * Maximum number of members: `group.max.size`. Also limits the number of member ids that are issued but not yet used to join (KIP-394).
   */
  readonly maxSize: number;
  /** Maximum memory of what the members of one group have sent, with either protocol (`member_bytes.ts`). */
  readonly groupBytesMax: number;
  /**
   * Time for which a new member may wait for its first JoinGroup reply. Replaces the session timeout, because the member cannot send
   * heartbeats yet.
   */
  readonly newMemberJoinTimeoutMs: number;
  /** Maximum length of the metadata of an offset, in UTF-16 units as in Kafka: `offset.metadata.max.bytes`. */
  readonly offsetMetadataMaxSize: number;
  /** Retention time of unused offsets: `offsets.retention.minutes` in milliseconds. */
  readonly offsetsRetentionMs: number;
  /** Returns the current settings of a group that uses the protocol of KIP-848. */
  consumerGroup(groupId: string): ConsumerGroupSettings;
  shareGroup(groupId: string): ShareGroupSettings;
}

/** Both clocks at the time of a step, in milliseconds: `mono` for timers, `wall` for timestamps in records. */
export interface Now {
  readonly mono: number;
  readonly wall: number;
  /** The wall time by which stored state expires, if it differs from `wall` (decision 92). */
  readonly expiry?: number;
}

export interface JoinCommand {
  readonly kind: "join";
  readonly requestId: RequestId;
  readonly groupId: string;
  /** Member id, or an empty string if the client does not have one yet. */
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  /** Client address in Kafka's format: `/127.0.0.1`. */
  readonly clientHost: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly protocolType: string;
  /** Supported protocols in the member's order of preference. */
  readonly protocols: readonly MemberProtocol[];
  readonly clusterTopics: Topics;
  /** Unique id that the member receives if it does not have one yet. */
  readonly newMemberId: string;
  /** True for JoinGroup v4 and later (KIP-394): a new dynamic member first receives its id, and must join again with this id. */
  readonly requireKnownMemberId: boolean;
  /** True for JoinGroup v9 and later (KIP-814): the reply can tell a restarted static leader to keep the existing assignment. */
  readonly canSkipAssignment: boolean;
}

export interface JoinReply {
  readonly error: KafkaErrorName;
  readonly memberId: string;
  readonly generation: number;
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  readonly leader: string;
  readonly skipAssignment: boolean;
  /** All members of the group if this member is the leader, otherwise empty. */
  readonly members: readonly { readonly memberId: string; readonly instanceId: string | null; readonly metadata: Uint8Array }[];
}

/** Identity and generation in a member's request. Requests with outdated values are rejected. */
export interface MemberFence {
  readonly groupId: string;
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly generation: number;
}

export interface SyncCommand extends MemberFence {
  readonly kind: "sync";
  readonly requestId: RequestId;
  readonly clusterTopics: Topics;
  /** Protocol type of the client. Null before SyncGroup v5 (KIP-559). */
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  /** Assignments of all members if the leader sends the request, otherwise empty. */
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[];
}

export interface SyncReply {
  readonly error: KafkaErrorName;
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  readonly assignment: Uint8Array;
}

export interface HeartbeatCommand extends MemberFence {
  readonly kind: "heartbeat";
  readonly requestId: RequestId;
  readonly clusterTopics: Topics;
}

export interface HeartbeatReply {
  readonly error: KafkaErrorName;
}

export interface LeaveCommand {
  readonly kind: "leave";
  readonly requestId: RequestId;
  readonly groupId: string;
  /** Members to remove. An administrator may specify a static member by instance id and an empty member id. */
  readonly members: readonly { readonly memberId: string; readonly instanceId: string | null }[];
}

export interface LeaveReply {
  readonly error: KafkaErrorName;
  /** Results in the order of the request. */
  readonly members: readonly { readonly memberId: string; readonly instanceId: string | null; readonly error: KafkaErrorName }[];
}

/** A producer with its current epoch. */
export interface ProducerIdentity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

export interface CommitCommand extends MemberFence {
  readonly kind: "commit";
  readonly requestId: RequestId;
  /**
   * The transactional producer of a TxnOffsetCommit request. Absent for an ordinary OffsetCommit. If set, the offsets take effect only when
   * the producer's transaction commits.
   */
  readonly producer?: ProducerIdentity;
  /** True since OffsetCommit v9 and TxnOffsetCommit v6, which have GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH besides ILLEGAL_GENERATION. */
  readonly knowsEpochErrors: boolean;
  /** Retention time of the offsets, or -1 for the broker's default. Only OffsetCommit v2 to v4 can set a value. */
  readonly retentionMs: Int64;
  readonly topics: readonly {
    readonly topic: string;
    readonly topicId: Uuid;
    readonly partitions: readonly {
      readonly partition: number;
      readonly offset: Int64;
      readonly leaderEpoch: number;
      readonly metadata: string | null;
    }[];
  }[];
}

/** Errors by topic and partition, in the order of the request. */
export interface PartitionErrors {
  readonly topic: string;
  readonly partitions: readonly { readonly partition: number; readonly error: KafkaErrorName }[];
}

export interface CommitReply {
  /** Error for the whole request. If it is not NONE, nothing was committed and `topics` is empty. */
  readonly error: KafkaErrorName;
  readonly topics: readonly PartitionErrors[];
}

/** Ends a transaction: its offsets take effect, or are dropped. */
export interface EndTransactionCommand {
  readonly kind: "endTransaction";
  readonly requestId: RequestId;
  readonly marker: TransactionMarker;
}

export interface EndTransactionReply {
  readonly error: KafkaErrorName;
}

export interface DeleteGroupsCommand {
  readonly kind: "deleteGroups";
  readonly requestId: RequestId;
  readonly groupIds: readonly string[];
}

export type DeleteGroupsReply = readonly { readonly groupId: string; readonly error: KafkaErrorName }[];

export interface DeleteOffsetsCommand {
  readonly kind: "deleteOffsets";
  readonly requestId: RequestId;
  readonly groupId: string;
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[];
}

export interface DeleteOffsetsReply {
  readonly error: KafkaErrorName;
  readonly topics: readonly PartitionErrors[];
}

export type Command =
  | JoinCommand
  | SyncCommand
  | HeartbeatCommand
  | LeaveCommand
  | CommitCommand
  | EndTransactionCommand
  | DeleteGroupsCommand
  | DeleteOffsetsCommand
  | { readonly kind: "topicsDeleted"; readonly topics: readonly { readonly topic: string; readonly topicId: Uuid }[] }
  /**
   * Lists all existing topics, so that the coordinator can delete the offsets of any other topic. Sent after log replay, because topics may
   * have been deleted while the coordinator was down.
   */
  | { readonly kind: "existingTopics"; readonly topics: ReadonlyMap<string, { readonly topicId: Uuid }> }
  /** Deletes expired offsets and groups. Sent regularly. */
  | { readonly kind: "cleanUp" }
  | ConsumerHeartbeatCommand
  | ShareHeartbeatCommand
  | SharePositionsCommand;

export type Reply =
  | JoinReply
  | SyncReply
  | HeartbeatReply
  | LeaveReply
  | CommitReply
  | EndTransactionReply
  | DeleteGroupsReply
  | DeleteOffsetsReply
  | ConsumerHeartbeatReply
  | SharePositionsReply;

// ── results of reads ───────────────────────────────────────────────────────────────────────────────────────

/** Group states with Kafka's names. `Dead` means that the group is being deleted. */
export type GroupStateName = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Stable" | "Dead";

export interface ListedGroup {
  readonly groupId: string;
  /** Protocol type, or an empty string for a group that only stores offsets. */
  readonly protocolType: string;
  readonly state: GroupStateName | ConsumerGroupStateName;
  readonly type: "classic" | "consumer" | "share";
}

export interface DescribedGroup {
  readonly groupId: string;
  readonly state: GroupStateName;
  readonly protocolType: string;
  /** Protocol that the members have in common. Empty unless the group is stable. */
  readonly protocolName: string;
  readonly members: readonly {
    readonly memberId: string;
    readonly instanceId: string | null;
    readonly clientId: string;
    readonly clientHost: string;
    /** Member's metadata for the common protocol. Empty unless the group is stable. */
    readonly metadata: Uint8Array;
    readonly assignment: Uint8Array;
  }[];
}

export interface CommittedOffset {
  /** Committed offset. Clients may store any integer. */
  readonly offset: Int64;
  /** Leader epoch of the last processed record, or -1 if unknown. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly commitTimestampMs: number;
  /** Expiry time in milliseconds since 1970, or -1 if the broker's retention time applies. */
  readonly expireTimestampMs: Int64;
  /** Topic id, or `ZERO_UUID` if the client sent no topic id. */
  readonly topicId: Uuid;
}

// ── stored records ───────────────────────────────────────────────────────────────────────────────────────────────────

/** Value of a group's record in `__consumer_offsets`. */
export interface StoredGroup {
  readonly protocolType: string;
  readonly generation: number;
  readonly protocolName: string | null;
  readonly leader: string | null;
  readonly stateTimestampMs: number;
  readonly members: readonly {
    readonly memberId: string;
    readonly instanceId: string | null;
    readonly clientId: string;
    readonly clientHost: string;
    /** Rebalance timeout, or -1 in old records: the session timeout then applies. */
    readonly rebalanceTimeoutMs: number;
    readonly sessionTimeoutMs: number;
    readonly subscription: Uint8Array;
    readonly assignment: Uint8Array;
  }[];
}

/** A record of `__consumer_offsets`. A null value is a tombstone. */
export type GroupRecord =
  | {
    readonly kind: "offset";
    readonly groupId: string;
    readonly topic: string;
    readonly partition: number;
    readonly value: CommittedOffset | null;
  }
  | { readonly kind: "group"; readonly groupId: string; readonly value: StoredGroup | null }
  | ConsumerGroupRecord
  | ShareGroupRecord;

/** Records to append together, or the marker of a transaction. */
export interface GroupAppend {
  readonly token: number;
  readonly records: readonly GroupRecord[];
  /** Producer whose transaction the records belong to, or null. */
  readonly producer: ProducerIdentity | null;
  /** Transaction marker to append instead of records, or null. */
  readonly marker: TransactionMarker | null;
}

/** Output of a step. The caller must handle the fields in the order in which they are declared. */
export interface Effects {
  /**
   * Records that the caller must append, or null. Once they are durable, the caller must call `appended(append.token, …)`. Appends must be
   * reported in the order in which they were returned.
   */
  readonly append: GroupAppend | null;
  readonly replies: readonly { readonly requestId: RequestId; readonly reply: Reply }[];
  /** Monotonic time in milliseconds by which the caller must call `tick`. Null if no timer is running. */
  readonly wakeAt: number | null;
}
