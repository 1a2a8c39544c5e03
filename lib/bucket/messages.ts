/** The requests between the nodes, and their replies. The controller sends most of them to the leaders of partitions. All are JSON. */
import type { Uuid } from "../protocol/mod.ts";
import type { UploadedLog } from "../replication/types.ts";
import type { Anchor, Chunk, ChunkSummary, IndexedChunk, Pack, PartitionKey, RestoredEnds } from "./catalog/types.ts";
import type { BucketHealth, BucketStatus, FenceReason, TopicToRestore, Verification } from "./types.ts";

/** The state of a log on its leader, which knows its high watermark. */
export interface LogState extends PartitionKey {
  readonly leaderEpoch: number;
  readonly startOffset: number;
  readonly localStartOffset: number;
  /** The leader epoch of the last record, or -1. */
  readonly lastEpoch: number;
  /** Set while the leader restores the log. A tiered one learns its real start only at the end of that. */
  readonly isFilling?: true;
  /** Present while the log must catch up with the bucket. */
  readonly openTransactionCount?: number;
  readonly stableOffset: number;
  readonly highWatermark: number;
  /** The high watermark before the survey has waited for open transactions. */
  readonly awaitedOffset: number;
  readonly endOffset: number;
  readonly cleanedTo: number;
  readonly purgeOffset: number;
  /** Present if the topic uses tiered storage, or should. */
  readonly tiering?: TieringRules;
}

/** The settings of a tiered topic on its leader. A limit of -1 is none. */
export interface TieringRules {
  readonly isEnabled: boolean;
  readonly isEnding: boolean;
  /** Whether the log start is about to change. A deletion that has begun before tiering was enabled is not in the metadata. */
  readonly isDeleting: boolean;
  readonly retentionMs: number;
  readonly retentionBytes: number;
  /** The time until retention begins, if the leader has just started. */
  readonly noticeMs?: number;
  /** How long an expired record may stay because its chunk has newer ones. */
  readonly delayMs: number;
  /** Smaller chunks are merged. */
  readonly chunkBytes: number;
}

/** Asks for the chunks that have offsets from `from` to `end`. */
export interface ChunkQuery extends PartitionKey, OffsetRange {
  /** Leaves out the chunks that have only older records. Above 2^53, both times are rounded for this. */
  readonly sinceMs: number;
  /** Asks only for the chunks that may have the latest time, instead of the first ones. */
  readonly isLargest: boolean;
}

export interface OffsetRange {
  readonly from: number;
  readonly end: number;
}

export interface UploadJob extends PartitionKey {
  readonly leaderEpoch: number;
  /** Compared with the log first. */
  readonly anchor: Anchor | null;
  /** In ascending order. May be empty. */
  readonly ranges: readonly OffsetRange[];
  /** Whether an operator has given up the records that neither the disk nor the bucket has. */
  readonly skipsLost: boolean;
  /** Whether the chunks share no pack with those of other jobs. */
  readonly hasOwnPacks: boolean;
}

export interface UploadResult extends PartitionKey {
  /** Null if the anchor was not compared. */
  continuesCopy: boolean | null;
  /** The log start, if it has passed an offset that was to be read. Otherwise 0. */
  startOffset: number;
  /** `Partition.compactingTo` after the last chunk was read. */
  compactingTo: number;
  /** The stored chunks in order, each with its last batch. They may end before the ranges do. */
  readonly chunks: { readonly chunk: Chunk; readonly anchor: Anchor | null }[];
  problem: string | null;
  /** Set if the problem is one that `skipsLost` overcomes. */
  hasLostRecords?: true;
}

export interface Uploaded {
  readonly packs: readonly Pack[];
  readonly results: readonly UploadResult[];
  /** Whether the time has ended before the jobs. */
  readonly hasBacklog: boolean;
  /** Why a pack could not be stored, or null. */
  readonly problem: string | null;
}

/** A part of the restore of a partition: appends a chunk, or without one only a gap, and so fills the log up to `endOffset`. */
export interface FillPiece extends PartitionKey {
  /** The log must end here or later. */
  readonly after: number;
  readonly chunk: Chunk | null;
  readonly endOffset: number;
  /** The log start afterward. */
  readonly startOffset: number;
}

export interface FillFailure {
  readonly topicId: Uuid;
  readonly problem: string;
  /** `failed`: a retry may succeed. `damaged`: a chunk cannot be read. `skipped`: such a chunk was left out. */
  readonly kind: "failed" | "damaged" | "skipped";
}

/** What all nodes learn from the controller after each round. */
export interface Report {
  readonly problem: string | null;
  /** See `BucketHealth`. */
  readonly readProblem?: string | null;
  /** Null if the controller cannot read the bucket. */
  readonly counts: Pick<BucketHealth, "damagedObjectCount" | "lostTopicCount" | "lackingTopicCount" | "strayObjectCount"> | null;
  readonly isFenced: boolean;
  readonly fenceReason?: FenceReason;
  /** Null if the controller has seen no complete copy. A report can arrive late, so other nodes ask for `age` if they can. */
  readonly ageMs: number | null;
}

/** The request and the reply of each operation. */
export interface Operations {
  /** Waits up to `waitMs` for the transactions that are open now. Null stands for all topics. */
  survey(request: { readonly topicIds: readonly Uuid[] | null; readonly waitMs: number }): Promise<readonly LogState[]>;
  /** Begins no new pack after `budgetMs`. */
  upload(request: { readonly manifestNumber: number; readonly jobs: readonly UploadJob[]; readonly budgetMs: number }): Promise<Uploaded>;
  /** The chunks of each step are in one pack. Begins no new step after `budgetMs`. */
  fill(request: {
    readonly steps: readonly (readonly FillPiece[])[];
    /** Group offsets are moved back to these. Empty unless the whole cluster is restored. */
    readonly restoredEnds: readonly RestoredEnds[];
    readonly skipsDamaged: boolean;
    readonly budgetMs: number;
  }): Promise<readonly FillFailure[]>;
  /** Lets the replicas on a node delete records that are in a manifest. */
  evict(request: readonly (PartitionKey & UploadedLog)[]): Promise<null>;
  /** Asks the controller for a round, because a disk is short of space. */
  hurry(request: null): Promise<null>;
  /** Returns some chunks in the order of their offsets. */
  locate(request: ChunkQuery): Promise<readonly IndexedChunk[]>;
  epochs(request: PartitionKey): Promise<Pick<ChunkSummary, "epochs"> & { readonly endOffset: number }>;
  /** Tells the controller that a reader has found a damaged pack. */
  damaged(request: { readonly pack: string }): Promise<null>;
  /** Returns the time in a manifest, or null if the node does not find it. Needs version level 7. */
  look(request: { readonly number: number }): Promise<number | null>;
  /** Returns the age of the copy, or null if the node has seen no complete one. Needs version level 7. */
  age(request: null): Promise<number | null>;
  report(request: Report): Promise<null>;
  status(request: null): Promise<BucketStatus>;
  verify(request: null): Promise<Verification>;
  restoreTopic(request: TopicToRestore): Promise<null>;
  confirm(request: { readonly topic: string | null }): Promise<null>;
  takeOver(request: null): Promise<null>;
}

export type RequestOf<Name extends keyof Operations> = Parameters<Operations[Name]>[0];
export type ReplyOf<Name extends keyof Operations> = Awaited<ReturnType<Operations[Name]>>;
