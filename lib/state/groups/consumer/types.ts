/**
 * Commands, replies, records and read results of consumer groups that use the protocol of KIP-848. Here, "consumer group" always means such
 * a group, and "classic group" a group of the older protocol.
 */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import type { Uuid } from "../../../protocol/ids.ts";
import type { Int64 } from "../../../protocol/int64.ts";
import type { MemberProtocol, RequestId } from "../shared_types.ts";
import type { MemberAssignment } from "./assignment.ts";
import type { PartitionList, Partitions } from "./partitions.ts";

/** The topics of the cluster at the time of a command. */
export interface Topics {
  /** Version of the topic metadata. It changes whenever any topic changes, so a group can skip its checks while the version is the same. */
  readonly version: number;
  readonly byName: ReadonlyMap<string, { readonly topicId: Uuid; readonly partitions: { readonly length: number } }>;
  /** Returns null if the topic does not exist. */
  nameOf(topicId: Uuid): string | null;
  /** Returns the sorted names of all topics whose entire name matches `regex`. Returns null if `regex` is invalid. */
  matching(regex: string): readonly string[] | null;
}

export const ASSIGNOR_NAMES = ["uniform", "range"] as const;
export type AssignorName = typeof ASSIGNOR_NAMES[number];
export const isAssignorName = (name: string): name is AssignorName => (ASSIGNOR_NAMES as readonly string[]).includes(name);

/** Effective settings of one consumer group. Values that are set for the group override those of the broker. */
export interface ConsumerGroupSettings {
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  /** Shortest time between two target assignments: `group.consumer.assignment.interval.ms`. */
  readonly assignmentIntervalMs: number;
  /** Maximum number of members: `group.consumer.max.size`. */
  readonly maxSize: number;
  /** Assignor to use if no member of the group requests one. */
  readonly defaultAssignor: AssignorName;
  /** Which groups may change their protocol while they have members: `group.consumer.migration.policy`. */
  readonly migration: { readonly upgrade: boolean; readonly downgrade: boolean };
}

/** A ConsumerGroupHeartbeat request, which a member sends to join, stay in or leave a group. A null field means "same as before". */
export interface ConsumerHeartbeatCommand {
  readonly kind: "consumerHeartbeat";
  readonly requestId: RequestId;
  readonly groupId: string;
  readonly memberId: string;
  /** The member's current epoch, or one of three special values: 0 to join, `LEAVE` or `LEAVE_TEMPORARILY`. */
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  /** Rebalance timeout, or -1 if it has not changed. */
  readonly rebalanceTimeoutMs: number;
  readonly topicNames: readonly string[] | null;
  readonly topicRegex: string | null;
  readonly assignor: AssignorName | null;
  /** Partitions that the member owns at the moment. */
  readonly owned: PartitionList | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly clusterTopics: Topics;
}

/** Member epoch of a member that leaves. */
export const LEAVE = -1;
/** Member epoch of a static member that leaves and will return. It keeps its partitions until its session expires. */
export const LEAVE_TEMPORARILY = -2;

export interface ConsumerHeartbeatReply {
  readonly error: KafkaErrorName;
  readonly message: string | null;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  /** The member's complete new assignment, or null if the assignment has not changed. */
  readonly partitions: PartitionList | null;
}

// ── stored records ─────────────────────────────────────────────────────────────────────────────────────────

export interface StoredMember {
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly topicNames: readonly string[];
  readonly topicRegex: string;
  readonly rebalanceTimeoutMs: number;
  readonly assignor: string | null;
  /** Set while the member uses the classic protocol. */
  readonly classic: ClassicMember | null;
}

export interface ClassicMember {
  readonly sessionTimeoutMs: number;
  /** Supported protocols in the member's order of preference. */
  readonly protocols: readonly MemberProtocol[];
}

export interface StoredRegex {
  readonly topics: readonly string[];
  /** Value of `Topics.version` when the regular expression was resolved to `topics`. */
  readonly version: number;
  readonly timestampMs: number;
}

/** A record of a consumer group in `__consumer_offsets`. A null value is a tombstone. */
export type ConsumerGroupRecord =
  | {
    readonly kind: "consumerGroup";
    readonly groupId: string;
    readonly value: { readonly epoch: number; readonly metadataHash: Int64 } | null;
  }
  | { readonly kind: "consumerMember"; readonly groupId: string; readonly memberId: string; readonly value: StoredMember | null }
  | { readonly kind: "consumerRegex"; readonly groupId: string; readonly regex: string; readonly value: StoredRegex | null }
  | {
    readonly kind: "consumerTarget";
    readonly groupId: string;
    readonly value: { readonly epoch: number; readonly timestampMs: number } | null;
  }
  | { readonly kind: "consumerTargetMember"; readonly groupId: string; readonly memberId: string; readonly value: Partitions | null }
  | { readonly kind: "consumerAssignment"; readonly groupId: string; readonly memberId: string; readonly value: MemberAssignment | null };

// ── results of reads ───────────────────────────────────────────────────────────────────────────────────────

/** Group states with Kafka's names. `Assigning`: the next target assignment is not computed yet. `Dead`: the group is being deleted. */
export type ConsumerGroupStateName = "Empty" | "Assigning" | "Reconciling" | "Stable" | "Dead";

export interface DescribedConsumerGroup {
  readonly groupId: string;
  readonly state: ConsumerGroupStateName;
  readonly epoch: number;
  readonly targetEpoch: number;
  readonly assignor: AssignorName;
  readonly members: readonly (StoredMember & {
    readonly memberId: string;
    readonly epoch: number;
    readonly assignment: PartitionList;
    readonly target: PartitionList;
  })[];
}
