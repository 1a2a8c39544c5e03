/** The input and the result of the planner. */
import type { NodeId, Uuid } from "../../protocol/mod.ts";
import type { BrokerImage, TopicImage } from "../metadata/image.ts";

export interface DiskUsage {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

/** The planner runs in steps, so nothing in its input may change meanwhile. */
export interface BalanceInput {
  readonly brokers: readonly BrokerImage[];
  readonly topics: readonly TopicImage[];
  readonly leaving: ReadonlySet<NodeId>;
  /** Topics that move only if a node leaves or is gone. */
  readonly pinned: ReadonlySet<Uuid>;
  /** Brokers that have been fenced for longer than a restart takes. */
  readonly down: ReadonlySet<NodeId>;
  /** Brokers that have been fenced for so long that their replicas are rebuilt elsewhere. */
  readonly gone: ReadonlySet<NodeId>;
  /** The disks of the brokers that have answered. No other broker gets a replica. */
  readonly disks: ReadonlyMap<NodeId, DiskUsage>;
  /** Size in bytes of the largest replica, by topic name and partition. */
  readonly sizes: ReadonlyMap<string, readonly (number | undefined)[]>;
  /** Whether to even out racks, replicas, bytes and leaders. Leaving and gone brokers are emptied in any case. */
  readonly evensOut: boolean;
  /** Number of replicas that one broker copies at a time. Small replicas count as a fraction. */
  readonly copiesMax: number;
  /** Number of moves after which the plan ends. */
  readonly movesMax: number;
  /** Difference in bytes between two brokers that is never worth a move. */
  readonly slackBytes: number;
  /** Free space below which a broker rejects writes, if it is configured. Otherwise 0. */
  readonly freeBytesMin: number;
}

/** The reasons for a move, with the most urgent one first. */
export const MOVE_REASONS = ["leaving", "gone", "racks", "replicas", "bytes", "leaders"] as const;
export type MoveReason = (typeof MOVE_REASONS)[number];

export interface PlannedMove {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  /** The partition epoch on which the plan is based. */
  readonly partitionEpoch: number;
  readonly from: readonly NodeId[];
  /** The new replicas, with the preferred leader first. */
  readonly to: readonly NodeId[];
  /** Bytes to copy. */
  readonly bytes: number;
  readonly reason: MoveReason;
}

/** The reason why replicas cannot be taken from a leaving or gone node. The message says what to do. */
export interface Obstacle {
  readonly node: NodeId;
  readonly message: string;
}

export interface BalancePlan {
  /** At most one move for each partition, with the most urgent one first. */
  readonly moves: readonly PlannedMove[];
  /** False if a limit has ended the plan, so that further moves will follow. */
  readonly isComplete: boolean;
  /** Whether nothing was evened out because a broker is down or has not answered. */
  readonly isOutage: boolean;
  /** Whether a disk lacks room, or a running broker has not described its disk. Both can end without a change of the metadata. */
  readonly waitsForDisk: boolean;
  readonly obstacles: readonly Obstacle[];
  /** Number of partitions that were already moving. */
  readonly runningCount: number;
}

/** A computation that yields between its steps. No step takes long. */
export type Steps<Result = void> = Generator<void, Result, void>;
