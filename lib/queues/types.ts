/** The operations of share groups. The Kafka handlers and the HTTP API use them. Source: docs/decisions/84_share_groups.md. */
import type { OperationCall, Outcome } from "../broker/mod.ts";
import type { ShareGroupConfig } from "../config/mod.ts";
import type { Deadline } from "../io/mod.ts";
import type { Chunks, Uuid } from "../protocol/mod.ts";
import type { Result, TopicImage } from "../state/mod.ts";
import type { Acknowledgement, AcquiredRange, Backlog, DeliveryCounts, StoredWindow } from "../state/share/mod.ts";

export interface PartitionId {
  readonly topicId: Uuid;
  readonly partition: number;
}

export interface InGroup {
  readonly groupId: string;
  /** Whether to use the partitions that other nodes lead. Otherwise they get NOT_LEADER_OR_FOLLOWER. */
  readonly forwards: boolean;
}

export interface Receive extends InGroup {
  /** Owner of the locks. It need not have joined the group. */
  readonly memberId: string;
  readonly partitions: readonly PartitionId[];
  readonly maxRecords: number;
  /** If false, the last batch is acquired to its end, even beyond `maxRecords`. */
  readonly isRecordLimit: boolean;
  /** The first batch may exceed it. */
  readonly maxBytes: number;
  readonly waitMs: number;
}

export interface Received extends PartitionId, Outcome {
  /** Whole batches, none of them aborted. They can have other records too. An acquired offset without a record needs the type `gap`. */
  readonly records: Chunks;
  readonly acquired: readonly Readonly<AcquiredRange>[];
}

export interface Acknowledge extends PartitionId {
  readonly memberId: string;
  /** Ascending and disjoint. All of them take effect, or none. */
  readonly acknowledgements: readonly Acknowledgement[];
}

export interface PartitionProgress extends PartitionId {
  readonly topic: string;
  /** The durable state. */
  readonly window: StoredWindow;
  /** The leader will drop the window from this offset on, because an election has lost the records. */
  readonly keptEnd: number;
  /** Null if the leader of the partition does not respond. */
  readonly backlog: Backlog | null;
}

/** A partition of this node whose dead letters cannot be written. */
export interface BlockedDeadLetters {
  readonly groupId: string;
  readonly topic: string;
  readonly partition: number;
  readonly records: number;
  /** Says what to do. */
  readonly problem: string;
}

export interface ShareStats {
  /** Pairs of a group and a partition that this node has in memory. */
  readonly openPartitions: number;
  /** For the partitions that this node leads, since its start. */
  readonly counts: Readonly<DeliveryCounts>;
  readonly blocked: readonly BlockedDeadLetters[];
  /** The partitions that hold up newer records, because too many wait. */
  readonly full: readonly Pick<BlockedDeadLetters, "groupId" | "topic" | "partition">[];
}

/** No method checks permissions or quotas. */
export interface ShareGroups {
  /** Returns why the cluster cannot use share groups, or null. Check this before any other operation. */
  refusal(): Outcome | null;
  configOf(groupId: string): ShareGroupConfig;
  /** Returns the dead-letter topic of a group, null if it has none, or why the topic cannot be used. */
  deadLetterTopicOf(groupId: string): Result<TopicImage | null>;

  // ── on any node ──
  /**
   * Acquires records, and waits up to `waitMs` for the first one. Creates the group and its positions if necessary.
   * @returns the partitions that have records or an error.
   */
  receive(request: Receive, call: OperationCall): Promise<readonly Received[]>;
  /**
   * Resolves when the acknowledgements are durable, with one outcome for each. INVALID_RECORD_STATE means that the member does not hold a
   * record, and nothing has changed. After other errors, the outcome is unknown.
   */
  acknowledge(group: InGroup, partitions: readonly Acknowledge[], deadline: Deadline): Promise<readonly Outcome[]>;
  /** Releases all records that a member holds in these partitions. Where that fails, the locks expire. */
  releaseAll(groupId: string, memberId: string, partitions: readonly PartitionId[]): Promise<void>;

  // ── on the coordinator of the group ──
  /** Gives the group a position in all partitions of the topics, by `share.auto.offset.reset`. Skips those whose leader does not respond. */
  initialize(groupId: string, topicIds: readonly Uuid[]): Promise<Outcome>;
  /** Returns the partitions in which the group has a position. Null if there is no such share group. */
  progress(groupId: string, deadline: Deadline): Promise<Result<readonly PartitionProgress[] | null>>;
  /** Replaces positions of a group without members, and creates it if necessary. The partitions must exist. */
  reset(groupId: string, positions: readonly (PartitionId & { readonly window: StoredWindow })[], deadline: Deadline): Promise<Outcome>;

  stats(): ShareStats;
}
