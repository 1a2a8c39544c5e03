/** Commands, replies and records of share groups. Source: KIP-932, docs/decisions/84_share_groups.md. */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import type { Uuid } from "../../../protocol/ids.ts";
import type { Topics } from "../consumer/types.ts";
import type { RequestId } from "../shared_types.ts";

export interface ShareGroupSettings {
  readonly maxSize: number;
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
}

/** A topic that a group has begun to read. */
export interface SharedTopic {
  readonly topicId: Uuid;
  /** Number of partitions at that time. The group reads later partitions from their beginning. */
  readonly partitionCount: number;
}

/** The progress of a group in one partition. */
export interface SharePosition {
  readonly topicId: Uuid;
  readonly partition: number;
  /** See `state/share/stored_window.ts`. */
  readonly window: Uint8Array;
}

export interface StoredPosition {
  /** Random id of the leader that opened the position. Writes with another id are refused. `ZERO_UUID` refuses all writes. */
  readonly writer: Uuid;
  /** Number of the writer's latest write. */
  readonly sequence: number;
  readonly window: Uint8Array;
}

export interface StoredShareMember {
  /** Epoch of the group when the record was written. */
  readonly groupEpoch: number;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  /** Sorted. */
  readonly topicNames: readonly string[];
}

/** A null value is a tombstone. */
export type ShareGroupRecord =
  | { readonly kind: "shareGroup"; readonly groupId: string; readonly value: { readonly topics: readonly SharedTopic[] } | null }
  | { readonly kind: "shareMember"; readonly groupId: string; readonly memberId: string; readonly value: StoredShareMember | null }
  | {
    readonly kind: "sharePosition";
    readonly groupId: string;
    readonly topicId: Uuid;
    readonly partition: number;
    readonly value: StoredPosition | null;
    /** The writer whose position an administrator replaces or deletes with this record. Not stored. */
    readonly fences?: Uuid | undefined;
  };

export interface ShareHeartbeatCommand {
  readonly kind: "shareHeartbeat";
  readonly requestId: RequestId;
  readonly groupId: string;
  readonly memberId: string;
  /** 0 to join, -1 to leave. */
  readonly memberEpoch: number;
  /** Null if unchanged. */
  readonly rackId: string | null;
  readonly topicNames: readonly string[] | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly clusterTopics: Topics;
}

export type PositionChange =
  /** Creates the group and the positions unless they exist. */
  | { readonly change: "initialize"; readonly topics: readonly SharedTopic[]; readonly positions: readonly SharePosition[] }
  /** Creates the group unless it exists, and replaces the positions. Needs a group without members. */
  | { readonly change: "reset"; readonly topics: readonly SharedTopic[]; readonly positions: readonly SharePosition[] }
  /** Deletes all positions in the topics. Needs a group without members. */
  | { readonly change: "delete"; readonly topicIds: readonly Uuid[] }
  /** Makes `writer` the only one that may write the position, and returns its window. */
  | { readonly change: "open"; readonly topicId: Uuid; readonly partition: number; readonly writer: Uuid }
  /** Replaces the window. Without a window, only checks the writer. Fails with FENCED_STATE_EPOCH for any other than the latest writer. */
  | {
    readonly change: "write";
    readonly topicId: Uuid;
    readonly partition: number;
    readonly writer: Uuid;
    readonly sequence: number;
    readonly window: Uint8Array | null;
  };

export type SharePositionsCommand =
  & { readonly kind: "sharePositions"; readonly requestId: RequestId; readonly groupId: string }
  & PositionChange;

/** Sent when the change is durable. */
export interface SharePositionsReply {
  readonly error: KafkaErrorName;
  readonly message: string | null;
  /** Set in the reply to `open`. */
  readonly window?: Uint8Array;
}

export type ShareAssignment = readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[];

export interface DescribedShareGroup {
  readonly groupId: string;
  readonly state: "Empty" | "Stable";
  readonly epoch: number;
  readonly members:
    readonly (StoredShareMember & { readonly memberId: string; readonly epoch: number; readonly assignment: ShareAssignment })[];
}

/** The durable progress of a group. */
export interface ShareProgress {
  readonly topics: readonly SharedTopic[];
  /** Returns the window of a partition, or null if the group has no position there. */
  windowOf(topicId: Uuid, partition: number): Uint8Array | null;
}
