/**
 * The interface of the storage module: a log per partition and a store for Raft. Both share one write-ahead log (WAL) with group commit.
 *
 * A write takes three steps. `append` assigns offsets synchronously, in call order, and adds the batch to the next group commit. The group
 * commit writes all its entries to the WAL with a single write and a single fdatasync. Then `durableEndOffset` advances and the callers are
 * notified. No record is readable or acknowledged before it is durable (principle 3 in docs/internals/architecture.md).
 */
import type { Deadline } from "../io/deadline.ts";
import type { BufferRef } from "../io/buffers.ts";
import type { NodeId, TopicIdPartition, Uuid } from "../protocol/ids.ts";
import type { Int64 } from "../protocol/int64.ts";
import type { AbortedOffsets, TransactionMarker } from "../protocol/records/mod.ts";
import type { Entry, HardState, SnapshotMeta } from "../raft/types.ts";
import type { HistogramCounts } from "../telemetry/mod.ts";

export type { TransactionMarker };

/** Effective settings of one log. Topic settings override broker settings, which override Kafka's defaults. Can change at runtime. */
export interface LogSettings {
  readonly segmentBytes: number;
  readonly segmentMs: number;
  /** -1 means no limit. */
  readonly retentionBytes: number;
  /** -1 means no limit. */
  readonly retentionMs: number;
  readonly indexIntervalBytes: number;
  readonly cleanupPolicy: { readonly delete: boolean; readonly compact: boolean };
  readonly minCompactionLagMs: number;
  readonly maxCompactionLagMs: number;
  readonly minCleanableDirtyRatio: number;
  readonly deleteRetentionMs: number;
  /** Whether compaction must keep tombstones and transaction markers even after `deleteRetentionMs`, because another replica needs them. */
  readonly keepsTombstones?: boolean;
  /** Whether compaction must wait. */
  readonly keepsDuplicates?: boolean;
  readonly fileDeleteDelayMs: number;
  /**
   * Set for tiered storage. Storage then ignores `retentionBytes` and `retentionMs`, and deletes only what `PartitionLog.tier` allows.
   * A limit of -1 is none. With `yieldsSpace`, records also leave when the disk is short of space.
   */
  readonly localRetention?: { readonly ms: number; readonly bytes: number; readonly yieldsSpace: boolean };
}

export interface EpochEnd {
  /** Leader epoch that ends at `endOffset`, -1 if unknown. */
  readonly leaderEpoch: number;
  readonly endOffset: number;
}

export interface TimestampOffset {
  readonly timestamp: Int64;
  readonly offset: number;
  readonly leaderEpoch: number;
}

/** Latest state of one idempotent producer in one partition (KIP-98), as DescribeProducers reports it. */
export interface ActiveProducer {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly lastSequence: number;
  readonly lastTimestamp: Int64;
  readonly coordinatorEpoch: number;
  /** First offset of the open transaction, or -1 if there is none. */
  readonly currentTxnStartOffset: number;
}

/** Result of checking a batch's sequence number before an append (HAZARDS E1). */
export type SequenceCheck =
  /** `lacksEarlierBatches` is set if the sequence is above 0 but cannot be checked, because the log has no batch of the producer. */
  | { readonly kind: "append"; readonly lacksEarlierBatches?: true }
  /**
   * The batch is already in the log, so nothing is written. For one of the producer's last five batches, the offsets are the original ones.
   * For an older batch, `baseOffset` is -1 and `lastOffset` is only an upper bound.
   */
  | { readonly kind: "duplicate"; readonly baseOffset: number; readonly lastOffset: number; readonly timestamp: Int64 }
  | {
    readonly kind: "outOfOrder" | "invalidEpoch" | "duplicateSequence" | "unknownProducer" | "invalidTransaction";
    readonly detail: string;
  };

export type MarkerCheck =
  /** The marker must be appended. `transaction` holds the offsets that an abort marker needs, or null if no transaction is open. */
  | { readonly kind: "append"; readonly transaction: AbortedOffsets | null }
  /** The log already has this marker. */
  | { readonly kind: "duplicate" }
  | { readonly kind: "invalidEpoch" | "fencedCoordinator"; readonly detail: string };

/** An aborted transaction. Consumers skip its records. */
export interface AbortedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
}

/** An aborted transaction with the offset of its marker. */
export interface AbortedRange extends AbortedTransaction {
  readonly lastOffset: number;
}

/** Result of a read: complete batches in offset order. They may lie in pooled buffers, so release `bufferRef` after sending them. */
export interface LogRead {
  readonly chunks: readonly Uint8Array[];
  readonly byteLength: number;
  readonly bufferRef: BufferRef;
}

/**
 * - `repairing`: the first attempt to repair the damage is in progress.
 * - `waiting`: the repair is not possible yet, usually because a replica is unreachable.
 * - `lost`: no other replica has the records. Reads of them fail with CORRUPT_MESSAGE.
 */
export type DamageState = "repairing" | "waiting" | "lost";

/** Records that this node cannot read: the offsets from `offset` to `nextOffset` (exclusive). */
export interface Damage extends TopicIdPartition {
  readonly offset: number;
  readonly nextOffset: number;
  readonly cause: string;
  readonly state: DamageState;
}

export interface DamageReport {
  /** The damage that is not repaired yet. */
  readonly current: readonly Damage[];
  /** Numbers of damaged places in segments and indexes since the node started. */
  readonly found: number;
  readonly repaired: number;
  /** Bytes that the scrubber has checked since the node started. */
  readonly scrubbedBytes: number;
}

/** Intact batches of one replica for the repair of another one, with the state of the log that they come from. */
export interface ReplicaCopy extends Pick<PartitionLog, "highWatermark" | "uncleanEpoch" | "isCompacted" | "purgeOffset"> {
  /** Empty if the log has no batch in the requested range. */
  readonly records: Uint8Array;
  /** End offset up to which compaction has processed the log. */
  readonly cleanedTo: number;
}

/** A checksum of some committed records, for the comparison of replicas, with the state of the log afterward. */
export interface LogDigest extends Pick<PartitionLog, "logStartOffset" | "highWatermark" | "isCompacted"> {
  /** Offset after the records that were checked. Equal logs stop at the same offset. */
  readonly nextOffset: number;
  readonly checksum: number;
  /** Number of damaged places that were repaired meanwhile. */
  readonly repaired: number;
  /** Description of the damaged records at which the check has stopped, or null. `nextOffset` lies after them. */
  readonly damage: string | null;
}

/** The replicas on other nodes, from which damaged records are restored. */
export interface OtherReplicas {
  /** Returns the other nodes with a replica of the partition, or null if the partition is not open on this node. */
  of(id: TopicIdPartition): readonly NodeId[] | null;
  /** Calls `PartitionLog.readCopy` on another node. If the node does not answer, resolves to the reason. */
  read(node: NodeId, id: TopicIdPartition, fromOffset: number, endOffset: number): Promise<ReplicaCopy | null | string>;
}

/** The part of a replicated partition in retention: only its leader decides, and the followers copy the log start (decision 92). */
export interface RetentionLeader {
  readonly isLeader: boolean;
  /** Deletes the records below `offset` on the followers, and then in this log. Does nothing while an earlier call is pending. */
  expire(offset: number): Promise<void>;
}

export interface PartitionLog extends TopicIdPartition {
  /** Null if the log has no other replicas. Retention then deletes its records directly. */
  replication: RetentionLeader | null;
  /** First offset that can be read. DeleteRecords and retention advance it. Only `truncateTo` can lower it. */
  readonly logStartOffset: number;
  /** Offset of the next record. Records from `durableEndOffset` to this offset are not durable yet. */
  readonly logEndOffset: number;
  /** All records below this offset are durable. */
  readonly durableEndOffset: number;
  /**
   * End offset of the committed records. Retention and compaction stay below it, because a new leader may replace later records.
   * Saved in each checkpoint, so it can be slightly behind after a restart.
   */
  readonly highWatermark: number;
  /**
   * Compaction removes tombstones and transaction markers only below this offset, and has already removed the records that they cancel.
   * A follower sets it to the leader's value when it begins to copy the log. Saved in each checkpoint, and 0 after the log was emptied.
   */
  purgeOffset: number;
  /** Compaction has removed all records that a later record below this offset replaces. */
  readonly cleanedTo: number;
  /** End of the latest compaction that this process has begun. It may have removed records because of any below this offset. */
  readonly compactingTo: number;
  /**
   * Leader epoch of the latest unclean election after which this log has matched the leader's. 0 if there was none. Replication sets it,
   * and each checkpoint saves it.
   */
  uncleanEpoch: number;
  /**
   * Set if the log was rebuilt without a checkpoint and may be incomplete. Replication clears it once the log matches the leader's log.
   * Saved in each checkpoint.
   * - `start`: the first segments may be missing.
   * - `records`: offsets are missing. Compaction may have removed them. Otherwise their leader epochs and transactions are lost, too.
   */
  unverified: "start" | "records" | null;
  /** Whether the topic is compacted, or the log still has gaps that compaction has left here or on the node that it was copied from. */
  readonly isCompacted: boolean;
  /** Latest leader epoch of the records, -1 if there is none. */
  readonly latestEpoch: number;
  readonly sizeBytes: number;
  /** Estimates the size of the records from `offset` on. */
  bytesFrom(offset: number): number;
  /** For tiered storage: the records below `startOffset` are deleted, and the bucket has those below `uploadedEnd`. Not saved. */
  readonly tier: { startOffset: number; uploadedEnd: number };
  /**
   * Why this log is offline, for example because of a missing segment or a wrong checksum. Null if it is online. Other logs are not
   * affected.
   */
  readonly offlineReason: string | null;

  /**
   * Checks the sequence number of a batch with a producer id. Also considers appended batches that are not durable yet. Changes nothing.
   * @param isNewEpoch true if the producer bumps its epoch for each transaction (KIP-890). Each transaction must then start at sequence 0.
   */
  checkSequence(batch: Uint8Array, isNewEpoch?: boolean): SequenceCheck;
  /** Returns whether a transaction marker can be appended. */
  checkMarker(marker: TransactionMarker): MarkerCheck;
  /** Returns whether the producer has an open transaction with this epoch in this log. */
  isInTransaction(producerId: number, producerEpoch: number): boolean;
  /** Returns the aborted transactions with records between `from` and `end` (exclusive), ordered by first offset. @throws {CorruptLog} */
  abortedTransactions(from: number, end: number): Promise<readonly AbortedRange[]>;
  /**
   * Appends the batches in `bytes` and fills in the base offset and leader epoch of each batch. The batches must be complete, with valid
   * checksums and sequence numbers. If this throws, nothing was appended.
   * @param bufferRef reference to the pooled buffer that holds `bytes`. Retained until the bytes are in the WAL and the segment.
   * @param internal true if the broker itself writes the records (committed offsets). Such appends may use the reserved part of the commit
   * queue and are accepted when the disk is nearly full.
   * @throws {Overloaded} if the commit queue is full. @throws {CorruptLog} if this log is offline.
   * @throws {LogTruncating} @throws {DiskFull} @throws {Closed} @throws {StorageFailed}
   */
  append(
    bytes: Uint8Array,
    bufferRef: BufferRef,
    leaderEpoch: number,
    nowWallMs: number,
    internal?: boolean,
  ): { readonly baseOffset: number; readonly lastOffset: number };
  /**
   * Appends batches replicated from the leader, keeping their offsets and epochs. Gaps between offsets are allowed.
   * The batches must start at or after the log end. Only an empty log accepts a first batch that starts earlier, because the leader's log
   * start offset may lie inside a batch.
   * @throws the same errors as `append`.
   */
  appendCopy(bytes: Uint8Array, bufferRef: BufferRef, nowWallMs: number): void;
  /**
   * Calls `done(null)` once `durableEndOffset > offset`, or `done(error)` if storage failed and the outcome is unknown. Callbacks run in
   * the order of their offsets.
   */
  whenDurable(offset: number, done: (error: Error | null) => void): void;
  /**
   * Reads complete batches, beginning with the one that contains `fromOffset`, up to `endOffset` (exclusive) and `maxBytes`. With
   * `atLeastOne`, returns the first batch even if it is larger than `maxBytes`. Verifies checksums (HAZARDS W4), and waits
   * briefly for the repair of damaged records.
   * @throws {OffsetOutOfRange} @throws {CorruptLog} @throws {RecordsUnavailable}
   */
  read(fromOffset: number, endOffset: number, maxBytes: number, atLeastOne: boolean, deadline: Deadline): Promise<LogRead>;
  /** Reads some batches for the repair of another replica. Returns null if the records at `fromOffset` are deleted or damaged here. */
  readCopy(fromOffset: number, endOffset: number, deadline: Deadline): Promise<ReplicaCopy | null>;
  /** Reads the first few megabytes between two offsets and the indexes of their segments, and waits briefly for the repair of damage. */
  digest(fromOffset: number, endOffset: number, deadline: Deadline): Promise<LogDigest>;
  /** Returns whether the repair of some records from `offset` on has failed. */
  hasUnrepairedFrom(offset: number): boolean;
  /**
   * Returns whole batches from `fromOffset` to the log end, or null if they are not in memory. The first batch may exceed `maxBytes`.
   * Includes records that are not durable yet, so that the leader and its followers can sync them in parallel.
   */
  readRecent(fromOffset: number, maxBytes: number): LogRead | null;
  /** Finds the first record below `endOffset` with `timestamp >= target`. Resolves to null if there is none. */
  findTimestamp(target: Int64, endOffset: number, deadline: Deadline): Promise<TimestampOffset | null>;
  /** Finds the record with the largest timestamp (KIP-734). Resolves to null if the log is empty. */
  maxTimestamp(endOffset: number, deadline: Deadline): Promise<TimestampOffset | null>;
  /** Returns the largest epoch that is not above `leaderEpoch`, and its end offset (KIP-101, KIP-279). */
  epochEnd(leaderEpoch: number): EpochEnd;
  /** Returns the leader epoch in which `offset` was written, or -1 if unknown. Also knows the epoch of the last deleted record. */
  epochAt(offset: number): number;
  producers(): readonly ActiveProducer[];
  /**
   * First offset of the oldest transaction that is open, or whose marker is not committed. `logEndOffset` if there is none. Limits the last
   * stable offset.
   */
  readonly firstUnstableOffset: number;
  /**
   * Raises the high watermark to `offset`; never lowers it. If `offset` is not durable yet, the high watermark follows as records are
   * synced.
   */
  advanceHighWatermark(offset: number): void;
  /**
   * Deletes all records below `offset` (DeleteRecords, retention). The new log start is durable when this resolves.
   * @throws {OffsetOutOfRange} if `offset` is above the high watermark.
   */
  advanceLogStart(offset: number, deadline: Deadline): Promise<void>;
  /**
   * Deletes all records from `offset` on, and resolves when the change is durable. Followers use it to drop records that the leader lacks.
   * After an unclean election, `offset` may be below the high watermark. If it is also below the log start, the log is reset to start at
   * `offset`.
   */
  truncateTo(offset: number, deadline: Deadline): Promise<void>;
  /**
   * Deletes all records and continues at `offset`, which must be above the log end. A follower calls this if the leader has deleted the
   * records after this log's end. The change is durable when this resolves.
   * @throws {OffsetOutOfRange}
   */
  resetTo(offset: number, deadline: Deadline): Promise<void>;
  configure(settings: LogSettings): void;
}

/** Durable state of Raft. Its entries and hard state share the WAL's group commits with partition appends. */
export interface RaftStore {
  /** State that was on the disk when the node started. */
  readonly recovered: {
    readonly hardState: HardState | null;
    readonly entries: readonly Entry[];
    readonly snapshot: { readonly meta: SnapshotMeta; readonly data: Uint8Array } | null;
  };
  /**
   * Writes hard state and entries. Both are durable when this resolves. Until then, do not change `entries` or call this function again. If
   * this rejects, the outcome is unknown and the node must stop.
   */
  persist(hardState: HardState | null, entries: readonly Entry[], deadline: Deadline): Promise<void>;
  /**
   * Replaces the snapshot file atomically and drops the entries that the snapshot covers. Keeps later entries only if the entry at
   * `meta.index` has the term `meta.term`. Otherwise the later entries conflict with the snapshot and are dropped too.
   */
  saveSnapshot(meta: SnapshotMeta, data: Uint8Array, deadline: Deadline): Promise<void>;
  /** Stores a text for people who investigate an error, and returns the path. The node never reads the file. */
  saveReport?(name: string, text: string, deadline: Deadline): Promise<string>;
}

/** The records from `offset` on, which a replica is about to remove. */
export interface Removal extends TopicIdPartition {
  readonly topic: string;
  readonly offset: number;
  /** Whether there is evidence that some of the records were committed, and that the partition has lost them. */
  readonly isLoss: boolean;
}

/** A file with the records of one removal. */
export interface SetAsideFile extends Omit<Removal, "offset"> {
  /** Equal for files with the same batches, also on other nodes. */
  readonly id: string;
  readonly startOffset: number;
  /** Offset after the last record. */
  readonly endOffset: number;
  readonly recordCount: number;
  readonly createdMs: number;
}

/** The records that the replicas of this node have removed (decision 95). */
export interface SetAside {
  /** Whether this node has noticed that the cluster has forgotten something, and the metadata does not show that yet. */
  readonly hasSuspicion: boolean;
  /** Whether this node or the metadata has a suspicion. Any removal may then be a loss. */
  readonly isLossSuspected: boolean;
  /** The files that may have lost records. They stay until `delete` is called. */
  readonly reported: readonly SetAsideFile[];
  /** Copies the records to a file, which is durable when this resolves. @throws {DiskFull} only if they may be lost records. */
  keep(removal: Removal): Promise<void>;
  /** Reads some batches from a byte position on. Returns none at the end, and null for an unknown file. @throws {CorruptLog} */
  read(id: string, position: number): Promise<Uint8Array | null>;
  /** Reads like `read`. If no intact batch begins at the position, returns the next position at which one may begin. */
  readOrSkip(id: string, position: number): Promise<Uint8Array | number | null>;
  /** Deletes files, and returns their number. */
  delete(isChosen: (file: SetAsideFile) => boolean): Promise<number>;
  /** Sets `hasSuspicion`. The value is durable when this resolves. */
  setSuspicion(hasSuspicion: boolean): Promise<void>;
}

export interface StorageHealth {
  readonly state: "ok" | "stalled" | "full" | "failed";
  /** Milliseconds since the current group commit began, or 0 if none is running. */
  readonly syncRunningMs: number;
  readonly reason: string | null;
}

/** Flow control of the commit queue. While `paused` is true, the broker does not read produce requests from its sockets. */
export interface Backpressure {
  readonly paused: boolean;
  /** Whether the queue still has room for the small requests of light producers. */
  readonly hasReserve: boolean;
  onChange(listener: (paused: boolean) => void): void;
}

/** Current state of the storage, for metrics. */
export interface StorageStats {
  /** Duration of each group commit. */
  readonly commitSeconds: HistogramCounts;
  /** Median duration of the latest group commits. 0 if there were too few in the last minute. */
  readonly recentCommitMs: number;
  /** Bytes written to the WAL since the start. */
  readonly writtenBytes: number;
  /** Bytes that wait for a group commit. */
  readonly queuedBytes: number;
  /** Durable bytes that are not in their segment files yet. */
  readonly unwrittenBytes: number;
  /** Memory used by loaded indexes. */
  readonly indexBytes: number;
  readonly openFiles: number;
}

export interface Storage {
  /** `directoryId` is the random id of the data directory. A node that returns with another one has lost its data. */
  readonly identity: { readonly directoryId: Uuid };
  readonly stats: StorageStats;
  readonly damage: DamageReport;
  readonly backpressure: Backpressure;
  /** The partition directories that belong to no log, as `TOPIC/PARTITION`. They stay. */
  readonly unknownDirectories: readonly string[];
  /** All logs: those recovered at startup and those created since. */
  logs(): Iterable<PartitionLog>;
  log(topicId: Uuid, partition: number): PartitionLog | null;
  /** Whether any log has gone offline since the start. While this is false, callers need not check each log. */
  readonly mayHaveOfflineLogs: boolean;
  /** Returns the log of the partition. If there is none, creates it in memory. Its directory and files are created by the first append. */
  createLog(id: TopicIdPartition, settings: LogSettings): PartitionLog;
  /** Closes the log, renames its directory to `.deleted`, and removes it after `file.delete.delay.ms`. */
  deleteLog(id: TopicIdPartition, deadline: Deadline): Promise<void>;
  readonly raft: RaftStore;
  readonly setAside: SetAside;
  readonly health: StorageHealth;
  onHealth(listener: (health: StorageHealth) => void): void;
  /** Tests the disk with an empty commit, and calls `done` after it. Never calls `done` if the storage has failed or is closed. */
  probe(done: () => void): void;
  /** Sets whether disk operations may exceed their deadlines, instead of stopping the node. Has no effect on a single node. */
  extendDeadlines(isExtended: boolean): void;
  /** Returns the path of the data directory with the total and free bytes of its disk, for DescribeLogDirs. */
  usage(deadline: Deadline): Promise<{ readonly path: string; readonly totalBytes: number; readonly usableBytes: number }>;
  /** Returns the number of offsets that retention would delete at a future time, for each topic that has some. */
  expiringOffsets(atMs: number): ReadonlyMap<Uuid, number>;
  /** Returns the number of offsets in logs that await their first compaction, for each topic that has some. */
  uncompactedOffsets(): ReadonlyMap<Uuid, number>;
  /** Deletes the records of tiered logs that may leave the disk now. Call this after a change of `PartitionLog.tier`. Never rejects. */
  evict(): Promise<void>;
  /** Calls `listener` while the disk is or will soon be short of space, and tiered logs have records that could leave it after their upload. */
  onUploadNeeded(listener: () => void): void;
  /** Starts no compaction for this time. */
  postponeCompaction(ms: number): void;
  /** Commits pending appends, writes a final checkpoint, closes all files and releases the directory's lock. */
  close(deadline: Deadline): Promise<void>;
}
