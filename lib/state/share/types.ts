/** The state of one share group in one partition. Source: KIP-932, docs/decisions/84_share_groups.md. */
import type { AcknowledgeType } from "../../protocol/mod.ts";

/** Consecutive offsets. Both ends are included. */
export interface Span {
  readonly first: number;
  readonly last: number;
}

/** The index of each state is its code in the stored form. `rejected` and `exhausted` records wait for the dead-letter topic. */
export const RECORD_STATES = ["available", "delayed", "rejected", "exhausted", "acquired"] as const;
export type RecordState = typeof RECORD_STATES[number];

/** Unfinished records that have the same state. */
export interface RecordRange extends Span {
  readonly state: RecordState;
  /** Number of deliveries so far, including the current one. */
  readonly deliveries: number;
  /** Member that holds the lock. Empty unless the records are acquired. */
  readonly owner: string;
  /** End of the lock in monotonic milliseconds, or end of the delay in milliseconds since 1970. 0 in other states. */
  readonly until: number;
}

/** The durable part of a window, from which a new leader continues. */
export interface StoredWindow {
  /** First offset that the group has not reached. */
  readonly endOffset: number;
  /** Leader epoch of the record before `endOffset`, or -1 if it is unknown. */
  readonly leaderEpoch: number;
  /** Ascending and below `endOffset`. None is acquired. All other records below `endOffset` are finished. */
  readonly ranges: readonly RecordRange[];
}

/** The settings of a group that the window needs. See `ShareGroupConfig`. */
export interface DeliveryRules {
  readonly lockMs: number;
  readonly deliveriesMax: number;
  readonly locksMax: number;
  readonly waitingMax: number;
  readonly backoffMs: number;
  readonly backoffMaxMs: number;
  readonly deadLetterTopic: string | null;
}

export interface Acknowledgement extends Span {
  /** `undelivered` is the broker's own type for records that it has acquired but not sent. It takes the delivery back. */
  readonly type: AcknowledgeType | "undelivered";
}

export interface AcquiredRange {
  readonly firstOffset: number;
  lastOffset: number;
  readonly deliveryCount: number;
}

/** The limits of one fetch in one partition, and the records that it has acquired so far. */
export interface Claim {
  readonly owner: string;
  /** Number of records that are still wanted. Without `isRecordLimit`, the rest of a batch can make it negative. */
  wanted: number;
  readonly isRecordLimit: boolean;
  /** True if no further record may be added, not even from the same batch. */
  isClosed: boolean;
  readonly acquired: AcquiredRange[];
}

/** Numbers of records, by outcome. */
export type DeliveryCounts = Record<"delivered" | "accepted" | "released" | "rejected" | "expired" | "deadLettered", number>;

/** The unfinished records of a partition. Offsets count as records. */
export interface Backlog {
  /** Offset of the first unfinished record, or the end of the partition. */
  readonly startOffset: number;
  /** Records that can be delivered now, and those that the group has not reached. */
  readonly waiting: number;
  readonly inProgress: number;
  /** Records that wait for a retry or for their timestamp. */
  readonly delayed: number;
  /** Records that wait until they are written to the dead-letter topic. */
  readonly pendingDeadLetters: number;
  /** First record that is waiting or in progress, or -1. */
  readonly oldestOffset: number;
}
