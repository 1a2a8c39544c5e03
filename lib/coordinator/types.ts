/** The interface of the group coordinator. Source: KIP-62 and its successors. */
import type { Deadline } from "../io/deadline.ts";
import type { KafkaErrorName } from "../protocol/errors.ts";
import type { NodeId, Uuid } from "../protocol/ids.ts";
import type { TransactionMarker } from "../protocol/records/mod.ts";
import type {
  CommitCommand,
  CommitReply,
  CommittedOffset,
  ConsumerGroupStateName,
  ConsumerHeartbeatCommand,
  ConsumerHeartbeatReply,
  DeleteGroupsReply,
  DeleteOffsetsCommand,
  DeleteOffsetsReply,
  DescribedConsumerGroup,
  DescribedGroup,
  DescribedShareGroup,
  GroupSettings,
  GroupStateName,
  HeartbeatCommand,
  HeartbeatReply,
  JoinCommand,
  JoinReply,
  LeaveCommand,
  LeaveReply,
  ListedGroup,
  PositionChange,
  ShareHeartbeatCommand,
  SharePositionsReply,
  ShareProgress,
  SyncCommand,
  SyncReply,
} from "../state/groups/mod.ts";

export interface CoordinatorSettings extends GroupSettings {
  /** `offsets.topic.num.partitions`, used when the topic is created. */
  readonly offsetsTopicPartitions: number;
  /** `offsets.topic.replication.factor`, limited to the number of brokers. */
  readonly offsetsTopicReplicationFactor: number;
  /** `offsets.topic.segment.bytes` */
  readonly offsetsTopicSegmentBytes: number;
  /** `offsets.retention.check.interval.ms` */
  readonly offsetsRetentionCheckIntervalMs: number;
  /** `offsets.load.buffer.size`: maximum size of each read while a partition is loading. */
  readonly offsetsLoadBufferBytes: number;
}

/** A command without the fields that the coordinator adds. */
export type CommandInput<C> = Omit<C, "kind" | "requestId" | "newMemberId" | "clusterTopics">;

export interface FetchedOffset {
  readonly partition: number;
  /** Null if there is no committed offset. */
  readonly committed: CommittedOffset | null;
  /**
   * Whether an open transaction has written an offset that may soon replace `committed`. Always false unless the request has
   * `requireStable`.
   */
  readonly isUndecided: boolean;
}

/** Committed offsets of one group. */
export interface FetchedOffsets {
  /** Error for the whole group. If it is not NONE, `topics` is empty. */
  readonly error: KafkaErrorName;
  readonly topics: readonly {
    readonly topic: string;
    readonly partitions: readonly FetchedOffset[];
  }[];
}

/** State of a group when a rebalance has ended. */
export interface RebalancedGroup {
  readonly groupId: string;
  readonly generation: number;
  /** `consumer`, or an empty string for a group that only stores offsets. */
  readonly protocolType: string;
  /** Protocol that the group uses. For consumers, the assignment strategy, such as `range`. Null in an empty group. */
  readonly protocolName: string | null;
  /** Ids of all members. Empty if all members have left. */
  readonly members: readonly string[];
}

/** A partition's leader that may no longer write the position of a share group, because that was reset or deleted. */
export interface FencedWriter {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly writer: Uuid;
}

/** Current state of the group coordinator, for metrics. */
export interface GroupStats {
  /** Partitions of `__consumer_offsets` led by this node that are still loading. */
  readonly loading: number;
  readonly active: number;
  /** Why the last attempt to load a partition has failed, by partition. */
  readonly loadFailures: ReadonlyMap<number, string>;
  readonly groups: ReadonlyMap<GroupStateName | ConsumerGroupStateName, number>;
  /** Requests that wait for a reply, for example members during a rebalance and pending writes. */
  readonly waiting: number;
  /** Number of rebalances that have ended since the node started. */
  readonly rebalances: number;
}

/** A reply or a promise for it. Most replies are available at once, and returning them directly saves a promise and a timer. */
export type Awaitable<Reply> = Reply | Promise<Reply>;

/** The group coordinator. Methods report errors in their results and reject only on internal failures. */
export interface GroupCoordinator {
  /** Returns the partition of `__consumer_offsets` that stores the group. */
  partitionFor(groupId: string): number;
  /** Creates `__consumer_offsets` if necessary. Returns NONE if it exists. */
  ensureTopic(deadline: Deadline): Promise<KafkaErrorName>;
  /** Returns the node that coordinates the group. Creates `__consumer_offsets` if necessary. */
  locate(groupId: string, deadline: Deadline): Promise<{ readonly error: KafkaErrorName; readonly nodeId: NodeId | null }>;

  /** Joins the group and waits for its rebalance. */
  join(request: CommandInput<JoinCommand>, deadline: Deadline, maySee?: MaySee): Awaitable<JoinReply>;
  /** Sends the assignment if this member is the group leader. Resolves with the member's own part of the assignment. */
  sync(request: CommandInput<SyncCommand>, deadline: Deadline): Awaitable<SyncReply>;
  heartbeat(request: CommandInput<HeartbeatCommand>, deadline: Deadline, maySee?: MaySee): Awaitable<HeartbeatReply>;
  leave(request: CommandInput<LeaveCommand>, deadline: Deadline): Awaitable<LeaveReply>;
  /** Handles a ConsumerGroupHeartbeat request, which members also use to join and leave the group (KIP-848). */
  consumerHeartbeat(
    request: CommandInput<ConsumerHeartbeatCommand>,
    deadline: Deadline,
    maySee?: MaySee,
  ): Awaitable<ConsumerHeartbeatReply>;
  /** Handles a ShareGroupHeartbeat request (KIP-932). */
  shareHeartbeat(request: CommandInput<ShareHeartbeatCommand>, deadline: Deadline): Awaitable<ConsumerHeartbeatReply>;
  /** Changes the positions of a share group, and waits until that is durable. After REQUEST_TIMED_OUT, the outcome is unknown. */
  changeSharePositions(groupId: string, change: PositionChange, deadline: Deadline): Awaitable<SharePositionsReply>;
  /**
   * Commits offsets and waits until they are durable. A client outside the group (generation -1) can commit only while the group is empty.
   */
  commit(request: CommandInput<CommitCommand>, deadline: Deadline): Awaitable<CommitReply>;
  /**
   * Writes a transaction marker to a partition of `__consumer_offsets`. A commit marker makes the transaction's offsets take effect, and an
   * abort marker discards them. Resolves with NONE once the marker is replicated, or with an error.
   */
  endTransaction(partition: number, marker: TransactionMarker, deadline: Deadline): Promise<KafkaErrorName>;
  /**
   * Returns committed offsets.
   * @param topics null for all topics.
   * @param requireStable if true, first waits for pending commits, and sets `isUndecided` on offsets that an open transaction may still
   *   change (KIP-447).
   */
  fetch(
    groupId: string,
    topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null,
    requireStable: boolean,
    deadline: Deadline,
  ): Promise<FetchedOffsets>;
  deleteGroups(groupIds: readonly string[], deadline: Deadline): Promise<DeleteGroupsReply>;
  deleteOffsets(request: CommandInput<DeleteOffsetsCommand>, deadline: Deadline): Awaitable<DeleteOffsetsReply>;

  /** Returns the groups of this node, or a retriable error if some are not loaded. */
  list(): { readonly error: KafkaErrorName; readonly groups: readonly ListedGroup[] };
  /** Returns the groups of this node that are loaded, even if others are not. */
  listLoaded(): readonly ListedGroup[];
  /** Describes a classic group. If there is none with this id, returns `group: null` and error NONE. */
  describe(groupId: string): { readonly error: KafkaErrorName; readonly group: DescribedGroup | null };
  /** Describes a consumer group (KIP-848). If there is none with this id, returns `group: null` and error NONE. */
  describeConsumerGroup(groupId: string): { readonly error: KafkaErrorName; readonly group: DescribedConsumerGroup | null };
  /** Describes a share group. If there is none with this id, returns `group: null` and error NONE. */
  describeShareGroup(groupId: string): { readonly error: KafkaErrorName; readonly group: DescribedShareGroup | null };
  /** Returns the positions of a share group. If there is none with this id, returns `progress: null` and error NONE. */
  shareProgress(groupId: string): { readonly error: KafkaErrorName; readonly progress: ShareProgress | null };
  /**
   * Validates the member id and epoch of an OffsetFetch request. Returns an error if either is outdated. Classic groups always pass.
   * @param memberId null if the client is not a member.
   */
  refuseFetch(groupId: string, memberId: string | null, memberEpoch: number): KafkaErrorName;
  stats(): GroupStats;
  /** Calls `listener` when the end of a rebalance is durable. */
  onRebalanced(listener: (group: RebalancedGroup) => void): { cancel(): void };
  /** Sets the listener that is called when the reset or deletion of positions is durable, before the administrator gets the reply. */
  onSharesFenced(listener: (fenced: readonly FencedWriter[]) => void): void;
}

/** Returns whether the client may see a topic. A request that resolves the regular expressions of a group uses only such topics. */
export type MaySee = (topic: string) => boolean;
